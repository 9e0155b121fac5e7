//! The shared accounts of an event stream. Each has a task, so an unavailable shard delays no other.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures::StreamExt as _;
use postino_jmap::id::ACCOUNT;
use postino_proto::store::v1::{ShareOwner, WatchRequest};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use super::{RETRY, States, states};
use crate::call::Call;
use crate::sharing::{account_of, is_unreachable};

/// The types that are reported, in groups with one state. Its key is the account's id and the suffix.
pub(super) const GROUPS: [(&str, &[&str]); 3] = [
    ("", &["Email", "Thread", "Mailbox"]),
    (".c", states::CONTACTS),
    (".a", states::CALENDARS),
];
/// The last state of an account that is no longer shared.
const REVOKED: &str = "revoked";
/// The most accounts that one stream follows. The id of an event holds all their states.
const MAX_ACCOUNTS: usize = 64;
/// How long a stream waits for the directory, and for the first states. Later ones count as changes.
const WAIT: Duration = Duration::from_secs(2);

/// The latest states by key; `None` where the account shows nothing of the kind.
type Latest = BTreeMap<String, Option<String>>;

/// The account and the types of a key; `None` for a type of the own account.
pub(super) fn parse_key(key: &str) -> Option<(u64, &'static [&'static str])> {
    GROUPS
        .into_iter()
        .find_map(|(suffix, types)| Some((ACCOUNT.parse(key.strip_suffix(suffix)?)?, types)))
}

pub(super) struct SharedAccounts {
    /// `None` until the directory has answered.
    owners: Option<Vec<ShareOwner>>,
    tasks: JoinSet<()>,
    latest: watch::Receiver<Latest>,
}

impl SharedAccounts {
    pub(super) fn new() -> Self {
        Self {
            owners: None,
            tasks: JoinSet::new(),
            latest: watch::channel(Latest::new()).1,
        }
    }

    /// Waits for a new state. Cancel safe.
    pub(super) async fn changed(&mut self) {
        if self.latest.changed().await.is_err() {
            std::future::pending::<()>().await;
        }
    }

    /// Starts the tasks again if the owners or the caller's groups have changed.
    pub(super) async fn follow(&mut self, call: &Call) {
        let found = call.store().shared_with(call.account().account);
        let Ok(Ok(found)) = timeout(WAIT, found).await else {
            return;
        };
        let owners = found
            .owners
            .iter()
            .filter(|it| account_of(it).is_some())
            .take(MAX_ACCOUNTS);
        let owners: Vec<_> = owners.cloned().collect();
        if self.owners.as_ref() == Some(&owners) {
            return;
        }
        let (sender, latest) = watch::channel(Latest::new());
        (self.tasks, self.latest) = (JoinSet::new(), latest);
        for account in owners.iter().filter_map(account_of) {
            let (call, sender) = (
                Call::on(&call.server, &call.caller, account),
                sender.clone(),
            );
            self.tasks
                .spawn(postino_telemetry::in_current_role(async move {
                    loop {
                        report(&call, &sender).await;
                        sleep(RETRY).await;
                    }
                }));
        }
        let _ = timeout(
            WAIT,
            self.latest
                .wait_for(|it| it.len() == owners.len() * GROUPS.len()),
        )
        .await;
        self.owners = Some(owners);
    }

    /// Updates the states that the client has, and returns those that have changed, by key.
    pub(super) fn take_changes(&mut self, told: &mut States) -> States {
        let mut changed = States::new();
        let Some(owners) = &self.owners else {
            return changed;
        };
        let owners: BTreeSet<u64> = owners.iter().map(|it| it.id).collect();
        let latest = self.latest.borrow_and_update();
        told.retain(|id, _| {
            let is_revoked = parse_key(id).is_some_and(|it| !owners.contains(&it.0))
                || latest.get(id) == Some(&None);
            changed.extend(is_revoked.then(|| (id.clone(), REVOKED.to_owned())));
            !is_revoked
        });
        for (id, state) in latest.iter() {
            if let Some(state) = state.as_ref().filter(|it| told.get(id) != Some(it)) {
                told.insert(id.clone(), state.clone());
                changed.insert(id.clone(), state.clone());
            }
        }
        changed
    }
}

/// Reports the states of one account until a call fails.
async fn report(call: &Call, latest: &watch::Sender<Latest>) {
    let request = WatchRequest {
        account: Some(call.account()),
        since: None,
    };
    let Ok(mut events) = call.server.store().watch(request).await else {
        return;
    };
    let mut known = None;
    while let Some(Ok(event)) = events.next().await {
        if known.replace(event.mod_seq) == Some(event.mod_seq) {
            continue;
        }
        let state = match call.shared_state().await {
            Err(error) if !is_unreachable(&error) => return,
            state => state.ok(),
        };
        let [contacts, calendars] = match call.collections().await {
            Ok((_, listing)) => states::of_collections(&listing),
            Err(error) if is_unreachable(&error) => [None, None],
            Err(_) => return,
        };
        let id = ACCOUNT.format(call.account().account);
        latest.send_if_modified(|it| {
            let mut has_changed = false;
            for ((suffix, _), state) in GROUPS.into_iter().zip([state, contacts, calendars]) {
                has_changed |= it.insert(format!("{id}{suffix}"), state.clone()) != Some(state);
            }
            has_changed
        });
    }
}
