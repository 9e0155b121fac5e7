//! One SPF check, with the limits that span its includes and redirects (RFC 7208 sections 4 to 6).

use std::pin::Pin;

use super::macros::{DomainSpec, Values, reverse_name};
use super::record::{Mechanism, Prefixes, Record, is_record};
use super::{Identity, Verdict};
use crate::dns::{self, is_name, is_within};
use crate::{Dns, DnsFailure, RecordData, RecordType};

/// Terms that cause DNS queries (RFC 7208 section 4.6.4).
const MAX_TERMS: usize = 10;
/// Terms whose own query finds nothing. The address queries for MX and PTR hosts do not count: an
/// IPv6 client would otherwise get `permerror` from any domain with three IPv4-only MX hosts.
const MAX_VOID_TERMS: usize = 2;
/// Hosts of one MX or PTR answer.
const MAX_HOSTS: usize = 10;

/// Ends the whole check.
enum Error {
    Temporary,
    Permanent,
}

impl From<DnsFailure> for Error {
    fn from(_: DnsFailure) -> Self {
        Self::Temporary
    }
}

type Checking<'a> = Pin<Box<dyn Future<Output = Result<Verdict, Error>> + Send + 'a>>;

/// The result of the reverse lookup of the client (RFC 7208 section 5.5).
#[derive(Default)]
struct ClientNames {
    /// The PTR names that lead back to the client's address.
    validated: Vec<String>,
    is_void: bool,
}

pub(super) struct Evaluation<'a> {
    dns: &'a dyn Dns,
    identity: Identity<'a>,
    terms: usize,
    void_terms: usize,
    client_names: Option<ClientNames>,
}

impl<'a> Evaluation<'a> {
    pub(super) fn new(dns: &'a dyn Dns, identity: Identity<'a>) -> Self {
        Self {
            dns,
            identity,
            terms: 0,
            void_terms: 0,
            client_names: None,
        }
    }

    pub(super) async fn run(mut self) -> Verdict {
        let domain = self.identity.domain;
        match self.check_host(domain).await {
            Ok(verdict) => verdict,
            Err(Error::Temporary) => Verdict::TempError,
            Err(Error::Permanent) => Verdict::PermError,
        }
    }

    /// Boxed, because includes and redirects recurse.
    fn check_host<'b>(&'b mut self, domain: &'b str) -> Checking<'b> {
        Box::pin(async move {
            let mut texts = dns::txt(self.dns, domain).await?;
            texts.retain(|text| is_record(text));
            // RFC 7208 section 4.5.
            let record = match &texts[..] {
                [] => return Ok(Verdict::None),
                [text] => Record::parse(text).ok_or(Error::Permanent)?,
                _ => return Err(Error::Permanent),
            };
            for (verdict, mechanism) in &record.directives {
                if self.matches(mechanism, domain).await? {
                    return Ok(*verdict);
                }
            }
            match &record.redirect {
                Some(spec) => self.delegate(spec, domain).await,
                None => Ok(Verdict::Neutral),
            }
        })
    }

    /// Evaluates the target of an include or redirect, which must have a record (RFC 7208 sections
    /// 5.2 and 6.1).
    async fn delegate(&mut self, spec: &DomainSpec<'_>, domain: &str) -> Result<Verdict, Error> {
        let Some(target) = self.target(Some(spec), domain).await? else {
            return Ok(Verdict::Neutral);
        };
        match self.check_host(&target).await? {
            Verdict::None => Err(Error::Permanent),
            verdict => Ok(verdict),
        }
    }

    async fn matches(&mut self, mechanism: &Mechanism<'_>, domain: &str) -> Result<bool, Error> {
        match mechanism {
            Mechanism::All => Ok(true),
            Mechanism::Ip(network, prefixes) => Ok(prefixes.matches(*network, self.identity.ip)),
            Mechanism::Include(spec) => Ok(self.delegate(spec, domain).await? == Verdict::Pass),
            Mechanism::A(spec, prefixes) => {
                let kind = self.address_type();
                let addresses = self.query(spec.as_ref(), domain, kind).await?;
                Ok(self.has_client(&addresses, *prefixes))
            }
            Mechanism::Mx(spec, prefixes) => {
                let hosts = self.query(spec.as_ref(), domain, RecordType::Mx).await?;
                self.is_exchanger(&hosts, *prefixes).await
            }
            // RFC 7208 section 5.7: an A query, also for an IPv6 client.
            Mechanism::Exists(spec) => {
                let addresses = self.query(Some(spec), domain, RecordType::A).await?;
                Ok(!addresses.is_empty())
            }
            Mechanism::Ptr(spec) => {
                let Some(target) = self.target(spec.as_ref(), domain).await? else {
                    return Ok(false);
                };
                let names = self.client_names().await;
                let found = names.validated.iter().any(|it| is_within(it, &target));
                if names.is_void {
                    self.count_void()?;
                }
                Ok(found)
            }
        }
    }

    /// Counts a term, and expands its name. `None` if the term cannot match.
    async fn target(
        &mut self,
        spec: Option<&DomainSpec<'_>>,
        domain: &str,
    ) -> Result<Option<String>, Error> {
        self.terms += 1;
        if self.terms > MAX_TERMS {
            return Err(Error::Permanent);
        }
        let Some(spec) = spec else {
            return Ok(Some(domain.to_owned()));
        };
        let identity = self.identity;
        // RFC 8616 section 4.
        if !identity.local.is_ascii() && (spec.uses('l') || spec.uses('s')) {
            return Ok(None);
        }
        let names = match spec.uses('p') {
            true => self.client_names().await.validated.as_slice(),
            false => &[],
        };
        // RFC 7208 section 7.3: the domain itself, else a subdomain, else any name.
        let rank = |name: &&String| (!name.eq_ignore_ascii_case(domain), !is_within(name, domain));
        let validated = names.iter().min_by_key(rank);
        Ok(Some(spec.expand(&Values {
            identity,
            domain,
            validated: validated.map_or("unknown", String::as_str),
        })))
    }

    /// The records at a term's name. An invalid name has none, and is no void lookup.
    async fn query(
        &mut self,
        spec: Option<&DomainSpec<'_>>,
        domain: &str,
        kind: RecordType,
    ) -> Result<Vec<RecordData>, Error> {
        let Some(name) = self.target(spec, domain).await?.filter(|it| is_name(it)) else {
            return Ok(Vec::new());
        };
        let records = dns::records(self.dns, &name, kind).await?;
        if records.is_empty() {
            self.count_void()?;
        }
        Ok(records)
    }

    fn count_void(&mut self) -> Result<(), Error> {
        self.void_terms += 1;
        match self.void_terms > MAX_VOID_TERMS {
            true => Err(Error::Permanent),
            false => Ok(()),
        }
    }

    /// RFC 7208 section 5.4. A match wins over a failed query, so the order of the hosts is irrelevant.
    async fn is_exchanger(&self, hosts: &[RecordData], prefixes: Prefixes) -> Result<bool, Error> {
        if hosts.len() > MAX_HOSTS {
            return Err(Error::Permanent);
        }
        let mut result = Ok(false);
        for host in hosts {
            match self.leads_to_client(host, prefixes).await {
                Ok(true) => return Ok(true),
                Ok(false) => {}
                Err(failure) => result = Err(failure.into()),
            }
        }
        result
    }

    /// RFC 7208 section 5.5: a failed query only leaves names out.
    async fn client_names(&mut self) -> &ClientNames {
        if self.client_names.is_none() {
            let name = reverse_name(self.identity.ip);
            let hosts = dns::records(self.dns, &name, RecordType::Ptr).await;
            let mut names = ClientNames {
                validated: Vec::new(),
                is_void: hosts.as_ref().is_ok_and(Vec::is_empty),
            };
            for host in hosts.unwrap_or_default().into_iter().take(MAX_HOSTS) {
                let leads_back = self.leads_to_client(&host, Prefixes::EXACT).await;
                if let (Ok(true), RecordData::Host(name)) = (leads_back, host) {
                    names.validated.push(name);
                }
            }
            self.client_names = Some(names);
        }
        self.client_names.get_or_insert_default()
    }

    async fn leads_to_client(
        &self,
        host: &RecordData,
        prefixes: Prefixes,
    ) -> Result<bool, DnsFailure> {
        let RecordData::Host(name) = host else {
            return Ok(false);
        };
        let addresses = dns::records(self.dns, name, self.address_type()).await?;
        Ok(self.has_client(&addresses, prefixes))
    }

    fn has_client(&self, addresses: &[RecordData], prefixes: Prefixes) -> bool {
        addresses.iter().any(|record| {
            matches!(record, RecordData::Address(it) if prefixes.matches(*it, self.identity.ip))
        })
    }

    fn address_type(&self) -> RecordType {
        match self.identity.ip.is_ipv4() {
            true => RecordType::A,
            false => RecordType::Aaaa,
        }
    }
}
