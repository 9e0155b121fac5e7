//! A name server that answers late for some domains: a UDP relay in front of the harness's.

use std::net::SocketAddr;
use std::sync::Arc;

use anyhow::Result;
use postino_tests::dns::Dns;
use postino_tests::pause::Pause;
use tokio::net::UdpSocket;
use tokio::sync::watch;

/// Each domain as a query has it, with its pause.
type Pauses = Vec<(Vec<u8>, Pause)>;

/// Relays until the test's runtime ends.
pub(super) struct NameServer {
    pub(super) address: SocketAddr,
    pauses: watch::Sender<Pauses>,
    _dns: Dns,
}

impl NameServer {
    /// Serves `records`, as [`Dns::start`] does.
    pub(super) async fn start(records: &[String]) -> Result<Self> {
        let dns = Dns::start(&Vec::from_iter(records.iter().map(String::as_str))).await?;
        let socket = Arc::new(UdpSocket::bind("127.0.0.1:0").await?);
        let address = socket.local_addr()?;
        let (pauses, planted) = watch::channel(Pauses::new());
        tokio::spawn(serve(socket, dns.address(), planted));
        Ok(Self {
            address,
            pauses,
            _dns: dns,
        })
    }

    /// Delays the answers for a domain and its subdomains.
    pub(super) fn delay(&self, domain: &str, pause: Pause) {
        // RFC 1035 section 3.1.
        let mut name = Vec::new();
        for label in domain.split('.') {
            name.push(label.len() as u8);
            name.extend_from_slice(label.as_bytes());
        }
        self.pauses.send_modify(|all| all.push((name, pause)));
    }
}

async fn serve(socket: Arc<UdpSocket>, upstream: SocketAddr, pauses: watch::Receiver<Pauses>) {
    let mut buffer = [0; 4096];
    while let Ok((length, client)) = socket.recv_from(&mut buffer).await {
        let query = buffer[..length].to_vec();
        let pause = pause_for(&query, &pauses.borrow());
        let socket = Arc::clone(&socket);
        tokio::spawn(async move {
            if let Some(pause) = pause {
                pause.wait().await;
            }
            let answer = ask(upstream, &query).await?;
            socket.send_to(&answer, client).await?;
            anyhow::Ok(())
        });
    }
}

fn pause_for(query: &[u8], pauses: &Pauses) -> Option<Pause> {
    let is_asked = |name: &[u8]| {
        let mut parts = query.windows(name.len());
        parts.any(|part| part.eq_ignore_ascii_case(name))
    };
    let found = pauses.iter().find(|(name, _)| is_asked(name));
    found.map(|(_, pause)| pause.clone())
}

async fn ask(server: SocketAddr, query: &[u8]) -> Result<Vec<u8>> {
    let socket = UdpSocket::bind("127.0.0.1:0").await?;
    socket.send_to(query, server).await?;
    let mut answer = vec![0; 4096];
    let (length, _) = socket.recv_from(&mut answer).await?;
    answer.truncate(length);
    Ok(answer)
}
