//! A TCP proxy that can freeze: it then accepts connections and passes nothing, as the kernel of a stopped
//! process does.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use tokio::io::copy_bidirectional;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;

pub(crate) struct Proxy {
    pub(crate) endpoint: String,
    frozen: watch::Sender<bool>,
    connections: Arc<AtomicUsize>,
}

impl Proxy {
    /// A proxy in front of `server`.
    pub(crate) async fn start(server: &str) -> Self {
        Self::with_frozen_pod(server, |_| false).await
    }

    /// The same for a name of several pods. `is_frozen` picks by number the connections that reach a frozen one.
    pub(crate) async fn with_frozen_pod(server: &str, is_frozen: fn(usize) -> bool) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let proxy = Self {
            endpoint: format!("http://{}", listener.local_addr().expect("bound")),
            frozen: watch::Sender::new(false),
            connections: Arc::default(),
        };
        let server = server.trim_start_matches("http://").to_owned();
        let (frozen, connections) = (proxy.frozen.clone(), Arc::clone(&proxy.connections));
        tokio::spawn(async move {
            let mut held = Vec::new();
            while let Ok((client, _)) = listener.accept().await {
                match is_frozen(connections.fetch_add(1, Ordering::SeqCst)) {
                    true => held.push(client),
                    false => drop(tokio::spawn(relay(
                        client,
                        server.clone(),
                        frozen.subscribe(),
                    ))),
                }
            }
        });
        proxy
    }

    pub(crate) fn freeze(&self) {
        self.frozen.send_replace(true);
    }

    pub(crate) fn thaw(&self) {
        self.frozen.send_replace(false);
    }

    /// The connections that it has accepted.
    pub(crate) fn connections(&self) -> usize {
        self.connections.load(Ordering::SeqCst)
    }
}

async fn relay(mut client: TcpStream, server: String, mut frozen: watch::Receiver<bool>) {
    let mut server = TcpStream::connect(server)
        .await
        .expect("the server listens");
    let mut copy = std::pin::pin!(copy_bidirectional(&mut client, &mut server));
    while frozen.wait_for(|is| !is).await.is_ok() {
        tokio::select! {
            biased;
            _ = frozen.changed() => {}
            _ = &mut copy => return,
        }
    }
}
