//! SASL and COMPRESS, with clients written in Python.

use anyhow::{Result, ensure};
use postino_tests::process::binary;
use postino_tests::program::{python, run_with};
use postino_tests::single::Builder;
use postino_tests::wait::{seconds, until};
use postino_tests::{ALICE, BOB, PASSWORD, Postino};

const SCRAM: &str = "SCRAM-SHA-256";

async fn log_in(postino: &Postino, mechanism: &str, user: &str, password: &str) -> Result<String> {
    log_in_from(postino, None, [mechanism, user, password]).await
}

/// Logs in over all three protocols, which must agree. Returns the client's line.
async fn log_in_from(postino: &Postino, source: Option<&str>, login: [&str; 3]) -> Result<String> {
    let ports = ["imap", "pop3", "submission"].map(|name| postino.address(name).port().to_string());
    let mut arguments = login.to_vec();
    arguments.extend(ports.iter().map(String::as_str));
    arguments.extend(source);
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
async fn scram_refuses_the_remote_demo_password_and_is_throttled() -> Result<()> {
    let postino = with_scram()
        .set("net.proxy_protocol_from", "127.0.0.0/8")
        .set("auth.plaintext", "always")
        .set("auth.throttle.network_failures", 3)
        .set("auth.throttle.first_wait", "10m")
        .start()
        .await?;
    postino.until_risen().await?;
    let (user, password) = ("carol@example.org", "open-sesame");
    let data = postino.data().to_string_lossy();
    let add = ["account", "add", user, "--password-stdin", "--data", &data];
    run_with(&binary()?.to_string_lossy(), &add, password.as_bytes())
        .await?
        .success()?;
    for (source, user, password, expected) in [
        ("198.51.100.7", user, password, "ok "),
        // Three failures, after which this network has to wait.
        ("192.0.2.66", BOB, PASSWORD, "no "),
        ("192.0.2.66", user, password, "no "),
        ("198.51.100.7", user, password, "ok "),
    ] {
        let line = log_in_from(&postino, Some(source), [SCRAM, user, password]).await?;
        assert!(line.starts_with(expected), "{user} from {source}: {line}");
    }
    Ok(())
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
