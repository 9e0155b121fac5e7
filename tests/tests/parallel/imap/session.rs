//! SASL and COMPRESS, with clients written in Python.

use anyhow::{Result, ensure};
use postino_tests::program::python;
use postino_tests::single::Builder;
use postino_tests::wait::{seconds, until};
use postino_tests::{ALICE, BOB, PASSWORD, Postino};

const SCRAM: &str = "SCRAM-SHA-256";

/// Logs in over all three protocols, which must agree. Returns the client's line.
async fn log_in(postino: &Postino, mechanism: &str, user: &str, password: &str) -> Result<String> {
    let servers = ["imap", "pop3", "submission"].map(|name| postino.address(name).to_string());
    let mut arguments = vec![mechanism, user, password];
    arguments.extend(servers.iter().map(String::as_str));
    let output = python(include_str!("sasl_client.py"), &arguments).await?;
    let lines: Vec<&str> = output.lines().collect();
    ensure!(
        lines.len() == 3 && lines.iter().all(|line| *line == lines[0]),
        "{output}"
    );
    Ok(lines[0].to_owned())
}

fn with_scram() -> Builder {
    Postino::builder()
        .set("auth.scram", true)
        .set("access.imap.login_failure_delay", "1ms")
        .set("access.pop3.login_failure_delay", "1ms")
        .set("ingress.login_failure_delay", "1ms")
}

#[tokio::test]
async fn login_and_scram_work_alike_in_all_protocols() -> Result<()> {
    let builder = with_scram().set("auth.default_domain", "example.org");
    let mut postino = builder.start().await?;
    postino.until_risen().await?;
    assert_eq!(log_in(&postino, "LOGIN", BOB, PASSWORD).await?, "ok");
    assert_eq!(log_in(&postino, "LOGIN", BOB, "wrong").await?, "no");

    let right = log_in(&postino, SCRAM, BOB, PASSWORD).await?;
    assert!(right.starts_with("ok verified "), "{right}");
    assert_eq!(log_in(&postino, SCRAM, "bob", PASSWORD).await?, right);
    let wrong = log_in(&postino, SCRAM, BOB, "wrong").await?;
    assert_eq!(wrong, right.replace("ok verified ", "no "));

    // An unknown name looks like a known one: a salt of its own, in every spelling and after a restart.
    let unknown = log_in(&postino, SCRAM, "nobody@example.org", PASSWORD).await?;
    assert!(
        unknown.starts_with("no ") && unknown.len() == wrong.len(),
        "{unknown}"
    );
    assert_ne!(log_in(&postino, SCRAM, "other", PASSWORD).await?, unknown);
    postino.stop().await?;
    postino.start_again().await?;
    assert_eq!(log_in(&postino, SCRAM, "Nobody", PASSWORD).await?, unknown);

    postino.done(&["account", "disable", ALICE]).await?;
    let refused = async || {
        let line = log_in(&postino, SCRAM, ALICE, PASSWORD).await.ok()?;
        line.starts_with("no ").then_some(())
    };
    until("a disabled account is refused", seconds(20), refused).await
}

#[tokio::test]
async fn a_compressed_connection_carries_a_message_and_ends_on_invalid_data() -> Result<()> {
    let postino = Postino::start().await?;
    let port = postino.imap().port().to_string();
    let output = python(include_str!("compress_client.py"), &[&port, BOB, PASSWORD]).await?;
    assert_eq!(output.trim(), "closed");
    Ok(())
}
