//! The units of fairness: customers, and their senders.

/// The messages of one sender in one class. Customers take turns for what they share, and so do the flows of a customer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Default)]
pub struct Flow {
    /// A hash of `Envelope::customer`; 0 if there is none, or it is not known.
    pub customer: u64,
    /// A hash of the account's id, or else of the envelope sender's domain; 0 if it is not known.
    pub sender: u64,
    /// See `Envelope::bulk`.
    pub bulk: bool,
}

impl Flow {
    /// A key that is equal for all flows of one customer in one class. A sender without a customer counts as one.
    #[must_use]
    pub const fn of_customer(self) -> Self {
        match self.customer {
            0 => self,
            _ => Self { sender: 0, ..self },
        }
    }
}
