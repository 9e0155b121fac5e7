//! Servers on loopback that stand between a client and the bucket.

use std::net::SocketAddr;
use std::path::Path;
use std::sync::{Arc, Mutex};

use anyhow::{Result, ensure};
use rustls::ServerConfig;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, copy_bidirectional};
use tokio::net::{TcpListener, TcpStream};
use tokio_rustls::TlsAcceptor;

/// One line or request head per connection.
type Log = Arc<Mutex<Vec<String>>>;

/// It runs until the test's runtime ends.
pub(super) struct Server {
    pub(super) address: SocketAddr,
    log: Log,
}

impl Server {
    async fn start<F: Future<Output = Result<()>> + Send + 'static>(
        serve: impl Fn(TcpStream, Log) -> F + Send + 'static,
    ) -> Result<Self> {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let (address, log) = (listener.local_addr()?, Log::default());
        let shared = log.clone();
        tokio::spawn(async move {
            while let Ok((client, _)) = listener.accept().await {
                tokio::spawn(serve(client, shared.clone()));
            }
        });
        Ok(Self { address, log })
    }

    /// An egress proxy that connects every tunnel to `target`, whatever its host is.
    pub(super) async fn tunnel(target: SocketAddr) -> Result<Self> {
        Self::tunnel_by(move |_| target).await
    }

    /// The same, with a target for each request head.
    pub(super) async fn tunnel_by(
        route: impl Fn(&str) -> SocketAddr + Copy + Send + 'static,
    ) -> Result<Self> {
        Self::start(move |mut client, log| async move {
            let head = read_head(&mut client, &log).await?;
            let target = route(&head);
            client.write_all(b"HTTP/1.1 200 OK\r\n\r\n").await?;
            copy_bidirectional(&mut client, &mut TcpStream::connect(target).await?).await?;
            Ok(())
        })
        .await
    }

    /// TLS in front of `target`, with `certificate.pem` and `key.pem` in the directory.
    pub(super) async fn tls(directory: &Path, target: SocketAddr) -> Result<Self> {
        let certificate = CertificateDer::from_pem_file(directory.join("certificate.pem"))?;
        let key = PrivateKeyDer::from_pem_file(directory.join("key.pem"))?;
        let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
        let config = ServerConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()?
            .with_no_client_auth()
            .with_single_cert(vec![certificate], key)?;
        let acceptor = TlsAcceptor::from(Arc::new(config));
        Self::start(move |client, log| {
            log.lock().expect("no panic").push("TLS".to_owned());
            let accepted = acceptor.accept(client);
            async move {
                let mut client = accepted.await?;
                copy_bidirectional(&mut client, &mut TcpStream::connect(target).await?).await?;
                Ok(())
            }
        })
        .await
    }

    /// Gives each request this status and body.
    pub(super) async fn answering(status: u16, body: &str) -> Result<Self> {
        let response = format!("HTTP/1.1 {status} Mock\r\nConnection: close\r\n\r\n{body}");
        Self::start(move |mut client, log| {
            let response = response.clone();
            async move {
                read_head(&mut client, &log).await?;
                Ok(client.write_all(response.as_bytes()).await?)
            }
        })
        .await
    }

    pub(super) fn url(&self) -> String {
        format!("http://{}", self.address)
    }

    pub(super) fn take_log(&self) -> Vec<String> {
        std::mem::take(&mut self.log.lock().expect("no panic"))
    }
}

async fn read_head(client: &mut TcpStream, log: &Log) -> Result<String> {
    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") {
        head.push(client.read_u8().await?.into());
        ensure!(head.len() < 8192, "the head is too long");
    }
    log.lock().expect("no panic").push(head.clone());
    Ok(head)
}
