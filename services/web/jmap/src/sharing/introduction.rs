//! Ids for principals that a user may share with, but does not see yet: those of another domain, when
//! neither domain is in an organisation.
//!
//! Ordinary ids can be guessed, so accepting them would reveal every address. This id includes a hash of
//! the address. A user gets it only by querying the whole address, which is also what IMAP's SETACL needs.

use postino_client::CallError;
use postino_proto::store::v1::PrincipalEntry;
use postino_types::EmailAddress;

use super::principal;
use crate::call::Call;

pub(super) fn format(entry: &PrincipalEntry) -> String {
    let hash = blake3::hash(entry.address.to_lowercase().as_bytes()).to_hex();
    format!("{}-{}", principal::format(entry.id), &hash[..16])
}

/// The principal with this id, without its display name, if the caller may share with it.
async fn reachable(call: &Call, id: u64) -> Result<Option<PrincipalEntry>, CallError> {
    let (store, own) = (call.server.store(), call.caller.address().to_string());
    match store.cached_principal(id).await? {
        Some(mut entry) if store.may_share(&own, &entry.address).await? => {
            entry.name.clear();
            Ok(Some(entry))
        }
        _ => Ok(None),
    }
}

/// The principal whose main address is this text.
pub(super) async fn at(call: &Call, text: &str) -> Result<Option<PrincipalEntry>, CallError> {
    let Ok(address) = text.parse::<EmailAddress>() else {
        return Ok(None);
    };
    let Some(id) = call.server.store().principal_at(&address).await? else {
        return Ok(None);
    };
    let found = reachable(call, id).await?;
    Ok(found.filter(|it| it.address.eq_ignore_ascii_case(text)))
}

/// The principal for an id that `format` has made.
pub(super) async fn resolve(call: &Call, text: &str) -> Result<Option<PrincipalEntry>, CallError> {
    let ordinary = text.split_once('-').map(|(id, _)| id);
    match ordinary.and_then(principal::parse) {
        Some(id) => Ok(reachable(call, id).await?.filter(|it| format(it) == text)),
        None => Ok(None),
    }
}
