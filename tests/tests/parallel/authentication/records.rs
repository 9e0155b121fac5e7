//! Forgeries and valid mail under unusual or faulty SPF, DMARC, DKIM and ARC data.

use anyhow::Result;
use postino_tests::dns::Dns;
use postino_tests::program::run;
use serde::Deserialize;

use crate::authentication::{Account, OTHER, ZONE, assert_refused, from, verifying};

const POLICIES: &[&str] = &[
    r#"nested.reject.test. TXT "v=spf1 ?include:provider.test -all""#,
    r#"provider.test. TXT "v=spf1 include:other.test -all""#,
    r#"two.reject.test. TXT "v=spf1 +all""#,
    r#"two.reject.test. TXT "v=spf1 ip4:127.0.0.1 -all""#,
    r#"void.reject.test. TXT "v=spf1 a:1.test a:2.test a +all""#,
    r#"six.reject.test. TXT "v=spf1 ip6:::/0 -all""#,
    r#"macro.reject.test. TXT "v=spf1 exists:%{l}._spf.reject.test ip4:127.0.0.1 -all""#,
    r#"users.reject.test. TXT "v=spf1 exists:%{l}._spf.reject.test -all""#,
    r"a+b=c/d._spf.reject.test. A 127.0.0.2",
    r"two\032words._spf.reject.test. A 127.0.0.2",
    r#"_dmarc.tag.test. TXT "v=DMARC1; p=reject; fo=1,d""#,
    r#"_dmarc.twice.test. TXT "v=DMARC1; p=reject""#,
    r#"_dmarc.twice.test. TXT "v=DMARC1; p=quarantine""#,
    r#"_dmarc.np.test. TXT "v=DMARC1; p=none; np=reject""#,
    r#"text.np.test. TXT "no address""#,
];

#[tokio::test]
async fn spf_and_dmarc_records_are_read_by_the_rfcs() -> Result<()> {
    let dns = Dns::start(&[ZONE, POLICIES].concat()).await?;
    let postino = verifying(dns.address()).start().await?;
    let mut alice = Account::open(&postino).await?;
    for (sender, result) in [
        ("a@nested.reject.test", "spf=neutral"),
        ("a@two.reject.test", "spf=permerror"),
        ("a@void.reject.test", "spf=permerror"),
        ("a@six.reject.test", "spf=fail"),
        ("a+b@users.reject.test", "spf=fail"),
    ] {
        assert_refused(&postino, sender, &from("a@reject.test")).await?;
        let delivered = alice.deliver(sender, &from("a@none.test")).await?;
        delivered.assert("INBOX", &[result]);
    }
    for sender in [
        "news+42@macro.reject.test",
        &format!("{}@macro.reject.test", "x".repeat(70)),
        "a+b=c/d@users.reject.test",
        "\"two words\"@users.reject.test",
    ] {
        let delivered = alice.deliver(sender, &from("a@reject.test")).await?;
        delivered.assert("INBOX", &["spf=pass", "dmarc=pass"]);
    }

    // `np=` applies after NXDOMAIN, but not to a name that only lacks an address.
    for author in ["a@tag.test", "a@missing.np.test"] {
        assert_refused(&postino, OTHER, &from(author)).await?;
    }
    for (author, result) in [
        ("a@twice.test", "dmarc=none"),
        ("a@text.np.test", "dmarc=fail (policy none"),
    ] {
        let delivered = alice.deliver(OTHER, &from(author)).await?;
        delivered.assert("INBOX", &[result]);
    }
    Ok(())
}

/// The output of `faulty.py`.
#[derive(Deserialize)]
struct Faulty {
    records: Vec<String>,
    /// A name, a message from `reject.test`, and its DKIM or ARC result.
    cases: Vec<(String, String, String)>,
}

#[tokio::test]
async fn a_faulty_key_or_tag_authenticates_nothing() -> Result<()> {
    let output = run("/usr/bin/python3", &["-c", include_str!("faulty.py")]).await?;
    let faulty: Faulty = serde_json::from_str(&output.success()?)?;
    let keys = faulty.records.iter().map(String::as_str);
    let dns = Dns::start(&keys.chain(ZONE.iter().copied()).collect::<Vec<_>>()).await?;
    let builder = verifying(dns.address());
    let builder = builder.set("ingress.authentication.trusted_arc_sealers", "list.test");
    let postino = builder.start().await?;
    let mut alice = Account::open(&postino).await?;
    assert_eq!(faulty.cases.len(), 41);
    for (name, message, result) in &faulty.cases {
        println!("{name}");
        let mut sender = OTHER;
        if !result.ends_with("=pass") {
            assert_refused(&postino, OTHER, message).await?;
            sender = "a@allowed.reject.test";
        }
        let delivered = alice.deliver(sender, message).await?;
        delivered.assert("INBOX", &[result]);
    }
    Ok(())
}
