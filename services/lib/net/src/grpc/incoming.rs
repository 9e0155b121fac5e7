//! Connections under TLS. Handshakes run beside each other: slow clients hold up nobody, however many.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use futures::{Stream, stream};
use postino_tls::{Accepted, MutualTls, MutualTlsError};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;

use crate::places::Places;

/// After a failed accept, such as for lack of file descriptors.
const PAUSE: Duration = Duration::from_millis(50);

/// The connections of a port whose handshakes have succeeded, as they do.
pub(super) fn accepted(
    listener: TcpListener,
    tls: MutualTls,
) -> impl Stream<Item = io::Result<Accepted>> {
    let incoming = Incoming {
        places: Places::new(tls.handshakes()),
        listener,
        tls,
        handshakes: JoinSet::new(),
    };
    stream::unfold(incoming, async |mut incoming| {
        let accepted = incoming.next().await;
        Some((Ok(accepted), incoming))
    })
}

/// What comes of a connection: it, or from where it was and why it is none; `None` if it gave way to a
/// newer one.
type Shaken = Option<Result<Accepted, (SocketAddr, MutualTlsError)>>;

struct Incoming {
    listener: TcpListener,
    tls: MutualTls,
    /// Of handshakes.
    places: Places,
    /// Under way; aborted with the listener.
    handshakes: JoinSet<Shaken>,
}

impl Incoming {
    async fn next(&mut self) -> Accepted {
        loop {
            tokio::select! {
                // So that those that have ended do not pile up, however many come.
                biased;
                Some(ended) = self.handshakes.join_next() => match ended {
                    Ok(Some(Ok(accepted))) => return accepted,
                    Ok(Some(Err((peer, error)))) => {
                        tracing::info!(%peer, %error, "gRPC client rejected");
                    }
                    Ok(None) => {}
                    Err(error) => tracing::error!(%error, "a gRPC TLS handshake failed"),
                },
                connection = self.listener.accept() => match connection {
                    Ok((stream, peer)) => self.begin(stream, peer),
                    Err(error) => {
                        tracing::warn!(%error, "a connection was not accepted");
                        tokio::time::sleep(PAUSE).await;
                    }
                },
            }
        }
    }

    fn begin(&mut self, stream: TcpStream, peer: SocketAddr) {
        let (tls, place) = (self.tls.clone(), self.places.take(peer.ip()));
        self.handshakes.spawn(async move {
            let shaken = async {
                stream.set_nodelay(true)?;
                tls.accept(stream).await
            };
            let shaken = place.hold(shaken).await?;
            Some(shaken.map_err(|error| (peer, error)))
        });
    }
}
