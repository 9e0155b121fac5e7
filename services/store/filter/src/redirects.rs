//! Where an account's scripts may send its mail.

use std::collections::{BTreeSet, HashSet};

use postino_proto::console::v1::Redirects;
use postino_proto::store::v1::{Account, GetScriptRequest, ListScriptsRequest, ScriptKey};
use postino_sieve::{Limits, Location, Script};
use postino_store_cluster::shards::internal;
use tonic::Status;

use super::FilterService;

/// The redirects of a script, and the names of the account's scripts that it includes.
fn read(source: &[u8]) -> (Vec<String>, Vec<String>) {
    let limits = Limits::default();
    // A script that does not compile does nothing at delivery.
    let Ok(script) = Script::compile(source, &limits) else {
        return Default::default();
    };
    let includes = script.needs().includes.iter();
    let own = includes.filter(|include| include.location == Location::Personal);
    (
        postino_sieve::redirects(source, &limits).unwrap_or_default(),
        own.map(|include| include.name.clone()).collect(),
    )
}

impl FilterService {
    /// The redirects of the active script and of the account's scripts that it includes; on any node.
    #[postino_boxed::boxed]
    pub async fn redirects_of(&self, account: Account) -> Result<Redirects, Status> {
        let (store, account) = (&self.everywhere, Some(account));
        let set = store.list_scripts(ListScriptsRequest { account }).await?;
        let mut open = Vec::from_iter(set.active_script().map(|script| script.name.clone()));
        let (mut seen, mut found) = (HashSet::new(), BTreeSet::new());
        while let Some(name) = open.pop() {
            let key = ScriptKey::named(&name);
            if set.find(&key).is_none() || !seen.insert(name) {
                continue;
            }
            let script = Some(key);
            let stored = store.get_script(GetScriptRequest { account, script });
            let source = stored.await?.source;
            let parsed = tokio::task::spawn_blocking(move || read(&source));
            let (redirects, includes) = parsed.await.map_err(internal)?;
            found.extend(redirects);
            open.extend(includes);
        }
        let (computed, targets): (Vec<String>, _) =
            found.into_iter().partition(|target| target.contains("${"));
        Ok(Redirects {
            targets,
            hidden_targets: 0,
            computed: !computed.is_empty(),
        })
    }
}
