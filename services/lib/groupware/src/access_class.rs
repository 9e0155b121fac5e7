//! Release 0.2.0 stored events with `X-CALENDARSERVER-ACCESS` as public. Each read corrects their summaries.

use postino_calendar::Component;
use postino_client::CallError;
use postino_proto::store::v1::CollectionObject;

use crate::{compute, is_private};

const NAME: &str = "X-CALENDARSERVER-ACCESS";

/// Marks the objects as private whose data says so.
pub(crate) async fn corrected(
    mut objects: Vec<CollectionObject>,
) -> Result<Vec<CollectionObject>, CallError> {
    if !objects.iter().any(is_suspect) {
        return Ok(objects);
    }
    let work = compute(move || {
        objects.iter_mut().for_each(correct);
        Ok(objects)
    });
    work.await
        .map_err(|error| CallError::Unavailable(error.to_string()))
}

fn correct(object: &mut CollectionObject) {
    let is_public = |it: Component| !postino_calendar::is_private(&it);
    if is_suspect(object) && !Component::parse(&object.data).is_ok_and(is_public) {
        object.summary.get_or_insert_default().private = true;
    }
}

/// Whether a public object has the property's name, which may be folded.
fn is_suspect(object: &CollectionObject) -> bool {
    let data = &object.data;
    let starts_name = |at: usize| {
        let rest = data[at..].iter().filter(|it| !it.is_ascii_whitespace());
        let rest = rest.map(u8::to_ascii_uppercase);
        rest.take(NAME.len()).eq(NAME.bytes())
    };
    !is_private(object)
        && (0..data.len()).any(|at| matches!(data[at], b'X' | b'x') && starts_name(at))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_data_decides_over_an_old_summary() {
        for (head, line, expected) in [
            ("X-CALENDARSERVER-ACCESS:PRIVATE", "", true),
            ("", "X-CALENDARSERVER-ACCESS:RESTRICTED", true),
            ("", "x-calendarserver-\r\n access:confidential", true),
            ("", "X-CALENDARSERVER-ACCESS:PUBLIC", false),
            ("", "SUMMARY:X-CALENDARSERVER-ACCESS:PRIVATE", false),
        ] {
            let text = format!(
                "BEGIN:VCALENDAR\n{head}\nBEGIN:VEVENT\n{line}\nEND:VEVENT\nEND:VCALENDAR\n"
            );
            let mut object = CollectionObject {
                data: text.into(),
                ..CollectionObject::default()
            };
            correct(&mut object);
            assert_eq!(is_private(&object), expected, "{head}{line}");
        }
    }
}
