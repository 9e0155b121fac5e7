//! Changes and revocations reach open sessions.

use anyhow::{Context, Result, ensure};
use postino_tests::imap::Imap;
use postino_tests::wait::{seconds, until};
use postino_tests::{ALICE, BOB};

use super::{SUPPORT, Site, append, expect};

/// Reads up to a line with this text, and returns all lines.
pub(super) async fn hear(imap: &mut Imap, part: &str) -> Result<String> {
    let mut heard = String::new();
    while !heard.contains(part) {
        let line = imap.line().await;
        heard += &line
            .with_context(|| format!("no {part:?} after {heard:?}"))?
            .text;
        heard.push('\n');
    }
    Ok(heard)
}

async fn idle(site: &Site, mailbox: &str) -> Result<Imap> {
    let mut bob = site.bob().await?;
    bob.ok(&format!("SELECT {mailbox}")).await?;
    bob.begin("IDLE").await?;
    hear(&mut bob, "+ idling").await?;
    Ok(bob)
}

/// The session ends, and tells nothing about messages before that.
async fn ends(imap: &mut Imap) -> Result<()> {
    let heard = hear(imap, "* BYE the selected mailbox is no longer shared").await?;
    let is_quiet = |line: &str| {
        line.starts_with("* BYE") || line.starts_with("* OK") || line.ends_with("RECENT")
    };
    ensure!(heard.lines().all(is_quiet), "{heard}");
    Ok(())
}

pub(super) async fn rights_change_while_selected(site: &Site) -> Result<()> {
    let (alice, bob) = (&mut site.alice().await?, &mut site.bob().await?);
    let live = site.share("Live", "lrs").await?;
    let idling = &mut idle(site, &live).await?;
    append(alice, "Live").await?;
    hear(idling, "* 2 EXISTS").await?;
    expect(bob, &format!("STATUS {live} (RECENT)"), "RECENT 0").await?;
    expect(bob, &format!("SELECT {live}"), "[PERMANENTFLAGS (\\Seen)]").await?;
    expect(bob, "SEARCH BODY figures", "* SEARCH 1 2").await?;
    expect(bob, "STORE 1 +FLAGS (\\Flagged)", "NO [NOPERM]").await?;
    expect(bob, "EXPUNGE", "NO [NOPERM]").await?;
    bob.ok("FETCH 1 BODY[]").await?;
    hear(idling, "\\Seen").await?;

    alice.ok(&format!("SETACL Live {BOB} -s")).await?;
    hear(idling, "[READ-ONLY]").await?;
    expect(bob, "FETCH 2 BODY[]", "[READ-ONLY]").await?;
    expect(alice, "STATUS Live (UNSEEN)", "UNSEEN 1").await?;

    // The cache could answer all of these.
    let mut waiting = Vec::new();
    for command in [
        "FETCH 1:* ENVELOPE",
        "SEARCH ALL",
        "SORT (SUBJECT) UTF-8 ALL",
        "COPY 1 Drafts",
        "NOOP",
    ] {
        let mut bob = site.bob().await?;
        bob.ok(&format!("EXAMINE {live}")).await?;
        bob.ok(command).await?;
        waiting.push((bob, command));
    }
    alice.ok(&format!("DELETEACL Live {BOB}")).await?;
    ends(idling).await?;
    append(alice, "Live").await?;
    for (mut bob, command) in waiting {
        bob.begin(command).await?;
        ends(&mut bob).await.context(command)?;
    }
    expect(bob, &format!("SELECT {live}"), "NO [NONEXISTENT]").await?;
    assert_eq!(bob.count("Drafts").await?, 1);
    Ok(())
}

pub(super) async fn notify_follows_shares(site: &Site) -> Result<()> {
    let (alice, bob) = (&mut site.alice().await?, &mut site.bob().await?);
    let open = site.share("Open", "lr").await?;
    bob.ok(&format!("EXAMINE {open}")).await?;
    bob.ok(&format!(
        "NOTIFY SET (selected (MessageNew (RFC822.SIZE) MessageExpunge)) (subtree \"Other Users/{ALICE}\" \
         (MessageNew MessageExpunge MailboxName MailboxMetadataChange))"
    )).await?;
    site.share("Hidden", "").await?;
    let listed = site.share("Listed", "l").await?;
    let news = site.share("News", "lr").await?;
    let mut heard = hear(bob, &format!("STATUS {news} (MESSAGES 1 ")).await?;
    for name in ["Hidden", "Listed", "News"] {
        append(alice, name).await?;
    }
    heard += &hear(bob, &format!("STATUS {news} (MESSAGES 2 ")).await?;
    for name in ["Hidden", "Listed", "News"] {
        alice
            .ok(&format!(
                "SETMETADATA {name} (/private/comment \"a\" /shared/comment \"b\")"
            ))
            .await?;
    }
    heard += &hear(bob, &format!("METADATA {news}")).await?;
    append(alice, "Open").await?;
    heard += &hear(bob, "RFC822.SIZE").await?;
    alice.ok(&format!("DELETEACL News {BOB}")).await?;
    heard += &hear(
        bob,
        &format!("(\\NonExistent \\HasNoChildren) \"/\" {news}"),
    )
    .await?;
    ensure!(
        !heard.contains("Hidden") && !heard.contains("/private"),
        "{heard}"
    );
    ensure!(heard.matches(&listed).count() == 1, "{heard}");
    alice.ok(&format!("DELETEACL Open {BOB}")).await?;
    hear(bob, "* BYE").await.map(drop)
}

pub(super) async fn leaving_a_group_ends_access(site: &Site) -> Result<()> {
    let (team, inbox) = ("team@example.org", format!("Shared/{SUPPORT}/INBOX"));
    let (alice, notified) = (&mut site.alice().await?, &mut site.bob().await?);
    notified
        .ok("NOTIFY SET (subtree Shared (MailboxName))")
        .await?;
    site.done(&format!("account add {SUPPORT} --shared"))
        .await?;
    site.done(&format!("group add {team} {ALICE} {BOB}"))
        .await?;
    site.done(&format!("share add {SUPPORT} {team} --rights write"))
        .await?;
    hear(notified, &inbox).await?;
    let idling = &mut idle(site, &inbox).await?;
    until("Alice has the share", seconds(60), async || {
        alice.count(&inbox).await.ok()
    })
    .await?;
    append(alice, &inbox).await?;
    hear(idling, "* 1 EXISTS").await?;
    site.done(&format!("group member remove {team} {BOB}"))
        .await?;
    ends(idling).await
}
