//! Follows recipients that the queue has moved to a child message, such as one with a footer.

use std::collections::BTreeMap;

use postino_proto::child::ChildKind;
use postino_proto::store::v1::RecipientState;
use postino_store_db::{DbError, Space};
use postino_store_state::model::Rows;
use postino_types::QueueId;

use super::Known;

impl Known {
    /// As [`Self::read_own`], with the state that each recipient has in its child.
    pub(crate) fn read(rows: &impl Rows, space: Space, id: &QueueId) -> Result<Self, DbError> {
        let mut known = Self::read_own(rows, space, id)?;
        for (child, indexes) in known.children() {
            known.adopt(&indexes, Self::read(rows, space, &child)?);
        }
        Ok(known)
    }

    /// The recipients that each child has taken over, in the order of both envelopes.
    fn children(&self) -> BTreeMap<QueueId, Vec<u32>> {
        let mut children: BTreeMap<QueueId, Vec<u32>> = BTreeMap::new();
        for (index, state) in &self.states {
            let named = state.record().moved_to();
            if let Some((_, id)) = named.filter(|(kind, _)| *kind != ChildKind::Journal) {
                children.entry(id).or_default().push(*index);
            }
        }
        children.values_mut().for_each(|it| it.sort_unstable());
        children
    }

    fn adopt(&mut self, indexes: &[u32], mut child: Self) {
        self.remote_held |= child.remote_held;
        for (place, index) in (0_u32..).zip(indexes) {
            // The default status says that the child's history is gone.
            let state: RecipientState = child.states.remove(&place).unwrap_or_default();
            self.states.insert(*index, state);
        }
    }
}
