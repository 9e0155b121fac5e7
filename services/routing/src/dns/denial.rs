//! Proofs that a name or a type does not exist: NSEC (RFC 4035 section 5.4) and NSEC3 (RFC 5155
//! section 8). hickory has verified the signatures; its own reading of the records rejects valid proofs.

use data_encoding::BASE32_DNSSEC;
use hickory_resolver::proto::dnssec::Proof;
use hickory_resolver::proto::dnssec::rdata::{DNSSECRData, NSEC, NSEC3, SigInput};
use hickory_resolver::proto::rr::{Name, RData, Record, RecordType};

/// With more NSEC3 iterations a zone's denials count as unsigned (RFC 9276 section 3.2), as in unbound.
const MAX_ITERATIONS: u16 = 150;
/// How many NSEC and NSEC3 records of a response are read. One proof needs at most three.
const MAX_RECORDS: usize = 32;

/// What a valid proof says.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Denial {
    /// The name or the type does not exist.
    Secure,
    /// The name is, or may be, in an unsigned zone.
    Unsigned,
}

/// The secure NSEC or NSEC3 records of one zone in a response.
pub(super) struct Chain<'a> {
    zone: &'a Name,
    nsec: Vec<(&'a Name, &'a NSEC)>,
    /// With the hash of the owner. All have the parameters of the first.
    nsec3: Vec<(Vec<u8>, &'a NSEC3)>,
    /// The lowest TTL, in seconds.
    pub(super) ttl: u32,
}

/// The signature that hickory verified for a record's RRset.
pub(super) fn signature<'a>(record: &Record, section: &'a [Record]) -> Option<&'a SigInput> {
    let verified = |other: &&Record| other.proof == Proof::Secure && other.name == record.name;
    let mut signatures = section.iter().filter(verified);
    signatures.find_map(|other| match &other.data {
        RData::DNSSEC(DNSSECRData::RRSIG(rrsig)) => {
            Some(rrsig.input()).filter(|input| input.type_covered == record.record_type())
        }
        _ => None,
    })
}

impl<'a> Chain<'a> {
    /// The chains of the zones that contain `name`, the closest zone first.
    pub(super) fn above(name: &Name, authorities: &'a [Record]) -> Vec<Self> {
        let is_denial = |record: &&Record| {
            record.proof == Proof::Secure
                && matches!(record.record_type(), RecordType::NSEC | RecordType::NSEC3)
        };
        let mut chains: Vec<Self> = Vec::new();
        for record in authorities.iter().filter(is_denial).take(MAX_RECORDS) {
            let zone = signature(record, authorities).map(|signed| &signed.signer_name);
            let Some(zone) = zone.filter(|zone| zone.zone_of(name)) else {
                continue;
            };
            let known = chains.iter().position(|chain| chain.zone == zone);
            let index = known.unwrap_or_else(|| {
                chains.push(Self {
                    zone,
                    nsec: Vec::new(),
                    nsec3: Vec::new(),
                    ttl: u32::MAX,
                });
                chains.len() - 1
            });
            chains[index].add(record);
        }
        chains.sort_by_key(|chain| std::cmp::Reverse(chain.zone.iter().len()));
        chains
    }

    fn add(&mut self, record: &'a Record) {
        self.ttl = self.ttl.min(record.ttl);
        match &record.data {
            RData::DNSSEC(DNSSECRData::NSEC(nsec)) => self.nsec.push((&record.name, nsec)),
            RData::DNSSEC(DNSSECRData::NSEC3(nsec3)) => {
                let fits = self.nsec3.first().is_none_or(|(_, first)| {
                    (first.salt(), first.iterations()) == (nsec3.salt(), nsec3.iterations())
                });
                let label = record.name.iter().next().filter(|_| fits);
                let hash = label.and_then(|label| BASE32_DNSSEC.decode(label).ok());
                self.nsec3.extend(hash.map(|hash| (hash, nsec3)));
            }
            _ => {}
        }
    }

    /// The zone's name.
    pub(super) fn zone(&self) -> &Name {
        self.zone
    }

    /// The proof that `name` has neither records of this type nor a CNAME. For DS, a delegation without
    /// DS records is [`Denial::Unsigned`].
    pub(super) fn denies_type(&self, name: &Name, kind: RecordType) -> Option<Denial> {
        if self.is_too_costly() {
            return Some(Denial::Unsigned);
        }
        if let Some(types) = self.types_at(name) {
            return lacks(&types, kind);
        }
        let depths = self.zone.iter().len()..name.iter().len();
        let mut ancestors = depths.rev().map(|depth| name.trim_to(depth));
        let encloser = ancestors.find(|ancestor| self.has_name(ancestor))?;
        // RFC 6840 section 4.1: the zone says nothing about names below a delegation or a DNAME.
        let types = self.types_at(&encloser).unwrap_or_default();
        if is_delegation(&types) || types.contains(&RecordType::DNAME) {
            return None;
        }
        let closer = name.trim_to(encloser.iter().len() + 1);
        if self.denies_name(&closer)? == Denial::Unsigned {
            return Some(Denial::Unsigned);
        }
        let wildcard = encloser.prepend_label("*").ok()?;
        match self.types_at(&wildcard) {
            Some(types) => lacks(&types, kind).filter(|denial| *denial == Denial::Secure),
            None => self.denies_name(&wildcard).map(|_| Denial::Secure),
        }
    }

    /// The proof that nothing exists at or below `name`, whose parent must be known to be in the zone.
    pub(super) fn denies_name(&self, name: &Name) -> Option<Denial> {
        if self.is_too_costly() {
            return Some(Denial::Unsigned);
        }
        let Some(hash) = self.hash(name) else {
            let mut spans = self.nsec.iter();
            let is_covered = spans.any(|&(owner, nsec)| {
                let next = nsec.next_domain_name();
                owner < name && (name < next || next == self.zone) && !name.zone_of(next)
            });
            return is_covered.then_some(Denial::Secure);
        };
        let (_, cover) = self.nsec3.iter().find(|(owner, nsec3)| {
            let (owner, hash, next) = (&owner[..], &hash[..], nsec3.next_hashed_owner_name());
            match owner < next {
                true => owner < hash && hash < next,
                false => owner < hash || hash < next,
            }
        })?;
        // RFC 5155 section 9.2: an opt-out span may hide unsigned delegations.
        Some(match cover.opt_out() {
            true => Denial::Unsigned,
            false => Denial::Secure,
        })
    }

    /// The types at a name; empty at an empty non-terminal. `None` if the records do not tell.
    fn types_at(&self, name: &Name) -> Option<Vec<RecordType>> {
        if let Some(hash) = self.hash(name) {
            let (_, nsec3) = self.nsec3.iter().find(|(owner, _)| *owner == hash)?;
            return Some(nsec3.type_bit_maps().collect());
        }
        if let Some((_, nsec)) = self.nsec.iter().find(|(owner, _)| *owner == name) {
            return Some(nsec.type_bit_maps().collect());
        }
        let is_empty = self.nsec.iter().any(|&(owner, nsec)| {
            let next = nsec.next_domain_name();
            owner < name && name < next && name.zone_of(next)
        });
        is_empty.then(Vec::new)
    }

    /// Whether the records prove that a name exists.
    fn has_name(&self, name: &Name) -> bool {
        match self.nsec3.is_empty() {
            true => self
                .nsec
                .iter()
                .any(|(owner, nsec)| name.zone_of(owner) || name.zone_of(nsec.next_domain_name())),
            false => self.types_at(name).is_some(),
        }
    }

    /// `None` if the zone uses NSEC.
    fn hash(&self, name: &Name) -> Option<Vec<u8>> {
        let (_, first) = self.nsec3.first()?;
        let algorithm = first.hash_algorithm();
        let hash = algorithm.hash(first.salt(), name, first.iterations());
        Some(hash.ok()?.as_ref().to_vec())
    }

    fn is_too_costly(&self) -> bool {
        let first = self.nsec3.first();
        first.is_some_and(|(_, first)| first.iterations() > MAX_ITERATIONS)
    }
}

fn is_delegation(types: &[RecordType]) -> bool {
    types.contains(&RecordType::NS) && !types.contains(&RecordType::SOA)
}

/// RFC 6840 sections 4.3 and 4.4: at a zone cut, only the parent speaks of DS, and of nothing else.
fn lacks(types: &[RecordType], kind: RecordType) -> Option<Denial> {
    if types.contains(&kind) || types.contains(&RecordType::CNAME) {
        return None;
    }
    match (kind, is_delegation(types)) {
        (RecordType::DS, true) => Some(Denial::Unsigned),
        (RecordType::DS, false) if types.contains(&RecordType::SOA) => None,
        (_, true) => None,
        (_, false) => Some(Denial::Secure),
    }
}
