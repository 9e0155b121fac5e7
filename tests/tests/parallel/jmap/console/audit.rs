//! What a domain administrator sees of an operator's actions.

use anyhow::{Context, Result};
use postino_tests::cluster::Cluster;
use postino_tests::status::{HIGHEST, list, until_status};
use postino_tests::wait::{seconds, until};
use postino_tests::{ALICE, BOB};
use serde_json::Value;

use super::Api;
use super::scope::add_olga;
use crate::spam_commands::command;

/// The actions that an administrator sees, as `action name=value…`.
async fn actions(api: &Api) -> Result<Vec<String>> {
    let page = api.get("/audit?limit=200").await?;
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let line = |action: &Value| {
        let argument = |it: &Value| format!(" {}={}", text(&it["name"]), text(&it["value"]));
        text(&action["action"]) + &String::from_iter(list(action, "arguments").iter().map(argument))
    };
    let items = page["items"].as_array().context("items")?;
    Ok(items.iter().map(line).collect())
}

#[tokio::test(flavor = "multi_thread")]
async fn imports_and_restores_are_in_their_domains_log_and_holds_are_not() -> Result<()> {
    let cluster = Cluster::builder()
        .stores(3)
        .tls()
        .set("store.shards", 2)
        .arguments(["--web", "127.0.0.1:0"])
        .set("web.console", true)
        .start()
        .await?;
    until_status(&cluster, "store-2", "the highest level", |status| {
        let shards = list(status, "shards");
        shards.len() == 3 && shards.iter().all(|it| it["level"] == HIGHEST)
    })
    .await?;
    let run = async |line: &str| command(&cluster, line).await?.success();
    run(&format!("admin grant {ALICE} --global")).await?;
    for line in [
        "domain add other.test",
        "alias add former@other.test a@far.test",
        "alias remove former@other.test",
        "domain remove other.test",
    ] {
        run(line).await?;
    }
    let server = cluster.address("access-1", "web")?;
    let log_in = async || Api::log_in(server, ALICE).await.ok();
    let olga = add_olga(&until("a session", seconds(30), log_in).await?).await?;

    let hash = "{SHA}W6ph5Mm5Pz8GgiULbPgzG37mj9g=";
    // Enough for the call that adds accounts in bulk.
    let others = String::from_iter((0..300).map(|n| {
        format!(
            "u{n}@example.org:{hash}
"
        )
    }));
    let accounts = format!(
        "dan@other.test:{hash}
eve@example.org:{hash}
{others}"
    );
    std::fs::write(cluster.path().join("passwd"), accounts)?;
    let mbox = "From a@far.test Thu Jan  1 00:00:00 2026\nSubject: old\n\ntext\n";
    std::fs::write(cluster.path().join("old.mbox"), mbox)?;
    for line in [
        "account import ~/passwd",
        "hold add dan@other.test --reason secret",
        "discovery search --account dan@other.test",
        "import eve@example.org ~/old.mbox",
        "import dan@other.test ~/old.mbox",
        &format!("calendar add {BOB} Trips"),
        "calendar add dan@other.test Trips",
        "hold lift dan@other.test",
        "calendar remove dan@other.test Trips",
        "backup create ~/nightly",
        "restore ~/nightly --account dan@other.test",
        &format!("restore ~/nightly --account dan@other.test --to {BOB} --into Case"),
        "group add team@example.org",
        "group rename team@example.org team@other.test",
    ] {
        run(line).await?;
    }

    let has_last = |all: &Vec<String>| all.iter().any(|it| it.starts_with("Groups/RenameGroup"));
    let read = async || actions(&olga).await.ok().filter(has_last);
    let seen = until("the last action", seconds(30), read).await?;
    for expected in [
        "Bulk/AddAccounts addresses=dan@other.test",
        "Mailboxes/Append address=dan@other.test",
        "AccountCollections/ChangeAccountCollections address=dan@other.test changes=remove collection",
        "Restores/RestoreAccount address=dan@other.test",
        "Groups/RenameGroup new_address=team@other.test",
    ] {
        let is_there = seen.iter().any(|it| it.starts_with(expected));
        assert!(is_there, "{expected}: {seen:#?}");
    }
    let all = seen.concat();
    for hidden in [
        "example.org",
        "nightly",
        "Hold",
        "Discovery",
        "ReadMessage",
        "Case",
        "former",
    ] {
        assert!(!all.contains(hidden), "{hidden}: {seen:#?}");
    }
    // Later pages end at the removal, too.
    assert_eq!(olga.column("/audit", "action").await?.len(), seen.len());
    cluster.down().await
}
