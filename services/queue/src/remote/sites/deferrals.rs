//! The domains whose mail each site has deferred. The store counts deferred recipients only by domain.

use std::collections::HashMap;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

/// Longer than the usual time between two attempts, during which the site itself is forgotten.
const LIFETIME: Duration = Duration::from_secs(6 * 3600);
const SITES: usize = 500;
/// For each site.
const DOMAINS: usize = 20;

/// By site: the time of its last deferral, and its domains, newest first.
#[derive(Default)]
pub(crate) struct Deferrals(Mutex<HashMap<String, (Instant, Vec<String>)>>);

impl Deferrals {
    pub(crate) fn record(&self, site: &str, domain: String, now: Instant) {
        let mut sites = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let (_, mut domains) = sites.remove(site).unwrap_or((now, Vec::new()));
        domains.retain(|other| *other != domain);
        domains.insert(0, domain);
        domains.truncate(DOMAINS);
        if sites.len() >= SITES {
            let oldest = sites.values().map(|(at, _)| *at).min();
            sites.retain(|_, (at, _)| Some(*at) != oldest);
        }
        sites.insert(site.to_owned(), (now, domains));
    }

    pub(crate) fn by_site(&self, now: Instant) -> HashMap<String, Vec<String>> {
        let sites = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let recent = sites.iter().filter(|(_, (at, _))| now < *at + LIFETIME);
        let named = recent.map(|(site, (_, domains))| (site.clone(), domains.clone()));
        named.collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_latest_deferrals_are_kept() {
        let (deferrals, mut now) = (Deferrals::default(), Instant::now());
        for number in 0..SITES {
            now += Duration::from_secs(1);
            deferrals.record(&number.to_string(), "a.test".into(), now);
            deferrals.record("relay", format!("{}.test", number / 2), now);
        }
        let sites = deferrals.by_site(now);
        assert_eq!((sites.len(), sites.get("0")), (SITES, None));
        assert_eq!(sites["relay"].len(), DOMAINS);
        assert_eq!(sites["relay"][..2], ["249.test", "248.test"]);
        assert!(deferrals.by_site(now + LIFETIME).is_empty());
    }
}
