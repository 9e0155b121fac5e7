//! `postino rule` and the rules of `postino apply`, on three stores with mutual TLS.

use anyhow::Result;
use postino_tests::dns::Dns;
use postino_tests::smtp::Smtp;
use postino_tests::status::{list, until_status};
use postino_tests::{ALICE, Cluster};
use serde_json::{Value, json};

use crate::spam_commands::{command, refused, result};

const PROGRAM: &str = "From: ann@far.test\r\nSubject: Run me\r\nMIME-Version: 1.0\r\n\
    Content-Type: application/octet-stream; name=\"setup.EXE\"\r\n\r\nMZ\r\n";
/// Its `winmail.dat` holds `setup.exe`.
const WINMAIL: &str = "From: ann@far.test\r\nSubject: Run me\r\nMIME-Version: 1.0\r\n\
    Content-Type: application/ms-tnef\r\nContent-Transfer-Encoding: base64\r\n\r\n\
    eJ8+IgEAAgKQBgAAAAAAAAACEIAGAAoAAABzZXR1cC5leGUAAAA=\r\n";
const PLAIN: &str = "Subject: Hello\r\n\r\nText\r\n";
const MANIFEST: &str = r#"
[[rules]]
name = "external"
domain = "example.org"
tag = "[External]"

[[rules]]
name = "footer"
domain = "example.org"
footer_file = "footer.txt"

[[rules]]
name = "internal-only"
domain = "example.org"
direction = ["incoming", "outgoing"]
member = "interns@example.org"
reject = true
"#;

async fn run_all(cluster: &Cluster, lines: &[&str]) -> Result<()> {
    for line in lines {
        result(cluster, line).await?;
    }
    Ok(())
}

/// Each target of `rule test`, with its outcome and its rules.
async fn tested(cluster: &Cluster, arguments: &str) -> Result<Vec<String>> {
    let found = result(cluster, &format!("rule test {arguments}")).await?;
    let line = |it: &Value| {
        let words = [&it["target"], &it["outcome"]].into_iter();
        let words = words.chain(list(it, "rules").iter());
        Vec::from_iter(words.filter_map(Value::as_str)).join(" ")
    };
    let mut lines = Vec::from_iter(list(&found, "recipients").iter().map(line));
    lines.sort();
    Ok(lines)
}

/// The reply code for a program from outside.
async fn send_program(cluster: &Cluster) -> Result<u16> {
    let mut smtp = Smtp::greet(cluster.smtp()?).await?;
    let sent = smtp.transaction("ann@far.test", &[ALICE], PROGRAM.as_bytes());
    Ok(sent.await?.code)
}

#[tokio::test]
async fn rules_are_managed_by_command_and_follow_their_accounts() -> Result<()> {
    let dns = Dns::start(&[]).await?;
    let builder = Cluster::builder().stores(3).tls().set("store.shards", 2);
    let cluster = &builder.set("routing.dns", dns.address()).start().await?;
    until_status(cluster, "store-2", "feature level 10", |status| {
        let is_ready = |shard: &Value| {
            let voters = list(shard, "replicas").iter();
            let voters = voters.filter(|it| it["voter"] == true).count();
            shard["level"].as_u64() >= Some(10) && voters == 3
        };
        let shards = list(status, "shards");
        shards.len() == 3 && shards.iter().all(is_ready)
    })
    .await?;
    for (name, text) in [
        ("program.eml", PROGRAM),
        ("plain.eml", PLAIN),
        ("rules.toml", MANIFEST),
        ("footer.txt", "\u{feff}{name}\r\nExample Ltd\r\n"),
    ] {
        std::fs::write(cluster.path().join(name), text)?;
    }
    changes_apply_at_once(cluster).await?;
    an_empty_block_list_blocks_nobody(cluster).await?;
    a_file_is_applied_and_tested(cluster).await?;
    addresses_follow_their_accounts(cluster).await
}

async fn an_empty_block_list_blocks_nobody(cluster: &Cluster) -> Result<()> {
    let file = "[[rules]]\nname = 'blocked'\nsender = []\nreject = 'Blocked'\n";
    std::fs::write(cluster.path().join("blocked.toml"), file)?;
    let dry = command(cluster, "apply ~/blocked.toml --dry-run").await?;
    assert!(dry.stderr.contains("sender is empty"), "{}", dry.stderr);
    let printed = dry.success()?;
    let line = "would add rule blocked: sender (empty) -> reject Blocked";
    assert!(printed.contains(line), "{printed}");
    result(cluster, "apply ~/blocked.toml").await?;
    assert_eq!(
        result(cluster, "apply ~/blocked.toml").await?["unchanged"],
        1
    );
    assert_eq!(send_program(cluster).await?, 250);
    result(cluster, "rule set blocked --sender far.test").await?;
    assert_eq!(send_program(cluster).await?, 550);
    let all = command(cluster, "rule set blocked --clear sender").await?;
    assert!(
        all.code == 0 && all.stderr.contains("stops all mail"),
        "{}",
        all.stderr
    );
    result(cluster, "rule remove blocked").await.map(drop)
}

async fn changes_apply_at_once(cluster: &Cluster) -> Result<()> {
    assert_eq!(send_program(cluster).await?, 250);
    result(cluster, "rule add programs --attachment exe --reject").await?;
    assert_eq!(send_program(cluster).await?, 550);
    // A message of this size is not held in memory.
    let large = WINMAIL.to_owned() + &"AAAAAAAAAAAAAAAA\r\n".repeat(40_000);
    let mut smtp = Smtp::greet(cluster.smtp()?).await?;
    let sent = smtp.transaction("ann@far.test", &[ALICE], large.as_bytes());
    assert_eq!(sent.await?.code, 550);
    let arguments = "~/program.eml --from ann@far.test --to alice@example.org";
    let found = tested(cluster, arguments).await?;
    assert_eq!(found, ["alice@example.org refuse programs"]);
    result(cluster, "rule disable programs").await?;
    assert_eq!(send_program(cluster).await?, 250);
    for (line, why) in [
        ("rule add programs --stop", "already"),
        ("rule add x --sender far.test", "no action"),
        ("rule add x --sender ann --stop", "not an address"),
        ("rule add x --copy nobody@example.org", "not an account"),
        ("rule add x --copy alice+journal@example.org", "+tag"),
        ("group add tags@example.org alice+x@example.org", "+tag"),
        ("rule add x --domain far.test --stop", "no domain"),
        ("rule move programs 2", "from 1 to 1"),
    ] {
        refused(cluster, line, 1, why).await?;
    }
    Ok(())
}

async fn a_file_is_applied_and_tested(cluster: &Cluster) -> Result<()> {
    refused(cluster, "apply ~/rules.toml", 1, "line 12").await?;
    assert_eq!(result(cluster, "rule list").await?[1], Value::Null);
    run_all(
        cluster,
        &[
            "group add trainees@example.org bob@example.org",
            "group add interns@example.org trainees@example.org",
            "group add all@example.org alice@example.org bob@example.org --senders anyone",
            "rule add journal --copy archive@far.test --position 1",
        ],
    )
    .await?;
    assert_eq!(result(cluster, "apply ~/rules.toml").await?["added"], 3);
    assert_eq!(result(cluster, "apply ~/rules.toml").await?["unchanged"], 3);
    let footer = result(cluster, "rule show example.org/footer").await?;
    assert_eq!(
        json!([footer["position"], footer["direction"], footer["footer"]]),
        json!([2, ["outgoing"], "{name}\nExample Ltd"])
    );

    let arguments = "~/plain.eml --from alice@example.org --to x@far.test,bob@example.org";
    let expected = [
        "archive@far.test journal journal",
        "bob@example.org deliver journal",
        "x@far.test deliver journal example.org/footer",
    ];
    assert_eq!(tested(cluster, arguments).await?, expected);
    let arguments = "~/plain.eml --from x@far.test --to all@example.org";
    let found = tested(cluster, arguments).await?;
    let has = |start: &str, rule: &str| {
        let mut lines = found.iter();
        lines.any(|it| it.starts_with(start) && it.contains(rule))
    };
    assert!(has("alice@example.org deliver", "external"), "{found:?}");
    assert!(
        has("bob@example.org quarantine", "internal-only"),
        "{found:?}"
    );
    let log = result(cluster, "audit list").await?.to_string();
    assert!(log.contains("PutRule") && log.contains("archive@far.test"));
    Ok(())
}

async fn addresses_follow_their_accounts(cluster: &Cluster) -> Result<()> {
    let copy = async || {
        let rule = result(cluster, "rule show journal").await?;
        anyhow::Ok(json!([rule["copy"], rule["gone"]]))
    };
    run_all(
        cluster,
        &[
            "account add vault@example.org --shared",
            "rule set journal --copy vault@example.org",
            "backup create ~/backup",
            "account remove vault@example.org",
            "account purge vault@example.org",
            "account add vault@example.org --shared",
        ],
    )
    .await?;
    let vault = "vault@example.org";
    assert_eq!(copy().await?, json!([[vault], [vault]]));
    run_all(
        cluster,
        &[
            "account remove vault@example.org",
            "account purge vault@example.org",
            "restore ~/backup --account vault@example.org",
            "account rename vault@example.org safe@example.org",
            "domain rename example.org example.com",
        ],
    )
    .await?;
    assert_eq!(copy().await?, json!([["safe@example.com"], []]));
    // The old domain is now an alias.
    let arguments = "~/plain.eml --from bob@example.org --to x@far.test";
    let found = tested(cluster, arguments).await?.join("\n");
    assert!(
        found.starts_with("x@far.test refuse example.com/internal-only"),
        "{found}"
    );
    Ok(())
}
