//! The aliases, forwarding and rules of an account that is created again. It has a new id, so the store brings
//! none of its gone targets back.

use postino_client::{AdminClient, CallError};
use postino_command::addresses::finish_walk;
use postino_proto::admin::v1::{
    AddAliasRequest, ChangeAliasRequest, GetForwardRequest, PutRuleRequest, SetForwardRequest,
};
use postino_proto::store::v1::lookup_response::Entry;
use postino_resolver::{Name, Purpose, Walk};
use postino_store::backup::{SavedAccount, SavedTargets, Source};
use postino_types::EmailAddress;

use super::recreate::look_up;
use crate::target::Target;
use crate::{AdminError, pages};

/// Can be repeated. Returns warnings for the operator.
pub(super) async fn restore(
    target: &Target,
    source: &Source,
    saved: &SavedAccount,
) -> Result<Vec<String>, AdminError> {
    let (admin, found) = (target.admin()?, saved.targets(source).await?);
    let mut warnings = forwarding(target, saved, &found).await?;
    let own = SavedTargets::base(&saved.address);
    let own_of = |mut gone: Vec<String>| {
        gone.retain(|it| SavedTargets::base(it) == own);
        gone
    };
    for alias in pages::aliases(&admin).await? {
        let (address, add) = (alias.address, own_of(alias.gone_targets));
        if !add.is_empty() && found.aliases.contains(&address) {
            let request = ChangeAliasRequest {
                address: address.clone(),
                add,
                remove: Vec::new(),
            };
            let done = admin.change_alias(request).await.map(drop);
            warnings.extend(refusal(&format!("the alias {address}"), done)?);
        }
    }
    for address in &found.former_addresses {
        if entry(target, address).await?.is_none() {
            let request = AddAliasRequest {
                address: address.clone(),
                targets: vec![saved.address.clone()],
            };
            let done = admin.add_alias(request).await.map(drop);
            warnings.extend(refusal(&format!("the former address {address}"), done)?);
        }
    }
    for (address, no_copy) in &found.forwarders {
        let done = resume(&admin, (address, *no_copy), &own_of).await;
        warnings.extend(refusal(&format!("the forwarding of {address}"), done)?);
    }
    warnings.extend(rules(&admin, saved).await?);
    Ok(warnings)
}

/// Gives the account its place in the mail flow rules that name its old id.
async fn rules(admin: &AdminClient, saved: &SavedAccount) -> Result<Vec<String>, AdminError> {
    let mut warnings = Vec::new();
    let own = SavedTargets::base(&saved.address);
    for mut rule in pages::rules(admin).await? {
        let mut is_named = false;
        for address in rule.addresses_mut() {
            // In a backup of another cluster, the id alone means nothing.
            if address.gone && address.principal == saved.id {
                match Some(&address.text) == own.as_ref() {
                    true => (address.principal, is_named) = (0, true),
                    false => warnings.push(format!(
                        "a rule names this account as {}; postino rule list shows it",
                        address.text
                    )),
                }
            }
        }
        if is_named {
            let what = format!("its place in the rule {}", rule.label());
            let request = PutRuleRequest {
                domain: rule.domain.clone(),
                rule: Some(rule),
                replace: true,
                ..PutRuleRequest::default()
            };
            warnings.extend(refusal(&what, admin.put_rule(request).await.map(drop))?);
        }
    }
    Ok(warnings)
}

/// Sets those gone targets of another account's forwarding again that `own_of` selects.
async fn resume(
    admin: &AdminClient,
    (address, no_copy): (&String, bool),
    own_of: &impl Fn(Vec<String>) -> Vec<String>,
) -> Result<(), CallError> {
    let request = GetForwardRequest {
        address: address.clone(),
    };
    let live = admin.get_forward(request).await?;
    let returning = own_of(live.gone_targets);
    if returning.is_empty() {
        return Ok(());
    }
    let request = SetForwardRequest {
        address: address.clone(),
        no_copy: live.forward.as_ref().map_or(no_copy, |it| it.no_copy),
        targets: [live.forward.unwrap_or_default().targets, returning].concat(),
    };
    admin.set_forward(request).await.map(drop)
}

/// Sets the account's own forwarding, without the targets whose account or group is another one now.
async fn forwarding(
    target: &Target,
    saved: &SavedAccount,
    found: &SavedTargets,
) -> Result<Vec<String>, AdminError> {
    let (mut targets, mut warnings) = (Vec::new(), Vec::new());
    let forward = saved.forward.clone().unwrap_or_default();
    for address in forward.targets {
        match found.holders.get(&address) {
            Some(holder) if !is_holder(target, &address, *holder).await? => {
                warnings.push(format!(
                    "forwarding to {address} is not restored: the address is no longer that of the same account or group"
                ));
            }
            _ => targets.push(address),
        }
    }
    if !targets.is_empty() {
        let request = SetForwardRequest {
            address: saved.address.clone(),
            targets,
            no_copy: forward.no_copy,
        };
        let done = target.admin()?.set_forward(request).await.map(drop);
        warnings.extend(refusal("forwarding", done)?);
    }
    Ok(warnings)
}

/// Whether an address still leads to `holder`. A list, which is 0, may have become anything but a personal account.
async fn is_holder(target: &Target, address: &str, holder: u64) -> Result<bool, AdminError> {
    let Ok(address) = address.parse::<EmailAddress>() else {
        return Ok(false);
    };
    let mut walk = Walk::new(Name::from(&address), Purpose::Target);
    let last = finish_walk(target.mailboxes()?, &mut walk).await?;
    Ok(match last.entry {
        Some(Entry::Account(it)) => it.account == holder || (holder == 0 && it.shared),
        Some(Entry::Group(it)) => it.id == holder || holder == 0,
        // With one target, it ends a loop or a chain that is too long.
        Some(Entry::Alias(it)) => holder == 0 && it.targets.len() != 1,
        // An alias may lead outside, but a free address would pass to its next holder.
        None => holder == 0 && walk.steps().len() > 1,
    })
}

async fn entry(target: &Target, address: &str) -> Result<Option<Entry>, AdminError> {
    match SavedTargets::base(address).and_then(|it| it.parse().ok()) {
        Some(address) => look_up(target, &address).await,
        None => Ok(None),
    }
}

/// A permanent refusal as a warning.
fn refusal(what: &str, done: Result<(), CallError>) -> Result<Option<String>, AdminError> {
    match done {
        Ok(()) => Ok(None),
        Err(error) if error.is_temporary() => Err(error.into()),
        Err(error) => Ok(Some(format!("{what} is not restored: {error}"))),
    }
}
