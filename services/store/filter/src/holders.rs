//! Whether an address that a script names has passed to someone else since the script was stored.

use postino_client::{CallError, StoreClient};
use postino_proto::store::v1::lookup_response::Entry;
use postino_proto::store::v1::{PastHolders, RecordKind};
use postino_types::EmailAddress;

/// The most lookups that are made to find the one account behind an address.
const MAX_LOOKUPS: usize = 16;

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
    Ok(match holder(store, address).await? {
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
    mut address: EmailAddress,
) -> Result<Option<(u64, bool)>, CallError> {
    for _ in 0..MAX_LOOKUPS {
        let found = store.cached_lookup(address.folded()).await?;
        let next: Option<EmailAddress> = match &found.entry {
            Some(Entry::Account(it)) => return Ok(Some((it.account, !it.shared))),
            Some(Entry::Group(it)) => return Ok(Some((it.id, false))),
            Some(Entry::Alias(it)) if it.targets.len() == 1 => it.targets[0].parse().ok(),
            Some(Entry::Alias(_)) => None,
            None => address.without_tag(),
        };
        let Some(next) = next else {
            break;
        };
        address = next;
    }
    Ok(None)
}
