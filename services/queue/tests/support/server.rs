//! A mail server that does as it is told.

use std::collections::HashMap;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use postino_net::{Connection, TlsAcceptor};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufStream};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;

/// In [`Manners::dots`]: the server never answers.
pub(crate) const NO_REPLY: &str = "no reply";

/// How the server behaves.
#[derive(Debug, Clone, Default)]
pub(crate) struct Manners {
    /// Instead of `220`.
    pub(crate) greeting: Option<&'static str>,
    /// EHLO keywords.
    pub(crate) offers: &'static [&'static str],
    /// Replies to `RCPT` by recipient; others get 250. More than one are given in turn.
    pub(crate) recipients: HashMap<&'static str, Vec<&'static str>>,
    /// Reply to `MAIL`; else 250.
    pub(crate) mail: Option<&'static str>,
    /// Reply to `DATA`; else 354, and the letter follows.
    pub(crate) data: Option<&'static str>,
    /// Replies to the final dot in turn; then 250. Empty: closes instead.
    pub(crate) dots: Vec<&'static str>,
    /// Shakes hands after `STARTTLS`, and closes; else the handshake fails.
    pub(crate) tls: Option<TlsAcceptor>,
    /// Greets octet by octet, and never comes to an end.
    pub(crate) drips: bool,
    /// Closes each connection without a greeting.
    pub(crate) hangs_up: bool,
    /// The reply to `MAIL` after so many messages on a connection.
    pub(crate) session_limit: Option<(usize, &'static str)>,
    /// The reply to `MAIL` with this sender.
    pub(crate) refused_sender: Option<(&'static str, &'static str)>,
    /// Refuses connections beside the first one while its second message waits for [`MailServer::release`].
    pub(crate) one_connection: Option<Extra>,
}

/// How the server refuses an extra connection.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Extra {
    Greeting(&'static str),
    Mail(&'static str),
}

/// A letter that the server took or refused at its end.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Received {
    pub(crate) mail: String,
    pub(crate) recipients: Vec<String>,
    /// With dots removed.
    pub(crate) body: String,
}

pub(crate) struct MailServer {
    pub(crate) address: SocketAddr,
    pub(crate) connections: AtomicUsize,
    /// Refusals of extra connections.
    pub(crate) refusals: AtomicUsize,
    /// Whether a message waits for [`release`](Self::release).
    held: watch::Sender<bool>,
    manners: Manners,
    turns: Mutex<HashMap<String, usize>>,
    received: Mutex<Vec<Received>>,
}

impl MailServer {
    pub(crate) async fn start(manners: Manners) -> Arc<Self> {
        let any = SocketAddr::from(([127, 0, 0, 1], 0));
        Self::start_at(any, manners).await
    }

    pub(crate) async fn start_at(address: SocketAddr, manners: Manners) -> Arc<Self> {
        let listener = TcpListener::bind(address).await.expect("bound");
        let server = Arc::new(Self {
            address: listener.local_addr().expect("address"),
            connections: AtomicUsize::new(0),
            refusals: AtomicUsize::new(0),
            held: watch::Sender::new(false),
            manners,
            turns: Mutex::default(),
            received: Mutex::default(),
        });
        let accepting = Arc::clone(&server);
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                accepting.connections.fetch_add(1, Ordering::SeqCst);
                let server = Arc::clone(&accepting);
                // A client that breaks off is what some tests are about.
                tokio::spawn(async move { drop(server.session(stream).await) });
            }
        });
        server
    }

    pub(crate) fn received(&self) -> Vec<Received> {
        self.received.lock().expect("lock").clone()
    }

    /// Holds back the replies to final dots.
    pub(crate) fn hold(&self) {
        self.held.send_replace(true);
    }

    /// Answers the final dots that are held back.
    pub(crate) fn release(&self) {
        self.held.send_replace(false);
    }

    fn turn(&self, of: &str) -> usize {
        let mut turns = self.turns.lock().expect("lock");
        let turn = turns.entry(of.to_owned()).or_default();
        *turn += 1;
        *turn - 1
    }

    async fn session(&self, stream: TcpStream) -> std::io::Result<()> {
        if self.manners.hangs_up {
            return Ok(());
        }
        if self.manners.drips {
            return drip(stream).await;
        }
        let mut stream = BufStream::new(stream);
        let extra = self.manners.one_connection.filter(|_| *self.held.borrow());
        if let Some(Extra::Greeting(refusal)) = extra {
            self.refusals.fetch_add(1, Ordering::SeqCst);
            return reply(&mut stream, refusal).await;
        }
        let mut messages = 0;
        reply(&mut stream, self.manners.greeting.unwrap_or("220 test")).await?;
        let (mut mail, mut recipients) = (String::new(), Vec::new());
        let mut line = String::new();
        loop {
            line.clear();
            if stream.read_line(&mut line).await? == 0 {
                return Ok(());
            }
            let command = line.trim_end().to_owned();
            let verb = command
                .split([' ', ':'])
                .next()
                .unwrap_or("")
                .to_uppercase();
            match verb.as_str() {
                "EHLO" => {
                    reply(&mut stream, "250-test").await?;
                    for keyword in self.manners.offers {
                        reply(&mut stream, &format!("250-{keyword}")).await?;
                    }
                    reply(&mut stream, "250 HELP").await?;
                }
                "MAIL" => {
                    (mail, recipients) = (command, Vec::new());
                    let answer = match (
                        extra,
                        self.manners.session_limit,
                        self.manners.refused_sender,
                    ) {
                        (Some(Extra::Mail(refusal)), _, _) => {
                            self.refusals.fetch_add(1, Ordering::SeqCst);
                            refusal
                        }
                        (_, Some((most, refusal)), _) if messages >= most => refusal,
                        (_, _, Some((sender, refusal))) if mail.contains(sender) => refusal,
                        _ => self.manners.mail.unwrap_or("250 2.1.0 ok"),
                    };
                    reply(&mut stream, answer).await?;
                }
                "RCPT" => {
                    let address = command.split(['<', '>']).nth(1).unwrap_or("").to_owned();
                    let answer = match self.manners.recipients.get(address.as_str()) {
                        Some(answers) => answers[self.turn(&address).min(answers.len() - 1)],
                        None => "250 2.1.5 ok",
                    };
                    if answer.starts_with('2') {
                        recipients.push(address);
                    }
                    reply(&mut stream, answer).await?;
                }
                "DATA" if recipients.is_empty() => reply(&mut stream, "503 5.5.1 no").await?,
                "DATA" => {
                    if let Some(refusal) = self.manners.data {
                        reply(&mut stream, refusal).await?;
                        continue;
                    }
                    reply(&mut stream, "354 go").await?;
                    let body = body(&mut stream).await?;
                    let (mail, recipients) = (mail.clone(), std::mem::take(&mut recipients));
                    messages += 1;
                    // The second message: by then the client knows that this connection works.
                    let turn = self.turn("the dot");
                    if turn == 1 && self.manners.one_connection.is_some() {
                        self.held.send_replace(true);
                    }
                    self.received.lock().expect("lock").push(Received {
                        mail,
                        recipients,
                        body,
                    });
                    let mut held = self.held.subscribe();
                    let _ = held.wait_for(|is_held| !is_held).await;
                    match self.manners.dots.get(turn) {
                        Some(&"") => return Ok(()),
                        Some(&NO_REPLY) => std::future::pending().await,
                        Some(answer) => reply(&mut stream, answer).await?,
                        None => reply(&mut stream, "250 2.0.0 taken").await?,
                    }
                }
                "STARTTLS" => {
                    reply(&mut stream, "220 go").await?;
                    if let Some(tls) = &self.manners.tls {
                        let connection = Connection::plain(stream.into_inner())?;
                        drop(tls.accept(connection).await);
                        return Ok(());
                    }
                    stream
                        .write_all(b"this is not TLS at all, sorry\r\n")
                        .await?;
                    return stream.flush().await;
                }
                "QUIT" => return reply(&mut stream, "221 bye").await,
                _ => reply(&mut stream, "250 ok").await?,
            }
        }
    }
}

async fn drip(mut stream: TcpStream) -> std::io::Result<()> {
    loop {
        stream.write_all(b"2").await?;
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

async fn reply(stream: &mut BufStream<TcpStream>, line: &str) -> std::io::Result<()> {
    stream.write_all(format!("{line}\r\n").as_bytes()).await?;
    stream.flush().await
}

async fn body(stream: &mut BufStream<TcpStream>) -> std::io::Result<String> {
    let mut body = String::new();
    loop {
        let mut line = String::new();
        if stream.read_line(&mut line).await? == 0 {
            return Err(std::io::ErrorKind::UnexpectedEof.into());
        }
        match line.as_str() {
            ".\r\n" => return Ok(body),
            line => body.push_str(line.strip_prefix('.').unwrap_or(line)),
        }
    }
}
