//! The addresses that lead to an account. The directory has no index for this, so it is scanned.

use std::collections::{BTreeSet, HashMap};

use bytes::Bytes;
use postino_store_db::{DbError, Family, Space};
use postino_store_state::model::directory::{self, AddressRow, DomainRow};
use postino_store_state::model::{Flow, Rows, decode};
use postino_types::EmailAddress;

/// Addresses of one answer.
const MAX_ADDRESSES: usize = 100;

/// The account's address, then its aliases, the nearest first.
pub(super) fn list(rows: &impl Rows, space: Space, account: u64) -> Result<Vec<String>, DbError> {
    let own = directory::find_account(rows, space, account)?;
    let Some(own) = own.and_then(|row| row.address.parse::<EmailAddress>().ok()) else {
        return Ok(Vec::new());
    };
    let (aliases, alias_domains) = (aliases(rows, space)?, alias_domains(rows, space)?);
    let mut seen = BTreeSet::from([own.folded()]);
    let mut found = vec![own];
    let mut next = 0;
    while let Some(address) = found.get(next).filter(|_| found.len() < MAX_ADDRESSES) {
        let mut more = aliases.get(&address.folded()).cloned().unwrap_or_default();
        let local = address.local();
        let domains = alias_domains.get(address.domain().as_str());
        for domain in domains.into_iter().flatten() {
            // An address of the alias domain itself comes first.
            if directory::find_address(rows, space, domain, &local.folded())?.is_none() {
                let domain = domain.parse().ok();
                more.extend(domain.map(|domain| EmailAddress::new(local.clone(), domain)));
            }
        }
        found.extend(more.into_iter().filter(|it| seen.insert(it.folded())));
        next += 1;
    }
    let first = found.iter().take(MAX_ADDRESSES);
    Ok(first.map(ToString::to_string).collect())
}

/// The aliases by each of their folded targets.
fn aliases(rows: &impl Rows, space: Space) -> Result<HashMap<String, Vec<EmailAddress>>, DbError> {
    let mut aliases: HashMap<String, Vec<EmailAddress>> = HashMap::new();
    let range = directory::addresses(space);
    rows.visit(Family::Directory, &range, &mut |_, row| {
        let row: AddressRow = decode(Bytes::copy_from_slice(row))?;
        for target in &row.targets {
            // A catch-all is no address.
            if let (Ok(alias), Ok(target)) = (row.address.parse(), target.parse::<EmailAddress>()) {
                aliases.entry(target.folded()).or_default().push(alias);
            }
        }
        Ok(Flow::Continue(()))
    })?;
    Ok(aliases)
}

/// The alias domains by their target.
fn alias_domains(rows: &impl Rows, space: Space) -> Result<HashMap<String, Vec<String>>, DbError> {
    let mut domains: HashMap<String, Vec<String>> = HashMap::new();
    let range = directory::domains(space);
    rows.visit(Family::Directory, &range, &mut |key, row| {
        let row: DomainRow = decode(Bytes::copy_from_slice(row))?;
        if !row.alias_of.is_empty() {
            let name = directory::parse_domain(space, key)?;
            domains.entry(row.alias_of).or_default().push(name);
        }
        Ok(Flow::Continue(()))
    })?;
    Ok(domains)
}
