//! Decides whether a replica uploads its shard's log.

use std::time::Duration;

use tokio::time::Instant;

/// A replica at one moment.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Sight {
    pub(crate) is_leader: bool,
    /// The log is in the archive up to here, or given up.
    pub(crate) archived: u64,
    pub(crate) applied: u64,
    /// The last index in its log.
    pub(crate) last: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Duty {
    /// It uploads the entries that it has applied.
    pub(crate) committed: bool,
    /// It uploads the rest, as tentative.
    pub(crate) tail: bool,
}

/// What a replica remembers between two looks.
#[derive(Default)]
pub(crate) struct Watch {
    /// The archived index, and since when it has stood below the applied one.
    lag: Option<(u64, Instant)>,
    /// The applied index, and since when it has stood below the last one.
    stall: Option<(u64, Instant)>,
    /// The applied and the last index of the tail that was uploaded.
    sent_tail: Option<(u64, u64)>,
    /// It has begun to upload for the leader, and has more.
    is_helping: bool,
}

impl Watch {
    /// A follower uploads when no other node has for `patience`. So only one of them sends a long backlog.
    pub(crate) fn look(&mut self, sight: Sight, now: Instant, patience: Duration) -> Duty {
        let has_stood = |seen: &mut Option<(u64, Instant)>, index: u64, ahead: u64| {
            let since = seen.filter(|it| it.0 == index).map_or(now, |it| it.1);
            *seen = (index < ahead).then_some((index, since));
            seen.is_some() && now.duration_since(since) >= patience
        };
        let lags = has_stood(&mut self.lag, sight.archived, sight.applied);
        let stalls = has_stood(&mut self.stall, sight.applied, sight.last);
        let tail = stalls && self.sent_tail != Some((sight.applied, sight.last));
        Duty {
            committed: sight.is_leader || lags || tail || self.is_helping,
            tail,
        }
    }

    /// Notes an upload that has ended before the applied index, or at it.
    pub(crate) fn uploaded(&mut self, has_more: bool) {
        self.is_helping = has_more;
    }

    pub(crate) fn uploaded_tail(&mut self, sight: Sight) {
        self.sent_tail = Some((sight.applied, sight.last));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PATIENCE: Duration = Duration::from_secs(10);

    fn follower(archived: u64, applied: u64, last: u64) -> Sight {
        Sight {
            is_leader: false,
            archived,
            applied,
            last,
        }
    }

    #[test]
    fn a_follower_uploads_only_once_the_archive_stands_still() {
        let (mut watch, start) = (Watch::default(), Instant::now());
        let mut uploads = |seconds, archived, applied| {
            let now = start + Duration::from_secs(seconds);
            let duty = watch.look(follower(archived, applied, applied), now, PATIENCE);
            duty.committed
        };
        // Idle, then far behind but advancing, then stuck.
        assert!(!uploads(0, 5, 5) && !uploads(60, 5, 5));
        assert!(!uploads(65, 5, 900) && !uploads(75, 100, 900) && !uploads(80, 100, 950));
        assert!(uploads(85, 100, 990));
        assert!(!uploads(90, 990, 999));
    }

    #[test]
    fn a_tail_that_is_not_committed_is_uploaded_once() {
        let (mut watch, start) = (Watch::default(), Instant::now());
        assert!(!watch.look(follower(5, 5, 7), start, PATIENCE).tail);
        let (stuck, later) = (follower(6, 6, 7), start + PATIENCE);
        assert!(!watch.look(stuck, later, PATIENCE).tail);
        let duty = watch.look(stuck, later + PATIENCE, PATIENCE);
        assert!(duty.tail && duty.committed);
        watch.uploaded_tail(stuck);
        assert!(!watch.look(stuck, later + PATIENCE, PATIENCE).tail);
        let longer = follower(6, 6, 8);
        assert!(watch.look(longer, later + PATIENCE, PATIENCE).tail);
    }
}
