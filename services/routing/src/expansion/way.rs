//! Who has passed the message on to an address, and whether it may go further.

use postino_proto::passage::{By, Link, Mail, Next, Stop, Verdict, joined, loop_reply, pass_on};

use super::Expansion;

/// How the expansion has reached an address.
#[derive(Debug, Clone, Default)]
pub(super) struct Way {
    /// See `Recipient.via`.
    pub(super) via: Vec<String>,
    /// Why the address gets no copy if it turns out to be outside.
    pub(super) confined: Option<Stop>,
}

impl Expansion<'_> {
    /// The way to the targets of `address`; `None` if none of them may get the message.
    pub(super) fn way_through(&mut self, before: &Way, address: &str, by: By) -> Option<Way> {
        let verdict = match self.passage.junk && !self.allows_author {
            true => Verdict::Junk,
            false => Verdict::Clean,
        };
        let mail = Mail {
            verdict,
            ..Mail::default()
        };
        let earlier = self.passage.earlier(address);
        let stop = |to| pass_on(mail, Link { by, earlier, to }).stop;
        if let Some(stop) = stop(Next::Hosted) {
            self.stopped(stop);
            return None;
        }
        // An alias does not take out what may not leave. The next account or group decides for itself.
        let inherited = before
            .confined
            .filter(|_| matches!(by, By::OtherName | By::Alias));
        Some(Way {
            via: joined(&before.via, &[address.to_owned()]),
            confined: stop(Next::Outside).or(inherited),
        })
    }

    /// Says that the client has named this SRS address, which stands for the recipient.
    pub(crate) fn return_through(&mut self, srs: &str) {
        if let Some(mut open) = self.open.pop_front()
            && let Some(way) = self.way_through(&open.way, srs, By::SrsReturn)
        {
            open.way = way;
            self.open.push_front(open);
        }
    }

    /// Junk needs no reply: it is stopped only behind an account that keeps it.
    pub(super) fn stopped(&mut self, stop: Stop) {
        tracing::info!(reason = ?stop, "message not forwarded");
        if stop == Stop::Loop {
            self.partial_refusal = Some(loop_reply());
        }
    }
}
