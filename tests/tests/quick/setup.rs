//! `postino setup`, from nothing to a domain that the world knows, in front of a real name server.

use anyhow::{Context, Result, ensure};
use postino_tests::dns::Dns;
use postino_tests::namespaces::isolated;
use postino_tests::process::binary;
use postino_tests::program::{run, run_with};
use postino_tests::{Postino, imap};
use serde_json::Value;

const DOMAIN: &str = "new.test";
/// `setup` connects to port 25 of this address, so each test has a network namespace of its own.
const ADDRESS: &str = "192.0.2.7";

/// A mail server that nobody reaches.
const CLOSED: &str = "127.0.0.1:1";

/// `setup` for a domain, with this name server, and this mail server to reach.
fn arguments<'a>(dns: &'a str, reach: &'a str, more: &[&'a str]) -> Vec<&'a str> {
    [&["setup", DOMAIN, "--dns", dns, "--reach", reach], more].concat()
}

/// What it says.
async fn setup(postino: &Postino, dns: &Dns, reach: &str, more: &[&str]) -> Result<String> {
    let dns = dns.address().to_string();
    postino.done(&arguments(&dns, reach, more)).await
}

/// The states of the checks in their order, as one text.
fn states(said: &Value) -> Result<String> {
    let checks = said["checks"].as_array().context("checks")?.iter();
    let state = |check: &Value| -> Result<String> {
        let state = check["state"].as_str().context("a state")?;
        let next = check["next"].as_str().context("a step")?;
        ensure!(next.is_empty() == (state == "good"), "{check}");
        Ok(state.to_owned())
    };
    Ok(checks.map(state).collect::<Result<Vec<_>>>()?.join(" "))
}

/// The states of all records.
fn records(said: &Value) -> Vec<&str> {
    let records = said["records"].as_array().into_iter().flatten();
    records
        .filter_map(|record| record["state"].as_str())
        .collect()
}

#[tokio::test]
async fn the_records_that_it_prints_are_those_that_it_wants() -> Result<()> {
    let name = "setup::the_records_that_it_prints_are_those_that_it_wants";
    isolated(name, printed_records()).await
}

async fn printed_records() -> Result<()> {
    let name = ["--hostname", "mail.new.test"];
    let postino = Postino::builder().arguments(name).start().await?;
    postino.until_risen().await?;
    let smtp = postino.smtp().to_string();
    let empty = Dns::start(&[]).await?;
    let at = ["--address", ADDRESS];
    // Nothing is there, and port 1 is closed.
    let said = setup(&postino, &empty, CLOSED, &[&at[..], &["--json"]].concat()).await?;
    let said: Value = serde_json::from_str(&said)?;
    // But the server has its name. That nobody answers at its address stays so.
    assert_eq!(states(&said)?, "bad bad bad bad bad good bad", "{said:#}");
    assert!(
        records(&said).iter().all(|state| *state == "missing"),
        "{said:#}"
    );
    let address = said["account"]["address"].as_str().context("an account")?;
    assert_eq!(address, "postmaster@new.test");
    let password = said["account"]["password"].as_str().context("a password")?;
    imap::Imap::login(postino.imap(), address, password).await?;

    // The printed lines, entered as they are, are all that is missing.
    let text = setup(&postino, &empty, &smtp, &at).await?;
    assert!(text.starts_with("new.test already exists\n\n"), "{text}");
    let (_, spam) = text.split_once("Spam protection:").context("a section")?;
    for part in [
        "built-in filter: on",
        "reverse DNS",
        "block lists: none",
        "ingress.spam.dns_lists",
        "non-commercial",
        "public resolvers",
    ] {
        assert!(spam.contains(part), "{spam}");
    }
    assert_eq!(said["spam"]["ready"], false);
    for offer in said["offered_dns_lists"].as_array().context("lists")? {
        assert!(spam.contains(&offer["entry"].to_string()), "{spam}");
    }
    let lines = text.lines().filter(|line| line.contains(" 3600 IN "));
    let mut zone: Vec<&str> = lines
        .filter_map(|line| Some(line.split_once("  ; ")?.0))
        .collect();
    assert_eq!(zone.len(), 16, "{text}");
    zone.push("new.test. NS ns.new.test.");
    let served = Dns::start(&zone).await?;
    let said = setup(&postino, &served, &smtp, &["--json"]).await?;
    let said: Value = serde_json::from_str(&said)?;
    let good = "good good good good bad good good";
    assert_eq!(states(&said)?, good, "{said:#}");
    assert_eq!(records(&said), ["set"; 16], "{said:#}");
    assert_eq!(said["account"], Value::Null, "there is one already");
    Ok(())
}

#[tokio::test]
async fn what_is_there_already_is_shown_and_a_password_may_be_given() -> Result<()> {
    let name = "setup::what_is_there_already_is_shown_and_a_password_may_be_given";
    isolated(name, existing_records()).await
}

async fn existing_records() -> Result<()> {
    let postino = Postino::start().await?;
    let dns = Dns::start(&[
        "new.test. NS ns.new.test.",
        "new.test. MX 5 mx.elsewhere.test.",
        r#"new.test. TXT "v=spf1 -all""#,
        r#"new.test. TXT "site-verification=1""#,
    ])
    .await?;
    let (dns, data) = (
        dns.address().to_string(),
        postino.data().display().to_string(),
    );
    let more = [
        "--address",
        ADDRESS,
        "--account",
        "dora",
        "--password-stdin",
        "--data",
        &data,
    ];
    let arguments = arguments(&dns, CLOSED, &more);
    let program = binary()?.display().to_string();
    let text = run_with(&program, &arguments, b"a good one\n")
        .await?
        .success()?;
    for part in [
        "added new.test\nadded dora@new.test\n",
        "good  name servers: ns.new.test.",
        "BAD   mail of the domain: 5 mx.elsewhere.test.",
        "; now: 5 mx.elsewhere.test.\n",
        "; now: \"v=spf1 -all\"\n",
    ] {
        assert!(text.contains(part), "{part:?} is not in {text}");
    }
    assert!(!text.contains("site-verification"), "{text}");
    let mut dora = imap::Imap::connect(postino.imap()).await?;
    dora.ok("LOGIN dora@new.test \"a good one\"").await?;
    Ok(())
}

#[tokio::test]
async fn it_can_look_where_nothing_runs_and_at_more_hosts_than_one() -> Result<()> {
    let name = "setup::it_can_look_where_nothing_runs_and_at_more_hosts_than_one";
    isolated(name, several_hosts()).await
}

async fn several_hosts() -> Result<()> {
    let dns = Dns::start(&[
        "new.test. NS ns.new.test.",
        "imap.new.test. A 192.0.2.8",
        "out.new.test. A 192.0.2.9",
        "9.2.0.192.in-addr.arpa. PTR out.new.test.",
    ])
    .await?;
    let dns = dns.address().to_string();
    let more = [
        "--check",
        "--json",
        "--address",
        ADDRESS,
        "--imap-hostname",
        "imap.new.test",
        "--outgoing-hostname",
        "out.new.test",
    ];
    let arguments = arguments(&dns, CLOSED, &more);
    let program = binary()?.display().to_string();
    let said = run(&program, &arguments).await?.success()?;
    let said: Value = serde_json::from_str(&said)?;
    // The two other hosts have addresses, and the one from which mail leaves has its name.
    let some = "good bad bad good good good bad bad";
    assert_eq!(states(&said)?, some, "{said:#}");
    assert_eq!(said["account"], Value::Null, "nobody could make one");
    assert_eq!(said["clients"][0]["host"], "imap.new.test");
    assert_eq!(said["clients"][1]["host"], "mail.new.test");
    Ok(())
}
