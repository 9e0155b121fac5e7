//! An account's [`ReminderPlan`], which is a document. Feature level 10.

use postino_proto::collections::REMINDER_PLAN;
use postino_proto::store::v1::{DocumentKind, ReminderPlan};
use postino_store_db::{DbError, Space};
use prost::Message;

use super::collections::Home;
use super::{Rows, documents};

/// The account's plan, and whether access must renew it: it is due, or the calendars have changed.
pub fn plan(
    rows: &impl Rows,
    space: Space,
    account: u64,
    now_ms: u64,
) -> Result<Option<(ReminderPlan, bool)>, DbError> {
    let kind = DocumentKind::Reminders;
    let Some(document) = documents::find(rows, space, account, kind, REMINDER_PLAN)? else {
        return Ok(None);
    };
    let plan = ReminderPlan::decode(document.value).unwrap_or_default();
    let version = Home::new(space, account).counters(rows)?.version;
    let is_stale = plan.due_ms <= now_ms || plan.version != version;
    Ok(Some((plan, is_stale)))
}
