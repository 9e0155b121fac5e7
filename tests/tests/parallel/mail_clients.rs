//! What mail clients do beside the common path, on three stores and two access processes.

use std::time::Duration;

use anyhow::Result;
use postino_tests::imap::{self, Imap};
use postino_tests::letter::{fresh_id, letter};
use postino_tests::program::python;
use postino_tests::smtp::{self, Smtp};
use postino_tests::wait::{seconds, until};
use postino_tests::{ALICE, BOB, Cluster, PASSWORD};

#[tokio::test]
async fn mail_clients_work_and_a_healthy_cluster_logs_no_error() -> Result<()> {
    let cluster = Cluster::builder()
        .stores(3)
        .without_quota_warnings()
        .start()
        .await?;
    cluster.add("access", 2).await?;
    one_session_sees_a_message_as_recent(&cluster).await?;
    a_redirected_message_keeps_an_outside_author(&cluster).await?;
    a_latin1_password_logs_in(&cluster).await?;
    a_user_near_the_quota_can_delete(&cluster).await?;

    // A rolling restart under load, and a shutdown, are healthy too.
    let restarts = async {
        for store in ["store-1", "store-2", "store-3"] {
            cluster.stop(store).await?;
            cluster.start(store).await?;
        }
        anyhow::Ok(())
    };
    let load = async {
        let message = letter(&fresh_id(), ALICE, BOB, 500);
        let mut reader = Imap::login(cluster.imap()?, BOB, PASSWORD).await?;
        loop {
            // Either may fail temporarily while a leader changes.
            let _ = smtp::send(cluster.smtp()?, "a@sender.test", &[BOB], &message).await;
            reader.command("STATUS INBOX (MESSAGES)").await?;
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    };
    tokio::select! {
        ended = restarts => ended?,
        failed = load => return failed,
    }
    let nodes = cluster.nodes()?;
    cluster.down().await?;
    for node in nodes {
        let log = cluster.log(&node.name);
        assert!(log.contains(" INFO "), "{}: {log}", node.name);
        let errors: Vec<_> = log
            .lines()
            .filter(|line| line.contains(" ERROR "))
            .collect();
        assert!(errors.is_empty(), "{}: {errors:#?}", node.name);
    }
    Ok(())
}

async fn one_session_sees_a_message_as_recent(cluster: &Cluster) -> Result<()> {
    let login = async |access| Imap::login(cluster.address(access, "imap")?, ALICE, PASSWORD).await;
    let mut writer = login("access-2").await?;
    let mut readers = [
        login("access-1").await?,
        login("access-1").await?,
        login("access-2").await?,
    ];
    for reader in &mut readers {
        reader.ok("SELECT Drafts").await?;
    }
    for first in 0..readers.len() {
        writer.append("Drafts", b"Subject: x\r\n\r\n").await?;
        readers[first].ok("NOOP").await?;
        let status = writer.ok("STATUS Drafts (RECENT)").await?;
        assert!(status.find("(RECENT 0)").is_some(), "{status:?}");
        for reader in &mut readers {
            reader.ok("NOOP").await?;
        }
    }
    for (index, reader) in readers.iter_mut().enumerate() {
        let found = reader.ok("SEARCH RECENT").await?;
        let expected = format!("* SEARCH {}", index + 1);
        assert_eq!(found.untagged[0].text.trim_end(), expected);
    }
    for (mailbox, code) in [("Missing", "[TRYCREATE]"), ("Drafts", "[BADURL ")] {
        let command = format!("APPEND {mailbox} CATENATE (URL \"/Drafts/;UID=99\")");
        let refused = writer.command(&command).await?.tagged;
        assert!(refused.contains(code), "{refused}");
    }
    Ok(())
}

async fn a_redirected_message_keeps_an_outside_author(cluster: &Cluster) -> Result<()> {
    let mut client = Smtp::greet(cluster.address("ingress-1", "submission")?).await?;
    assert_eq!(client.authenticate(ALICE, PASSWORD).await?.code, 235);
    let outside = "ann@outside.test";
    for (resenders, author, code) in [
        (&[][..], outside, 550),
        (&[BOB], outside, 550),
        (&[outside, ALICE], outside, 550),
        (&[ALICE], BOB, 550),
        (&[ALICE], "nobody@example.org", 550),
        (&[ALICE], "ceo@board.example.org", 550),
        (&[ALICE], "ann@outside.test, bob@example.org", 550),
        (&[ALICE, "earlier@outside.test"], outside, 250),
    ] {
        let resent = resenders
            .iter()
            .map(|one| format!("Resent-From: {one}\r\n"));
        let message = format!(
            "{}From: {author}\r\n\r\ntext\r\n",
            resent.collect::<String>()
        );
        let reply = client
            .transaction(ALICE, &[BOB], message.as_bytes())
            .await?;
        assert_eq!(reply.code, code, "{message}");
    }
    let arrived = imap::inbox(cluster.imap()?, BOB, PASSWORD, 1).await?;
    assert!(String::from_utf8_lossy(&arrived[0]).contains("\r\nFrom: ann@outside.test\r\n"));
    Ok(())
}

async fn a_latin1_password_logs_in(cluster: &Cluster) -> Result<()> {
    let directory = tempfile::tempdir()?;
    let file = directory.path().join("accounts.csv");
    std::fs::write(
        &file,
        "email,password\ncarol@example.org,Grüße-aus-Köln-1987\n",
    )?;
    let import = ["account", "import", &file.to_string_lossy()].map(str::to_owned);
    cluster
        .command(&import.each_ref().map(String::as_str))
        .await?
        .success()?;
    let script = r#"
import base64, socket, sys
user, password = b"carol@example.org", "Gr\xfc\xdfe-aus-K\xf6ln-1987".encode("latin-1")
b64 = base64.b64encode
plain = b64(b"\0" + user + b"\0" + password)
imap, pop3, smtp = sys.argv[1:]
for address, lines, success in [
    (imap, [b'a LOGIN ' + user + b' "' + password + b'"'], b"a OK"),
    (imap, [b"a AUTHENTICATE PLAIN " + plain], b"a OK"),
    (imap, [b"a AUTHENTICATE LOGIN", b64(user), b64(password)], b"a OK"),
    (pop3, [b"USER " + user, b"PASS " + password], b"+OK"),
    (smtp, [b"EHLO a.test", b"AUTH PLAIN " + plain], b"235"),
    (smtp, [b"EHLO a.test", b"AUTH LOGIN", b64(user), b64(password)], b"235"),
]:
    host, port = address.rsplit(":", 1)
    with socket.create_connection((host, int(port))) as connection, connection.makefile("rb") as replies:
        reply = replies.readline()
        for line in lines:
            connection.sendall(line + b"\r\n")
            while (reply := replies.readline()).startswith((b"250-", b"* ")):
                pass
        print(reply.startswith(success) or reply)
"#;
    let listeners = [
        cluster.imap()?.to_string(),
        cluster.address("access-1", "pop3")?.to_string(),
        cluster.address("ingress-1", "submission")?.to_string(),
    ];
    let results = python(script, &listeners.each_ref().map(String::as_str)).await?;
    assert_eq!(results, "True\n".repeat(6));
    Ok(())
}

async fn a_user_near_the_quota_can_delete(cluster: &Cluster) -> Result<()> {
    cluster
        .command(&["account", "quota", ALICE, "100KiB"])
        .await?
        .success()?;
    let mut client = Imap::login(cluster.imap()?, ALICE, PASSWORD).await?;
    client
        .append("Sent", &letter(&fresh_id(), ALICE, BOB, 96_000))
        .await?;
    client.ok("SELECT Sent").await?;
    let refused = client.command("UID COPY 1 Drafts").await?.tagged;
    assert!(refused.contains("[OVERQUOTA]"), "{refused}");
    // A new cluster raises its feature level in the background.
    until("a copy into Trash", seconds(60), async || {
        client.ok("UID COPY 1 Trash").await.ok()
    })
    .await?;
    Ok(())
}
