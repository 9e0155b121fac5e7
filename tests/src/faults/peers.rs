//! Slow and stopped peers: clients that download or upload a large message, and remote servers that
//! receive one. They must delay no other account, and an abandoned upload must store no message.

use std::collections::BTreeSet;
use std::future::pending;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use futures::future::join_all;
use serde_json::json;
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{sleep, sleep_until, timeout, timeout_at};

use super::probe::import;
use super::schedule::{self, Fault, Kind, Speed, Step};
use super::{PASSWORD, Plan, RECOVERY};
use crate::Cluster;
use crate::imap::Imap;
use crate::jmap::{Jmap, basic, open, text};
use crate::letter::{named_letter, names};
use crate::smtp::{send, submit};
use crate::wait::until;

const SENDER: &str = "large@sender.test";
/// The size of a large message. It exceeds the socket buffers and a stream's window.
const SIZE: usize = 8 << 20;
/// The accounts that the clients use in turn.
const ACCOUNTS: usize = 8;
/// The peers of one fault.
const READERS: usize = 40;
const UPLOADERS: usize = 24;
const RECEIVERS: u8 = 30;
/// A slow peer moves this many bytes, and then pauses.
const PIECE: usize = 16 << 10;
const PAUSE: Duration = Duration::from_millis(100);
/// An uploader sends this many bytes at once. A slow one then sends as many again.
const UPLOADED: usize = 1 << 20;

type Stream = BufReader<TcpStream>;

/// Mail for the remote servers.
#[derive(Default)]
struct Relayed {
    /// The Message-IDs of the submissions that got a 250.
    accepted: Vec<String>,
    /// The number of a server, and a Message-ID.
    arrived: BTreeSet<(u8, String)>,
    /// Messages that ended with a final dot, but had another text.
    damaged: usize,
}

/// The remote servers run until it is dropped.
pub(super) struct Peers {
    /// The value of `routing.routes`.
    pub(super) routes: String,
    /// The Message-ID of `message`.
    id: String,
    /// The first message of each account. Uploaders send a part of it again.
    message: Vec<u8>,
    /// That of the remote servers. `None` is full speed.
    speed: watch::Sender<Option<Speed>>,
    relayed: Arc<Mutex<Relayed>>,
    _servers: JoinSet<()>,
}

/// The most bytes that the peers of a run write to a store.
pub(super) fn written(plan: &Plan) -> u64 {
    if !plan.kinds.iter().copied().any(Kind::needs_peers) {
        return 0;
    }
    let steps = schedule::plan(plan.seed, plan.length, plan.stores, &plan.kinds, plan.pace);
    let bytes = |fault: Fault| match fault {
        Fault::Receivers(_) => SIZE,
        Fault::Uploaders(_) => UPLOADERS * 2 * UPLOADED,
        _ => 0,
    };
    let by_faults: usize = steps.iter().flat_map(Step::faults).map(bytes).sum();
    (ACCOUNTS * SIZE + by_faults) as u64
}

fn account(number: usize) -> String {
    format!("large{}@example.org", number % ACCOUNTS)
}

fn lock(relayed: &Mutex<Relayed>) -> MutexGuard<'_, Relayed> {
    relayed.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Peers {
    /// Starts the remote servers. Each has its own address, so that it is a site of its own.
    pub(super) async fn start() -> Result<Self> {
        let (speed, speeds) = watch::channel(None);
        let relayed = Arc::new(Mutex::new(Relayed::default()));
        let (mut routes, mut servers) = (Vec::new(), JoinSet::new());
        for number in 1..=RECEIVERS {
            let listener = TcpListener::bind((Ipv4Addr::new(127, 0, 3, number), 0)).await?;
            routes.push(format!("slow{number}.test={}", listener.local_addr()?));
            let (speeds, relayed) = (speeds.clone(), Arc::clone(&relayed));
            servers.spawn(async move {
                let mut sessions = JoinSet::new();
                while let Ok((stream, _)) = listener.accept().await {
                    let relayed = Arc::clone(&relayed);
                    sessions.spawn(receive(stream, number, speeds.clone(), relayed));
                    while sessions.try_join_next().is_some() {}
                }
            });
        }
        let (id, message) = named_letter(SENDER, &account(0), SIZE);
        Ok(Self {
            routes: serde_json::to_string(&routes)?,
            id,
            message,
            speed,
            relayed,
            _servers: servers,
        })
    }

    /// Creates the accounts, delivers the large message to them, and tries each kind of transfer.
    pub(super) async fn prepare(&self, cluster: &Cluster) -> Result<()> {
        let accounts: Vec<String> = (0..ACCOUNTS).map(account).collect();
        import(cluster, &accounts).await?;
        let to: Vec<&str> = accounts.iter().map(String::as_str).collect();
        send(cluster.smtp()?, SENDER, &to, &self.message).await?;
        for address in to {
            let mut imap = Imap::login(cluster.imap()?, address, PASSWORD).await?;
            let has_it = async || (imap.count("INBOX").await.ok()? > 0).then_some(());
            until("the large message is delivered", RECOVERY, has_it).await?;
        }
        // During a fault a transfer may fail. Here it must not, or the faults would do nothing.
        for number in [0, ACCOUNTS] {
            let begun = begin_download(cluster, number).await;
            begun.context("a download before any fault")?;
        }
        for number in 0..3 {
            let begun = begin_upload(cluster, number, self.message.len()).await;
            begun.context("an upload before any fault")?;
        }
        let submitted = self.submit_to_all(cluster, PIECE).await;
        submitted.context("a submission before any fault")
    }

    /// Runs the peers of a fault until `end`, and says what they achieved. Another fault may stop them early.
    pub(super) async fn disturb(&self, cluster: &Cluster, fault: Fault, end: Instant) -> String {
        let begun = AtomicUsize::new(0);
        let count = match fault {
            Fault::Receivers(speed) => return self.relay(cluster, speed, end).await,
            Fault::Readers(_) => READERS,
            _ => UPLOADERS,
        };
        let clients = (0..count).map(|number| self.client(cluster, fault, number, &begun));
        let _ = timeout_at(end.into(), join_all(clients)).await;
        sleep_until(end.into()).await;
        let begun = begun.load(Ordering::Relaxed);
        format!("{begun} of {count} transfers began")
    }

    /// One reader or uploader. It returns only if it fails.
    async fn client(
        &self,
        cluster: &Cluster,
        fault: Fault,
        number: usize,
        begun: &AtomicUsize,
    ) -> Result<()> {
        match fault {
            Fault::Readers(speed) => {
                let stream = begin_download(cluster, number).await?;
                begun.fetch_add(1, Ordering::Relaxed);
                download(stream, speed).await
            }
            Fault::Uploaders(speed) => {
                let stream = begin_upload(cluster, number, self.message.len()).await?;
                begun.fetch_add(1, Ordering::Relaxed);
                upload(stream, &self.message, speed).await
            }
            _ => bail!("{fault:?} has no clients"),
        }
    }

    /// Submits a large message for all remote servers, which have this speed until `end`.
    async fn relay(&self, cluster: &Cluster, speed: Speed, end: Instant) -> String {
        self.speed.send_replace(Some(speed));
        let submitted = self.submit_to_all(cluster, SIZE).await;
        sleep_until(end.into()).await;
        self.speed.send_replace(None);
        match submitted {
            Ok(()) => format!("a message for {RECEIVERS} servers was accepted"),
            Err(error) => format!("the submission failed: {error:#}"),
        }
    }

    /// Submits one message for all remote servers, and notes that it must arrive.
    async fn submit_to_all(&self, cluster: &Cluster, size: usize) -> Result<()> {
        // In turn, because a user's remote recipients are limited.
        let sender = account(lock(&self.relayed).accepted.len());
        let to: Vec<String> = (1..=RECEIVERS).map(|n| format!("x@slow{n}.test")).collect();
        let to: Vec<&str> = to.iter().map(String::as_str).collect();
        let (id, message) = named_letter(&sender, to[0], size);
        let server = cluster.address("ingress-1", "submission")?;
        submit(server, &sender, PASSWORD, &to, &message).await?;
        lock(&self.relayed).accepted.push(id);
        Ok(())
    }

    /// Checks a cluster that has recovered, and whose queue is empty.
    pub(super) async fn check(&self, cluster: &Cluster) -> Result<()> {
        let search = format!("SEARCH HEADER Message-ID \"{}\"", self.id);
        for address in (0..ACCOUNTS).map(account) {
            let mut imap = Imap::login(cluster.imap()?, &address, PASSWORD).await?;
            imap.ok("EXAMINE INBOX").await?;
            let response = imap.ok(&search).await?;
            let found = response.find("* SEARCH").context("no SEARCH response")?;
            let found = found.text.trim_end();
            ensure!(
                found == "* SEARCH 1",
                "{address} must have the large message once: {found}"
            );
        }
        let relayed = lock(&self.relayed);
        let damaged = relayed.damaged;
        ensure!(damaged == 0, "{damaged} relayed messages were damaged");
        for id in &relayed.accepted {
            for number in 1..=RECEIVERS {
                let has_arrived = relayed.arrived.contains(&(number, id.clone()));
                ensure!(has_arrived, "{id} never reached slow{number}.test");
            }
        }
        Ok(())
    }
}

/// Connects. For each step, it waits for a line with that prefix, and then sends the text. After a
/// refusal that line never comes, so the wait has a limit.
async fn converse(server: SocketAddr, steps: &[(&str, &str)]) -> Result<Stream> {
    let mut stream = BufReader::new(TcpStream::connect(server).await?);
    for &(prefix, command) in steps {
        let mut line = String::new();
        while !line.starts_with(prefix) {
            line.clear();
            let read = timeout(RECOVERY, stream.read_line(&mut line)).await;
            let length = read.with_context(|| format!("no line began with {prefix:?}"))??;
            ensure!(length > 0, "the server closed the connection");
        }
        stream.write_all(command.as_bytes()).await?;
    }
    Ok(stream)
}

/// Requests the large message, by IMAP or by HTTP.
async fn begin_download(cluster: &Cluster, number: usize) -> Result<Stream> {
    let address = account(number);
    if (number / ACCOUNTS).is_multiple_of(2) {
        let login = format!("a LOGIN {address} {PASSWORD}\r\n");
        let steps = [
            ("* OK", login.as_str()),
            ("a OK", "b EXAMINE INBOX\r\n"),
            ("b OK", "c FETCH 1 BODY.PEEK[]\r\n"),
            ("* 1 FETCH", ""),
        ];
        return converse(cluster.imap()?, &steps).await;
    }
    let server = cluster.address("access-1", "web")?;
    let jmap = Jmap::connect(server, basic(&address, PASSWORD)).await?;
    let query = json!({"filter": {"minSize": SIZE}});
    let found = jmap.call("Email/query", query).await?;
    let get = json!({"ids": found["ids"], "properties": ["blobId"]});
    let emails = jmap.call("Email/get", get).await?;
    let blob = text(&emails["list"][0]["blobId"])?;
    let path = format!("/jmap/download/{}/{blob}/file", jmap.account);
    let headers = [("Authorization", jmap.authorization.as_str())];
    let (reply, stream) = open(server, "GET", &path, &headers, b"").await?;
    ensure!(reply.status == 200, "HTTP {}", reply.status);
    Ok(stream)
}

async fn download(mut stream: Stream, speed: Speed) -> Result<()> {
    let mut piece = vec![0_u8; PIECE];
    while speed == Speed::Slow && stream.read(&mut piece).await? > 0 {
        sleep(PAUSE).await;
    }
    pending().await
}

/// Announces a message of this size, by IMAP, SMTP or HTTP.
async fn begin_upload(cluster: &Cluster, number: usize, size: usize) -> Result<Stream> {
    let address = account(number);
    match number % 3 {
        0 => {
            let login = format!("a LOGIN {address} {PASSWORD}\r\n");
            let append = format!("b APPEND INBOX {{{size}}}\r\n");
            let steps = [
                ("* OK", login.as_str()),
                ("a OK", append.as_str()),
                ("+", ""),
            ];
            converse(cluster.imap()?, &steps).await
        }
        1 => {
            let mail = format!("MAIL FROM:<{SENDER}>\r\n");
            let rcpt = format!("RCPT TO:<{address}>\r\n");
            let steps = [
                ("220 ", "EHLO client.test\r\n"),
                ("250 ", mail.as_str()),
                ("250 ", rcpt.as_str()),
                ("250 ", "DATA\r\n"),
                ("354", ""),
            ];
            converse(cluster.smtp()?, &steps).await
        }
        _ => {
            let server = cluster.address("access-1", "web")?;
            let jmap = Jmap::connect(server, basic(&address, PASSWORD)).await?;
            let head = format!(
                "POST /jmap/upload/{} HTTP/1.1\r\nHost: {server}\r\nAuthorization: {}\r\n\
                 Content-Type: message/rfc822\r\nContent-Length: {size}\r\n\r\n",
                jmap.account, jmap.authorization
            );
            converse(server, &[("", head.as_str())]).await
        }
    }
}

/// Sends a part of the message, and never the rest.
async fn upload(mut stream: Stream, message: &[u8], speed: Speed) -> Result<()> {
    stream.write_all(&message[..UPLOADED]).await?;
    if speed == Speed::Slow {
        for piece in message[UPLOADED..2 * UPLOADED].chunks(PIECE) {
            sleep(PAUSE).await;
            stream.write_all(piece).await?;
        }
    }
    pending().await
}

/// One session of the remote server of this number.
async fn receive(
    stream: TcpStream,
    number: u8,
    mut speeds: watch::Receiver<Option<Speed>>,
    relayed: Arc<Mutex<Relayed>>,
) -> Result<()> {
    let mut stream = BufReader::new(stream);
    stream.write_all(b"220 slow.test\r\n").await?;
    loop {
        let mut line = String::new();
        stream.read_line(&mut line).await?;
        let reply = match line.trim_end() {
            "" => return Ok(()),
            "QUIT" => "221 bye\r\n",
            "DATA" => {
                stream.write_all(b"354 go on\r\n").await?;
                let message = read_data(&mut stream, &mut speeds).await?;
                match names(&message).filter(|(id, by_text)| id == by_text) {
                    Some((id, _)) => _ = lock(&relayed).arrived.insert((number, id)),
                    None => lock(&relayed).damaged += 1,
                }
                "250 ok\r\n"
            }
            command if command.starts_with("EHLO") => "250-slow.test\r\n250 8BITMIME\r\n",
            _ => "250 ok\r\n",
        };
        stream.write_all(reply.as_bytes()).await?;
    }
}

/// Reads a message in which no line starts with a dot.
async fn read_data(
    stream: &mut Stream,
    speeds: &mut watch::Receiver<Option<Speed>>,
) -> Result<Vec<u8>> {
    let (mut message, mut piece) = (Vec::<u8>::new(), vec![0_u8; PIECE]);
    while !message.ends_with(b"\r\n.\r\n") {
        let length = stream.read(&mut piece).await?;
        ensure!(length > 0, "the client closed the connection");
        message.extend_from_slice(&piece[..length]);
        let speed = *speeds.wait_for(|it| *it != Some(Speed::Stopped)).await?;
        if speed.is_some() {
            sleep(PAUSE).await;
        }
    }
    message.truncate(message.len() - b".\r\n".len());
    Ok(message)
}
