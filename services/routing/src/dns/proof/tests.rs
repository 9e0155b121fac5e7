//! Validly signed records that a forger replays for another question. No name server sends these, so the
//! comparison with unbound cannot cover them.

use RecordType::{CNAME, DNAME, DS, MX, NS, SOA, TXT};
use data_encoding::BASE32_DNSSEC;
use hickory_resolver::proto::dnssec::rdata::{DNSSECRData, NSEC, NSEC3, RRSIG, SigInput};
use hickory_resolver::proto::dnssec::{Algorithm, Nsec3HashAlgorithm};
use hickory_resolver::proto::rr::{SerialNumber, rdata};

use super::{Name, Proof, RData, Record, RecordType, judge};

fn name(text: &str) -> Name {
    Name::from_ascii(format!("{text}.")).expect("a name")
}

fn record(owner: &str, data: RData, proof: Proof) -> Record {
    let mut record = Record::from_rdata(name(owner), 60, data);
    record.proof = proof;
    record
}

/// A record with its verified signature, which was made for the name `source`.
fn signed(zone: &str, owner: &str, source: &str, data: RData) -> Vec<Record> {
    let input = SigInput {
        type_covered: data.record_type(),
        algorithm: Algorithm::ED25519,
        num_labels: name(source).num_labels(),
        original_ttl: 60,
        sig_expiration: SerialNumber::new(1),
        sig_inception: SerialNumber::new(0),
        key_tag: 0,
        signer_name: name(zone),
    };
    let rrsig = RData::DNSSEC(DNSSECRData::RRSIG(RRSIG::from_sig(input, Vec::new())));
    let records = [data, rrsig].map(|data| record(owner, data, Proof::Secure));
    records.into()
}

fn nsec(zone: &str, owner: &str, next: &str, types: &[RecordType]) -> Vec<Record> {
    let nsec = DNSSECRData::NSEC(NSEC::new(name(next), types.iter().copied()));
    signed(zone, owner, owner, RData::DNSSEC(nsec))
}

/// The whole NSEC3 chain of z.test.
fn nsec3(names: &[(&str, &[RecordType])], opt_out: bool) -> Vec<Record> {
    let sha1 = Nsec3HashAlgorithm::SHA1;
    let hash = |text| sha1.hash(&[], &name(text), 0).unwrap().as_ref().to_vec();
    let mut hashed: Vec<_> = names.iter().map(|(it, types)| (hash(it), *types)).collect();
    hashed.sort();
    let links = hashed.iter().zip(hashed.iter().cycle().skip(1));
    let records = links.flat_map(|((owner, types), (next, _))| {
        let owner = format!("{}.z.test", BASE32_DNSSEC.encode(owner));
        let nsec3 = NSEC3::try_new(sha1, opt_out, 0, vec![], next.clone(), types.to_vec());
        let data = RData::DNSSEC(DNSSECRData::NSEC3(nsec3.unwrap()));
        signed("z.test", &owner, &owner, data)
    });
    records.collect()
}

fn mx() -> RData {
    RData::MX(rdata::MX::new(1, name("mx.test")))
}

fn denied(owner: &str, kind: RecordType, authorities: &[Record]) -> Option<bool> {
    judge(&name(owner), kind, &[], authorities).map(|link| link.secure)
}

#[test]
fn only_proofs_about_the_queried_name_count() {
    let soa = |owner, proof| {
        let soa = rdata::SOA::new(name("ns.test"), name("x.test"), 1, 1, 1, 1, 1);
        record(owner, RData::SOA(soa), proof)
    };
    let secure = |answers: &[Record]| judge(&name("a.test"), MX, answers, &[]).map(|it| it.secure);
    let marked = |proof| secure(&[record("a.test", mx(), proof)]);
    let at = |owner| secure(&signed("test", owner, owner, mx()));
    assert_eq!((at("a.test"), at("b.test")), (Some(true), None));
    assert_eq!(marked(Proof::Insecure), Some(false));
    assert_eq!(marked(Proof::Bogus), None);
    assert_eq!(marked(Proof::Indeterminate), None);
    let with_soa = |owner, proof| denied("a.test", MX, &[soa(owner, proof)]);
    assert_eq!(with_soa("test", Proof::Insecure), Some(false));
    assert_eq!(with_soa("b.test", Proof::Insecure), None);
    assert_eq!(with_soa("a.test", Proof::Secure), None);
}

#[test]
fn a_wildcard_needs_an_nsec_that_denies_the_closer_name() {
    let answers = signed("z.test", "m.z.test", "*.z.test", mx());
    let accepts = |proof: &[Record]| judge(&name("m.z.test"), MX, &answers, proof).is_some();
    let with = |zone, owner, next| accepts(&nsec(zone, owner, next, &[]));
    assert!(with("z.test", "*.z.test", "n.z.test"));
    assert!(with("z.test", "a.z.test", "z.test"));
    assert!(!with("z.test", "a.z.test", "m.z.test"));
    assert!(!with("z.test", "m.z.test", "n.z.test"));
    // The name exists as an empty non-terminal.
    assert!(!with("z.test", "a.z.test", "a.m.z.test"));
    // The last record of a child zone, and a record of the parent zone.
    assert!(!with("a.z.test", "b.a.z.test", "a.z.test"));
    assert!(!with("test", "z.test", "zz.test"));
    let mut forged = nsec("z.test", "a.z.test", "n.z.test", &[]);
    forged[0].proof = Proof::Bogus;
    assert!(!accepts(&forged) && !accepts(&[]));
}

#[test]
fn a_whole_chain_denies_only_what_is_absent() {
    let names: [(&str, &[RecordType]); 8] = [
        ("z.test", &[SOA, NS]),
        ("alias.z.test", &[CNAME]),
        ("dname.z.test", &[DNAME]),
        ("mail.z.test", &[MX]),
        ("signed.z.test", &[NS, DS]),
        ("unsigned.z.test", &[NS]),
        ("wild.z.test", &[TXT]),
        ("*.wild.z.test", &[MX]),
    ];
    let links = names.iter().zip(names.iter().cycle().skip(1));
    let plain = links.flat_map(|((owner, types), (next, _))| nsec("z.test", owner, next, types));
    for (chain, absent) in [
        (plain.collect(), Some(true)),
        (nsec3(&names, false), Some(true)),
        (nsec3(&names, true), Some(false)),
    ] {
        for (owner, kind, expected) in [
            ("a.b.z.test", MX, absent),
            ("a.wild.z.test", TXT, absent),
            ("mail.z.test", TXT, Some(true)),
            ("mail.z.test", DS, Some(true)),
            ("unsigned.z.test", DS, Some(false)),
            ("mail.z.test", MX, None),
            ("alias.z.test", MX, None),
            ("a.dname.z.test", MX, None),
            ("signed.z.test", DS, None),
            ("signed.z.test", MX, None),
            ("a.signed.z.test", MX, None),
            ("a.b.signed.z.test", DS, None),
            ("z.test", DS, None),
            ("zz.test", MX, None),
            ("a.wild.z.test", MX, absent.filter(|secure| !secure)),
        ] {
            assert_eq!(denied(owner, kind, &chain), expected, "{owner} {kind}");
        }
    }
}

#[test]
fn a_missing_name_needs_a_proof_about_the_wildcard() {
    let span = nsec("z.test", "a.z.test", "c.z.test", &[]);
    assert_eq!(denied("b.z.test", MX, &span), None);
    let both = [span, nsec("z.test", "z.test", "a.z.test", &[SOA, NS])].concat();
    assert_eq!(denied("b.z.test", MX, &both), Some(true));
}

#[test]
fn the_cname_beside_a_dname_is_not_trusted() {
    let rdata = rdata::NULL::with(b"\x03new\x04test\0".to_vec());
    let dname = RData::Unknown { code: DNAME, rdata };
    let alias = |target| RData::CNAME(rdata::CNAME(name(target)));
    let mut answers = signed("old.test", "old.test", "old.test", dname);
    answers.push(record("a.b.old.test", alias("evil.test"), Proof::Insecure));
    let link = judge(&name("a.b.old.test"), MX, &answers, &[]).expect("a link");
    assert_eq!(
        (link.data, link.secure),
        (vec![alias("a.b.new.test")], true)
    );
    answers[0].proof = Proof::Bogus;
    assert_eq!(judge(&name("a.b.old.test"), MX, &answers, &[]), None);
}
