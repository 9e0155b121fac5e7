//! `Address/shared`: which of the user's addresses also reach someone else, such as a team's alias.

use std::collections::HashSet;

use futures::future::try_join_all;
use postino_jmap::{Arguments, MethodError};
use postino_proto::store::v1::LookupResponse;
use postino_proto::store::v1::lookup_response::Entry;
use postino_types::EmailAddress;
use serde_json::json;

use crate::call::{Call, Outcome};
use crate::failure::failed;
use crate::identity;

const MAX_ADDRESSES: usize = 100;
/// An alias that expands to more addresses counts as shared.
const MAX_EXPANSION: usize = 32;

pub(crate) async fn shared(call: &Call, mut arguments: Arguments) -> Outcome {
    let mut addresses: Vec<String> = arguments.required("addresses")?;
    arguments.finish()?;
    if addresses.len() > MAX_ADDRESSES {
        return Err(MethodError::too_large(format!(
            "more than {MAX_ADDRESSES} addresses"
        )));
    }
    // The user learns nothing about other addresses.
    let own = identity::addresses(call).await?;
    addresses.retain(|address| own.contains(address));
    let answers = try_join_all(addresses.iter().map(|it| reaches_others(call, it))).await?;
    let pairs = addresses.iter().zip(answers);
    let shared: Vec<_> = pairs.filter_map(|(it, is)| is.then_some(it)).collect();
    Ok(json!({"shared": shared}))
}

async fn reaches_others(call: &Call, address: &str) -> Result<bool, MethodError> {
    let Ok(address) = address.parse::<EmailAddress>() else {
        return Ok(false);
    };
    let mut waiting = vec![call.store().with_plus_tag(&address).await.map_err(failed)?];
    let mut seen = HashSet::new();
    while let Some(next) = waiting.pop() {
        let address = next.folded();
        if !seen.insert(address.clone()) {
            continue;
        }
        if seen.len() > MAX_EXPANSION {
            return Ok(true);
        }
        let found = call.store().cached_lookup(address).await;
        let LookupResponse {
            domain_is_local,
            entry,
            ..
        } = &*found.map_err(failed)?;
        match entry {
            Some(Entry::Account(entry)) if entry.account == call.account().account => {}
            Some(Entry::Alias(alias)) => {
                let targets = alias.targets.iter();
                waiting.extend(targets.filter_map(|it| it.parse::<EmailAddress>().ok()));
            }
            None if *domain_is_local => waiting.extend(next.without_tag()),
            Some(Entry::Account(_) | Entry::Group(_)) | None => return Ok(true),
        }
    }
    Ok(false)
}
