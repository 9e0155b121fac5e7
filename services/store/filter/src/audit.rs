//! A user's changes of scripts, as the audit log has them.

use postino_proto::store::v1::script_change::Change;
use postino_proto::store::v1::script_key::Key;
use postino_proto::store::v1::{Account, ScriptChange, ScriptKey, ScriptSet};
use postino_store_request::user_changes::UserChange;

use super::{FilterService, Outgoing};

/// `set` is that after the change, so a deleted script may have only its id.
fn name(key: Option<&ScriptKey>, set: &ScriptSet) -> String {
    let found = key.and_then(|key| set.find(key));
    match (found, key.and_then(|it| it.key.as_ref())) {
        (Some(script), _) => format!("{:?}", script.name),
        (None, Some(Key::Name(name))) => format!("{name:?}"),
        (None, Some(Key::Id(id))) => format!("script {id}"),
        (None, None) => "no script".to_owned(),
    }
}

fn describe(change: &Change, set: &ScriptSet) -> String {
    match change {
        Change::Put(put) => format!("store {}", name(put.script.as_ref(), set)),
        Change::Rename(rename) => format!("rename a script to {:?}", rename.new_name),
        Change::Delete(key) => format!("delete {}", name(Some(key), set)),
        Change::Activate(key) => format!("activate {}", name(Some(key), set)),
        Change::Vacation(vacation) if vacation.enabled => "set the vacation reply".to_owned(),
        Change::Vacation(_) => "turn off the vacation reply".to_owned(),
    }
}

impl FilterService {
    /// Records changes that have led to `set`, with the addresses that the stored and the activated scripts
    /// send to.
    pub(super) async fn record_changes(
        &self,
        by: UserChange,
        account: Account,
        changes: Vec<ScriptChange>,
        set: &ScriptSet,
    ) {
        let changes: Vec<Change> = changes.into_iter().filter_map(|it| it.change).collect();
        let texts: Vec<String> = changes.iter().map(|it| describe(it, set)).collect();
        let mut sent = Outgoing::default();
        if changes.iter().any(|it| matches!(it, Change::Activate(_))) {
            let active = Outgoing::of(&self.shards, &self.everywhere, account);
            sent = active.await.unwrap_or_default();
        }
        for change in changes {
            if let Change::Put(put) = change
                && let Err(status) = sent.add(put.source).await
            {
                tracing::debug!(%status, "a script's targets are not audited");
            }
        }
        by.record("ChangeScripts", texts.join(", "), sent.targets())
            .await;
    }
}
