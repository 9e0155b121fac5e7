//! The app passwords of a shared account.

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use super::*;

const SUPPORT: &str = "support@example.org";

async fn add_password(cluster: &Cluster) -> Result<String> {
    let line = format!("account app-password add {SUPPORT} tickets");
    let added = result(cluster, &line).await?;
    Ok(added["password"].as_str().context("a password")?.to_owned())
}

pub(super) async fn check(cluster: &Cluster) -> Result<()> {
    result(cluster, &format!("account add {SUPPORT} --shared")).await?;
    let password = add_password(cluster).await?;
    let mut smtp = Smtp::greet(cluster.address("ingress-1", "submission")?).await?;
    assert_eq!(smtp.authenticate(SUPPORT, &password).await?.code, 235);
    smtp.expect(&format!("MAIL FROM:<{ALICE}>"), 553).await?;
    let ticket = message(SUPPORT, "ticket");
    assert_eq!(
        smtp.transaction(SUPPORT, &[SUPPORT], &ticket).await?.code,
        250
    );
    cluster.until_queue_is_empty(seconds(60)).await?;
    let mut imap = Imap::login(cluster.imap()?, SUPPORT, &password).await?;
    assert_eq!(imap.count("INBOX").await?, 1);

    let mut pop3 = TcpStream::connect(cluster.address("access-1", "pop3")?).await?;
    let session = format!("USER {SUPPORT}\r\nPASS {password}\r\nRETR 1\r\nDELE 1\r\nQUIT\r\n");
    pop3.write_all(session.as_bytes()).await?;
    let mut replies = String::new();
    tokio::time::timeout(seconds(60), pop3.read_to_string(&mut replies)).await??;
    assert!(replies.contains("Subject: ticket"), "{replies}");
    assert_eq!(imap.count("INBOX").await?, 0);

    let report = result(cluster, &format!("account secure {SUPPORT}")).await?;
    assert!(report.to_string().contains("tickets"), "{report}");
    assert_eq!(login_code(cluster, SUPPORT, &password).await?, 535);

    // The account's next user does not inherit a password.
    add_password(cluster).await?;
    result(cluster, &format!("account convert {SUPPORT} --to user")).await?;
    let left = result(cluster, &format!("account app-password list {SUPPORT}")).await?;
    assert_eq!(left, json!([]));
    let audit = result(cluster, "audit list").await?.to_string();
    assert!(audit.contains("AddAppPassword") && !audit.contains(&password));
    Ok(())
}
