//! Allow and deny lists, DNS lists, reverse DNS, HELO names and greylisting.

use postino_tests::BOB;
use postino_tests::wait::{seconds, until};

use super::*;

/// Without it, the built-in filter takes mail from a client without DNS names for a forgery.
const SENDER_MX: &str = "a.test. MX 10 mail.a.test.";

/// Sends a message with this subject to Alice, and returns the reply.
async fn send(
    postino: &Postino,
    client: &str,
    helo: &str,
    from: &str,
    subject: &str,
) -> Result<Reply> {
    let mut smtp = connect(postino, client, helo).await?;
    let text = message(
        SENDER,
        subject,
        "X-Spam-Reputation: forged\r\n",
        "Hello\r\n",
    );
    attempt(&mut smtp, from, ALICE, &text).await
}

#[tokio::test]
async fn the_weights_of_dns_lists_decide() -> Result<()> {
    let v6 = format!(
        "5.{}8.b.d.0.1.0.0.2.heavy.test. A 127.0.0.2",
        "0.".repeat(23)
    );
    let dns = Dns::start(&[
        SENDER_MX,
        "2.2.0.192.light.test. A 127.0.0.2",
        "3.2.0.192.heavy.test. A 127.0.0.4",
        "4.2.0.192.heavy.test. A 127.0.0.4",
        "4.2.0.192.allow.test. A 127.0.9.2",
        "5.2.0.192.light.test. A 127.255.255.254",
        "6.2.0.192.light.test. A 192.0.2.200",
        "7.2.0.192.heavy.test. A 127.0.0.10",
        &v6,
    ])
    .await?;
    let lists = "light.test,heavy.test=127.0.0.[2..4]*6,allow.test*-5";
    let postino = start(server(&dns).set("ingress.spam.dns_lists", lists)).await?;
    for (client, subject, code) in [
        ("192.0.2.1", "clean", 250),
        ("192.0.2.2", "listed", 250),
        ("192.0.2.3", "blocked", 554),
        ("192.0.2.4", "allowed", 250),
        ("192.0.2.5", "error code", 250),
        ("192.0.2.6", "rewritten", 250),
        ("192.0.2.7", "filtered", 250),
        ("2001:db8::5", "blocked", 554),
        ("2001:db8::6", "clean IPv6", 250),
    ] {
        let reply = send(&postino, client, HELO, SENDER, subject).await?;
        assert_eq!(reply.code, code, "{client}: {reply:?}");
        assert_eq!(reply.text().contains("heavy.test"), code == 554);
    }
    let mut blocked = connect(&postino, "192.0.2.3", HELO).await?;
    let plea = message(SENDER, "to the postmaster", "", "Please unblock me\r\n");
    let reply = attempt(&mut blocked, SENDER, "Postmaster@example.org", &plea).await?;
    assert_eq!(reply.code, 250);

    let (inbox, junk) = (
        mailbox(&postino, "INBOX").await?,
        mailbox(&postino, "Junk").await?,
    );
    let passed = [
        "clean",
        "allowed",
        "error code",
        "rewritten",
        "filtered",
        "clean IPv6",
    ];
    assert_eq!(subjects(&inbox), passed);
    assert_eq!(subjects(&junk), ["listed", "to the postmaster"]);
    assert!(
        junk[0].contains("X-Spam-Reputation: score=3;\r\n light.test=3\r\n"),
        "{junk:?}"
    );
    assert!(
        !inbox
            .iter()
            .chain(&junk)
            .any(|text| text.contains("forged"))
    );
    let errors = r#"postino_ingress_dns_list_lookups_total{list="light.test",result="error"}"#;
    assert_eq!(metric(&postino, errors).await?, 2);
    assert_eq!(checks(&postino, "reputation", "reject").await?, 3);
    Ok(())
}

#[tokio::test]
async fn names_have_weights_and_lists_override_them() -> Result<()> {
    let v6 = format!(
        "1.{}8.b.d.0.1.0.0.2.ip6.arpa. PTR mail.a.test.",
        "0.".repeat(23)
    );
    // The second PTR record is not confirmed by the name's addresses.
    let more = [
        &v6,
        "mail.a.test. AAAA 2001:db8::1",
        "2.2.0.192.in-addr.arpa. PTR mail.a.test.",
        SENDER_MX,
        "b.test. A 192.0.2.80",
        "null.test. MX 0 .",
    ];
    let dns = Dns::start(&[&RECORDS[..], &more].concat()).await?;
    let builder = server(&dns)
        .set("ingress.spam.no_reverse_dns", 3)
        .set("ingress.spam.invalid_helo", 3)
        .set("ingress.spam.unknown_helo", 4)
        .set("ingress.spam.allow_networks", "192.0.2.129/32")
        .set("ingress.spam.deny_networks", "192.0.2.128/25,127.0.0.0/8")
        .set("ingress.spam.allow_senders", "friend@b.test")
        .set("ingress.spam.deny_senders", "b.test")
        .set("inbound.reject_unknown_sender_domain", true);
    let postino = start(builder).await?;
    for (client, helo, from, subject, code) in [
        (CLIENT, HELO, SENDER, "clean", 250),
        ("2001:db8::1", HELO, "", "clean IPv6", 250),
        ("192.0.2.2", HELO, SENDER, "unconfirmed", 250),
        ("192.0.2.3", "[192.0.2.3]", SENDER, "no PTR", 250),
        (CLIENT, "[192.0.2.99]", SENDER, "invalid", 250),
        (CLIENT, "absent.test", SENDER, "unknown", 250),
        ("192.0.2.3", "absent.test", SENDER, "both", 554),
        (CLIENT, HELO, "eve@B.test", "denied sender", 554),
        (
            "192.0.2.3",
            "absent.test",
            "friend@b.test",
            "allowed sender",
            250,
        ),
        ("192.0.2.130", HELO, "friend@b.test", "denied network", 554),
        (
            "192.0.2.129",
            "absent.test",
            "eve@b.test",
            "allowed network",
            250,
        ),
    ] {
        let reply = send(&postino, client, helo, from, subject).await?;
        assert_eq!(reply.code, code, "{subject}: {reply:?}");
    }
    for (client, from, to, status) in [
        (CLIENT, "x@absent.test", ALICE, "4.1.8"),
        (CLIENT, "x@null.test", ALICE, "4.1.8"),
        (CLIENT, "x@absent.test", "postmaster@example.org", "2.1.5"),
        (CLIENT, "x@example.org", ALICE, "2.1.5"),
        ("192.0.2.129", "x@absent.test", ALICE, "2.1.5"),
    ] {
        let mut smtp = connect(&postino, client, HELO).await?;
        smtp.expect(&format!("MAIL FROM:<{from}>"), 250).await?;
        let reply = smtp.command(&format!("RCPT TO:<{to}>")).await?;
        assert!(reply.text().contains(status), "{from} {to}: {reply:?}");
    }
    // The user's network is denied.
    let own = message(ALICE, "user", "", "Hello\r\n");
    assert_eq!(
        attempt(&mut log_in(&postino).await?, ALICE, ALICE, &own)
            .await?
            .code,
        250
    );
    let passed = [
        "clean",
        "clean IPv6",
        "allowed sender",
        "allowed network",
        "user",
    ];
    assert_eq!(subjects(&mailbox(&postino, "INBOX").await?), passed);
    let junk = ["unconfirmed", "no PTR", "invalid", "unknown"];
    assert_eq!(subjects(&mailbox(&postino, "Junk").await?), junk);
    Ok(())
}

#[tokio::test]
async fn a_silent_name_server_adds_no_weight() -> Result<()> {
    let silent = std::net::UdpSocket::bind("127.0.0.1:0")?;
    let builder = Postino::builder()
        .set("routing.dns", silent.local_addr()?)
        .set("routing.lookup_timeout", "500ms")
        .set("net.proxy_protocol_from", "127.0.0.2/32")
        .set("ingress.spam.dns_timeout", "100ms")
        .set("ingress.spam.dns_lists", "heavy.test*9")
        .set("ingress.spam.no_reverse_dns", 9)
        .set("ingress.spam.unknown_helo", 9);
    let postino = start(builder).await?;
    let mut smtp = connect(&postino, CLIENT, HELO).await?;
    smtp.expect(&format!("MAIL FROM:<{SENDER}>"), 250).await?;
    smtp.expect(&format!("RCPT TO:<{ALICE}>"), 250).await?;
    Ok(())
}

#[tokio::test]
async fn greylisting_defers_until_a_retry_after_the_delay() -> Result<()> {
    let dns = Dns::start(&[SENDER_MX, "9.2.0.192.allow.test. A 127.0.0.2"]).await?;
    let builder = server(&dns)
        .set("ingress.spam.greylist", true)
        .set("ingress.spam.greylist_delay", "200ms")
        .set("ingress.spam.dns_lists", "allow.test*-1");
    let postino = start(builder).await?;
    assert_eq!(
        send(&postino, CLIENT, HELO, SENDER, "first").await?.code,
        450
    );
    // The retry comes from a neighbouring host.
    until("a retry passes", seconds(30), async || {
        let reply = send(&postino, "192.0.2.2", HELO, SENDER, "retry")
            .await
            .ok()?;
        (reply.code == 250).then_some(())
    })
    .await?;
    let text = message(SENDER, "other", "", "Hello\r\n");
    for (client, from, to, code) in [
        (CLIENT, "other@a.test", BOB, 250),
        (CLIENT, "ann@b.test", BOB, 450),
        ("198.51.100.1", SENDER, ALICE, 450),
        ("192.0.2.9", "ann@c.test", BOB, 250),
    ] {
        let mut smtp = connect(&postino, client, HELO).await?;
        assert_eq!(
            attempt(&mut smtp, from, to, &text).await?.code,
            code,
            "{client} {from}"
        );
    }
    assert_eq!(subjects(&mailbox(&postino, "INBOX").await?), ["retry"]);
    Ok(())
}
