//! What a rewind says about the time after its moment, and the merge of that time's mail.

use std::fs;

use anyhow::{Context, Result};
use postino_tests::imap::{Imap, inbox};
use postino_tests::status::list;
use postino_tests::wait::{seconds, until};
use postino_tests::{ALICE, BOB, Cluster, PASSWORD, smtp};
use serde_json::json;

use super::{SENDER, done, now, refusal, until_archived};

async fn deliver(cluster: &Cluster, subject: &str, to: &str) -> Result<()> {
    let message = format!("From: {SENDER}\r\nSubject: {subject}\r\n\r\ntext\r\n");
    smtp::send(cluster.smtp()?, SENDER, &[to], message.as_bytes()).await?;
    cluster.until_queue_is_empty(seconds(60)).await?;
    Ok(())
}

#[tokio::test]
async fn a_rewind_lists_later_removals_and_a_merge_adds_the_later_mail() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let [root, early] = ["archive", "early"].map(|name| directory.path().join(name));
    fs::create_dir(&root)?;
    let builder = || {
        let builder = Cluster::builder().stores(1).set("store.shards", 2);
        let builder = builder.set("archive.url", root.display());
        builder.set("archive.interval", "500ms")
    };
    let old = &builder().start().await?;
    let restore = &format!("restore {}", root.display());
    until_archived(old, restore, "latest").await?;
    done(old, &format!("backup create {}", early.display())).await?;
    deliver(old, "lure", BOB).await?;
    let mut bob = Imap::login(old.imap()?, BOB, PASSWORD).await?;
    bob.append("Drafts", b"Subject: old\r\n\r\ntext\r\n")
        .await?;
    let noon = now().await?;

    for command in ["SELECT Drafts", "STORE 1 +FLAGS (\\Deleted)", "EXPUNGE"] {
        bob.ok(command).await?;
    }
    done(old, &format!("account recover {BOB} --into Found")).await?;
    done(old, "discovery remove --all-accounts --subject lure").await?;
    deliver(old, "later", ALICE).await?;
    until_archived(old, restore, &now().await?).await?;
    let command = "postino discovery remove --all-accounts --subject=lure";
    for (account, is_listed) in [(BOB, true), (ALICE, false)] {
        let line = format!("{restore} --at {noon} --account {account} --dry-run");
        let undone = done(old, &line).await?["archive"]["undone"].to_string();
        assert_eq!(undone.contains(command), is_listed, "{account}: {undone}");
    }
    // The mistake.
    done(old, &format!("account remove {ALICE} --yes")).await?;
    until_archived(old, restore, &now().await?).await?;
    let status = old.status_at("store-1").await?;
    let id = status["identity"]["cluster"].as_str().context("an id")?;
    old.down().await?;

    let new = &builder().restore(&root).restore_at(&noon).start().await?;
    let report = new.restore_report()?;
    let later = &report["archive"];
    assert_eq!(later["later_mail"], json!({"messages": 2, "queued": 0}));
    assert!(later["undone"].to_string().contains(command), "{report}");
    let adopt = format!("archive adopt --fence {id}");
    let is_adopted = async || done(new, &adopt).await.ok().map(drop);
    until("the archive is adopted", seconds(60), is_adopted).await?;

    let stale = format!("cluster merge {}", early.display());
    let refused = refusal(new, &stale).await?;
    assert!(refused.contains("the source is older"), "{refused}");
    let accepted = done(new, &format!("{stale} --accept-loss")).await?;
    assert!(
        !list(&accepted["source"], "behind").is_empty(),
        "{accepted}"
    );

    for (merged, duplicates) in [(2, json!({BOB: 1})), (0, json!({}))] {
        let report = done(new, &format!("cluster merge {}", root.display())).await?;
        assert_eq!(report["merged"], merged, "{report}");
        assert_eq!(report["source"]["possible_duplicates"], duplicates);
        let removals = report["source"]["removals"].to_string();
        assert!(removals.contains(command), "{report}");
    }
    assert_eq!(inbox(new.imap()?, ALICE, PASSWORD, 1).await?.len(), 1);
    let finished = done(new, "cluster merge --finish").await?;
    assert!(
        finished["finished"] == true && finished["warning"].is_null(),
        "{finished}"
    );
    Ok(())
}
