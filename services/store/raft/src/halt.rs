//! Why a replica goes no further, and what helps.
//!
//! One that has met what it does not know waits for a newer build. One whose rows are not what was
//! written, or are not there, can have them anew from the others (`release`).

use std::fmt::Display;
use std::io;
use std::sync::{Arc, OnceLock};

use postino_types::ShardId;

/// Says why a replica goes no further, once it does not. Clones share it.
#[derive(Debug, Clone)]
pub struct Halted {
    shard: ShardId,
    halt: Arc<OnceLock<Halt>>,
}

#[derive(Debug)]
struct Halt {
    why: String,
    cure: Cure,
}

/// What helps a replica that has halted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Cure {
    /// To have its rows anew.
    Rows,
    /// To start again, once the disk can be read.
    Restart,
    /// Nothing that it could do by itself.
    Operator,
}

impl Halted {
    pub(super) fn new(shard: ShardId) -> Self {
        Self {
            shard,
            halt: Arc::default(),
        }
    }

    /// The replica goes no further. Only the first reason counts; openraft stops the group on it.
    pub(super) fn halt(&self, why: &impl Display, cure: Cure) {
        let why = why.to_string();
        let halt = Halt { why, cure };
        if let Ok(()) = self.halt.set(halt) {
            let why = self.why().unwrap_or_default();
            tracing::error!(shard = %self.shard, why, "this replica has halted");
        }
    }

    /// Halts it if a read did not give what was written.
    pub(super) fn check<T>(&self, read: io::Result<T>) -> io::Result<T> {
        if let Err(error) = &read
            && error.kind() == io::ErrorKind::InvalidData
        {
            self.halt(error, Cure::Rows);
        }
        read
    }

    /// Why it goes no further.
    pub fn why(&self) -> Option<&str> {
        self.halt.get().map(|halt| halt.why.as_str())
    }

    /// What helps, if it has halted.
    pub(super) fn cure(&self) -> Option<Cure> {
        self.halt.get().map(|halt| halt.cure)
    }

    /// Whether it would go on if it had its rows anew.
    pub(super) fn wants_rows(&self) -> bool {
        self.cure() == Some(Cure::Rows)
    }
}
