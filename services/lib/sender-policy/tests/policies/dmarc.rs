//! Known answers for DMARC.

use postino_sender_policy::DnsFailure;
use postino_sender_policy::dmarc::{Alignment, Record, discover, is_aligned};

use crate::{Zone, ready};

/// The publishing domain and the policy.
fn policy(zone: &Zone, author: &str) -> String {
    match ready(discover(zone, author)) {
        Ok(Some(found)) => format!("{} {}", found.domain, found.policy.as_str()),
        Ok(None) => "no policy".into(),
        Err(DnsFailure) => "failure".into(),
    }
}

#[test]
fn a_bad_tag_does_not_discard_the_record() {
    let tags = "fo=1,d|fo=|adkim=strict|aspf=|pct=abc|pct=101|pct=-1|pct=50%|ri=1d|rf=xml|t=maybe|\
                rua=a@a.test|ruf=mailto:%zz|psd=x|stray text|=|;;|é=é|p=none|v=DMARC2";
    let clean = Record::parse("v=DMARC1; p=reject").expect("a record");
    for tag in tags.split('|') {
        let record = Record::parse(&format!("v=DMARC1; p=reject; {tag}"));
        assert_eq!(record.as_ref(), Some(&clean), "{tag}");
    }
    let record = Record::parse("v=DMARC1;fo=x;ASPF = S;pct=0;p=none").expect("a record");
    let tags = (record.aspf, record.adkim, record.pct);
    assert_eq!(tags, (Alignment::Strict, Alignment::Relaxed, 0));
}

#[test]
fn one_record_with_a_policy_or_a_report_address_counts() {
    for (records, expected) in [
        ("V = DMARC1 ;\tP = Reject ;", "a.test reject"),
        ("v=DMARC1; p=reject; t=y", "a.test quarantine"),
        ("v=spf1 -all|v=DMARC1; p=reject", "a.test reject"),
        ("v=DMARC1; p=reject|v=DMARC1; p=reject", "no policy"),
        ("v=DMARC1; p=reject|v=DMARC1", "no policy"),
        ("v=dmarc1; p=reject", "no policy"),
        ("v=DMARC10; p=reject", "no policy"),
        ("p=reject; v=DMARC1", "no policy"),
        ("v=DMARC1; p=block", "no policy"),
        ("v=DMARC1; p=reject; sp=block; rua=a@a.test", "no policy"),
        (
            "v=DMARC1; p=reject; np=; rua=mailto:a@a.test",
            "a.test none",
        ),
        ("v=DMARC1; rua=x, mailto:a@a.test", "a.test none"),
    ] {
        let lines = records.split('|');
        let zone = Zone::new(lines.map(|text| format!("_dmarc.a.test|TXT|{text}")));
        assert_eq!(policy(&zone, "a.test"), expected, "{records}");
    }
}

fn tree() -> Zone {
    Zone::new([
        "_dmarc.a.test|TXT|v=DMARC1; p=none; sp=quarantine; np=reject",
        "text.a.test|TXT|no address",
        "_dmarc.own.a.test|TXT|v=DMARC1; p=none",
        "_dmarc.unit.a.test|TXT|v=DMARC1; p=none; psd=n",
        "_dmarc.twice.a.test|TXT|v=DMARC1; p=none",
        "_dmarc.twice.a.test|TXT|v=DMARC1; p=none;",
        "_dmarc.lame.a.test|FAIL|",
        "_dmarc.co.test|TXT|v=DMARC1; p=reject; psd=y",
        "_dmarc.b.co.test|TXT|v=DMARC1; p=none",
        "_dmarc.forger.co.test|FAIL|",
        "_dmarc.top|TXT|v=DMARC1; p=quarantine",
        "_dmarc.down|FAIL|",
        "_dmarc.a.down|TXT|v=DMARC1; p=reject",
    ])
}

#[test]
fn the_tree_walk_finds_the_policy_for_a_subdomain() {
    let zone = tree();
    for (author, expected) in [
        ("a.test", "a.test none"),
        ("text.a.test", "a.test quarantine"),
        ("missing.a.test", "a.test reject"),
        ("own.a.test", "own.a.test none"),
        ("x.own.a.test", "a.test reject"),
        ("x.unit.a.test", "unit.a.test none"),
        ("twice.a.test", "a.test reject"),
        ("x.lame.a.test", "failure"),
        ("x.b.co.test", "b.co.test none"),
        ("x.c.co.test", "co.test reject"),
        ("a.top", "top quarantine"),
        ("a.down", "a.down reject"),
        ("b.test", "no policy"),
        (&format!("{}a.test", "x.".repeat(124)), "a.test reject"),
    ] {
        assert_eq!(policy(&zone, author), expected, "{author}");
    }
}

#[test]
fn alignment_stays_within_the_organization() {
    let zone = tree();
    for (author, authenticated, expected) in [
        ("a.test", "x.a.test", Ok(true)),
        ("own.a.test", "x.a.test", Ok(true)),
        ("a.test", "x.unit.a.test", Ok(false)),
        ("a.test", "xa.test", Ok(false)),
        ("a.test", "lame.a.test", Err(DnsFailure)),
        ("x.c.co.test", "c.co.test", Ok(true)),
        ("b.co.test", "forger.co.test", Ok(false)),
        ("a.top", "b.top", Ok(false)),
        ("a.top", "x.a.top", Ok(true)),
        ("a.down", "a.down", Ok(true)),
        ("a.down", "forger.down", Ok(false)),
    ] {
        let aligned = |mode| ready(is_aligned(&zone, author, authenticated, mode));
        assert_eq!(aligned(Alignment::Relaxed), expected, "{authenticated}");
        assert_eq!(aligned(Alignment::Strict), Ok(author == authenticated));
    }
}
