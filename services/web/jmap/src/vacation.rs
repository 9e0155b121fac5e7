//! VacationResponse (RFC 8621 section 8). It runs at delivery beside the active Sieve script.

use postino_jmap::get::Get;
use postino_jmap::set::{Checks, Set, SetResponse, check_properties, property};
use postino_jmap::{Arguments, Object, SetError, date, patch};
use postino_proto::store::v1::VacationResponse;
use postino_proto::store::v1::script_change::Change;
use serde_json::{Value, json};

use crate::call::{Call, Outcome};
use crate::sieve::set::Scripts;

const ID: &str = "singleton";
const PROPERTIES: [&str; 7] = [
    "id",
    "isEnabled",
    "fromDate",
    "toDate",
    "subject",
    "textBody",
    "htmlBody",
];

fn object(vacation: Option<&VacationResponse>) -> Value {
    let vacation = vacation.cloned().unwrap_or_default();
    json!({
        "id": ID,
        "isEnabled": vacation.enabled,
        "fromDate": vacation.from_ms.map(date::format),
        "toDate": vacation.to_ms.map(date::format),
        "subject": vacation.subject,
        "textBody": vacation.text_body,
        "htmlBody": vacation.html_body,
    })
}

pub(crate) async fn get(call: &Call, mut arguments: Arguments) -> Outcome {
    let get = Get::take(&mut arguments, &call.created)?;
    arguments.finish()?;
    get.check_properties(&PROPERTIES)?;
    let scripts = Scripts::read(call).await?;
    let all = vec![object(scripts.set.vacation.as_ref())];
    Ok(get.select(&scripts.state(), all))
}

pub(crate) async fn set(call: &mut Call, mut arguments: Arguments) -> Outcome {
    let set = Set::take(&mut arguments)?;
    arguments.finish()?;
    let mut scripts = Scripts::read(call).await?;
    let old_state = scripts.state();
    scripts.expect(&set)?;
    let mut response = SetResponse::default();
    for creation_id in set.create.into_keys() {
        response.create(
            &mut call.created,
            creation_id,
            Err(SetError::new("singleton")),
        );
    }
    for (id, patch) in set.update {
        let outcome = match patched(scripts.set.vacation.as_ref(), &patch) {
            _ if id != ID => Err(SetError::not_found()),
            Ok(vacation) => scripts.change(call, vec![Change::Vacation(vacation)]).await,
            Err(error) => Err(error),
        };
        response.update(id, outcome.map(|()| Value::Null));
    }
    for id in set.destroy {
        let kind = if id == ID { "singleton" } else { "notFound" };
        response.destroy(id, Err(SetError::new(kind)));
    }
    Ok(response.finish(&old_state, &scripts.state()))
}

fn patched(old: Option<&VacationResponse>, patch: &Object) -> Result<VacationResponse, SetError> {
    let mut new: Object = serde_json::from_value(object(old)).unwrap_or_default();
    patch::apply(&mut new, patch)?;
    let mut checks = Checks::default();
    checks.take(check_properties(&new, &PROPERTIES));
    if new.get("id").is_none_or(|id| id != ID) {
        checks.refuse("id", "The id cannot change.");
    }
    let time = |name| {
        let parse = |text: String| {
            date::parse(&text).ok_or_else(|| SetError::invalid(name, "This is not a date."))
        };
        property(&new, name)?.map(parse).transpose()
    };
    let [from_ms, to_ms] = ["fromDate", "toDate"].map(|name| checks.take(time(name)).flatten());
    if from_ms.zip(to_ms).is_some_and(|(from, to)| to <= from) {
        checks.refuse("toDate", "The end must be after the start.");
    }
    let vacation = VacationResponse {
        enabled: checks.property(&new, "isEnabled").unwrap_or(false),
        from_ms,
        to_ms,
        subject: checks.property(&new, "subject"),
        text_body: checks.property(&new, "textBody"),
        html_body: checks.property(&new, "htmlBody"),
    };
    checks.finish_with(Ok(vacation))
}
