//! An SMTP server that counts messages, notes who sent them, and answers as a test tells it to.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Instant;

use anyhow::Result;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{mpsc, watch};
use tokio::task::{JoinHandle, JoinSet};

use crate::pause::Pause;
use crate::wait::{seconds, until};

/// How the server behaves.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mode {
    /// Accepts every message.
    Accept,
    /// Answers the end of data with `451 4.3.0 try later`.
    Defer,
    /// Answers the end of data with `550 5.7.1 refused`.
    Refuse,
    /// Does not answer the end of data until the mode changes.
    Stall,
    /// Greets with 421.
    Closed,
}

/// A reply that the server can delay.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Stage {
    /// The greeting.
    Greeting,
    /// The reply to RCPT.
    Rcpt,
    /// The reply to DATA.
    Data,
    /// The reply to the final dot. The message arrives after the pause.
    EndOfData,
}

/// The end of one message's data.
#[derive(Debug, Clone)]
pub struct Arrival {
    /// The client's address.
    pub client: IpAddr,
    /// The client's name in EHLO.
    pub helo: String,
    /// The argument of its MAIL command.
    pub mail: String,
    /// When it came.
    pub at: Instant,
}

/// A message with its envelope.
#[derive(Debug, Clone, Default)]
pub struct Transaction {
    /// The address in MAIL; empty for the null reverse path.
    pub sender: String,
    /// The addresses in RCPT, in order.
    pub recipients: Vec<String>,
    /// The message data, without dot-stuffing.
    pub text: String,
}

/// What the server has seen.
#[derive(Debug, Clone, Default)]
pub struct Seen {
    /// Every message, whatever the answer was.
    pub arrivals: Vec<Arrival>,
    /// Messages that were answered with 250.
    pub accepted: usize,
    /// Connections so far.
    pub connections: usize,
}

/// A running server on the loopback address. It stops when dropped.
pub struct NextHop {
    address: SocketAddr,
    mode: watch::Sender<Mode>,
    pause: watch::Sender<Option<(Stage, Pause)>>,
    seen: Arc<watch::Sender<Seen>>,
    task: JoinHandle<()>,
}

impl NextHop {
    /// Starts one on a free port.
    pub async fn start(mode: Mode) -> Result<Self> {
        Self::recording(mode, mpsc::unbounded_channel().0).await
    }

    /// Also sends each message to `record`, before it answers the end of data.
    pub async fn recording(mode: Mode, record: mpsc::UnboundedSender<Transaction>) -> Result<Self> {
        Self::listen((Ipv4Addr::LOCALHOST, 0).into(), mode, record).await
    }

    /// Starts one at this address.
    pub async fn start_at(address: SocketAddr, mode: Mode) -> Result<Self> {
        Self::listen(address, mode, mpsc::unbounded_channel().0).await
    }

    async fn listen(
        address: SocketAddr,
        mode: Mode,
        record: mpsc::UnboundedSender<Transaction>,
    ) -> Result<Self> {
        let listener = TcpListener::bind(address).await?;
        let address = listener.local_addr()?;
        let (mode, modes) = watch::channel(mode);
        let (pause, pauses) = watch::channel(None::<(Stage, Pause)>);
        let seen = Arc::new(watch::Sender::new(Seen::default()));
        let notes = Arc::clone(&seen);
        let task = tokio::spawn(async move {
            let mut sessions = JoinSet::new();
            while let Ok((stream, _)) = listener.accept().await {
                notes.send_modify(|seen| seen.connections += 1);
                let pause = pauses.borrow().clone();
                sessions.spawn(serve(
                    stream,
                    modes.clone(),
                    pause,
                    Arc::clone(&notes),
                    record.clone(),
                ));
                while sessions.try_join_next().is_some() {}
            }
        });
        Ok(Self {
            address,
            mode,
            pause,
            seen,
            task,
        })
    }

    /// Where it listens.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Changes its behaviour, also in open sessions.
    pub fn set(&self, mode: Mode) {
        self.mode.send_replace(mode);
    }

    /// Delays one reply, in sessions that begin from now on.
    pub fn delay(&self, stage: Stage, pause: Pause) {
        self.pause.send_replace(Some((stage, pause)));
    }

    /// What it has seen so far.
    pub fn seen(&self) -> Seen {
        self.seen.borrow().clone()
    }

    /// The number of messages that it has accepted.
    pub fn accepted(&self) -> usize {
        self.seen.borrow().accepted
    }

    /// Waits until it has accepted this many messages.
    pub async fn until_accepted(&self, count: usize) -> Result<()> {
        let enough = async || (self.accepted() >= count).then_some(());
        until(&format!("{count} messages accepted"), seconds(30), enough).await
    }
}

impl Drop for NextHop {
    fn drop(&mut self) {
        self.task.abort();
    }
}

async fn serve(
    stream: TcpStream,
    mut mode: watch::Receiver<Mode>,
    pause: Option<(Stage, Pause)>,
    seen: Arc<watch::Sender<Seen>>,
    record: mpsc::UnboundedSender<Transaction>,
) -> Result<()> {
    let client = stream.peer_addr()?.ip();
    stream.set_nodelay(true)?;
    let mut stream = BufReader::new(stream);
    if *mode.borrow() == Mode::Closed {
        return Ok(stream.write_all(b"421 4.3.2 closed\r\n").await?);
    }
    wait_at(Stage::Greeting, pause.as_ref()).await;
    stream.write_all(b"220 next-hop.test\r\n").await?;
    let (mut line, mut helo, mut in_data) = (Vec::new(), String::new(), false);
    let (mut mail, mut transaction) = (String::new(), Transaction::default());
    let is_recording = !record.is_closed();
    loop {
        line.clear();
        if stream.read_until(b'\n', &mut line).await? == 0 {
            return Ok(());
        }
        let reply = match (in_data, line.trim_ascii_end()) {
            (true, b".") => {
                in_data = false;
                wait_at(Stage::EndOfData, pause.as_ref()).await;
                let _ = record.send(std::mem::take(&mut transaction));
                let arrival = Arrival {
                    client,
                    helo: helo.clone(),
                    mail: std::mem::take(&mut mail),
                    at: Instant::now(),
                };
                seen.send_modify(|seen| seen.arrivals.push(arrival));
                let decided = *mode.wait_for(|mode| *mode != Mode::Stall).await?;
                if decided == Mode::Accept {
                    seen.send_modify(|seen| seen.accepted += 1);
                    "250 2.0.0 ok\r\n"
                } else if decided == Mode::Refuse {
                    "550 5.7.1 refused\r\n"
                } else {
                    "451 4.3.0 try later\r\n"
                }
            }
            (true, _) if is_recording => {
                transaction.text +=
                    &String::from_utf8_lossy(line.strip_prefix(b".").unwrap_or(&line));
                continue;
            }
            (true, _) => continue,
            (false, b"DATA") => {
                in_data = true;
                wait_at(Stage::Data, pause.as_ref()).await;
                "354 go on\r\n"
            }
            (false, [b'M', b'A', b'I', b'L', b' ', argument @ ..]) => {
                mail = String::from_utf8_lossy(argument).into_owned();
                transaction.sender = path(argument);
                transaction.recipients.clear();
                "250 ok\r\n"
            }
            (false, [b'R', b'C', b'P', b'T', b' ', argument @ ..]) => {
                transaction.recipients.push(path(argument));
                wait_at(Stage::Rcpt, pause.as_ref()).await;
                "250 ok\r\n"
            }
            (false, b"QUIT") => return Ok(stream.write_all(b"221 bye\r\n").await?),
            (false, command) => match command.strip_prefix(b"EHLO ") {
                Some(name) => {
                    helo = String::from_utf8_lossy(name).into_owned();
                    "250-next-hop.test\r\n250-PIPELINING\r\n250 8BITMIME\r\n"
                }
                None => "250 ok\r\n",
            },
        };
        stream.write_all(reply.as_bytes()).await?;
    }
}

async fn wait_at(stage: Stage, pause: Option<&(Stage, Pause)>) {
    if let Some((_, pause)) = pause.filter(|(at, _)| *at == stage) {
        pause.wait().await;
    }
}

/// The address in the argument of MAIL or RCPT.
fn path(argument: &[u8]) -> String {
    let address = argument.split(|it| b"<>".contains(it)).nth(1);
    String::from_utf8_lossy(address.unwrap_or_default()).into_owned()
}
