//! The ACLs of a real Dovecot, by GETACL and from its files.

use anyhow::Result;
use postino_tests::imap::Imap;
use postino_tests::{ALICE, BOB, Cluster};

use super::{DESK, TEAM, shares};
use crate::migration::dovecot::Dovecot;
use crate::spam_commands::{refused, result};

const SETTINGS: &str = "mail_plugins = acl\nprotocol imap {\nmail_plugins = acl imap_acl\n}\n\
                        plugin {\nacl = vfile\n}\n";

pub(super) async fn brings_dovecots_acls(cluster: &Cluster) -> Result<()> {
    let mut dovecot = Dovecot::start(&format!("{ALICE}:{{PLAIN}}old\n"), SETTINGS).await?;
    let mut old = Imap::login(dovecot.imap, ALICE, "old").await?;
    for line in [
        "CREATE Work",
        "SETACL Work bob lrst",
        "SETACL INBOX $team lr",
        "SETACL INBOX gone lr",
        "SETACL INBOX desk@rival.test lr",
    ] {
        old.ok(line).await?;
    }
    for line in [
        "domain add rival.test",
        "account add desk@rival.test --shared",
        "organisation add rival rival.test",
    ] {
        result(cluster, line).await?;
    }
    std::fs::write(cluster.path().join("logins"), format!("{ALICE},old\n"))?;
    let port = dovecot.imap.port();
    let migrate = format!(
        "migrate imap 127.0.0.1 --port {port} --tls none --no-sieve --state ~/copied --accounts ~/logins"
    );
    let incomplete = async |line: &str| {
        let output = refused(cluster, line, 1, "left behind").await?;
        anyhow::Ok(output.text() + &output.stderr)
    };
    let report = incomplete(&format!("{migrate} --dry-run")).await?;
    assert!(report.contains(&format!("Work: {BOB} lrst")), "{report}");
    result(cluster, &format!("{migrate} --no-shares")).await?;
    assert_eq!(shares(cluster, ALICE).await?, "");
    let report = incomplete(&migrate).await?;
    assert!(
        report.contains("not shared with gone@example.org")
            && report.contains("desk@rival.test is in another organisation"),
        "{report}"
    );
    assert_eq!(
        shares(cluster, ALICE).await?,
        "alice bob Work lrst, alice team INBOX lr"
    );

    // A later run follows the source, keeps a new subfolder private, and keeps what was shared here.
    for line in [
        "CREATE Work/Private",
        "DELETEACL Work/Private bob",
        "DELETEACL INBOX $team",
        "DELETEACL INBOX desk@rival.test",
        "DELETEACL INBOX gone",
    ] {
        old.ok(line).await?;
    }
    result(
        cluster,
        &format!("share add {ALICE} {TEAM} --mailbox Work --rights l"),
    )
    .await?;
    result(cluster, &migrate).await?;
    assert_eq!(
        shares(cluster, ALICE).await?,
        "alice bob Work lrst, alice team Work l"
    );

    // Dovecot gives Ian only his own entry, so his group must not get more.
    for line in [
        "account add ian@example.org --shared".to_owned(),
        format!("group add staff@example.org {BOB} ian@example.org"),
    ] {
        result(cluster, &line).await?;
    }
    old.ok("SETACL INBOX $staff lrs").await?;
    result(cluster, &migrate).await?;
    old.ok("SETACL INBOX ian l").await?;
    let report = incomplete(&migrate).await?;
    assert!(report.contains("rights rs to ian@example.org"), "{report}");
    let listed = shares(cluster, ALICE).await?;
    for share in ["bob INBOX lrs", "ian INBOX l", "staff INBOX l"] {
        let share = format!("alice {share}");
        assert!(listed.split(", ").any(|it| it == share), "{listed}");
    }
    old.ok("DELETEACL INBOX $staff").await?;
    old.ok("DELETEACL INBOX ian").await?;
    result(cluster, &migrate).await?;

    old.ok("LOGOUT").await?;
    dovecot.stop().await?;
    let import = format!("import {DESK} {}", dovecot.maildir(ALICE).display());
    let summary = result(cluster, &import).await?;
    assert_eq!(
        summary["shares"],
        serde_json::json!({ "Work": { BOB: "lrst" } })
    );
    assert_eq!(
        shares(cluster, &format!("--grantee {BOB}")).await?,
        "alice bob Work lrst, desk bob Work lrst"
    );
    std::fs::write(dovecot.maildir(ALICE).join(".Work/dovecot-acl"), "")?;
    let report = incomplete(&import).await?;
    assert!(report.contains("keeps the rights lrst"), "{report}");
    Ok(())
}
