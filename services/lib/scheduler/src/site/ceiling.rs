//! A site's own limit on connections, learnt from the connections that it refuses.

/// Deliveries before one more connection is tried, at first and at most.
const MIN_BACKOFF: u32 = 10;
const MAX_BACKOFF: u32 = 160;

/// The most connections that a site is known to take.
#[derive(Debug)]
pub(super) struct Ceiling {
    limit: u32,
    /// The connections that were open at the last refusal.
    known: u32,
    /// Deliveries until the limit is raised by one.
    left: u32,
    /// Doubles each time that a raised limit is refused.
    backoff: u32,
}

impl Ceiling {
    /// The site refused a connection while `open` others were open.
    pub(super) fn new(open: u32) -> Self {
        Self {
            limit: open,
            known: open,
            left: MIN_BACKOFF,
            backoff: MIN_BACKOFF,
        }
    }

    pub(super) fn limit(&self) -> u32 {
        self.limit
    }

    /// The site refused another connection while `open` others were open.
    pub(super) fn refused(&mut self, open: u32) {
        if open < self.known {
            // The site may still have counted a connection that we had just closed.
            self.left = MIN_BACKOFF;
        } else {
            self.backoff = (self.backoff * 2).min(MAX_BACKOFF);
            self.left = self.backoff;
        }
        self.known = open;
        self.limit = self.limit.min(open);
    }

    /// Counts an answered delivery, one of `running`. The limit only grows while it is reached.
    pub(super) fn answered(&mut self, running: u32) {
        if running < self.limit {
            return;
        }
        self.left = self.left.saturating_sub(1);
        if self.left == 0 {
            self.limit += 1;
            self.left = self.limit.saturating_mul(2);
        }
    }
}
