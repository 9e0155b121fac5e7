//! Occurrences without their series. Outlook has an item for each, but they share one object, so that
//! storing one by its UID would remove the others, or the series.

use postino_calendar::{Component, instance};
use postino_proto::store::v1::read_objects_request::Select;
use postino_proto::store::v1::{Collection, CollectionKind, ObjectKeys, ReadObjectsRequest};

use super::item::Item;
use super::owner::Owner;
use super::tally::Tally;
use crate::AdminError;

const HAS_SERIES: &str = "the account has the series of this occurrence, which was kept";

impl Owner {
    /// The items to store: each with the stored occurrences of its UID, and none that would replace a series.
    pub(super) async fn join_occurrences(
        &self,
        calendar: &Collection,
        items: Vec<Item>,
        tally: &mut Tally,
    ) -> Result<Vec<Item>, AdminError> {
        let mut joined = Vec::new();
        for mut item in items {
            let given = Component::parse(&item.data).ok();
            if let Some(given) = given.filter(|it| it.master().is_none())
                && let Some(mut stored) = self.stored_event(calendar, &item.uid).await?
            {
                if stored.master().is_some() {
                    tally.unchanged += 1;
                    tally.warn(&item.label, HAS_SERIES);
                    continue;
                }
                join(&mut stored, given);
                item.data = stored.to_string().into();
            }
            joined.push(item);
        }
        Ok(joined)
    }

    /// A meeting may be in another calendar.
    async fn stored_event(
        &self,
        calendar: &Collection,
        uid: &str,
    ) -> Result<Option<Component>, AdminError> {
        let keys = vec![uid.to_owned()];
        let request = ReadObjectsRequest {
            kind: CollectionKind::Calendar.into(),
            select: Some(Select::Uids(ObjectKeys { keys })),
            with_data: true,
            ..ReadObjectsRequest::default()
        };
        let copies = self.objects(request).await?;
        let copy = copies.iter().max_by_key(|it| it.collection == calendar.id);
        Ok(copy.and_then(|it| Component::parse(&it.data).ok()))
    }
}

/// Of two versions of an occurrence, the later one stays.
fn join(stored: &mut Component, given: Component) {
    let revision = |it: &Component| (it.sequence(), it.text("DTSTAMP"));
    for child in given.components {
        let Some(id) = child.time("RECURRENCE-ID") else {
            let is_same = |zone: &Component| zone.value("TZID") == child.value("TZID");
            if !stored.children("VTIMEZONE").any(is_same) {
                stored.components.insert(0, child);
            }
            continue;
        };
        let old = instance(stored, &id).ok().flatten();
        match stored
            .components
            .iter()
            .position(|it| Some(it) == old.as_ref())
        {
            Some(at) if revision(&stored.components[at]) > revision(&child) => {}
            Some(at) => stored.components[at] = child,
            None => stored.components.push(child),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each occurrence is a `RECURRENCE-ID`'s end and a sequence number.
    fn calendar(occurrences: &[(&str, u32)]) -> Component {
        let mut text = "BEGIN:VCALENDAR\n".to_owned();
        for (id, sequence) in occurrences {
            text += &format!(
                "BEGIN:VEVENT\nUID:a\nRECURRENCE-ID{id}\nDTSTART{id}\nSEQUENCE:{sequence}\nEND:VEVENT\n"
            );
        }
        Component::parse(format!("{text}END:VCALENDAR\n").as_bytes()).unwrap()
    }

    #[test]
    fn no_occurrence_replaces_another_or_its_later_version() {
        let (a, b, c) = (
            ":20260302T090000Z",
            ":20260309T090000Z",
            ":20260316T090000Z",
        );
        let a_in_berlin = ";TZID=Europe/Berlin:20260302T100000";
        let mut stored = calendar(&[(a_in_berlin, 2), (b, 0)]);
        join(&mut stored, calendar(&[(a, 1), (b, 1), (c, 0)]));
        let expected = calendar(&[(a_in_berlin, 2), (b, 1), (c, 0)]);
        assert_eq!(stored.to_string(), expected.to_string());
    }
}
