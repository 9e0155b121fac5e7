//! Shows hosted attendees the organiser's list of attendees and answers, without mail.
//!
//! A change of the organiser's copy refreshes all others, and a change of an attendee's copy refreshes that
//! one. This runs after the commit, so that no attendee's shard holds up the organiser. If the process ends
//! before it, the next change makes up for it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use postino_calendar::Component;
use postino_client::StoreClient;
use postino_itip::{Addresses, roster};
use postino_proto::store::v1::collection_change::Change;
use postino_proto::store::v1::{Account, ChangeCollectionsRequest, CollectionObject};
use postino_telemetry::in_current_role;

use crate::content::Content;
use crate::destination::{Pages, changes, retry};
use crate::home::Access;
use crate::outgoing::Outgoing;
use crate::parties::Parties;
use crate::{Error, Owner, compute};

/// Each answer is written to every hosted copy, so the work grows with the square of their number.
const MAX_HOSTED: usize = 50;
/// The seconds before each attempt after a temporary error.
const DELAYS: [u64; 4] = [1, 4, 15, 60];

/// The meetings that this process is refreshing, and whether each has changed again since.
type Running = BTreeMap<(u64, String), bool>;

fn running() -> MutexGuard<'static, Running> {
    static RUNNING: Mutex<Running> = Mutex::new(BTreeMap::new());
    RUNNING.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The UIDs of the objects in a request that two hosted parties take part in.
pub(crate) fn meetings_in(request: &ChangeCollectionsRequest) -> Vec<String> {
    let puts = request.changes.iter().filter_map(|it| match &it.change {
        Some(Change::Put(put)) => put.summary.as_ref().zip(put.scheduling.as_ref()),
        _ => None,
    });
    puts.filter(|(_, state)| {
        let object = CollectionObject {
            scheduling: Some((*state).clone()),
            ..CollectionObject::default()
        };
        Outgoing::after(Some(&object)).ledger.parties().len() > 1
    })
    .map(|(summary, _)| summary.uid.clone())
    .collect()
}

/// Runs [`run`] in the background. Changes that come in the meantime share one further run.
pub(crate) fn start(store: &StoreClient, account: Account, uid: String) {
    let key = (account.account, uid);
    if running().insert(key.clone(), true).is_some() {
        return;
    }
    let access = Access::whole(store, account);
    postino_task::spawn(in_current_role(async move {
        let mut delays = DELAYS.into_iter();
        while take_change(&key) {
            let Err(error) = run(&access, &key.1).await else {
                continue;
            };
            tracing::debug!(%error, "the attendees of a meeting were not refreshed");
            if let Some(delay) = delays.next().filter(|_| error.is_temporary()) {
                running().insert(key.clone(), true);
                tokio::time::sleep(Duration::from_secs(delay)).await;
            }
        }
    }));
}

/// Whether the meeting has changed since the last call. If not, its task must end.
fn take_change(key: &(u64, String)) -> bool {
    let mut running = running();
    let is_changed = running.insert(key.clone(), false) == Some(true);
    if !is_changed {
        running.remove(key);
    }
    is_changed
}

/// One account's copy of a meeting.
struct Held {
    object: CollectionObject,
    /// With the current addresses.
    calendar: Component,
    parties: Parties,
}

async fn stored(access: &Access, uid: &str) -> Result<Option<CollectionObject>, Error> {
    let found = Pages::with_uids(access, 0, vec![uid.to_owned()])
        .all()
        .await?;
    Ok(found.into_iter().min_by_key(|it| it.id))
}

async fn read(store: &StoreClient, id: u64, uid: &str) -> Result<Option<(Access, Held)>, Error> {
    let Some(owner) = Owner::of(store, id).await? else {
        return Ok(None);
    };
    let access = Access::whole(store, owner.account);
    let Some(object) = stored(&access, uid).await? else {
        return Ok(None);
    };
    let data = object.data.clone();
    let mut calendar = compute(move || Ok(Component::parse(&data)?)).await?;
    let parties = Parties::of(store, &owner, &object, &mut calendar).await?;
    Ok(Some((
        access,
        Held {
            object,
            calendar,
            parties,
        },
    )))
}

/// Refreshes the copies that depend on the account's copy of a meeting.
#[postino_boxed::boxed]
pub(crate) async fn run(changed: &Access, uid: &str) -> Result<(), Error> {
    retry(|| Box::pin(attempt(&changed.store, changed.account.account, uid))).await
}

async fn attempt(store: &StoreClient, changed: u64, uid: &str) -> Result<(), Error> {
    let mut found = read(store, changed, uid).await?;
    let organizer_of = |it: &Held| it.parties.organizer(&it.calendar);
    let Some(organizer) = found.as_ref().and_then(|it| organizer_of(&it.1)) else {
        return Ok(());
    };
    if organizer != changed {
        found = read(store, organizer, uid).await?;
    }
    let Some((access, original)) = found.filter(|it| organizer_of(&it.1) == Some(organizer)) else {
        return Ok(());
    };
    let mut guests: BTreeSet<u64> = original.parties.ids();
    guests.remove(&organizer);
    if guests.len() > MAX_HOSTED {
        return Ok(());
    }
    guests.retain(|it| changed == organizer || *it == changed);
    let (original, mut outcome, mut has_written) = (Arc::new(original), Ok(()), false);
    for guest in guests {
        match retry(|| Box::pin(update(store, guest, uid, &original))).await {
            Ok(written) => has_written |= written,
            Err(error) if error.is_temporary() => outcome = Err(error),
            Err(error) => tracing::debug!(guest, %error, "an attendee's copy was not refreshed"),
        }
    }
    // The run for a later change may have passed a copy before this one wrote to it.
    if has_written
        && stored(&access, uid)
            .await?
            .is_some_and(|it| it.etag != original.object.etag)
    {
        return Err(Error::Contended);
    }
    outcome
}

/// Whether the attendee's copy had to be changed.
async fn update(
    store: &StoreClient,
    guest: u64,
    uid: &str,
    original: &Arc<Held>,
) -> Result<bool, Error> {
    let Some((access, copy)) = read(store, guest, uid).await? else {
        return Ok(false);
    };
    // A copy with lost addresses is refreshed after its next change, which records the new ones.
    if copy.parties.organizer(&copy.calendar) != original.parties.organizer(&original.calendar)
        || !copy.parties.moved.is_empty()
    {
        return Ok(false);
    }
    let mut addresses = original.parties.addresses_of(guest);
    addresses.extend(copy.parties.addresses_of(guest));
    let (calendar, original) = (copy.calendar, original.clone());
    let content = compute(move || {
        let own = Addresses::new(&addresses);
        let refreshed = roster::refresh(&own, &calendar, &original.calendar)?;
        refreshed.map(Content::of).transpose()
    });
    let Some(content) = content.await? else {
        return Ok(false);
    };
    let object = &copy.object;
    let mut put = content.put(Some(object), (object.collection, &object.name));
    put.keep_schedule_tag = true;
    // `Access` would start another refresh.
    let request = ChangeCollectionsRequest {
        account: Some(access.account),
        ..changes([Change::Put(put)])
    };
    match store.change_collections(request).await?.refusal {
        Some(refusal) => Err(refusal.into()),
        None => Ok(true),
    }
}
