//! The unit of fairness between senders.

/// The messages of one sender in one class. Flows take turns for what they share.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Default)]
pub struct Flow {
    /// A hash of the account's id, or else of the envelope sender's domain; 0 if it is not known.
    pub sender: u64,
    /// See `Envelope::bulk`.
    pub bulk: bool,
}
