//! Addresses whose alias an import has removed lately, perhaps because its file was incomplete.
//!
//! The deferral replaces only the catch-all and the permanent refusal. The address without its tag, a postmaster's
//! fallback and a split domain's old server still take the mail. It is the reply only if the message has no
//! target at all, so it never delays the other targets of a list.

use postino_proto::store::v1::LookupResponse;
use postino_resolver::Form;
use postino_types::{EnhancedStatus, Reply};

use super::{Expansion, Open};

impl Expansion<'_> {
    /// Remembers the deferral in an answer, and hides the catch-all from an address that has one.
    pub(super) fn take_deferral(&self, open: &mut Open, found: &mut LookupResponse) {
        // A check of a sender address delivers nothing.
        if !self.follows_forwarding {
            return;
        }
        if open.deferred.is_some() {
            if open.is_at(Form::CatchAll) {
                found.entry = None;
            }
        } else {
            open.deferred = found.deferred.take_if(|it| it.until_ms > self.now_ms);
        }
    }

    /// The address leads to nobody. If it has a deferral, the sender is asked to try again.
    pub(super) fn defer(&mut self, open: &Open) {
        if let Some(deferred) = &open.deferred {
            self.is_deferred = true;
            self.note_deferral(open, deferred);
        }
    }
}

pub(crate) fn removed_alias() -> Reply {
    let text = "an import has removed this alias, try again later";
    Reply::new(451, EnhancedStatus::temporary(2, 1), text)
}
