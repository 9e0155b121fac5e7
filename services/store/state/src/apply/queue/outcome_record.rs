//! The outcome records that apply stores. No decision of apply depends on one.

use postino_proto::store::v1::{FilterPlan, FolderRole, OutcomeCause, OutcomeRecord, SpecialUse};

use crate::apply::batch::commit::Commit;
use crate::apply::mailboxes::filing::Opened;
use crate::levels;
use crate::model::mailbox::INBOX;

impl Commit<'_> {
    /// The record without its delay, unless a replica may run a build that stores none.
    pub(in crate::apply) fn storable(
        &self,
        record: Option<impl Into<OutcomeRecord>>,
    ) -> Option<OutcomeRecord> {
        let is_stored = self.shard.level() >= levels::OUTCOME_RECORDS;
        let mut record = record.filter(|_| is_stored)?.into();
        if self.shard.level() < levels::WITHHELD_REDIRECTS {
            record.withheld.clear();
        }
        record.delay = None;
        Some(record)
    }
}

pub(in crate::apply) fn role(folder: &Opened) -> FolderRole {
    if folder.id == INBOX {
        FolderRole::Inbox
    } else if folder.mailbox.special_use == i32::from(SpecialUse::Junk) {
        FolderRole::Junk
    } else {
        FolderRole::Other
    }
}

/// The record of a plan whose copies went to these folders.
pub(in crate::apply) fn of_plan(plan: &FilterPlan, folders: &[FolderRole]) -> OutcomeRecord {
    // A reply or a notification has content of its own.
    let redirects = plan.messages.iter().any(|message| message.length == 0);
    let record = match folders.iter().min() {
        _ if !plan.rejection.is_empty() => OutcomeCause::Rejected.into(),
        Some(&folder) => folder.into(),
        None if redirects => OutcomeCause::Redirected.into(),
        None => OutcomeCause::Discarded.into(),
    };
    OutcomeRecord {
        withheld: plan.withheld.clone(),
        ..record
    }
}
