//! `postino migrate imap` from a source that throttles: Dovecot, behind a proxy that answers some commands
//! as Gmail and Microsoft 365 do, and can overstate sizes as Exchange does.

use std::collections::VecDeque;
use std::fs;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};

use anyhow::Result;
use postino_tests::imap::Imap;
use postino_tests::letter::letter;
use postino_tests::{ALICE, PASSWORD, Postino};
use serde_json::Value;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};

use crate::migration::dovecot::Dovecot;
use crate::migration::uids::{flagged_uids, uid_state};

#[derive(Default)]
struct Script {
    /// For each of the next requests for content: the proxy's answer, or `None` for Dovecot's.
    answers: VecDeque<Option<&'static str>>,
    connections: usize,
    overstates_sizes: bool,
}

async fn relay(client: TcpStream, server: SocketAddr, script: &Mutex<Script>) -> Result<()> {
    let (commands, mut client) = client.into_split();
    let mut commands = BufReader::new(commands).lines();
    let mut server = TcpStream::connect(server).await?;
    let mut block = vec![0; 64 << 10];
    loop {
        tokio::select! {
            read = server.read(&mut block) => match read? {
                0 => return Ok(()),
                length => {
                    let overstates = script.lock().expect("no holder panics").overstates_sizes;
                    match str::from_utf8(&block[..length]) {
                        Ok(text) if overstates => {
                            let text = text.replace("RFC822.SIZE ", "RFC822.SIZE 3");
                            client.write_all(text.as_bytes()).await?;
                        }
                        _ => client.write_all(&block[..length]).await?,
                    }
                }
            },
            line = commands.next_line() => {
                let Some(line) = line? else { return Ok(()) };
                let next = || script.lock().expect("no holder panics").answers.pop_front().flatten();
                match line.contains("BODY.PEEK").then(next).flatten() {
                    Some(answer) => {
                        let tag = line.split(' ').next().unwrap_or_default();
                        client.write_all(format!("{}\r\n", answer.replace("TAG", tag)).as_bytes()).await?;
                    }
                    None => server.write_all(format!("{line}\r\n").as_bytes()).await?,
                }
            }
        }
    }
}

#[tokio::test]
async fn a_throttled_account_pauses_and_keeps_its_uids() -> Result<()> {
    let users = format!("{ALICE}:{{PLAIN}}old\n");
    let (mut dovecot, postino) = tokio::try_join!(Dovecot::start(&users, ""), Postino::start())?;
    postino.until_risen().await?;
    let mut old = Imap::login(dovecot.imap, ALICE, "old").await?;
    // Two of these do not fit into one request.
    for number in 0..6 {
        let message = letter(
            &number.to_string(),
            "a@example.net",
            ALICE,
            1_100_000 + 100 * number,
        );
        old.append("INBOX", &message).await?;
    }
    old.ok("CREATE Work").await?;
    old.append("Work", b"Subject: work\r\n\r\n").await?;

    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let (port, server) = (listener.local_addr()?.port(), dovecot.imap);
    let script = Arc::new(Mutex::new(Script::default()));
    let shared = Arc::clone(&script);
    tokio::spawn(async move {
        while let Ok((client, _)) = listener.accept().await {
            shared.lock().unwrap().connections += 1;
            let script = Arc::clone(&shared);
            tokio::spawn(async move { relay(client, server, &script).await });
        }
    });
    let directory = tempfile::tempdir()?;
    let dir = directory.path().display();
    fs::write(format!("{dir}/accounts"), format!("{ALICE},old\n"))?;
    let command = format!(
        "migrate imap 127.0.0.1 --port {port} --tls none --no-sieve --json --max-pause 3 \
         --state {dir}/state --accounts {dir}/accounts"
    );
    let command: Vec<&str> = command.split(' ').collect();

    for (answer, text) in [
        (
            "TAG NO [OVERQUOTA] Account exceeded command or bandwidth limits.",
            "bandwidth",
        ),
        (
            "* BYE [ALERT] Account exceeded command or bandwidth limits.",
            "bandwidth",
        ),
        ("TAG OK Success [THROTTLED]", "[THROTTLED]"),
        ("TAG NO That is enough for today", "enough"),
    ] {
        *script.lock().unwrap() = Script {
            answers: [None].into_iter().chain([Some(answer); 50]).collect(),
            ..Script::default()
        };
        let output = postino.command(&command).await?;
        let report: Value = serde_json::from_slice(&output.stdout)?;
        let account = &report["accounts"][0];
        assert_eq!(output.code, 1, "{report:#}");
        assert!(
            report["copied"] == 1 && report["skipped"] == 0,
            "{report:#}"
        );
        assert_eq!(account["paused"], true, "{report:#}");
        assert!(account["error"].to_string().contains(text), "{report:#}");
        // One connection checks the host, and one logs in.
        assert_eq!(script.lock().unwrap().connections, 2, "{answer}");
    }

    script.lock().unwrap().overstates_sizes = true;
    script.lock().unwrap().answers = [
        Some("TAG BAD Request is throttled. Suggested Backoff Time: 20 milliseconds"),
        None,
        Some("TAG NO Session invalidated - AccessTokenExpired"),
    ]
    .into();
    let output = postino.command(&command).await?;
    assert!(
        output.code == 0 && output.stderr.contains("pausing for 1 s"),
        "{output:?}"
    );
    let mut new = Imap::login(postino.imap(), ALICE, PASSWORD).await?;
    for name in ["INBOX", "Work"] {
        assert_eq!(
            uid_state(&mut new, name).await?,
            uid_state(&mut old, name).await?
        );
        assert_eq!(
            flagged_uids(&mut new, name).await?,
            flagged_uids(&mut old, name).await?
        );
    }
    dovecot.stop().await
}
