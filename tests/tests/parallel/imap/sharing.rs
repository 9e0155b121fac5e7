//! Shared mailboxes on three stores with mutual TLS. The owner and the delegate are on different shards, and
//! use different access processes.

mod outage;
mod sessions;
mod transfers;

use anyhow::{Context, Result, ensure};
use postino_tests::imap::Imap;
use postino_tests::replicas::agree;
use postino_tests::status::{HIGHEST, is_settled, list, until_status};
use postino_tests::{ALICE, BOB, Cluster, PASSWORD};
use serde_json::Value;

const SUPPORT: &str = "support@example.org";
const MESSAGE: &[u8] = b"Subject: budget\r\n\r\nfigures\r\n";

struct Site(Cluster);

impl Site {
    async fn start(replicas: usize) -> Result<Self> {
        let cluster = Cluster::builder()
            .without_quota_warnings()
            .set("store.placement.replicas", replicas)
            .tls()
            .set("store.shards", 2)
            .start()
            .await?;
        cluster.add("access", 2).await?;
        let is_new = |shard: &Value| shard["level"].as_u64() >= Some(HIGHEST);
        let is_ready = |status: &Value| {
            is_settled(status, 3, replicas) && list(status, "shards").iter().all(is_new)
        };
        until_status(&cluster, "store-1", "the stores settle", is_ready).await?;
        let site = Self(cluster);
        let accounts: Vec<Value> = serde_json::from_str(&site.done("account list --json").await?)?;
        if accounts[0]["shard"] == accounts[1]["shard"] {
            let to = 3 - accounts[0]["shard"].as_u64().context("a shard")?;
            site.done(&format!("account move {ALICE} --to {to} --wait"))
                .await?;
        }
        for name in ["access-1", "access-2"] {
            super::servers::until_sharing(site.0.address(name, "imap")?).await?;
        }
        Ok(site)
    }

    async fn done(&self, command: &str) -> Result<String> {
        let arguments: Vec<&str> = command.split(' ').collect();
        let output = self.0.command(&arguments).await?;
        output.success().with_context(|| command.to_owned())
    }

    async fn alice(&self) -> Result<Imap> {
        Imap::login(self.0.imap()?, ALICE, PASSWORD).await
    }

    async fn bob(&self) -> Result<Imap> {
        Imap::login(self.0.address("access-2", "imap")?, BOB, PASSWORD).await
    }

    /// Creates a mailbox of Alice with one message, and shares it with Bob. Returns his name for it.
    async fn share(&self, name: &str, rights: &str) -> Result<String> {
        let mut alice = self.alice().await?;
        alice.ok(&format!("CREATE {name}")).await?;
        append(&mut alice, name).await?;
        alice
            .ok(&format!("SETACL {name} {BOB} \"{rights}\""))
            .await?;
        Ok(of_alice(name))
    }
}

fn of_alice(name: &str) -> String {
    format!("\"Other Users/{ALICE}/{name}\"")
}

async fn append(imap: &mut Imap, mailbox: &str) -> Result<()> {
    let response = imap.append(mailbox, MESSAGE).await?;
    ensure!(response.tagged.starts_with("OK"), "{response:?}");
    Ok(())
}

/// Runs a command whose responses must contain a text, and returns them.
async fn expect(imap: &mut Imap, command: &str, part: &str) -> Result<String> {
    let response = imap.command(command).await?;
    let lines = response.untagged.iter().map(|line| line.text.as_str());
    let text = lines
        .chain([response.tagged.as_str()])
        .collect::<Vec<_>>()
        .join("\n");
    ensure!(text.contains(part), "{command}: no {part:?} in\n{text}");
    Ok(text)
}

#[tokio::test]
async fn mailboxes_are_shared_across_shards_and_processes() -> Result<()> {
    let site = Site::start(3).await?;
    lists_show_only_shared_mailboxes(&site).await?;
    metadata_and_quota_follow_the_rights(&site).await?;
    delegates_manage_mailboxes(&site).await?;
    personal_mailboxes_keep_their_names(&site).await?;
    sessions::rights_change_while_selected(&site).await?;
    sessions::notify_follows_shares(&site).await?;
    sessions::leaving_a_group_ends_access(&site).await?;
    transfers::messages_cross_accounts(&site).await?;
    transfers::a_failed_transfer_changes_nothing(&site).await?;
    subscriptions_follow_a_renamed_owner(&site).await?;
    agree(&site.0, "store-1").await?;
    site.0.down().await
}

async fn lists_show_only_shared_mailboxes(site: &Site) -> Result<()> {
    let (alice, bob) = (&mut site.alice().await?, &mut site.bob().await?);
    let listed = expect(bob, "LIST \"\" *", "INBOX").await?;
    ensure!(!listed.contains("Other Users"), "{listed}");
    let plans = site.share("Plans", "lr").await?;
    site.share("Plans/Secret", "").await?;
    alice.ok(&format!("SETACL Sent {BOB} l")).await?;
    expect(
        bob,
        "LIST \"\" %",
        "(\\Noselect \\HasChildren) \"/\" \"Other Users\"",
    )
    .await?;
    let expected = format!(
        "* LIST (\\HasNoChildren) \"/\" {plans}\n* STATUS {plans} (MESSAGES 1)\n\
         * LIST (\\HasNoChildren \\Noselect) \"/\" {}\nOK done",
        of_alice("Sent")
    );
    let command = format!("LIST \"\" {} RETURN (STATUS (MESSAGES))", of_alice("*"));
    assert_eq!(expect(bob, &command, "OK").await?, expected);

    bob.ok(&format!("SUBSCRIBE {plans}")).await?;
    expect(bob, "LSUB \"\" *", &format!("() \"/\" {plans}")).await?;
    ensure!(alice.ok("LSUB \"\" Other*").await?.untagged.is_empty());
    for grantee in ["nobody@example.org", ALICE, "-anyone"] {
        expect(alice, &format!("SETACL Plans {grantee} l"), "NO [CANNOT]").await?;
    }
    let acl = format!("* ACL Plans {ALICE} lrswipkxteacd {BOB} lr\n");
    expect(alice, "GETACL Plans", &acl).await.map(drop)
}

async fn metadata_and_quota_follow_the_rights(site: &Site) -> Result<()> {
    let (alice, bob) = (&mut site.alice().await?, &mut site.bob().await?);
    let notes = site.share("Notes", "lr").await?;
    alice
        .ok("SETMETADATA Notes (/shared/comment \"ours\" /private/comment \"mine\")")
        .await?;
    let get = format!("GETMETADATA {notes} (/shared/comment /private/comment)");
    ensure!(!expect(bob, &get, "ours").await?.contains("mine"));
    let set = |scope: &str| format!("SETMETADATA {notes} (/{scope}/comment \"new\")");
    expect(bob, &set("shared"), "NO [NOPERM]").await?;
    alice.ok(&format!("SETACL Notes {BOB} +w")).await?;
    expect(bob, &set("private"), "NO [NOPERM]").await?;
    bob.ok(&set("shared")).await?;
    expect(alice, "GETMETADATA Notes /shared/comment", "new").await?;

    site.done(&format!("account quota {ALICE} 1GiB")).await?;
    let (root, quota) = (
        format!("GETQUOTAROOT {notes}"),
        format!("GETQUOTA \"Other Users/{ALICE}\""),
    );
    expect(bob, &root, &format!("* QUOTAROOT {notes}\nOK")).await?;
    expect(bob, &quota, "NO [NONEXISTENT]").await?;
    site.done(&format!("share add {ALICE} {BOB} --rights read"))
        .await?;
    expect(bob, &root, " 1048576)").await?;
    expect(bob, &quota, " 1048576)").await?;
    expect(alice, &format!("LISTRIGHTS Notes {BOB}"), " lr s w ").await?;
    site.done(&format!("share remove {ALICE} {BOB}"))
        .await
        .map(drop)
}

async fn delegates_manage_mailboxes(site: &Site) -> Result<()> {
    let (alice, bob) = (&mut site.alice().await?, &mut site.bob().await?);
    site.share("Team", "lrkx").await?;
    let [old, new, top] = ["Team/Old", "Team/New", "Top"].map(of_alice);
    bob.ok(&format!("CREATE {old}")).await?;
    expect(bob, &format!("CREATE {top}"), "NO [NOPERM]").await?;
    expect(bob, &format!("RENAME {old} {top}"), "NO [NOPERM]").await?;
    expect(bob, &format!("RENAME {old} Mine"), "NO [CANNOT]").await?;
    bob.ok(&format!("RENAME {old} {new}")).await?;
    expect(alice, "GETACL Team/New", &format!("{BOB} lrkxc")).await?;
    bob.ok(&format!("DELETE {new}")).await?;
    expect(alice, "GETACL Team/New", "NO [NONEXISTENT]")
        .await
        .map(drop)
}

async fn personal_mailboxes_keep_their_names(site: &Site) -> Result<()> {
    let bob = &mut site.bob().await?;
    let clash = site.share("Clash", "lr").await?;
    bob.ok(&format!("CREATE Old/{ALICE}/Clash")).await?;
    bob.ok("RENAME Old \"Other Users\"").await?;
    bob.ok("CREATE Shared/Photos").await?;
    for name in ["Shared", "Shared/Photos", "\"Other Users\"", &clash] {
        append(bob, name).await?;
        append(bob, name).await?;
        assert_eq!(bob.messages(name).await?, [MESSAGE; 2], "{name}");
    }
    let listed = format!("LIST \"\" {clash} RETURN (STATUS (MESSAGES))");
    expect(bob, &listed, "(MESSAGES 2)").await?;
    bob.ok("RENAME \"Other Users\" Old").await?;
    assert_eq!(bob.count(&clash).await?, 1);
    Ok(())
}

async fn subscriptions_follow_a_renamed_owner(site: &Site) -> Result<()> {
    let (bob, kept) = (&mut site.bob().await?, site.share("Kept", "lr").await?);
    bob.ok(&format!("SUBSCRIBE {kept}")).await?;
    for (command, owner) in [
        (
            "account rename alice@example.org al@example.org",
            "al@example.org",
        ),
        ("domain rename example.org example.com", "al@example.com"),
    ] {
        site.done(command).await?;
        let expected = format!("* LSUB () \"/\" \"Other Users/{owner}/Kept\"\nOK done");
        assert_eq!(expect(bob, "LSUB \"\" *Kept", "OK").await?, expected);
    }
    Ok(())
}
