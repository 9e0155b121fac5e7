//! Where a message's time went. The log, the delivery history, the spans and the histograms show one [`Delay`].
//!
//! Time is added only by moving the delay's end, so the parts always add up to the total.

use std::fmt;

use crate::mail::v1::{Delay, DelayPart, DelayStep};

/// Bytes of a part's detail at most.
const DETAIL: usize = 64;

impl DelayStep {
    /// The name in the log, in JSON, in spans and in metrics.
    pub fn name(self) -> &'static str {
        match self {
            Self::Unspecified => "other",
            Self::Client => "client",
            Self::Checks => "checks",
            Self::Authentication => "authentication",
            Self::Filter => "filter",
            Self::Store => "store",
            Self::Failover => "failover",
            Self::Turn => "turn",
            Self::SiteLimit => "site_limit",
            Self::Hold => "hold",
            Self::Retry => "retry",
            Self::Dns => "dns",
            Self::Connect => "connect",
            Self::Greeting => "greeting",
            Self::Handshake => "handshake",
            Self::Signing => "signing",
            Self::Mail => "mail",
            Self::Rcpt => "rcpt",
            Self::Data => "data",
            Self::EndOfData => "end_of_data",
        }
    }

    /// The name of this step's phase. A step that only a later release knows counts as waiting.
    pub fn phase(self) -> &'static str {
        match self {
            Self::Client | Self::Checks | Self::Authentication | Self::Filter => "acceptance",
            Self::Unspecified
            | Self::Store
            | Self::Failover
            | Self::Turn
            | Self::SiteLimit
            | Self::Hold
            | Self::Retry => "waiting",
            Self::Dns => "dns",
            Self::Connect | Self::Greeting | Self::Handshake => "connection",
            Self::Signing | Self::Mail | Self::Rcpt | Self::Data | Self::EndOfData => "transfer",
        }
    }

    /// Whether the cluster causes this delay, and not a client, a remote site or an operator's order.
    pub fn is_own(self) -> bool {
        matches!(
            self,
            Self::Checks | Self::Filter | Self::Store | Self::Failover | Self::Turn | Self::Signing
        )
    }
}

impl Delay {
    /// A delay without parts that begins at `since_ms`, in Unix milliseconds.
    pub fn since(since_ms: u64) -> Self {
        let parts = Vec::new();
        Self { since_ms, parts }
    }

    /// The sum of all parts, in milliseconds.
    pub fn total_ms(&self) -> u64 {
        self.sum(|_| true)
    }

    /// The sum of the steps that the cluster causes, in milliseconds.
    pub fn own_ms(&self) -> u64 {
        self.sum(DelayStep::is_own)
    }

    /// The length of one step, in milliseconds.
    pub fn step_ms(&self, step: DelayStep) -> u64 {
        self.sum(|it| it == step)
    }

    /// The moment up to which the time is accounted for, in Unix milliseconds.
    pub fn until_ms(&self) -> u64 {
        self.since_ms.saturating_add(self.total_ms())
    }

    /// Counts the time from the delay's end to `until_ms` as `step`, and returns its length. An earlier time adds
    /// nothing. `detail` replaces the part's detail if this is the longer half of the part.
    pub fn extend(&mut self, step: DelayStep, detail: &str, until_ms: u64) -> u64 {
        let ms = until_ms.saturating_sub(self.until_ms());
        if ms == 0 {
            return 0;
        }
        let step = i32::from(step);
        let at = self.parts.partition_point(|part| part.step < step);
        if self.parts.get(at).is_none_or(|part| part.step != step) {
            let part = DelayPart {
                step,
                ..DelayPart::default()
            };
            self.parts.insert(at, part);
        }
        let part = &mut self.parts[at];
        if ms >= part.ms {
            detail[..detail.floor_char_boundary(DETAIL)].clone_into(&mut part.detail);
        }
        part.ms = part.ms.saturating_add(ms);
        ms
    }

    /// Adds the parts of a delay that begins where this one ends.
    pub fn append(&mut self, later: &Self) {
        for part in &later.parts {
            let until_ms = self.until_ms().saturating_add(part.ms);
            self.extend(part.step(), &part.detail, until_ms);
        }
    }

    /// Moves the delay back, if the clock that has measured it is ahead of the one that says `now_ms`. Otherwise the
    /// next steps would be too short by the difference.
    pub fn adjust_to(&mut self, now_ms: u64) {
        let ahead = self.until_ms().saturating_sub(now_ms);
        self.since_ms = self.since_ms.saturating_sub(ahead);
    }

    fn sum(&self, counts: impl Fn(DelayStep) -> bool) -> u64 {
        let parts = self.parts.iter().filter(|part| counts(part.step()));
        parts.fold(0, |sum, part| sum.saturating_add(part.ms))
    }
}

/// Milliseconds, shown as seconds without trailing zeros.
#[derive(Debug, Clone, Copy)]
pub struct Seconds(pub u64);

impl fmt::Display for Seconds {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0 as f64 / 1000.0)
    }
}

/// The parts in seconds, such as `store=0.004 greeting=3`.
impl fmt::Display for Delay {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, part) in self.parts.iter().enumerate() {
            let space = if index == 0 { "" } else { " " };
            write!(f, "{space}{}={}", part.step().name(), Seconds(part.ms))?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_parts_add_up_and_keep_their_order() {
        let mut delay = Delay::since(1000);
        delay.extend(DelayStep::Greeting, "", 4000);
        delay.extend(DelayStep::Store, "", 4004);
        assert_eq!(delay.extend(DelayStep::Retry, "", 2000), 0);
        delay.extend(DelayStep::Greeting, "", 4504);
        assert_eq!(delay.to_string(), "store=0.004 greeting=3.5");
        assert_eq!((delay.total_ms(), delay.own_ms()), (3504, 4));
    }

    #[test]
    fn a_part_keeps_the_detail_of_its_longer_half() {
        let mut delay = Delay::since(0);
        delay.extend(DelayStep::SiteLimit, "rate", 100);
        delay.extend(DelayStep::SiteLimit, "connections", 1000);
        delay.extend(DelayStep::SiteLimit, "pause", 1100);
        assert_eq!(delay.parts[0].detail, "connections");
    }

    #[test]
    fn a_clock_that_is_behind_measures_whole_steps() {
        let mut delay = Delay::since(10_000);
        delay.extend(DelayStep::Client, "", 10_020);
        delay.adjust_to(8000);
        delay.extend(DelayStep::Greeting, "", 11_000);
        assert_eq!(delay.to_string(), "client=0.02 greeting=3");
    }
}
