//! An HTTP proxy in front of the S3 server. It records requests and injects faults.

use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use tokio::io::{self, AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::{Handle, Runtime};
use tokio::task::{JoinHandle, JoinSet};

use super::answer::Answer;
use super::{BUCKET, listing};
use crate::port::Port;

/// What happens to a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fault {
    /// The response is a 503. The server does not see the request.
    Unavailable,
    /// There is no response. The server does not see the request.
    Silent,
    /// The response stops in the middle of its body, and the connection stays open.
    SilentBody,
    /// The connection closes in the middle of the response's body.
    CutBody,
    /// The server carries the request out, and the connection closes without a response.
    LostResponse,
}

/// Which requests a fault hits.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Share {
    /// All.
    All,
    /// The next one, and then every nth.
    OneIn(usize),
    /// The next n.
    Next(usize),
}

/// A request that reached the proxy.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Request {
    /// `GET`, `PUT` and so on.
    pub method: String,
    /// The object's name in the bucket, percent-encoded. It is empty in a listing.
    pub key: String,
    /// The value of the Range header.
    pub range: Option<String>,
    /// The fault that hit it.
    pub fault: Option<Fault>,
    head: Head,
}

impl Request {
    /// The value of a header field.
    pub fn header(&self, name: &str) -> Option<&str> {
        self.head.field(name)
    }
}

type Policy = Box<dyn FnMut(&Request) -> Option<Answer> + Send>;

struct Rule {
    fault: Fault,
    share: Share,
    filter: Box<dyn Fn(&Request) -> bool + Send>,
    matched: usize,
}

impl Rule {
    fn apply(&mut self, request: &Request) -> Option<Fault> {
        if !(self.filter)(request) {
            return None;
        }
        let hits = match self.share {
            Share::All => true,
            Share::OneIn(n) => self.matched.is_multiple_of(n),
            Share::Next(n) => self.matched < n,
        };
        self.matched += 1;
        hits.then_some(self.fault)
    }
}

#[derive(Default)]
struct State {
    rule: Option<Rule>,
    policies: Vec<Policy>,
    latency: Duration,
    odd_keys: Vec<String>,
    requests: Vec<Request>,
}

type Shared = Arc<Mutex<State>>;

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// A running proxy. It has a thread of its own, so a test that blocks does not stall it.
pub struct Proxy {
    port: Port,
    server: SocketAddr,
    state: Shared,
    listening: Mutex<Option<JoinHandle<()>>>,
    handle: Handle,
    runtime: Option<Runtime>,
}

impl Proxy {
    pub(super) fn start(server: SocketAddr) -> Result<Self> {
        let mut runtime = tokio::runtime::Builder::new_multi_thread();
        let runtime = runtime.worker_threads(1).enable_all().build()?;
        let proxy = Self {
            port: Port::reserve()?,
            server,
            state: Shared::default(),
            listening: Mutex::default(),
            handle: runtime.handle().clone(),
            runtime: Some(runtime),
        };
        proxy.heal()?;
        Ok(proxy)
    }

    /// Where it listens.
    pub fn address(&self) -> SocketAddr {
        self.port.address()
    }

    /// Injects a fault from now on, in place of the previous one.
    pub fn inject(&self, fault: Fault, share: Share) {
        self.inject_where(fault, share, |_| true);
    }

    /// The same for the requests that pass a filter.
    pub fn inject_where(
        &self,
        fault: Fault,
        share: Share,
        filter: impl Fn(&Request) -> bool + Send + 'static,
    ) {
        lock(&self.state).rule = Some(Rule {
            fault,
            share,
            filter: Box::new(filter),
            matched: 0,
        });
    }

    /// Gives a provider's answer to some requests, beside the fault and the earlier policies. The first
    /// policy with an answer wins.
    pub fn answer(&self, policy: impl FnMut(&Request) -> Option<Answer> + Send + 'static) {
        lock(&self.state).policies.push(Box::new(policy));
    }

    /// Answers each DELETE with 403 `AccessDenied`.
    pub fn deny_deletes(&self) {
        self.answer(|request| (request.method == "DELETE").then_some(Answer::ACCESS_DENIED));
    }

    /// Answers each GET of a key that starts with `prefix` with 403 `InvalidObjectState`. Listings and
    /// HEAD requests succeed, as on Amazon S3.
    pub fn archive(&self, prefix: &str) {
        let prefix = prefix.to_owned();
        self.answer(move |request| {
            let is_read = request.method == "GET" && !request.key.is_empty();
            (is_read && request.key.starts_with(&prefix)).then_some(Answer::ARCHIVED)
        });
    }

    /// Delays each request, until [`Self::heal`].
    pub fn delay(&self, latency: Duration) {
        lock(&self.state).latency = latency;
    }

    /// Shows empty objects with these keys in listings, until [`Self::heal`].
    pub fn list_also(&self, keys: &[&str]) {
        lock(&self.state).odd_keys = keys.iter().map(|key| (*key).to_owned()).collect();
    }

    /// Closes all connections, and refuses new ones until [`Self::heal`].
    pub async fn refuse(&self) {
        let listening = lock(&self.listening).take();
        if let Some(task) = listening {
            task.abort();
            let _ = task.await;
        }
    }

    /// Ends all faults and policies for new requests.
    pub fn heal(&self) -> Result<()> {
        lock(&self.state).rule = None;
        lock(&self.state).policies.clear();
        self.delay(Duration::ZERO);
        self.list_also(&[]);
        let mut listening = lock(&self.listening);
        if listening.is_none() {
            let listener = std::net::TcpListener::bind(self.address())?;
            listener.set_nonblocking(true)?;
            let _entered = self.handle.enter();
            let listener = TcpListener::from_std(listener)?;
            let accepting = accept(listener, self.server, self.state.clone());
            *listening = Some(self.handle.spawn(accepting));
        }
        Ok(())
    }

    /// The requests since the last call of [`Self::take_requests`].
    pub fn requests(&self) -> Vec<Request> {
        lock(&self.state).requests.clone()
    }

    /// Returns those requests, and forgets them.
    pub fn take_requests(&self) -> Vec<Request> {
        std::mem::take(&mut lock(&self.state).requests)
    }
}

impl Drop for Proxy {
    fn drop(&mut self) {
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}

async fn accept(listener: TcpListener, server: SocketAddr, state: Shared) {
    let mut connections = JoinSet::new();
    loop {
        if let Ok((client, _)) = listener.accept().await {
            connections.spawn(serve(BufReader::new(client), server, state.clone()));
        }
        while connections.try_join_next().is_some() {}
    }
}

/// Serves one request. `Connection: close` makes the server end its response, and tell the client so.
async fn serve(mut client: BufReader<TcpStream>, server: SocketAddr, state: Shared) -> Result<()> {
    client.get_ref().set_nodelay(true)?;
    let head = Head::read(&mut client).await?;
    let (fault, answer) = record(&state, head.request().context("a request line")?);
    let (latency, odd_keys) = {
        let state = lock(&state);
        (state.latency, state.odd_keys.clone())
    };
    if !latency.is_zero() {
        tokio::time::sleep(latency).await;
    }
    let mut body = (&mut client).take(head.content_length());
    if answer.is_some() || fault == Some(Fault::Silent) {
        io::copy_buf(&mut body, &mut io::sink()).await?;
        return match answer {
            Some(answer) => Ok(client.write_all(answer.response().as_bytes()).await?),
            None => until_closed(client).await,
        };
    }
    let mut server = BufReader::with_capacity(1 << 16, TcpStream::connect(server).await?);
    server.get_ref().set_nodelay(true)?;
    let forwarded = format!("{}Connection: close\r\n\r\n", head.0);
    server.write_all(forwarded.as_bytes()).await?;
    io::copy_buf(&mut body, &mut server).await?;
    let response = Head::read(&mut server).await?;
    let target = head.0.split(' ').nth(1).unwrap_or_default();
    if !odd_keys.is_empty() && target.contains("list-type=2") {
        let mut page = String::new();
        server.read_to_string(&mut page).await?;
        let page = listing::with_keys(&page, target, &odd_keys)?;
        let response = format!("HTTP/1.1 200 OK\r\nConnection: close\r\n\r\n{page}");
        return Ok(client.write_all(response.as_bytes()).await?);
    }
    let length = match fault {
        Some(Fault::LostResponse) => return Ok(()),
        Some(_) => response.content_length() / 2,
        None => u64::MAX,
    };
    client.write_all((response.0 + "\r\n").as_bytes()).await?;
    io::copy_buf(&mut server.take(length), &mut client).await?;
    match fault {
        Some(Fault::SilentBody) => until_closed(client).await,
        _ => Ok(()),
    }
}

fn record(state: &Shared, mut request: Request) -> (Option<Fault>, Option<Answer>) {
    let mut state = lock(state);
    let fault = state.rule.as_mut().and_then(|rule| rule.apply(&request));
    request.fault = fault;
    let answer = match fault {
        Some(Fault::Unavailable) => Some(Answer::SLOW_DOWN),
        Some(Fault::Silent) => None,
        _ => state.policies.iter_mut().find_map(|it| it(&request)),
    };
    state.requests.push(request);
    (fault, answer)
}

async fn until_closed(mut client: BufReader<TcpStream>) -> Result<()> {
    io::copy_buf(&mut client, &mut io::sink()).await?;
    Ok(())
}

/// The first line and the header fields of a request or response, without the empty line.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Head(String);

impl Head {
    async fn read(stream: &mut BufReader<TcpStream>) -> Result<Self> {
        let mut text = String::new();
        while !text.ends_with("\r\n\r\n") {
            ensure!(stream.read_line(&mut text).await? > 0, "closed");
        }
        text.truncate(text.len() - 2);
        Ok(Self(text))
    }

    fn field(&self, name: &str) -> Option<&str> {
        let mut fields = self.0.lines().filter_map(|line| line.split_once(':'));
        let (_, value) = fields.find(|(own, _)| own.eq_ignore_ascii_case(name))?;
        Some(value.trim())
    }

    fn content_length(&self) -> u64 {
        let length = self.field("content-length");
        length.and_then(|it| it.parse().ok()).unwrap_or(0)
    }

    fn request(&self) -> Option<Request> {
        let mut words = self.0.split(' ');
        let (method, path) = (words.next()?, words.next()?.split('?').next()?);
        let is_virtual_hosted = self.field("host")?.starts_with(&format!("{BUCKET}."));
        let skipped = if is_virtual_hosted { 1 } else { 2 };
        let key = path.splitn(skipped + 1, '/').nth(skipped);
        Some(Request {
            method: method.to_owned(),
            key: key.unwrap_or_default().to_owned(),
            range: self.field("range").map(str::to_owned),
            fault: None,
            head: self.clone(),
        })
    }
}
