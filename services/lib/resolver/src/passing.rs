//! Whether a message may be passed on, with which sender, and who may be told of a failure.
//!
//! Ingress, routing, the queue and Sieve all ask [`pass_on`]. decisions/passing-on.md has the reasons.

/// What is known of a message.
#[derive(Debug, Clone, Copy, Default)]
pub struct Mail {
    pub verdict: Verdict,
    pub sender: Sender,
    /// Its From field claims the domain that its SRS address would have.
    pub claims_our_domain: bool,
}

/// What the checks say about a message.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Verdict {
    #[default]
    Clean,
    /// By the built-in filter, which may be wrong more often than the other checks.
    Junk,
    Spam,
    /// It fails DMARC here, and would pass at the next server.
    Spoofed,
}

/// What the checks say about the envelope sender.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Sender {
    Null,
    /// Nothing speaks against it. It may have no SPF record.
    #[default]
    Plausible,
    Doubtful,
    Forged,
}

/// One step from a hosted address to the next address.
#[derive(Debug, Clone, Copy)]
pub struct Link {
    pub by: By,
    pub earlier: Earlier,
    pub to: Next,
}

/// What passes the message on.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum By {
    /// The client has named the next address, as in a relay domain.
    Relay,
    /// An alias with one target.
    OtherName,
    Alias,
    Group,
    Forwarding,
    ForwardingWithCopy,
    Redirect,
    /// An SRS address, or anything behind one.
    SrsReturn,
}

/// Whether the address has passed this message on before.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Earlier {
    Never,
    /// A `Delivered-To` field says so, but any server may have written it.
    Claimed,
    Marked,
}

/// Where the next address is. The old server of a split domain counts as hosted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Next {
    Hosted,
    Outside,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Decision {
    /// Set if the message must not take this step. An account keeps what then reaches nobody, and an alias
    /// or a group refuses it.
    pub stop: Option<Stop>,
    pub return_path: ReturnPath,
    pub dsn: Dsn,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Stop {
    Loop,
    Spam,
    Spoofed,
}

/// The envelope sender for the next server.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ReturnPath {
    Unchanged,
    Srs,
    /// An SRS address that passes SPF, and leads to nobody.
    SrsWithoutReturn,
}

/// What the envelope sender may be told.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Dsn {
    AsRequested,
    HeadersOnly,
    Withheld,
    NoSender,
}

/// Decides one step.
pub fn pass_on(mail: Mail, link: Link) -> Decision {
    Decision {
        stop: match is_loop(link) {
            true => Some(Stop::Loop),
            false => stop_for(mail.verdict, link),
        },
        return_path: return_path(mail, link),
        dsn: match mail.sender {
            Sender::Null => Dsn::NoSender,
            Sender::Plausible => Dsn::AsRequested,
            Sender::Doubtful => Dsn::HeadersOnly,
            Sender::Forged => Dsn::Withheld,
        },
    }
}

fn is_loop(link: Link) -> bool {
    match (link.earlier, link.by) {
        (Earlier::Never, _) | (_, By::Relay) => false,
        // RFC 5228 section 4.2.
        (_, By::Redirect) => true,
        // A claim takes no copy from a mailbox. Behind another name, the account may have to keep the message.
        (Earlier::Claimed, _) | (_, By::OtherName) => link.to == Next::Outside,
        (Earlier::Marked, _) => true,
    }
}

fn stop_for(verdict: Verdict, link: Link) -> Option<Stop> {
    if link.by == By::Relay || (link.to == Next::Hosted && link.by != By::Redirect) {
        return None;
    }
    match (verdict, link.by) {
        (Verdict::Spoofed, _) => Some(Stop::Spoofed),
        (Verdict::Spam, _) | (Verdict::Junk, By::ForwardingWithCopy | By::Group | By::Redirect) => {
            Some(Stop::Spam)
        }
        (Verdict::Junk | Verdict::Clean, _) => None,
    }
}

fn return_path(mail: Mail, link: Link) -> ReturnPath {
    // Behind an SRS address, the reader could obtain another for any sender that they claim, and relay through it.
    let is_forwarded = link.to == Next::Outside && !matches!(link.by, By::Relay | By::SrsReturn);
    match mail.sender {
        // An SRS address would give a forged From field an aligned SPF pass.
        _ if !is_forwarded || mail.claims_our_domain => ReturnPath::Unchanged,
        Sender::Null => ReturnPath::Unchanged,
        Sender::Plausible | Sender::Doubtful => ReturnPath::Srs,
        Sender::Forged => ReturnPath::SrsWithoutReturn,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ALL: [By; 8] = [
        By::Relay,
        By::OtherName,
        By::Alias,
        By::Group,
        By::Forwarding,
        By::ForwardingWithCopy,
        By::Redirect,
        By::SrsReturn,
    ];

    #[test]
    fn each_kind_of_step_is_stopped_as_the_table_says() {
        use {Earlier::*, Next::*, Verdict::*};
        // One letter for each of `ALL`.
        for (verdict, earlier, to, expected) in [
            (Clean, Never, Hosted, "--------"),
            (Clean, Never, Outside, "--------"),
            (Clean, Claimed, Hosted, "------L-"),
            (Clean, Claimed, Outside, "-LLLLLLL"),
            (Clean, Marked, Hosted, "--LLLLLL"),
            (Clean, Marked, Outside, "-LLLLLLL"),
            (Junk, Never, Hosted, "------S-"),
            (Junk, Never, Outside, "---S-SS-"),
            (Spam, Never, Hosted, "------S-"),
            (Spam, Never, Outside, "-SSSSSSS"),
            (Spoofed, Never, Outside, "-DDDDDDD"),
        ] {
            let mail = Mail {
                verdict,
                ..Mail::default()
            };
            let stops = ALL.map(|by| match pass_on(mail, Link { by, earlier, to }).stop {
                None => '-',
                Some(Stop::Loop) => 'L',
                Some(Stop::Spam) => 'S',
                Some(Stop::Spoofed) => 'D',
            });
            assert_eq!(
                String::from_iter(stops),
                expected,
                "{verdict:?} {earlier:?} {to:?}"
            );
        }
    }

    #[test]
    fn nothing_leads_back_to_a_forged_sender() {
        use ReturnPath::*;
        for (sender, by, claims_our_domain, expected) in [
            (Sender::Plausible, By::Alias, false, (Srs, Dsn::AsRequested)),
            (
                Sender::Plausible,
                By::Alias,
                true,
                (Unchanged, Dsn::AsRequested),
            ),
            (
                Sender::Plausible,
                By::SrsReturn,
                false,
                (Unchanged, Dsn::AsRequested),
            ),
            (Sender::Doubtful, By::Group, false, (Srs, Dsn::HeadersOnly)),
            (
                Sender::Forged,
                By::Redirect,
                false,
                (SrsWithoutReturn, Dsn::Withheld),
            ),
            (Sender::Forged, By::Relay, false, (Unchanged, Dsn::Withheld)),
            (
                Sender::Null,
                By::Forwarding,
                false,
                (Unchanged, Dsn::NoSender),
            ),
        ] {
            let mail = Mail {
                sender,
                claims_our_domain,
                ..Mail::default()
            };
            let (earlier, to) = (Earlier::Never, Next::Outside);
            let decision = pass_on(mail, Link { by, earlier, to });
            assert_eq!(
                (decision.return_path, decision.dsn),
                expected,
                "{sender:?} {by:?}"
            );
        }
    }
}
