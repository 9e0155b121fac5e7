//! Fetches the keys for DKIM and ARC signatures. mail-auth ignores the restrictions in a key record,
//! so it gets only keys that passed our own checks, in place of a cache.

use std::borrow::Borrow;
use std::collections::{BTreeSet, HashMap};
use std::hash::Hash;
use std::sync::Arc;
use std::time::Instant;

use futures::future::join_all;
use mail_auth::common::parse::TxtRecordParser as _;
use mail_auth::common::resolver::ToFqdn as _;
use mail_auth::common::verify::DomainKey;
use mail_auth::{DnsError, Error, ResolverCache, Txt};
use postino_dkim::{Algorithm, KeyUse, PublishedKey, UnusableKey};
use postino_sender_policy::{Dns, txt};
use postino_types::Domain;

/// RFC 8301 section 3.2.
const MIN_RSA_BITS: usize = 1024;

/// Why there is no key.
enum Missing {
    LookupFailed,
    Unusable(String),
}

/// Keys by the name of their record.
pub(super) struct Keys(HashMap<Box<str>, Result<Arc<DomainKey>, Missing>>);

impl Keys {
    /// Fetches the keys concurrently.
    pub(super) async fn fetch(dns: &dyn Dns, names: BTreeSet<String>, purpose: KeyUse) -> Self {
        let lookups: Vec<_> = names.iter().map(|it| fetch(dns, it, purpose)).collect();
        let keys = join_all(lookups).await;
        let names = names.iter().map(|name| Box::from(name.to_fqdn()));
        Self(names.zip(keys).collect())
    }

    /// The reason, if a key is permanently unusable.
    pub(super) fn problem(&self, name: &str) -> Option<&str> {
        match self.0.get(&*name.to_fqdn())? {
            Err(Missing::Unusable(reason)) => Some(reason),
            _ => None,
        }
    }
}

/// A name with its U-labels converted (RFC 8616 section 5), and without a final dot.
pub(super) fn a_labels(name: &str) -> String {
    match name.parse::<Domain>() {
        Ok(domain) => domain.to_string(),
        Err(_) => name.strip_suffix('.').unwrap_or(name).to_owned(),
    }
}

/// Of several records, the first usable one counts (RFC 6376 section 6.1.2).
async fn fetch(dns: &dyn Dns, name: &str, purpose: KeyUse) -> Result<Arc<DomainKey>, Missing> {
    let records = txt(dns, &a_labels(name)).await;
    let mut reason = "no key".to_owned();
    for record in records.map_err(|_| Missing::LookupFailed)? {
        match load(&record, purpose) {
            Ok(key) => return Ok(Arc::new(key)),
            Err(why) => reason = why,
        }
    }
    Err(Missing::Unusable(reason))
}

fn load(record: &str, purpose: KeyUse) -> Result<DomainKey, String> {
    let key = PublishedKey::parse(record, purpose).map_err(|why| why.to_string())?;
    let flags = if key.is_strict { "t=s; " } else { "" };
    let plain = format!("k={}; {flags}p={}", key.algorithm.as_str(), key.data);
    match DomainKey::parse(plain.as_bytes()) {
        Ok(loaded) if key.algorithm != Algorithm::Rsa => Ok(loaded),
        Ok(loaded) if loaded.p.public_key_bits() >= MIN_RSA_BITS => Ok(loaded),
        Ok(_) => Err("key damaged or too short".to_owned()),
        Err(_) => Err(UnusableKey::Malformed.to_string()),
    }
}

impl ResolverCache<Box<str>, Txt> for Keys {
    /// Never `None`, which would make mail-auth send a query.
    fn get<Q>(&self, name: &Q) -> Option<Txt>
    where
        Box<str>: Borrow<Q>,
        Q: Hash + Eq + ?Sized,
    {
        let error = |error| Txt::Error(Error::Dns(error));
        Some(match self.0.get(name) {
            Some(Ok(key)) => Txt::DomainKey(Arc::clone(key)),
            Some(Err(Missing::LookupFailed)) => error(DnsError::Resolver(String::new())),
            Some(Err(Missing::Unusable(_))) | None => error(DnsError::InvalidRecordType),
        })
    }

    fn remove<Q>(&self, _name: &Q) -> Option<Txt>
    where
        Box<str>: Borrow<Q>,
        Q: Hash + Eq + ?Sized,
    {
        None
    }

    fn insert(&self, _name: Box<str>, _value: Txt, _valid_until: Instant) {}
}
