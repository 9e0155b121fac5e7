//! The built-in filter before and after training, and personal sender lists.

use postino_tests::BOB;
use postino_tests::wait::{seconds, until};
use serde_json::{Value, json};

use super::site::{FORGER, NAMELESS, Site};
use super::*;

const CLEAN: (&str, &str) = (CLIENT, HELO);
/// A client whose mail is authenticated, and junk by the default score.
const SUSPECT: (&str, &str) = (NAMELESS, "desktop");
const SUSPECTED: &str = "Junk: junk; reasons=no-reverse-dns,invalid-helo";
const FORGED: &str = "Junk: junk; reasons=spf-fail,no-reverse-dns,unreachable-domain";
const BLOCKED: &str = "Junk: junk; reasons=blocked-sender";
const ALLOWED: &str = "INBOX: no; reasons=allowed-sender";
const KNOWN: &str = "INBOX: no; reasons=known-sender";

/// Alice gets the message on acceptance, or from the queue unless it is spam.
const AT_ONCE: &str = "<alice@example.org>";
const QUEUED: &str = "<alice@example.org> NOTIFY=SUCCESS";

fn from(author: &str) -> String {
    message(author, "hello", "X-Postino-Spam: forged\r\n", "Hello\r\n")
}

/// The mailbox of a user's copy, and its topmost spam field.
pub(super) async fn verdict(site: &Site, user: &str, id: &str) -> Result<String> {
    let mut imap = Imap::login(site.cluster.imap()?, user, PASSWORD).await?;
    let (name, text) = until("the delivery", seconds(60), async || {
        for name in ["INBOX", "Junk", "Trash"] {
            for text in imap.messages(name).await.ok()? {
                let text = String::from_utf8(text).ok()?;
                if text.contains(id) {
                    return Some((name, text.replace("\r\n ", " ")));
                }
            }
        }
        None
    })
    .await?;
    assert!(!text.contains("Spam: forged"), "{text}");
    let value = text
        .lines()
        .find_map(|it| it.strip_prefix("X-Postino-Spam: "));
    Ok(value.map_or(name.to_owned(), |value| format!("{name}: {value}")))
}

async fn deliver(site: &Site, client: (&str, &str), text: &str) -> Result<String> {
    verdict(site, ALICE, &site.receive(client, &[AT_ONCE], text).await?).await
}

/// Sends the message until its verdict starts with `wanted`.
async fn until_verdict(
    site: &Site,
    client: (&str, &str),
    text: &str,
    wanted: &str,
) -> Result<String> {
    until(wanted, seconds(60), async || {
        let found = deliver(site, client, text).await.ok();
        found.filter(|found| found.starts_with(wanted))
    })
    .await
}

/// The mailbox and the verdict in a message's first tracking event of a delivery.
async fn tracked(site: &Site, id: &str) -> Result<String> {
    until("the delivery's event", seconds(60), async || {
        let found = site
            .done(&["trace", "--queue-id", id, "--json"])
            .await
            .ok()?;
        let found: Value = serde_json::from_str(&found).ok()?;
        let mut events = found[0]["events"].as_array()?.iter();
        let event = events.find(|it| it["event"] == "delivered")?;
        Some(format!(
            "{}: {}",
            event["mailbox"].as_str()?,
            event["spam"].as_str()?
        ))
    })
    .await
}

pub(super) async fn set_rule(site: &Site, sender: &str, action: &str) -> Result<()> {
    let create = json!({"create": {"r": {"sender": sender, "action": action}}});
    let set = site.jmap.call("SenderRule/set", create).await?;
    assert!(set["created"]["r"].is_object(), "{set}");
    Ok(())
}

#[tokio::test]
async fn the_filter_and_personal_lists_choose_each_recipients_mailbox() -> Result<()> {
    let site = Site::start().await?;
    default_scores(&site).await?;
    lists(&site).await?;
    correspondents(&site).await?;
    scripts(&site).await?;
    content(&site).await
}

async fn default_scores(site: &Site) -> Result<()> {
    until_verdict(site, SUSPECT, &from(SENDER), SUSPECTED).await?;
    for (client, expected) in [
        (CLEAN, "INBOX"),
        ((NAMELESS, HELO), "INBOX: no; reasons=no-reverse-dns"),
        ((FORGER, HELO), FORGED),
        (("10.0.0.1", "desktop"), "INBOX"),
    ] {
        assert_eq!(deliver(site, client, &from(SENDER)).await?, expected);
    }
    // The verdict neither refuses nor drops forwarded mail.
    site.done(&["alias", "add", "away@example.org", "x@far.test"])
        .await?;
    site.receive(SUSPECT, &["<away@example.org>"], &from(SENDER))
        .await?;
    site.hop.until_accepted(1).await
}

async fn lists(site: &Site) -> Result<()> {
    set_rule(site, "Friend@A.test", "allow").await?;
    set_rule(site, "b.test", "block").await?;
    for to in [AT_ONCE, QUEUED] {
        for (client, author, expected) in [
            (SUSPECT, "friend+x@a.test", ALLOWED),
            (CLEAN, "x@news.b.test", BLOCKED),
        ] {
            let id = site.receive(client, &[to], &from(author)).await?;
            assert_eq!(verdict(site, ALICE, &id).await?, expected, "{to}");
            assert_eq!(tracked(site, &id).await?, expected, "{to}");
        }
    }
    let friend = from("friend@a.test");
    // With a remote recipient, any shard accepts. A queue id starts with its shard.
    let own = site.receive(CLEAN, &[AT_ONCE], &friend).await?;
    let queued = until("another shard accepts", seconds(60), async || {
        let id = site
            .receive(SUSPECT, &[AT_ONCE, "<away@example.org>"], &friend)
            .await;
        id.ok().filter(|id| id[..4] != own[..4])
    })
    .await?;
    assert_eq!(verdict(site, ALICE, &queued).await?, ALLOWED);
    assert_eq!(deliver(site, (FORGER, HELO), &friend).await?, FORGED);
    assert_eq!(
        deliver(site, SUSPECT, &from("friend@a.test, x@a.test")).await?,
        SUSPECTED
    );
    let id = site
        .receive(SUSPECT, &[AT_ONCE, "<bob@example.org>"], &friend)
        .await?;
    assert_eq!(verdict(site, ALICE, &id).await?, ALLOWED);
    assert_eq!(verdict(site, BOB, &id).await?, SUSPECTED);
    let trace = site.done(&["trace", &id]).await?;
    assert!(
        trace.contains("allowed-sender") && trace.contains("invalid-helo"),
        "{trace}"
    );
    Ok(())
}

async fn correspondents(site: &Site) -> Result<()> {
    let automatic = message(ALICE, "away", "Auto-Submitted: auto-replied\r\n", "");
    site.submit(&["robot@a.test"], &automatic).await?;
    // An acceptance waits only briefly for the record.
    for author in ["smtp@a.test", "jmap@a.test"] {
        until("the correspondent is known", seconds(60), async || {
            match author {
                "jmap@a.test" => site.submit_by_jmap(author).await.ok()?,
                _ => drop(site.submit(&[author], &from(ALICE)).await.ok()?),
            }
            (deliver(site, SUSPECT, &from(author)).await.ok()? == KNOWN).then_some(())
        })
        .await?;
    }
    set_rule(site, "jmap@a.test", "block").await?;
    site.move_alice().await?;
    for (client, author, expected) in [
        (SUSPECT, "SMTP@a.test", KNOWN),
        ((FORGER, HELO), "smtp@a.test", FORGED),
        (SUSPECT, "robot@a.test", SUSPECTED),
        (CLEAN, "jmap@a.test", BLOCKED),
    ] {
        assert_eq!(
            deliver(site, client, &from(author)).await?,
            expected,
            "{author}"
        );
    }
    Ok(())
}

async fn scripts(site: &Site) -> Result<()> {
    let script = r#"require ["fileinto", "spamtest", "vacation", "copy"];
        if allof (spamtest "10", header :contains "X-Postino-Spam" "-sender") { fileinto "Trash"; }
        if header :is "Subject" "reply" { vacation "Away"; redirect :copy "next@a.test"; }"#;
    site.activate_script(ALICE, script).await?;
    assert_eq!(
        deliver(site, SUSPECT, &from("friend@a.test")).await?,
        ALLOWED
    );
    let id = site.receive(CLEAN, &[QUEUED], &from("x@b.test")).await?;
    assert_eq!(
        tracked(site, &id).await?,
        "Trash: junk; reasons=blocked-sender"
    );

    site.until_delivered().await?;
    let sent = site.hop.accepted();
    deliver(
        site,
        CLEAN,
        &message(SENDER, "reply", "To: alice@example.org\r\n", ""),
    )
    .await?;
    site.hop.until_accepted(sent + 2).await?;
    for author in [SENDER, "next@a.test"] {
        assert_eq!(deliver(site, SUSPECT, &from(author)).await?, SUSPECTED);
    }
    Ok(())
}

async fn content(site: &Site) -> Result<()> {
    let (spam, ham) = ("cheap pills casino winner", "minutes agenda budget review");
    let text = |author, words: &str| message(author, words, "", &format!("{words}\r\n"));
    let mut paths = Vec::new();
    for words in [spam, ham] {
        let sample = |number: u8| {
            let [a, b] = [number / 26, number % 26].map(|it| char::from(b'a' + it));
            let sample = text(SENDER, &format!("{words} word{a}{b}"));
            format!("From x Thu Jan  1 00:00:00 2026\n{sample}\n")
        };
        let path = site.cluster.path().join(format!("{}.mbox", paths.len()));
        std::fs::write(&path, (0..220).map(sample).collect::<String>())?;
        paths.push(path.display().to_string());
    }
    site.done(&["spam", "train", "--spam", &paths[0], "--ham", &paths[1]])
        .await?;
    let found = until_verdict(site, CLEAN, &text(SENDER, spam), "Junk: junk; score=").await?;
    let (logged, tokens) = found.split_once("; tokens=").context("tokens")?;
    assert!(logged.ends_with("; reasons=content"), "{found}");
    assert!(spam.split(' ').any(|word| tokens.contains(word)), "{found}");
    let id = site.receive(CLEAN, &[AT_ONCE], &text(SENDER, spam)).await?;
    assert!(tracked(site, &id).await?.ends_with("; reasons=content"));
    assert_eq!(
        deliver(site, CLEAN, &text("smtp@a.test", spam)).await?,
        KNOWN
    );
    let wanted = deliver(site, CLEAN, &text(SENDER, ham)).await?;
    assert!(wanted.starts_with("INBOX: no; score=0."), "{wanted}");
    // Training turns neither the score nor the check for forgeries off.
    for (client, author, reason) in [
        (
            (FORGER, "pc"),
            SENDER,
            "spf-fail,no-reverse-dns,invalid-helo",
        ),
        (CLEAN, BOB, "forged-domain"),
    ] {
        let found = deliver(site, client, &text(author, ham)).await?;
        assert!(
            found.starts_with("Junk: junk; score=") && found.contains(reason),
            "{found}"
        );
    }
    let submitted = site.submit(&[BOB], &text(ALICE, spam)).await?;
    assert_eq!(verdict(site, BOB, &submitted).await?, "INBOX");

    site.done(&["spam", "disable"]).await?;
    assert_eq!(
        until_verdict(site, SUSPECT, &text(SENDER, spam), "INBOX").await?,
        "INBOX"
    );
    Ok(())
}
