//! Processes that show each other certificates, and what somebody with none, or with another one,
//! can do.

use std::time::SystemTime;

use anyhow::Result;
use postino_tests::letter::{fresh_id, letter};
use postino_tests::process::binary;
use postino_tests::program::run;
use postino_tests::smtp::Smtp;
use postino_tests::wait::{seconds, until};
use postino_tests::{ALICE, BOB, Cluster, PASSWORD, imap};
use postino_tls::{Authority, Subject, Validity};

const LIST: [&str; 2] = ["account", "list"];

/// Gives store-2's next start a one-year certificate that was issued `days` ago.
fn age_store_certificate(cluster: &Cluster, days: u32) -> Result<()> {
    let (folder, day) = (cluster.certificates(), seconds(24 * 3600));
    let subject = Subject {
        uris: vec!["spiffe://postino.internal/store".to_owned()],
        ..Subject::default()
    };
    let from = SystemTime::now() - day * days;
    let until = from + day * 365;
    let issued = Authority::read(&folder)?.issue(&subject, Validity { from, until })?;
    issued.write(&folder, "store")?;
    Ok(())
}

#[tokio::test]
async fn a_cluster_carries_mail_under_tls_and_refuses_everybody_else() -> Result<()> {
    // The stores share one file. Those that keep running must not load the expired certificate below.
    let builder = Cluster::builder().set("grpc.tls.reload", "1h");
    let cluster = builder.stores(3).tls().start().await?;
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
    // Not on day 367 of its certificate, and on day 363 with a warning.
    assert!(!cluster.logs().contains("certificate expires"));
    age_store_certificate(&cluster, 367)?;
    assert!(cluster.start("store-2").await.is_err());
    let log = cluster.log("store-2");
    assert!(
        log.contains("store.pem: the certificate expired on 2"),
        "{log}"
    );
    assert!(!log.contains("--roles"), "{log}");
    age_store_certificate(&cluster, 363)?;
    cluster.start("store-2").await?;
    until("the log warns", seconds(20), async || {
        let log = cluster.log("store-2");
        log.contains("grpc.tls: the certificate expires on 2")
            .then_some(())
    })
    .await?;
    let folder = cluster.certificates().display().to_string();
    run(&program, &["certificates", &folder]).await?.success()?;
    cluster.command(&LIST).await?.success()?;
    cluster.down().await
}
