//! What a Postfix did for applications. These are steps of the relay listener's test, and share its server.
//!
//! `postfix` has the mailboxes of remote.test. The client 127.0.0.3 may use any sender.

use anyhow::{Context, Result};
use postino_tests::letter::fresh_id;
use postino_tests::postfix::Postfix;
use postino_tests::smtp::Smtp;
use postino_tests::wait::{seconds, until};
use postino_tests::{ALICE, BOB, PASSWORD, Postino, imap};

use crate::routes::{FAR, SENDER, rcpt, text};

pub(super) const ROUTED: &str = "tickets@example.org";

/// Sends a message with this header, and returns its unique subject.
async fn send(client: &mut Smtp, sender: &str, to: &[&str], header: &str) -> Result<String> {
    let subject = fresh_id();
    let message = format!("{header}\r\nSubject: {subject}\r\n\r\nText\r\n");
    let reply = client.transaction(sender, to, message.as_bytes()).await?;
    assert_eq!(reply.code, 250, "{sender} {header}: {reply:?}");
    Ok(subject)
}

async fn arrived(postfix: &Postfix, subject: &str) -> Result<String> {
    let find = async || {
        postfix
            .letters()
            .iter()
            .map(|it| text(it))
            .find(|it| it.contains(subject))
    };
    until(subject, seconds(60), find)
        .await
        .with_context(|| postfix.log())
}

async fn done(postino: &Postino, line: &str) -> Result<String> {
    postino.done(&Vec::from_iter(line.split(' '))).await
}

async fn log_in(postino: &Postino, user: &str) -> Result<Smtp> {
    let mut client = Smtp::greet(postino.address("submission")).await?;
    assert_eq!(client.authenticate(user, PASSWORD).await?.code, 235);
    Ok(client)
}

async fn old_server(postino: &Postino) -> Result<Smtp> {
    let mut client = Smtp::connect_from([127, 0, 0, 3].into(), postino.address("relay")).await?;
    client.expect("EHLO old.example.org", 250).await?;
    Ok(client)
}

#[track_caller]
fn assert_sent(message: &str, sender: &str, signer: Option<&str>) {
    assert!(
        message.starts_with(&format!("Return-Path: <{sender}>")),
        "{message}"
    );
    assert_eq!(
        message.contains("DKIM-Signature:"),
        signer.is_some(),
        "{message}"
    );
    assert!(
        signer.is_none_or(|it| message.contains(&format!("d={it};"))),
        "{message}"
    );
}

pub(super) async fn an_old_server_hands_over_its_queue(
    postino: &Postino,
    postfix: &Postfix,
) -> Result<()> {
    let mut old = old_server(postino).await?;
    let srs = "SRS0=abcd=XY=outside.test=ann@example.org";
    let outside = "Received: from far (far [198.51.100.1]) by old.example.org with ESMTP; date\r\n";
    let login = outside.replace("ESMTP", "ESMTPSA");
    for (sender, trace, author, signer) in [
        (ALICE, "", ALICE, Some("example.org")),
        (ALICE, login.as_str(), ALICE, Some("example.org")),
        (ALICE, outside, ALICE, None),
        ("", outside, ALICE, None),
        (ALICE, "", SENDER, None),
        (SENDER, "", SENDER, None),
        (SENDER, "", ALICE, None),
        (srs, "", ALICE, None),
        ("", "", "MAILER-DAEMON@old.example.org", None),
    ] {
        let subject = send(&mut old, sender, &[FAR], &format!("{trace}From: {author}")).await?;
        assert_sent(&arrived(postfix, &subject).await?, sender, signer);
    }
    done(postino, &format!("alias add away@example.org {FAR}")).await?;
    let subject = send(
        &mut old,
        SENDER,
        &["away@example.org"],
        &format!("From: {SENDER}"),
    )
    .await?;
    let forwarded = arrived(postfix, &subject).await?;
    assert!(forwarded.starts_with("Return-Path: <SRS0="), "{forwarded}");
    Ok(())
}

pub(super) async fn an_address_has_its_own_route(
    postino: &Postino,
    tickets: &Postfix,
) -> Result<()> {
    let mut outsider = Smtp::greet(postino.smtp()).await?;
    let subject = send(&mut outsider, SENDER, &[ROUTED], &format!("From: {SENDER}")).await?;
    assert_sent(&arrived(tickets, &subject).await?, SENDER, None);
    assert_eq!(rcpt(postino.smtp(), "other@example.org").await?, 550);
    let shown = done(postino, &format!("address show {ROUTED}")).await?;
    assert!(shown.contains(&tickets.address().to_string()), "{shown}");
    Ok(())
}

pub(super) async fn a_send_only_domain_is_signed_and_remote(
    postino: &Postino,
    postfix: &Postfix,
) -> Result<()> {
    let app = "app@remote.test";
    let file = tempfile::NamedTempFile::new()?;
    let declared = "domains = ['remote.test']\nsend_only_domains = ['remote.test']\ngenerate_dkim_keys = true\n";
    std::fs::write(&file, declared)?;
    postino
        .done(&["apply", &file.path().to_string_lossy()])
        .await?;
    assert!(
        done(postino, "domain send-only remote.test")
            .await?
            .contains("is send-only")
    );
    assert!(
        !done(postino, "domain dns remote.test")
            .await?
            .contains("(MX)")
    );
    done(postino, &format!("group add all@example.org {FAR}")).await?;

    // `routing.relay_domains` covers the domain.
    for to in [FAR, "postmaster@remote.test"] {
        assert_eq!(rcpt(postino.smtp(), to).await?, 550, "{to}");
    }
    let mut client = Smtp::greet(postino.address("relay")).await?;
    let subject = send(&mut client, app, &[FAR], &format!("From: {app}")).await?;
    assert_sent(&arrived(postfix, &subject).await?, app, Some("remote.test"));

    done(
        postino,
        "rule add bounce --recipient x@refused.test --reject",
    )
    .await?;
    let subject = send(
        &mut client,
        FAR,
        &["x@refused.test", BOB],
        &format!("From: {FAR}"),
    )
    .await?;
    let dsn = arrived(postfix, &subject).await?;
    assert!(
        dsn.starts_with("Return-Path: <>") && dsn.contains("x@refused.test"),
        "{dsn}"
    );

    done(postino, "domain send-only remote.test off").await?;
    client.expect(&format!("MAIL FROM:<{app}>"), 250).await?;
    client.expect(&format!("RCPT TO:<{FAR}>"), 550).await?;
    done(postino, "domain send-only remote.test on")
        .await
        .map(drop)
}

pub(super) async fn one_login_sends_for_a_domain(
    postino: &Postino,
    postfix: &Postfix,
) -> Result<()> {
    let code = async |user: &str, sender: &str| -> Result<u16> {
        let mut client = log_in(postino, user).await?;
        Ok(client.command(&format!("MAIL FROM:<{sender}>")).await?.code)
    };
    assert_eq!(code(BOB, ALICE).await?, 553);
    let refused = postino
        .command(&["share", "add", "@example.org", BOB])
        .await?;
    assert!(
        refused.stderr.contains("only send-as"),
        "{}",
        refused.stderr
    );
    done(postino, &format!("share add @example.org {BOB} --send-as")).await?;
    assert_eq!(code(BOB, ALICE).await?, 250);
    assert_eq!(code(BOB, "anything@example.org").await?, 250);
    assert_eq!(code(BOB, "app@remote.test").await?, 553);
    assert_eq!(code(ALICE, BOB).await?, 553);
    for line in [
        "share list",
        "share list @example.org",
        "share list --domain example.org",
    ] {
        let listed = done(postino, line).await?;
        assert!(
            listed.contains(" @example.org ") && listed.contains(BOB),
            "{listed}"
        );
    }
    done(postino, &format!("share remove @example.org {BOB}")).await?;
    assert_eq!(code(BOB, ALICE).await?, 553);

    done(postino, &format!("group add apps@example.org {BOB}")).await?;
    done(postino, "share add @remote.test apps@example.org --send-as").await?;
    let (mut bob, shop) = (log_in(postino, BOB).await?, "shop@remote.test");
    let subject = send(&mut bob, shop, &[FAR], &format!("From: {shop}")).await?;
    assert_sent(
        &arrived(postfix, &subject).await?,
        shop,
        Some("remote.test"),
    );
    Ok(())
}

pub(super) async fn rules_rewrite_before_signing(
    postino: &Postino,
    postfix: &Postfix,
) -> Result<()> {
    let new = "noreply@remote.test";
    let foreign = [
        "rule",
        "add",
        "x",
        "--domain",
        "example.org",
        "--set-sender",
        new,
    ];
    let refused = postino.command(&foreign).await?;
    assert!(
        refused.stderr.contains("in that domain"),
        "{}",
        refused.stderr
    );
    done(
        postino,
        &format!("rule add generic --sender {ALICE} --set-sender {new}"),
    )
    .await?;
    done(
        postino,
        "rule add private --remove-header Received,X-Mailer",
    )
    .await?;

    let header =
        format!("Received: from desk by lan; date\r\nX-Mailer: Secret\r\nFrom: Alice A <{ALICE}>");
    let subject = send(
        &mut log_in(postino, ALICE).await?,
        ALICE,
        &[FAR, BOB],
        &header,
    )
    .await?;
    let remote = arrived(postfix, &subject).await?;
    assert_sent(&remote, new, Some("remote.test"));
    let local = text(&imap::inbox(postino.imap(), BOB, PASSWORD, 2).await?[1]);
    for copy in [remote, local] {
        assert!(copy.starts_with(&format!("Return-Path: <{new}>")), "{copy}");
        assert!(copy.contains(&format!("From: Alice A <{new}>")), "{copy}");
        assert!(copy.contains("with ESMTPA"), "{copy}");
        assert!(
            !copy.contains("from desk") && !copy.contains("Secret"),
            "{copy}"
        );
    }

    // To the rules, what an old server passes on is an outsider's, even if it is an internal server.
    let mut internal = Smtp::connect_from([127, 0, 0, 4].into(), postino.address("relay")).await?;
    internal.expect("EHLO old.example.org", 250).await?;
    let subject = send(&mut internal, SENDER, &[FAR, BOB], &header).await?;
    let remote = arrived(postfix, &subject).await?;
    assert_sent(&remote, SENDER, None);
    assert!(
        remote.contains("from desk") && remote.contains("Secret"),
        "{remote}"
    );
    let local = text(&imap::inbox(postino.imap(), BOB, PASSWORD, 3).await?[2]);
    assert!(
        local.contains("from desk") && !local.contains("Secret"),
        "{local}"
    );
    assert!(
        local.contains(&format!("From: Alice A <{ALICE}>")),
        "{local}"
    );
    Ok(())
}
