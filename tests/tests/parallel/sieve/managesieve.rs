//! ManageSieve with `sieve-connect`, and over a plain connection.

use anyhow::{Result, ensure};
use postino_tests::pki::Ca;
use postino_tests::program::run_with;
use postino_tests::wait::seconds;
use postino_tests::{BOB, PASSWORD, Postino};
use tempfile::TempDir;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;

const SCRIPT: &str = "require \"fileinto\";\r\n# Zürich\r\nfileinto \"Trash\";\r\n";
/// Bob's SASL PLAIN response.
const LOGIN: &str = "AUTHENTICATE \"PLAIN\" \"AGJvYkBleGFtcGxlLm9yZwBwb3N0aW5vLWRldg==\"\r\n";

#[tokio::test]
async fn sieve_connect_manages_scripts_over_starttls() -> Result<()> {
    let (ca, directory) = (Ca::new().await?, TempDir::new()?);
    let issued = ca.issue(&["localhost"]).await?;
    let builder = Postino::builder().set("tls.certificate", issued.chain.display());
    let postino = builder.set("tls.key", issued.key.display()).start().await?;
    postino.until_risen().await?;
    let dir = directory.path().display();
    std::fs::write(format!("{dir}/good"), SCRIPT)?;
    std::fs::write(format!("{dir}/bad"), "keep;\n  frobnicate;\n")?;
    let connect = async |action: &str| {
        let (port, ca) = (postino.address("managesieve").port(), ca.file());
        let flags = format!(
            "--nosrv -4 --server localhost --port {port} --user {BOB} --passwordfd 0 --tlscafile {} {action}",
            ca.display()
        );
        let flags: Vec<&str> = flags.split(' ').collect();
        run_with("sieve-connect", &flags, format!("{PASSWORD}\n").as_bytes()).await
    };
    connect(&format!(
        "--upload --localsieve {dir}/good --remotesieve main"
    ))
    .await?
    .success()?;
    connect("--authmech LOGIN --activate --remotesieve main")
        .await?
        .success()?;
    assert_eq!(
        connect("--list").await?.success()?.trim(),
        "\"main\" ACTIVE"
    );
    assert_eq!(postino.done(&["sieve", "get", BOB]).await?, SCRIPT);
    connect(&format!(
        "--download --localsieve {dir}/back --remotesieve main"
    ))
    .await?
    .success()?;
    assert!(
        std::fs::read_to_string(format!("{dir}/back"))?
            .lines()
            .eq(SCRIPT.lines())
    );

    for action in ["--checkscript", "--upload --remotesieve main"] {
        let refused = connect(&format!("{action} --localsieve {dir}/bad")).await?;
        let said = refused.text() + &refused.stderr;
        ensure!(said.contains("line 2: column 3: "), "{action}: {said}");
    }
    assert_eq!(postino.done(&["sieve", "get", BOB]).await?, SCRIPT);
    connect("--deactivate").await?.success()?;
    connect("--delete --remotesieve main").await?.success()?;
    assert_eq!(
        postino
            .done(&["sieve", "list", BOB, "--json"])
            .await?
            .trim(),
        "[]"
    );
    Ok(())
}

#[tokio::test]
async fn refusals_have_response_codes() -> Result<()> {
    let postino = Postino::builder()
        .set("access.imap.login_failure_delay", "0s")
        .start()
        .await?;
    postino.until_risen().await?;
    let large = format!(
        "PUTSCRIPT \"a\" {{200000+}}\r\n{}",
        "LOGOUT\r\n".repeat(25_000)
    );
    let dialogue = [
        ("LISTSCRIPTS", "NO \"log in first"),
        (
            "AUTHENTICATE \"PLAIN\" \"AGJvYkBleGFtcGxlLm9yZwB4\"",
            "NO \"authentication failed",
        ),
        (LOGIN.trim_end(), "OK"),
        ("HAVESPACE \"a\" 100", "OK"),
        ("HAVESPACE \"a\" 200000", "NO (QUOTA/MAXSIZE)"),
        (&large, "NO (QUOTA/MAXSIZE)"),
        ("PUTSCRIPT \"\" \"keep;\"", "NO \""),
        ("PUTSCRIPT \"a\" \"keep;\"", "OK"),
        ("PUTSCRIPT \"b\" \"stop;\"", "OK"),
        ("SETACTIVE \"a\"", "OK"),
        ("RENAMESCRIPT \"a\" \"b\"", "NO (ALREADYEXISTS)"),
        ("RENAMESCRIPT \"a\" \"c\"", "OK"),
        ("DELETESCRIPT \"c\"", "NO (ACTIVE)"),
        ("GETSCRIPT \"a\"", "NO (NONEXISTENT)"),
        ("SETACTIVE \"a\"", "NO (NONEXISTENT)"),
        ("UNAUTHENTICATE", "OK"),
        ("GETSCRIPT \"c\"", "NO \"log in first"),
        ("LOGOUT", "OK"),
    ];
    let mut stream = TcpStream::connect(postino.address("managesieve")).await?;
    for (command, _) in dialogue {
        stream
            .write_all(format!("{command}\r\n").as_bytes())
            .await?;
    }
    let mut text = String::new();
    timeout(seconds(30), stream.read_to_string(&mut text)).await??;
    let responses: Vec<&str> = text
        .lines()
        .skip_while(|line| line.starts_with('"'))
        .skip(1)
        .collect();
    assert_eq!(responses.len(), dialogue.len(), "{text}");
    for ((command, expected), response) in dialogue.iter().zip(responses) {
        assert!(response.starts_with(expected), "{command:.40}: {response}");
    }
    Ok(())
}
