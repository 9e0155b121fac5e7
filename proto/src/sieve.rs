//! Limits of the script API, and short ways to write its messages.

use crate::mail::v1::Envelope;
use crate::store::v1::script_change::Change;
use crate::store::v1::script_key::Key;
use crate::store::v1::script_refusal::Reason;
use crate::store::v1::{
    FilterReport, ScriptChange, ScriptInfo, ScriptKey, ScriptRefusal, ScriptSet, TrackingEvent,
    TrackingKind,
};

/// Scripts of one account.
pub const MAX_SCRIPTS: usize = 64;
/// Bytes of one script. A domain's two scripts fit one shared record.
pub const MAX_SCRIPT_BYTES: usize = 120 << 10;
/// Characters of a script's name (RFC 5804 section 1.6).
pub const MAX_SCRIPT_NAME: usize = 128;
/// Bytes of a vacation response's subject and bodies together.
pub const MAX_VACATION_BYTES: usize = 32 << 10;

/// How the text of a FAILED_PRECONDITION from `Spool/Accept` starts if a script rejects the message.
/// The script's reason follows.
pub const REJECTED: &str = "rejected by the recipient: ";

/// Whether a script may have this name (RFC 5804 section 1.6).
pub fn is_script_name(name: &str) -> bool {
    let forbidden = |c: char| c.is_control() || matches!(c, '\u{2028}' | '\u{2029}');
    (1..=MAX_SCRIPT_NAME).contains(&name.chars().count()) && !name.contains(forbidden)
}

impl ScriptKey {
    /// The script with this name.
    pub fn named(name: impl Into<String>) -> Self {
        let key = Some(Key::Name(name.into()));
        Self { key }
    }

    /// The script with this id.
    pub fn with_id(id: u64) -> Self {
        let key = Some(Key::Id(id));
        Self { key }
    }
}

impl From<Change> for ScriptChange {
    fn from(change: Change) -> Self {
        let change = Some(change);
        Self { change }
    }
}

impl ScriptSet {
    /// The script that a key names.
    pub fn find(&self, key: &ScriptKey) -> Option<&ScriptInfo> {
        self.scripts.iter().find(|script| match &key.key {
            Some(Key::Id(id)) => script.id == *id,
            Some(Key::Name(name)) => script.name == *name,
            None => false,
        })
    }

    /// The active script.
    pub fn active_script(&self) -> Option<&ScriptInfo> {
        self.find(&ScriptKey::with_id(self.active))
    }
}

impl ScriptRefusal {
    /// A refusal without a position.
    pub fn new(reason: Reason, cause: impl Into<String>) -> Self {
        Self {
            reason: reason.into(),
            cause: cause.into(),
            ..Self::default()
        }
    }
}

impl Envelope {
    /// Whether a script sent the message, and the queue has yet to resolve its recipients.
    pub fn is_unresolved(&self) -> bool {
        self.script.as_ref().is_some_and(|script| script.unresolved)
    }

    /// The accounts that have redirected the message, latest first.
    pub fn redirected_by(&self) -> &[String] {
        self.script
            .as_ref()
            .map_or(&[], |it| it.redirected_by.as_slice())
    }

    /// One `Delivered-To` field (RFC 9228) for each of them. The stored content has none of these.
    pub fn redirect_fields(&self) -> String {
        let addresses = self.redirected_by().iter();
        addresses
            .map(|it| crate::passage::delivered_to(it))
            .collect()
    }
}

impl FilterReport {
    /// The summary, with the queue ids of the messages that were sent.
    pub fn text(&self) -> String {
        match self.queued.is_empty() {
            true => self.summary.clone(),
            false => format!("{}; queued as {}", self.summary, self.queued.join(", ")),
        }
    }

    /// Whether the message was neither stored nor sent on nor bounced.
    pub fn is_discarded(&self) -> bool {
        self.mailboxes.is_empty() && self.queued.is_empty() && self.rejection.is_empty()
    }
}

impl TrackingEvent {
    /// Corrects the event of a local delivery by what the recipient's scripts and sender lists did.
    pub fn describe_filter(&mut self, report: &FilterReport) {
        self.record = Some(report.record());
        self.mailbox = report.mailboxes.join(", ");
        crate::senders::without_tokens(&report.spam).clone_into(&mut self.spam);
        if report.is_discarded() {
            self.set_kind(TrackingKind::Discarded);
        }
    }
}
