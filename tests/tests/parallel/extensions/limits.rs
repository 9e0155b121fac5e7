//! LIMITS (RFC 9422). Debian's Postfix does not offer it, so the next hop is a script.

use std::sync::{Arc, Mutex};

use anyhow::Result;
use postino_tests::{ALICE, Postino};
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::{TcpListener, TcpStream};

use crate::extensions::{inbox, send};

/// For each transaction, the number of its connection and how many recipients it had.
type Seen = Arc<Mutex<Vec<(usize, usize)>>>;

async fn session(stream: TcpStream, number: usize, seen: Seen) -> Result<()> {
    let (reader, mut writer) = stream.into_split();
    let mut lines = BufReader::new(reader).lines();
    writer.write_all(b"220 mx.test\r\n").await?;
    let mut recipients = 0;
    while let Some(line) = lines.next_line().await? {
        let reply = match line.split(' ').next() {
            Some("EHLO") => "250-mx.test\r\n250 LIMITS RCPTMAX=2 MAILMAX=2\r\n",
            Some("RCPT") => {
                recipients += 1;
                "250 ok\r\n"
            }
            Some("DATA") => {
                writer.write_all(b"354 go\r\n").await?;
                while lines.next_line().await?.is_some_and(|line| line != ".") {}
                let transaction = (number, std::mem::take(&mut recipients));
                seen.lock().expect("not poisoned").push(transaction);
                "250 ok\r\n"
            }
            _ => "250 ok\r\n",
        };
        writer.write_all(reply.as_bytes()).await?;
    }
    Ok(())
}

#[tokio::test]
async fn recipients_are_split_by_the_limits_of_the_next_hop() -> Result<()> {
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let route = format!("far.test={}", listener.local_addr()?);
    let seen = Seen::default();
    let shared = Arc::clone(&seen);
    tokio::spawn(async move {
        for number in 0..usize::MAX {
            let Ok((stream, _)) = listener.accept().await else {
                return;
            };
            tokio::spawn(session(stream, number, Arc::clone(&shared)));
        }
    });
    let postino = Postino::builder()
        .arguments(["--route", &route])
        .start()
        .await?;
    let to: Vec<String> = (0..7).map(|n| format!("<r{n}@far.test>")).collect();
    let to: Vec<&str> = to.iter().map(String::as_str).collect();
    send(&postino, "", &to, "limits").await?;
    inbox(&postino, ALICE, 0).await?;
    let seen = seen.lock().expect("not poisoned");
    assert_eq!(*seen, [(0, 2), (0, 2), (1, 2), (1, 1)]);
    Ok(())
}
