//! Whether an address that a script names has passed to someone else since the script was stored.

use postino_client::{CallError, StoreClient};
use postino_proto::store::v1::lookup_response::Entry;
use postino_proto::store::v1::{PastHolders, RecordKind};
use postino_resolver::{Name, Purpose, Walk};
use postino_types::EmailAddress;

/// Reads only the cached directory. An alias's role passes on as it does for the targets of aliases.
pub(super) async fn has_changed_hands(
    store: &StoreClient,
    address: &str,
    since_ms: u64,
) -> Result<bool, CallError> {
    let Ok(address) = address.parse::<EmailAddress>() else {
        return Ok(false);
    };
    let domain = format!("@{}", address.domain());
    if !store.cached_lookup(domain).await?.domain_is_local {
        return Ok(false);
    }
    let address = store.plus_form(&address).await?.unwrap_or(address);
    let mut past = past_holder(store, &address, since_ms).await?;
    if past.is_none()
        && let Some(plain) = address.without_tag()
        && store.cached_lookup(address.folded()).await?.entry.is_none()
    {
        past = past_holder(store, &plain, since_ms).await?;
    }
    let Some((before, last_account)) = past else {
        return Ok(false);
    };
    Ok(match holder(store, &address).await? {
        Some((id, _)) if id == before => false,
        Some((id, true)) => id > last_account,
        _ => last_account == 0,
    })
}

async fn past_holder(
    store: &StoreClient,
    address: &EmailAddress,
    time_ms: u64,
) -> Result<Option<(u64, u64)>, CallError> {
    let key = PastHolders::key(&address.folded());
    let record = store.cached_record(RecordKind::Cluster, &key).await?;
    Ok(PastHolders::of(record).of_mail_at(time_ms))
}

/// The one account or group that an address leads to, and whether it is a personal account.
async fn holder(
    store: &StoreClient,
    address: &EmailAddress,
) -> Result<Option<(u64, bool)>, CallError> {
    let mut walk = Walk::new(Name::from(address), Purpose::Target);
    let last = store.finish_walk(&mut walk).await?;
    let is_personal = matches!(&last.entry, Some(Entry::Account(it)) if !it.shared);
    Ok(walk.holder().map(|id| (id, is_personal)))
}
