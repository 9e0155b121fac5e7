//! Snooze, an extension for web mail. An object has the id of its email, `until`, and the `mailboxId`
//! where the email waits. `Snooze/set` only creates: moving an email out of that mailbox ends its snooze.

use postino_jmap::get::Get;
use postino_jmap::id::EMAIL;
use postino_jmap::set::{Checks, Set, SetResponse, check_properties};
use postino_jmap::{Arguments, Object, SetError, date};
use postino_proto::FaultKind;
use postino_proto::store::v1::{DocumentKind, SnoozeEmailsRequest, SnoozedEmail};
use prost::Message as _;
use serde_json::json;

use super::update;
use crate::call::{Call, Outcome};
use crate::documents::{self, Documents};
use crate::failure::refused;
use crate::index::{Index, Role};

const KIND: DocumentKind = DocumentKind::Snooze;
/// Ten years.
const MAX_DELAY_MS: u64 = 3653 * 86_400_000;

pub(crate) async fn get(call: &Call, mut arguments: Arguments) -> Outcome {
    let get = Get::take(&mut arguments, &call.created)?;
    arguments.finish()?;
    get.check_properties(&["id", "mailboxId", "until"])?;
    let (stored, index) = (Documents::read(call, KIND).await?, call.index().await?);
    let all = stored.live().filter_map(|document| {
        let snoozed = SnoozedEmail::decode(document.value.clone()).ok()?;
        let email = index
            .email(snoozed.email)
            .filter(|it| it.is_in(snoozed.mailbox))?;
        Some(json!({
            "id": EMAIL.format(email.id),
            "mailboxId": index.mailbox(snoozed.mailbox)?.id,
            "until": date::format(snoozed.until_ms.cast_signed()),
        }))
    });
    Ok(get.select(&stored.state(), all.collect()))
}

pub(crate) async fn set(call: &mut Call, mut arguments: Arguments) -> Outcome {
    let set = Set::take(&mut arguments)?;
    arguments.finish()?;
    let [old_state] = documents::states(call, [KIND]).await?;
    set.check_state(&old_state)?;
    let index = call.index().await?;
    let (mut response, mut ids, mut emails) = (SetResponse::default(), Vec::new(), Vec::new());
    for (creation_id, object) in set.create {
        match parse(call, &index, &object) {
            Ok(snoozed) => {
                ids.push((creation_id, snoozed.email));
                emails.push(snoozed);
            }
            Err(error) => response.create(&mut call.created, creation_id, Err(error)),
        }
    }
    for ((creation_id, email), result) in ids.into_iter().zip(snooze(call, emails).await) {
        let outcome = result.map(|()| json!({"id": EMAIL.format(email)}));
        response.create(&mut call.created, creation_id, outcome);
    }
    let refusal = || SetError::described("forbidden", "Snooze the email again, or move it.");
    for id in set.update.into_keys() {
        response.update(id, Err(refusal()));
    }
    for id in set.destroy {
        response.destroy(id, Err(refusal()));
    }
    let new_state = documents::states(call, [KIND]).await;
    let [new_state] = new_state.unwrap_or_else(|_| [old_state.clone()]);
    Ok(response.finish(&old_state, &new_state))
}

fn parse(call: &Call, index: &Index, object: &Object) -> Result<SnoozedEmail, SetError> {
    let mut checks = Checks::default();
    checks.take(check_properties(object, &["emailId", "mailboxId", "until"]));
    let [email, mailbox, until] = ["emailId", "mailboxId", "until"]
        .map(|name| checks.required::<String>(object, name).unwrap_or_default());
    let email = index
        .find_email(call.created.resolve(&email))
        .map(|it| it.id);
    let mailbox = index.find_mailbox(call.created.resolve(&mailbox));
    let mailbox = mailbox
        .filter(|it| it.role != Some(Role::Inbox))
        .map(|it| it.number);
    let until_ms = date::parse(&until).and_then(|ms| u64::try_from(ms).ok());
    let until_ms = until_ms.filter(|ms| *ms < postino_clock::now_ms() + MAX_DELAY_MS);
    let mut known = |value: Option<u64>, name, why| {
        checks
            .take(value.ok_or_else(|| SetError::invalid(name, why)))
            .unwrap_or_default()
    };
    let snoozed = SnoozedEmail {
        email: known(email, "emailId", "There is no such email."),
        mailbox: known(
            mailbox,
            "mailboxId",
            "This must be a mailbox other than the inbox.",
        ),
        until_ms: known(until_ms, "until", "This must be a date within ten years."),
    };
    checks.finish_with(Ok(snoozed))
}

/// One result for each email.
async fn snooze(call: &Call, emails: Vec<SnoozedEmail>) -> Vec<Result<(), SetError>> {
    if emails.is_empty() {
        return Vec::new();
    }
    let (account, count) = (Some(call.account()), emails.len());
    let request = SnoozeEmailsRequest {
        account,
        emails,
        sequence: call.sequencing.get(),
    };
    match call.store().snooze_emails(request).await {
        Ok(answer) => answer.outcomes().map(update::result).collect(),
        Err(error) if error.fault() == Some(FaultKind::Limit) => {
            let text = "At most 2,000 messages can be snoozed at a time.";
            vec![Err(SetError::described("overQuota", text)); count]
        }
        Err(error) => vec![Err(refused(error)); count],
    }
}
