//! Pushes the reminders that are due, and stores the time of the next one (`ReminderPlan`).
//!
//! The plan is written first, by compare-and-set, so only one process pushes a reminder.

use std::time::Duration;

use postino_calendar::Zone;
use postino_client::StoreClient;
use postino_groupware::User;
use postino_jmap::{MethodError, date, id};
use postino_proto::collections::REMINDER_PLAN;
use postino_proto::store::v1::{
    Account, DocumentKind, DocumentWrite, GetDocumentsRequest, ReminderPlan, ReminderWork,
    WriteDocumentsRequest,
};
use prost::Message as _;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use super::RETRY;
use crate::calendar::alerts::Alerts;
use crate::documents;
use crate::failure::failed;

/// Seconds after which all events are read again, even if no alarm is due.
const HORIZON: i64 = 86_400;
/// Seconds by which a reminder may be late, as after an outage or a restore.
const MAX_DELAY: i64 = 3600;
/// How long a write of the plan is repeated.
const WRITE_TIMEOUT: Duration = Duration::from_secs(300);

/// A push message, and the seconds for which it is worth delivering.
pub(super) type Reminder = (Value, u32);

/// Renews the account's plan, and returns what to push. After an error, the store's alarm repeats.
pub(super) async fn advance(
    store: &StoreClient,
    account: Account,
    work: &ReminderWork,
) -> Result<Vec<Reminder>, MethodError> {
    let request = GetDocumentsRequest {
        account: Some(account),
        kind: DocumentKind::Reminders.into(),
        ids: vec![REMINDER_PLAN.to_owned()],
        all: false,
    };
    let stored = store.get_documents(request).await.map_err(failed)?;
    let stored = stored.documents.into_iter().next();
    let version = stored.as_ref().map_or(0, |it| it.version);
    let deletion = documents::delete(DocumentKind::Reminders, REMINDER_PLAN, version);
    if !work.wanted {
        return write(store, account, deletion).await.map(|_| Vec::new());
    }
    let old = stored.and_then(|it| ReminderPlan::decode(it.value).ok());
    let (now, alerts, since) = scope(old.as_ref(), work);
    // No person acts, so the user has no address.
    let home = User::new(store.clone(), account, "").home();
    let zone = Zone::named(&work.time_zone);
    let (alerts, version) = alerts.search(home, since, zone).await?;
    if since == Some(version) {
        return Ok(Vec::new());
    }
    let plan = ReminderPlan {
        // With its milliseconds: the store takes an equal value for a repeated call.
        checked_ms: work.now_ms.max(now.cast_unsigned() * 1000),
        due_ms: alerts.next.cast_unsigned() * 1000,
        version,
        time_zone: work.time_zone.clone(),
    };
    let put = DocumentWrite {
        value: plan.encode_to_vec().into(),
        ..deletion
    };
    if !write(store, account, put).await? {
        return Ok(Vec::new());
    }
    let reminders = alerts.due.into_iter().map(|((time, event), alert)| {
        let message = json!({
            "@type": "AgendaAlert",
            "accountId": id::ACCOUNT.format(account.account),
            "id": event,
            "recurrenceId": alert.recurrence_id,
            "when": date::format(time * 1000),
        });
        let ttl = (alert.expires - now).min(HORIZON);
        (message, u32::try_from(ttl).unwrap_or_default())
    });
    Ok(reminders.collect())
}

/// The current time, the search, and the version up to which the old plan still holds.
fn scope(old: Option<&ReminderPlan>, work: &ReminderWork) -> (i64, Alerts, Option<u64>) {
    let seconds = |ms: u64| (ms / 1000).cast_signed();
    let now = seconds(work.now_ms);
    // A plan from far in the future was made by a wrong clock.
    let Some(old) = old.filter(|it| seconds(it.checked_ms) <= now + MAX_DELAY) else {
        return (now, Alerts::new(now, now, now + HORIZON), None);
    };
    let (checked, due) = (seconds(old.checked_ms), seconds(old.due_ms));
    let now = now.max(checked);
    let after = checked.max(now - MAX_DELAY);
    if due > now && old.time_zone == work.time_zone {
        return (now, Alerts::new(after, now, due), Some(old.version));
    }
    (now, Alerts::new(after, now, now + HORIZON), None)
}

/// Repeats a failed write: it may have been committed, and then no other process pushes its reminders.
async fn write(
    store: &StoreClient,
    account: Account,
    write: DocumentWrite,
) -> Result<bool, MethodError> {
    let request = WriteDocumentsRequest {
        account: Some(account),
        writes: vec![write],
        sequence: None,
    };
    let deadline = Instant::now() + WRITE_TIMEOUT;
    loop {
        let error = match store.write_documents(request.clone()).await {
            Ok(response) => return Ok(response.written),
            Err(error) => error,
        };
        if !error.is_temporary() || Instant::now() >= deadline {
            return Err(failed(error));
        }
        sleep(RETRY).await;
    }
}
