//! The default name server of every Postino process that a test starts. No name exists there.

use std::io::Result;
use std::net::{SocketAddr, UdpSocket};
use std::process::Command;
use std::sync::LazyLock;

use socket2::{Domain, Socket, Type};

use crate::port::Port;

/// The variable of `routing.dns`. `--dns` and `--set` override it.
pub(crate) const VARIABLE: &str = "POSTINO__ROUTING__DNS";
/// The length of a message's header (RFC 1035 section 4.1.1).
const HEADER: usize = 12;

/// Runs until the test's process ends.
static SERVER: LazyLock<SocketAddr> = LazyLock::new(|| start().expect("loopback has a free port"));

/// Makes this the name server of `command` and its children, unless `command` sets or removes
/// [`VARIABLE`].
pub(crate) fn give_to(command: &mut Command) {
    if command.get_envs().all(|(name, _)| name != VARIABLE) {
        command.env(VARIABLE, SERVER.to_string());
    }
}

fn start() -> Result<SocketAddr> {
    let port = Port::reserve_with_udp()?;
    let address = port.address();
    let socket = Socket::new(Domain::IPV4, Type::DGRAM, None)?;
    socket.set_reuse_address(true)?;
    socket.bind(&address.into())?;
    let socket = UdpSocket::from(socket);
    std::thread::spawn(move || {
        let _reserved = port;
        let mut query = [0; 512];
        loop {
            if let Ok((length, client)) = socket.recv_from(&mut query)
                && let Some(reply) = no_such_name(&query[..length])
            {
                // The client may have ended.
                let _ = socket.send_to(&reply, client);
            }
        }
    });
    Ok(address)
}

/// The NXDOMAIN reply to a query with one question; `None` if the query is truncated.
fn no_such_name(query: &[u8]) -> Option<Vec<u8>> {
    let mut end = HEADER;
    while let length @ 1.. = *query.get(end)? {
        end += 1 + usize::from(length);
    }
    // The root label, the type and the class.
    let mut reply = query.get(..end + 5)?.to_vec();
    // QR, AA and RD; RA and RCODE 3; one question and no records.
    reply[2..HEADER].copy_from_slice(&[0x85, 0x83, 0, 1, 0, 0, 0, 0, 0, 0]);
    Some(reply)
}
