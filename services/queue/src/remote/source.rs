//! Connections from the addresses of a source pool.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::io;
use std::net::{SocketAddr, UdpSocket};

use postino_types::{EnhancedStatus, QueueId, Reply};
use tokio::net::{TcpSocket, TcpStream};

use super::attempt::Target;
use crate::shaping::{Pool, Source};

/// Gives each target a source of its address family, and drops the targets without one: a message with a
/// pool never leaves from another address. Retries use the same source, which greylisting needs.
pub(super) fn assign(
    targets: Vec<Target>,
    pool: Option<&Pool>,
    id: QueueId,
) -> Result<Vec<Target>, Reply> {
    let Some(pool) = pool.filter(|_| !targets.is_empty()) else {
        return Ok(targets);
    };
    let mut hasher = DefaultHasher::new();
    id.hash(&mut hasher);
    let first = usize::try_from(hasher.finish() % pool.sources.len() as u64).unwrap_or(0);
    let (before, from) = pool.sources.split_at(first);
    let with_source = |target: Target| {
        let fits = |source: &&Source| {
            source.address.is_ipv4() == target.address.is_ipv4() && is_local(source)
        };
        let source = Some(from.iter().chain(before).find(fits)?.clone());
        Some(Target { source, ..target })
    };
    let targets: Vec<Target> = targets.into_iter().filter_map(with_source).collect();
    if targets.is_empty() {
        let name = &pool.name;
        let why = format!(
            "this host has no address of source pool {name} in the next hop's address family"
        );
        return Err(Reply::new(451, EnhancedStatus::temporary(4, 4), why));
    }
    Ok(targets)
}

/// Whether this host has the address now. Nothing is sent.
fn is_local(source: &Source) -> bool {
    UdpSocket::bind((source.address, 0)).is_ok()
}

pub(super) async fn connect(target: &Target) -> io::Result<TcpStream> {
    let Some(source) = &target.source else {
        return TcpStream::connect(target.address).await;
    };
    let socket = match target.address {
        SocketAddr::V4(_) => TcpSocket::new_v4()?,
        SocketAddr::V6(_) => TcpSocket::new_v6()?,
    };
    socket.bind(SocketAddr::new(source.address, 0))?;
    socket.connect(target.address).await
}
