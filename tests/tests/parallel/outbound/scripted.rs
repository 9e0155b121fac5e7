//! An SMTP server that follows a script, and a seeded generator of scripts.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use fastrand::Rng;
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinHandle;

/// What the server says at one step. After 421 and after code 0, it closes the connection.
#[derive(Clone)]
pub(crate) struct Say {
    code: u16,
    wire: String,
}

impl Say {
    pub(crate) fn closes(&self) -> bool {
        matches!(self.code, 0 | 421)
    }
}

impl std::fmt::Debug for Say {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let start: String = self.wire.chars().take(100).collect();
        write!(f, "{start:?}")
    }
}

/// A reply of one line.
pub(crate) fn say(code: u16, text: &str) -> Say {
    let wire = format!("{code} {text}\r\n");
    Say { code, wire }
}

/// The replies of one server, the same on each connection.
#[derive(Debug, Clone)]
pub(crate) struct Script {
    pub(crate) greeting: Say,
    pub(crate) ehlo: Say,
    pub(crate) helo: Say,
    /// No handshake follows a 220.
    pub(crate) starttls: Say,
    pub(crate) mail: Say,
    /// For the recipients r0@, r1@ and so on.
    pub(crate) rcpt: Vec<Say>,
    pub(crate) data: Say,
    pub(crate) dot: Say,
}

impl Script {
    /// Offers these extensions, and accepts a message for one recipient.
    pub(crate) fn offering(extensions: &[&str]) -> Self {
        let lines = extensions.iter().map(|line| format!("250-{line}\r\n"));
        let wire = format!("250-mx.test\r\n{}250 HELP\r\n", lines.collect::<String>());
        Self {
            greeting: say(220, "mx.test"),
            ehlo: Say { code: 250, wire },
            helo: say(250, "mx.test"),
            starttls: say(454, "not now"),
            mail: say(250, "ok"),
            rcpt: vec![say(250, "ok")],
            data: say(354, "go"),
            dot: say(250, "ok"),
        }
    }

    /// A random script without the intended differences from Postfix.
    pub(crate) fn generate(rng: &mut Rng) -> Self {
        let mut extensions = vec!["PIPELINING", "8BITMIME", "SIZE 1000000", "STARTTLS"];
        extensions.retain(|_| rng.bool());
        if rng.u8(..30) == 0 {
            extensions = vec!["SIZE 100"];
        }
        let base = Self::offering(&extensions);
        let refusals = [0, 421, 450, 451, 452, 500, 503, 550, 553, 554];
        let greeting = step(rng, 8, &[220, 220, 250], &[0, 421, 450, 521, 554]);
        Self {
            // Postfix takes a bare 220 for the masked greeting of a firewall.
            greeting: match greeting.wire.as_str() {
                "220\r\n" => base.greeting,
                _ => greeting,
            },
            ehlo: match rng.u8(..4) {
                0 => step(rng, 100, &[], &[0, 421, 421, 500, 502, 550, 550, 554]),
                _ => base.ehlo,
            },
            helo: step(rng, 10, &[250], &[0, 421, 451]),
            starttls: step(rng, 100, &[], &[454, 502]),
            mail: step(rng, 10, &[250], &refusals),
            rcpt: (0..rng.usize(1..=3))
                .map(|_| step(rng, 25, &[250, 251, 252], &refusals))
                .collect(),
            data: step(rng, 10, &[354, 354, 350], &refusals),
            dot: step(rng, 35, &[250, 250, 200], &refusals),
        }
    }
}

/// A reply that is a refusal in `percent` of all cases, in one of the forms that servers use.
fn step(rng: &mut Rng, percent: u8, good: &[u16], bad: &[u16]) -> Say {
    let codes = if rng.u8(..100) < percent { bad } else { good };
    let code = codes[rng.usize(..codes.len())];
    let wire = match rng.u8(..14) {
        _ if code == 0 => String::new(),
        0 => format!("{code}\r\n"),
        1 => format!("{code} text\n"),
        2 => format!("{code} {}.0.0 text\r\n", code / 100),
        3 => format!("{code} {}.1.1 text\r\n", [2, 4, 5][rng.usize(..3)]),
        4 => format!("{code}-one\r\n{code}-\r\n{code} two\r\n"),
        5 => format!("{code}-one\r\nid 1\r\n{code} two\r\n"),
        6 => format!("{}-one\r\n{code} two\r\n", [250, 451, 550][rng.usize(..3)]),
        7 => format!("\r\n{code} text\r\n"),
        8 => format!("5500 octets\r\n{code} text\r\n"),
        9 => format!("{code} {}\r\n", "x".repeat(6000)),
        10 => format!("{code}-more\r\n").repeat(300) + &format!("{code} end\r\n"),
        11 => format!("{code} grüße\r\n"),
        _ => format!("{code} text\r\n"),
    };
    Say { code, wire }
}

/// A server on loopback. It stops listening when it is dropped.
pub(crate) struct Server {
    pub(crate) address: SocketAddr,
    transfers: Arc<AtomicUsize>,
    task: JoinHandle<()>,
}

impl Server {
    pub(crate) async fn start(script: &Script) -> std::io::Result<Self> {
        Self::start_at(([127, 0, 0, 1], 0).into(), script).await
    }

    pub(crate) async fn start_at(address: SocketAddr, script: &Script) -> std::io::Result<Self> {
        let listener = TcpListener::bind(address).await?;
        let address = listener.local_addr()?;
        let transfers = Arc::new(AtomicUsize::new(0));
        let (script, counter) = (script.clone(), Arc::clone(&transfers));
        let task = tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                tokio::spawn(session(stream, script.clone(), Arc::clone(&counter)));
            }
        });
        Ok(Self {
            address,
            transfers,
            task,
        })
    }

    /// How many messages arrived up to their final dot.
    pub(crate) fn transfers(&self) -> usize {
        self.transfers.load(Ordering::SeqCst)
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.task.abort();
    }
}

async fn session(
    stream: TcpStream,
    script: Script,
    transfers: Arc<AtomicUsize>,
) -> std::io::Result<()> {
    let (reader, mut writer) = stream.into_split();
    let mut lines = BufReader::new(reader).lines();
    let (mut has_sender, mut has_recipient) = (false, false);
    let mut reply = script.greeting.clone();
    let mut is_last = false;
    loop {
        writer.write_all(reply.wire.as_bytes()).await?;
        if is_last || reply.closes() {
            // Closing with unread input would reset the connection and lose the earlier replies.
            writer.shutdown().await?;
            tokio::io::copy(&mut lines.into_inner(), &mut tokio::io::sink()).await?;
            return Ok(());
        }
        let in_data = reply.code / 100 == 3;
        let line = loop {
            match lines.next_line().await? {
                Some(line) if in_data && line != "." => {}
                Some(line) => break line,
                None => return Ok(()),
            }
        };
        reply = match line.split(' ').next().unwrap_or_default() {
            "EHLO" => script.ehlo.clone(),
            "HELO" => script.helo.clone(),
            "STARTTLS" => {
                is_last = script.starttls.code == 220;
                script.starttls.clone()
            }
            "MAIL" => {
                (has_sender, has_recipient) = (script.mail.code / 100 == 2, false);
                script.mail.clone()
            }
            "RCPT" if has_sender => {
                let is_named = |index: &usize| line.contains(&format!("<r{index}@"));
                let index = (0..script.rcpt.len()).find(is_named).expect("a recipient");
                has_recipient |= script.rcpt[index].code / 100 == 2;
                script.rcpt[index].clone()
            }
            "DATA" if has_recipient => script.data.clone(),
            "." if in_data => {
                transfers.fetch_add(1, Ordering::SeqCst);
                script.dot.clone()
            }
            "RSET" => say(250, "ok"),
            "QUIT" => {
                is_last = true;
                say(221, "bye")
            }
            _ => say(503, "out of sequence"),
        };
    }
}
