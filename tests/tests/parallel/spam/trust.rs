//! Forgeries of hosted domains, trusted servers, redirects by users, and forwarding for blocked senders.

use postino_tests::BOB;
use postino_tests::wait::{seconds, until};
use serde_json::json;

use super::builtin::{set_rule, verdict};
use super::site::{GATEWAY, INTERNAL, Site};
use super::*;

const FORGED: &str = "Junk: junk; reasons=dmarc-fail,forged-domain";
const RECEIVED: &str = "Received: from mail.a.test ([192.0.2.1]) by gw.example.org\r\n";

#[tokio::test]
async fn holds_keep_mail_and_only_trusted_servers_and_proofs_vouch_for_an_author() -> Result<()> {
    let site = Site::start().await?;
    held::a_hold_keeps_submitted_and_forwarded_mail_out_of_sight(&site).await?;
    forgeries(&site).await?;
    gateways(&site).await?;
    invitations(&site).await?;
    redirects(&site).await?;
    blocked_senders(&site).await
}

/// Alice's verdict on a message whose header starts with `fields`.
async fn deliver(site: &Site, client: &str, fields: &str, author: &str) -> Result<String> {
    let text = format!("{fields}{}", message(author, "hello", "", "Hello\r\n"));
    let id = site
        .receive((client, HELO), &["<alice@example.org>"], &text)
        .await?;
    verdict(site, ALICE, &id).await
}

fn results(result: &str, domain: &str) -> String {
    format!("Authentication-Results: gw.example.org; dmarc={result} header.from={domain}\r\n")
}

async fn forgeries(site: &Site) -> Result<()> {
    assert_eq!(deliver(site, CLIENT, "", BOB).await?, FORGED);
    assert_eq!(deliver(site, INTERNAL, "", BOB).await?, "INBOX");
    let anonymous = "X-MS-Exchange-Organization-AuthAs: Anonymous\r\n";
    assert!(
        deliver(site, INTERNAL, anonymous, BOB)
            .await?
            .ends_with("forged-domain")
    );

    site.done(&["domain", "add", "own.test"]).await?;
    // This domain has no DNS records.
    site.done(&["domain", "add", "bare.test"]).await?;
    until("the domain is known", seconds(60), async || {
        let found = deliver(site, CLIENT, "", "x@bare.test").await.ok()?;
        (found == "Junk: junk; reasons=forged-domain").then_some(())
    })
    .await?;
    assert_eq!(deliver(site, CLIENT, "", "x@sub.own.test").await?, FORGED);

    // A list may return Alice's post once she has written to it.
    let list = "List-Post: <mailto:talk@a.test>\r\n";
    assert_eq!(deliver(site, CLIENT, list, ALICE).await?, FORGED);
    until("the post returns", seconds(60), async || {
        site.submit(&["talk@a.test"], &message(ALICE, "post", "", ""))
            .await
            .ok()?;
        let found = deliver(site, CLIENT, list, ALICE).await.ok()?;
        found.starts_with("INBOX").then_some(())
    })
    .await?;
    assert_eq!(deliver(site, CLIENT, list, BOB).await?, FORGED);
    Ok(())
}

async fn gateways(site: &Site) -> Result<()> {
    let (passed, flag) = (results("pass", "example.org"), "X-Spam-Flag: YES\r\n");
    let (friend, of_friend) = ("friend@b.test", results("pass", "b.test"));
    let (strict, failed) = ("pay@strict.test", results("fail", "strict.test"));
    set_rule(site, friend, "allow").await?;
    let spam = "Junk: junk; reasons=gateway";
    for (client, fields, author, expected) in [
        (GATEWAY, [RECEIVED, flag, ""], SENDER, spam),
        (CLIENT, [RECEIVED, flag, ""], SENDER, "INBOX"),
        (GATEWAY, [passed.as_str(), RECEIVED, ""], BOB, "INBOX"),
        (
            GATEWAY,
            [RECEIVED, passed.as_str(), ""],
            BOB,
            "Junk: junk; reasons=forged-domain",
        ),
        (CLIENT, [passed.as_str(), RECEIVED, ""], BOB, FORGED),
        (
            GATEWAY,
            [of_friend.as_str(), RECEIVED, flag],
            friend,
            "INBOX: no; reasons=allowed-sender",
        ),
        (GATEWAY, [RECEIVED, of_friend.as_str(), flag], friend, spam),
        (
            GATEWAY,
            [failed.as_str(), RECEIVED, ""],
            strict,
            "Junk: junk; reasons=dmarc-fail,dmarc-quarantine",
        ),
        (GATEWAY, [RECEIVED, "", ""], strict, "INBOX"),
    ] {
        let found = deliver(site, client, &fields.concat(), author).await?;
        assert_eq!(found, expected, "{client} {fields:?}");
    }
    site.done(&["alias", "add", "away@example.org", "x@far.test"])
        .await?;
    let text = message(SENDER, "spam", flag, "");
    let refused = site
        .receive((GATEWAY, HELO), &["<away@example.org>"], &text)
        .await;
    assert!(refused.is_err_and(|error| error.to_string().contains("not forwarded")));
    Ok(())
}

async fn invitations(site: &Site) -> Result<()> {
    let passed = results("pass", "b.test") + RECEIVED;
    for (client, fields, organiser) in [
        (GATEWAY, &passed[..], "olga@b.test"),
        (INTERNAL, "", "old@example.org"),
    ] {
        let event = format!(
            "BEGIN:VCALENDAR\r\nVERSION:2.0\r\nPRODID:test\r\nMETHOD:REQUEST\r\nBEGIN:VEVENT\r\n\
             UID:{client}\r\nDTSTAMP:20260101T000000Z\r\nDTSTART:20380113T070000Z\r\nDURATION:PT1H\r\n\
             SUMMARY:from-{client}\r\nORGANIZER:mailto:{organiser}\r\nATTENDEE:mailto:{ALICE}\r\n\
             END:VEVENT\r\nEND:VCALENDAR\r\n"
        );
        let kind = "Content-Type: text/calendar; method=REQUEST\r\n";
        let text = format!("{fields}{}", message(organiser, "meeting", kind, &event));
        site.receive((client, HELO), &["<alice@example.org>"], &text)
            .await?;
        let range = json!({"start": "2038-01-13T00:00:00", "end": "2038-01-14T00:00:00", "timeZone": "UTC"});
        until("the invitation applies", seconds(60), async || {
            let found = site
                .jmap
                .call("AgendaEvent/list", range.clone())
                .await
                .ok()?;
            found
                .to_string()
                .contains(&format!("from-{client}"))
                .then_some(())
        })
        .await?;
    }
    Ok(())
}

async fn redirects(site: &Site) -> Result<()> {
    for field in ["Resent-From", "Sender"] {
        let text =
            |author: &str, user: &str| message(author, "on", &format!("{field}: {user}\r\n"), "");
        for (author, user, reason) in [
            ("pay@strict.test", ALICE, "DMARC"),
            ("olga@far.test", BOB, "not yours"),
            (BOB, ALICE, "not yours"),
        ] {
            let reply =
                attempt(&mut log_in_to(site).await?, ALICE, BOB, &text(author, user)).await?;
            assert!(
                reply.code == 550 && reply.text().contains(reason),
                "{field}: {reply:?}"
            );
        }
        let id = site.submit(&[BOB], &text("olga@far.test", ALICE)).await?;
        assert_eq!(verdict(site, BOB, &id).await?, "INBOX");
    }
    Ok(())
}

async fn log_in_to(site: &Site) -> Result<Smtp> {
    let mut smtp = Smtp::greet(site.cluster.address("ingress-1", "submission")?).await?;
    assert_eq!(smtp.authenticate(ALICE, PASSWORD).await?.code, 235);
    Ok(smtp)
}

async fn blocked_senders(site: &Site) -> Result<()> {
    set_rule(site, "pest@a.test", "block").await?;
    site.done(&[
        "group",
        "add",
        "team@example.org",
        ALICE,
        "--senders",
        "anyone",
    ])
    .await?;
    site.done(&[
        "account",
        "forward",
        "set",
        ALICE,
        "home@far.test",
        "--no-copy",
    ])
    .await?;
    let send = async |author: &str, to: &str| -> Result<usize> {
        site.until_delivered().await?;
        let before = site.hop.accepted();
        let text = message(author, to, "", "");
        site.receive((CLIENT, HELO), &[&format!("<{to}>")], &text)
            .await?;
        site.until_delivered().await?;
        Ok(site.hop.accepted() - before)
    };
    for to in [ALICE, "team@example.org"] {
        until("other mail is forwarded", seconds(60), async || {
            (send(SENDER, to).await.ok()? == 1).then_some(())
        })
        .await?;
        assert_eq!(send("pest@a.test", to).await?, 0, "{to}");
        let kept = verdict(site, ALICE, &format!("pest@a.test\r\nSubject: {to}")).await?;
        assert_eq!(kept, "Junk: junk; reasons=blocked-sender");
    }
    Ok(())
}
