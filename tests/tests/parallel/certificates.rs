//! Processes that show each other certificates, and what somebody with none, or with another one,
//! can do.

use anyhow::Result;
use postino_tests::letter::{fresh_id, letter};
use postino_tests::process::binary;
use postino_tests::program::run;
use postino_tests::smtp::Smtp;
use postino_tests::wait::{seconds, until};
use postino_tests::{ALICE, BOB, Cluster, PASSWORD, imap};

const LIST: [&str; 2] = ["account", "list"];

#[tokio::test]
async fn a_cluster_carries_mail_under_tls_and_refuses_everybody_else() -> Result<()> {
    let cluster = Cluster::builder().stores(3).tls().start().await?;
    // Accepted, filed and read: every pair of roles that speaks has spoken.
    let id = fresh_id();
    let mut smtp = Smtp::greet(cluster.smtp()?).await?;
    let message = letter(&id, "a@sender.test", BOB, 1000);
    let to = [ALICE, BOB];
    let reply = smtp.transaction("a@sender.test", &to, &message).await?;
    assert_eq!(reply.code, 250, "{}", reply.text());
    let server = cluster.imap()?;
    for user in to {
        until("the letter is there", seconds(20), async || {
            let mut imap = imap::Imap::login(server, user, PASSWORD).await.ok()?;
            (imap.count("INBOX").await.ok()? == 1).then_some(())
        })
        .await?;
    }

    let listed = cluster.command(&LIST).await?.success()?;
    assert!(listed.contains(BOB), "{listed}");
    // No certificate: it is not even talked to, and told what is missing.
    let without = cluster.run_at("store-1", &LIST).await?;
    assert_eq!(without.code, 1, "{}", without.text());
    assert!(
        without.stderr.contains("POSTINO_CERTIFICATE"),
        "{}",
        without.stderr
    );
    // One of another role: it is told that it may not.
    for role in ["ingress", "access", "queue", "routing"] {
        let refused = cluster.command_as(role, "store-1", &LIST).await?;
        assert_eq!(refused.code, 1, "{role}: {}", refused.text());
    }
    // One of another authority that says the same.
    let elsewhere = tempfile::tempdir()?;
    let folder = elsewhere.path().display().to_string();
    let program = binary()?.display().to_string();
    run(&program, &["certificates", &folder]).await?.success()?;
    for file in ["admin.pem", "admin.key"] {
        let name = file.replace("admin", "foreign");
        std::fs::copy(
            elsewhere.path().join(file),
            cluster.certificates().join(name),
        )?;
    }
    let foreign = cluster.command_as("foreign", "store-1", &LIST).await?;
    assert_eq!(foreign.code, 1, "{}", foreign.text());

    // A process that comes again is let in again.
    cluster.kill("store-2").await?;
    cluster.start("store-2").await?;
    cluster.command(&LIST).await?.success()?;
    cluster.down().await
}
