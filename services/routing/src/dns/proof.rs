//! Decides what a response proves about the queried name. hickory has marked each of its records as
//! secure, insecure or bogus.

use hickory_resolver::proto::dnssec::Proof;
use hickory_resolver::proto::dnssec::rdata::DNSSECRData;
use hickory_resolver::proto::rr::{Name, RData, Record, RecordType};

/// The validated answer at one name, without following a CNAME.
#[derive(Debug, PartialEq)]
pub(super) struct Link {
    pub(super) data: Vec<RData>,
    pub(super) secure: bool,
    /// In seconds.
    pub(super) ttl: u32,
}

impl Link {
    pub(super) const UNSIGNED: Self = Self {
        data: Vec::new(),
        secure: false,
        ttl: 60,
    };
}

/// Reads a response that hickory accepted; `None` if it is bogus.
pub(super) fn judge(
    name: &Name,
    kind: RecordType,
    answers: &[Record],
    authorities: &[Record],
) -> Option<Link> {
    // If there are such records, hickory has checked them against the query.
    let denial = authorities.iter().find(|record| {
        record.proof == Proof::Secure
            && matches!(record.record_type(), RecordType::NSEC | RecordType::NSEC3)
    });
    let records = answer_at(name, kind, answers);
    if !records.is_empty() {
        return positive(&records, answers, |_, _| denial.is_some());
    }
    // The SOA of an unrelated unsigned zone proves nothing about this name.
    let is_unsigned = |record: &&Record| {
        record.proof == Proof::Insecure
            && record.record_type() == RecordType::SOA
            && record.name.zone_of(name)
    };
    let evidence = denial.or_else(|| authorities.iter().find(is_unsigned))?;
    Some(Link {
        data: Vec::new(),
        secure: denial.is_some(),
        ttl: evidence.ttl,
    })
}

/// Reads a response whose NSEC proof hickory rejected; `None` if it is bogus.
///
/// hickory 0.26 rejects valid answers from a wildcard whose parent is the queried name's parent, such
/// as `*._tcp.HOST`, and a CNAME that comes with NSEC records for its target.
pub(super) fn judge_rejected(
    name: &Name,
    kind: RecordType,
    answers: &[Record],
    authorities: &[Record],
) -> Option<Link> {
    positive(&answer_at(name, kind, answers), answers, |closer, zone| {
        authorities
            .iter()
            .any(|record| denies_name(record, closer, zone))
    })
}

/// The CNAME at a name, or else its records of a type.
fn answer_at<'a>(name: &Name, kind: RecordType, answers: &'a [Record]) -> Vec<&'a Record> {
    let of_type = |kind| -> Vec<&Record> {
        let wanted = |record: &&Record| record.name == *name && record.record_type() == kind;
        answers.iter().filter(wanted).collect()
    };
    let alias = of_type(RecordType::CNAME);
    if alias.is_empty() {
        of_type(kind)
    } else {
        alias
    }
}

/// An RRset from a wildcard counts only if the next closer name does not exist in the signer's zone
/// (RFC 4035 section 5.3.4), which `is_denied` decides.
fn positive(
    records: &[&Record],
    answers: &[Record],
    is_denied: impl Fn(&Name, &Name) -> bool,
) -> Option<Link> {
    let first = records.first()?;
    let all = |proof| records.iter().all(|record| record.proof == proof);
    let secure = all(Proof::Secure);
    if !secure && !all(Proof::Insecure) {
        return None;
    }
    let signatures = answers.iter().filter_map(|record| match &record.data {
        RData::DNSSEC(DNSSECRData::RRSIG(rrsig)) if record.name == first.name => {
            Some(rrsig.input())
        }
        _ => None,
    });
    let mut wildcards = signatures.filter(|signed| {
        signed.type_covered == first.record_type() && signed.num_labels < first.name.num_labels()
    });
    let is_proven = wildcards.all(|signed| {
        let closer = first.name.trim_to(usize::from(signed.num_labels) + 1);
        is_denied(&closer, &signed.signer_name)
    });
    (!secure || is_proven).then(|| Link {
        data: records.iter().map(|record| record.data.clone()).collect(),
        secure,
        ttl: first.ttl,
    })
}

/// Whether a record is a secure NSEC of `zone` which proves that nothing exists at or below `name`.
fn denies_name(record: &Record, name: &Name, zone: &Name) -> bool {
    let RData::DNSSEC(DNSSECRData::NSEC(nsec)) = &record.data else {
        return false;
    };
    let (owner, next) = (&record.name, nsec.next_domain_name());
    record.proof == Proof::Secure
        && zone.zone_of(owner)
        && zone.zone_of(next)
        && owner < name
        && (name < next || next == zone)
        && !name.zone_of(next)
}

#[cfg(test)]
mod tests {
    use hickory_resolver::proto::dnssec::rdata::NSEC;
    use hickory_resolver::proto::rr::rdata::{MX, SOA};

    use super::*;

    fn name(text: &str) -> Name {
        Name::from_ascii(format!("{text}.")).expect("a name")
    }

    fn record(owner: &str, data: RData, proof: Proof) -> Record {
        let mut record = Record::from_rdata(name(owner), 60, data);
        record.proof = proof;
        record
    }

    #[test]
    fn only_proofs_about_the_queried_name_count() {
        let mx = |owner, proof| record(owner, RData::MX(MX::new(1, name("mx.test"))), proof);
        let soa = |owner, proof| {
            let soa = SOA::new(name("ns.test"), name("x.test"), 1, 1, 1, 1, 1);
            record(owner, RData::SOA(soa), proof)
        };
        let secure = |answers: &[Record], authorities: &[Record]| {
            judge(&name("a.test"), RecordType::MX, answers, authorities).map(|link| link.secure)
        };
        assert_eq!(secure(&[mx("a.test", Proof::Secure)], &[]), Some(true));
        assert_eq!(secure(&[mx("a.test", Proof::Insecure)], &[]), Some(false));
        assert_eq!(secure(&[], &[soa("test", Proof::Insecure)]), Some(false));
        assert_eq!(secure(&[mx("a.test", Proof::Bogus)], &[]), None);
        assert_eq!(secure(&[mx("a.test", Proof::Indeterminate)], &[]), None);
        assert_eq!(secure(&[mx("b.test", Proof::Secure)], &[]), None);
        assert_eq!(secure(&[], &[soa("b.test", Proof::Insecure)]), None);
        assert_eq!(secure(&[], &[soa("a.test", Proof::Secure)]), None);
    }

    #[test]
    fn a_wildcard_needs_an_nsec_that_denies_the_closer_name() {
        let denied = |owner, next, types: &[RecordType], proof| {
            let nsec = DNSSECRData::NSEC(NSEC::new(name(next), types.iter().copied()));
            let record = record(owner, RData::DNSSEC(nsec), proof);
            denies_name(&record, &name("m.z.test"), &name("z.test"))
        };
        assert!(denied("*.z.test", "n.z.test", &[], Proof::Secure));
        assert!(denied("a.z.test", "z.test", &[], Proof::Secure));
        assert!(!denied("a.z.test", "n.z.test", &[], Proof::Bogus));
        assert!(!denied("a.z.test", "m.z.test", &[], Proof::Secure));
        assert!(!denied("m.z.test", "n.z.test", &[], Proof::Secure));
        // The name exists as an empty non-terminal.
        assert!(!denied("a.z.test", "a.m.z.test", &[], Proof::Secure));
        // The last record of a child zone, and a record of the parent zone.
        assert!(!denied("b.a.z.test", "a.z.test", &[], Proof::Secure));
        assert!(!denied(
            "z.test",
            "zz.test",
            &[RecordType::NS],
            Proof::Secure
        ));
    }
}
