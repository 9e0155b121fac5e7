//! The replies by which a recipient's state leads to the message that carries out its treatment.

/// Why the queue has moved a recipient to a child message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ChildKind {
    /// A rule changes the message.
    Edited,
    /// An administrator has released the message from the quarantine.
    Released,
    /// The recipient is an archive.
    Journal,
    /// The message was scheduled for longer than the deduplication records of its id may last.
    Scheduled,
    /// The old server of a split domain has not taken the message, so the account gets it here.
    Reclaimed,
}

impl ChildKind {
    /// The text of the reply 250 2.0.0, before the child's queue id. It is stored, so it must not change.
    pub fn text(self) -> &'static str {
        match self {
            Self::Edited => "changed by a rule; queued as ",
            Self::Released => "released from the quarantine; queued as ",
            Self::Journal => "journal report queued as ",
            Self::Scheduled => "the scheduled time has come; queued as ",
            Self::Reclaimed => "not taken by the old server; queued as ",
        }
    }

    /// The kind and the queue id of the child that a reply names. `remote` is the host that gave the reply.
    pub fn named_by<'a>(reply: &'a str, remote: &str) -> Option<(Self, &'a str)> {
        let text = reply.strip_prefix("250 2.0.0 ");
        let text = text.filter(|_| remote.is_empty())?;
        let mut kinds = [
            Self::Edited,
            Self::Released,
            Self::Journal,
            Self::Scheduled,
            Self::Reclaimed,
        ]
        .into_iter();
        kinds.find_map(|kind| Some((kind, text.strip_prefix(kind.text())?)))
    }
}

/// Starts the text of a group's reply 250 2.0.0. It is stored, so it must not change.
pub const GROUP_EXPANDED: &str = "group expanded";

/// The queue id of the last page of members that a group's reply names. `remote` is the host that gave the reply.
pub fn page_named_by<'a>(reply: &'a str, remote: &str) -> Option<&'a str> {
    let text = reply.strip_prefix("250 2.0.0 ")?;
    let (_, id) = text
        .strip_prefix(GROUP_EXPANDED)?
        .split_once("; queued as ")?;
    remote.is_empty().then_some(id)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_our_own_reply_names_a_child() {
        let reply = "250 2.0.0 changed by a rule; queued as X";
        let named = ChildKind::named_by(reply, "");
        assert_eq!(named, Some((ChildKind::Edited, "X")));
        assert_eq!(ChildKind::named_by(reply, "mx.far.test"), None);
        assert_eq!(ChildKind::named_by("250 2.0.0 queued as X", ""), None);
    }

    #[test]
    fn only_our_own_reply_names_a_page() {
        let reply = "250 2.0.0 group expanded; members skipped: 1; queued as X";
        assert_eq!(page_named_by(reply, ""), Some("X"));
        assert_eq!(page_named_by(reply, "mx.far.test"), None);
        assert_eq!(page_named_by("250 2.0.0 group expanded", ""), None);
    }
}
