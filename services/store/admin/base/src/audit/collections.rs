//! Calls for calendars and address books, as the audit log keeps them: never with an object's content.

use postino_proto::admin::v1::{AuditArgument, ChangeAccountCollectionsRequest};
use postino_proto::store::v1::collection_change::Change;

use super::arguments::{Arguments, argument};

impl Arguments for ChangeAccountCollectionsRequest {
    fn arguments(&self) -> Vec<AuditArgument> {
        let shown = |change: &Change| match change {
            Change::Create(it) => format!("create collection {:?}", it.name),
            Change::Update(it) => format!("update collection {}", it.collection),
            Change::Remove(id) => format!("remove collection {id}"),
            Change::Put(it) => format!("write to collection {}", it.collection),
            Change::Delete(it) => format!("delete from collection {}", it.collection),
            Change::Relocate(it) => format!("move from collection {}", it.collection),
            Change::Recover(_) => "recover".to_owned(),
        };
        let mut changes = Vec::from_iter(self.changes.iter().flat_map(|it| &it.change).map(shown));
        changes.sort();
        changes.dedup();
        vec![
            argument("address", &self.address),
            argument("changes", &changes.join(", ")),
        ]
    }

    /// The batches of an import or a recovery share one record.
    fn is_first_page(&self) -> bool {
        let mut changes = self.changes.iter().flat_map(|it| &it.change);
        !changes.all(|it| matches!(it, Change::Put(_) | Change::Recover(_)))
    }
}
