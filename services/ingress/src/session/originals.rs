//! The addresses by which a message reached each local mailbox, for `X-Original-To`.

use std::collections::HashMap;

use bytes::Bytes;
use postino_proto::mail::v1::Recipient as Target;

/// Further addresses that are recorded for one mailbox. Groups could multiply them without a bound.
const MAX_FURTHER: usize = 15;

/// By account, the RCPT addresses that led to a mailbox which was a target already.
#[derive(Debug, Default)]
pub(super) struct Originals(HashMap<u64, Vec<String>>);

impl Originals {
    /// Notes a target that gets no second copy.
    pub(super) fn add(&mut self, target: Target) {
        let Some(local) = target.local else {
            return;
        };
        let further = self.0.entry(local.account).or_default();
        if further.len() < MAX_FURTHER && !further.contains(&target.original) {
            further.push(target.original);
        }
    }

    /// The header fields of each target's own copy.
    pub(super) fn delivery_fields(&self, targets: &[Target]) -> Vec<Bytes> {
        let fields = |target: &Target| {
            let local = target.local.as_ref();
            let further = local.and_then(|local| self.0.get(&local.account));
            let mut further = further.cloned().unwrap_or_default();
            further.retain(|original| *original != target.original);
            target.delivery_fields(&further)
        };
        targets.iter().map(fields).collect()
    }
}
