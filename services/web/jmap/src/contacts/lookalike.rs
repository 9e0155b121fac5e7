//! `Colleague/match`: outsiders whose display name is a colleague's name, or an address of the user's
//! organisation.

use std::collections::HashMap;
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use postino_cache::Cache;
use postino_client::{CallError, StoreClient};
use postino_groupware::colleagues::Directory;
use postino_jmap::{Arguments, MethodError};
use postino_message::text::lookalike::{latin, words};
use postino_types::EmailAddress;
use serde::Deserialize;
use serde_json::json;

use crate::call::{Call, Outcome};
use crate::collections::{blocking, failed};
use crate::identity::domain_of;

/// The most senders in one call.
const MAX_SENDERS: usize = 200;
/// Characters of a display name that are read, and addresses in it.
const MAX_NAME: usize = 300;
const MAX_SHOWN: usize = 3;

/// The address of each person, by the key of their name.
type Names = Arc<HashMap<String, String>>;

/// By domain, with the version of its directory. The capacity counts names.
static NAMES: LazyLock<Cache<String, (u64, Names)>> = LazyLock::new(|| {
    Cache::<String, (u64, Names)>::builder(1_000_000)
        .time_to_idle(Duration::from_secs(3600))
        .weigher(|it| u32::try_from(it.1.len() + 1).unwrap_or(u32::MAX))
        .build()
});

#[derive(Deserialize)]
struct Sender {
    name: Option<String>,
    email: String,
}

/// For each sender, the address that it imitates, or null.
pub(crate) async fn find(call: &Call, mut arguments: Arguments) -> Outcome {
    let senders: Vec<Sender> = arguments.required("senders")?;
    arguments.finish()?;
    if senders.len() > MAX_SENDERS {
        let text = format!("more than {MAX_SENDERS} senders");
        return Err(MethodError::too_large(text));
    }
    let own = call.caller.address().to_string();
    let directory = Directory::of(&call.user()).await.map_err(failed)?;
    let domain = domain_of(&own).to_owned();
    let names = blocking(move || names_of(domain, &directory)).await?;
    let mut list = Vec::with_capacity(senders.len());
    for sender in &senders {
        let found = imitated(call.server.store(), &own, &names, sender).await;
        list.push(found.map_err(crate::failure::failed)?);
    }
    Ok(json!({"list": list}))
}

/// Reads the directory once for each of its versions.
fn names_of(domain: String, directory: &Directory) -> Names {
    let version = directory.version();
    if let Some((_, names)) = NAMES.get(&domain).filter(|it| it.0 == version) {
        return names;
    }
    let people = directory.iter().filter(|it| it.is_person());
    let keyed = people.filter_map(|it| Some((key(it.name())?, it.address().to_owned())));
    let names: Names = Arc::new(keyed.collect());
    NAMES.insert(domain, (version, Arc::clone(&names)));
    names
}

async fn imitated(
    store: &StoreClient,
    own: &str,
    names: &Names,
    sender: &Sender,
) -> Result<Option<String>, CallError> {
    let name = sender.name.as_deref().unwrap_or_default();
    let name: String = name.chars().take(MAX_NAME).collect();
    let mut found = colleague(names, &name).cloned();
    for shown in shown_addresses(&name) {
        if found.is_none() && is_inside(store, own, &shown).await? {
            found = Some(shown);
        }
    }
    match found.is_some() && !is_inside(store, own, &sender.email).await? {
        true => Ok(found),
        false => Ok(None),
    }
}

/// Whether an address is in a hosted domain, and not in another organisation than the user.
async fn is_inside(store: &StoreClient, own: &str, address: &str) -> Result<bool, CallError> {
    let Ok(parsed) = address.parse::<EmailAddress>() else {
        return Ok(false);
    };
    let found = store.cached_lookup(format!("@{}", parsed.domain())).await?;
    Ok(found.domain_is_local && store.may_share(own, address).await?)
}

/// The colleague who has this name, with or without an addition such as "(CEO)".
fn colleague<'a>(names: &'a Names, name: &str) -> Option<&'a String> {
    let bare = name.split(['(', '[', '<', '|']).next().unwrap_or_default();
    let bare = bare.split(" - ").next().unwrap_or_default();
    [name, bare].into_iter().find_map(|it| names.get(&key(it)?))
}

/// The words of a name in sorted order. A single ASCII word, such as "Support", is too common to
/// name a person.
fn key(name: &str) -> Option<String> {
    let latin = latin(name);
    let words = latin.split(|c: char| !c.is_alphanumeric());
    let mut words: Vec<&str> = words.filter(|word| !word.is_empty()).collect();
    words.sort_unstable();
    let key = words.join(" ");
    (words.len() > 1 || !key.is_ascii()).then_some(key)
}

/// The addresses in a display name.
fn shown_addresses(name: &str) -> Vec<String> {
    let words = words(name).into_iter();
    let addresses = words.filter(|word| word.parse::<EmailAddress>().is_ok());
    addresses.take(MAX_SHOWN).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_matches_in_any_order_case_and_lookalike_script() {
        let entry = (
            key("Dana Boss").expect("two words"),
            "boss@example.org".to_owned(),
        );
        let names: Names = Arc::new(HashMap::from([entry]));
        for (name, matches) in [
            ("dana  BOSS", true),
            ("Boss, Dána", true),
            ("D\u{430}na Bo\u{200d}ss", true),
            ("Dana Boss (CEO)", true),
            ("Dana Boss via Talk", false),
            ("Dana", false),
            ("", false),
        ] {
            assert_eq!(colleague(&names, name).is_some(), matches, "{name}");
        }
        assert_eq!(key("Support"), None);
    }

    #[test]
    fn an_address_is_found_inside_a_name() {
        assert_eq!(
            shown_addresses("Dana <Boss@Example.org>"),
            ["boss@example.org"]
        );
        assert!(shown_addresses("Dana @ home").is_empty());
    }
}
