//! Loopback ports for servers that need the number before they start, or that restart on it.

use std::io::{ErrorKind, Result};
use std::net::{Ipv4Addr, SocketAddr};

use socket2::{Domain, Socket, Type};

/// A port of 127.0.0.1, reserved until this value is dropped.
///
/// The reservation is a socket that is bound but does not listen. Linux gives its port to no other
/// socket that binds port 0 or connects, in any process. A server that sets `SO_REUSEADDR` can
/// listen on the port. While none does, connections are refused.
#[derive(Debug)]
pub struct Port {
    address: SocketAddr,
    sockets: Vec<Socket>,
}

impl Port {
    /// Reserves a TCP port.
    pub fn reserve() -> Result<Self> {
        let socket = hold(Type::STREAM, (Ipv4Addr::LOCALHOST, 0).into())?;
        let address = socket.local_addr()?.as_socket();
        Ok(Self {
            address: address.ok_or(ErrorKind::AddrNotAvailable)?,
            sockets: vec![socket],
        })
    }

    /// Reserves the same number for TCP and UDP.
    pub fn reserve_with_udp() -> Result<Self> {
        loop {
            let mut port = Self::reserve()?;
            let socket = match hold(Type::DGRAM, port.address) {
                Err(error) if error.kind() == ErrorKind::AddrInUse => continue,
                socket => socket?,
            };
            // Connected to itself, it receives none of the server's datagrams.
            socket.connect(&port.address.into())?;
            port.sockets.push(socket);
            return Ok(port);
        }
    }

    /// The address with the port.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// The port number.
    pub fn number(&self) -> u16 {
        self.address.port()
    }

    /// A loopback address that only the holder of this port uses. All of its ports are free.
    pub fn private_host(&self) -> Ipv4Addr {
        let [high, low] = self.number().to_be_bytes();
        Ipv4Addr::new(127, high, low, 1)
    }
}

fn hold(kind: Type, address: SocketAddr) -> Result<Socket> {
    let socket = Socket::new(Domain::IPV4, kind, None)?;
    socket.bind(&address.into())?;
    // Set after the bind, which must fail if the port is in use.
    socket.set_reuse_address(true)?;
    Ok(socket)
}

#[cfg(test)]
mod tests {
    use std::net::{TcpListener, TcpStream, UdpSocket};

    use super::*;
    use crate::wait::seconds;

    #[test]
    fn a_reserved_port_refuses_connections_until_a_server_listens() -> Result<()> {
        let port = Port::reserve()?;
        let refused = TcpStream::connect(port.address()).map_err(|error| error.kind());
        assert_eq!(refused.err(), Some(ErrorKind::ConnectionRefused));
        let _server = TcpListener::bind(port.address())?;
        TcpStream::connect(port.address()).map(drop)
    }

    #[test]
    fn port_zero_never_becomes_a_reserved_port() -> Result<()> {
        let ports = (0..100).map(|_| Port::reserve());
        let ports = ports.collect::<Result<Vec<_>>>()?;
        for _ in 0..2000 {
            let other = TcpListener::bind("127.0.0.1:0")?.local_addr()?;
            assert!(ports.iter().all(|port| port.address() != other), "{other}");
        }
        Ok(())
    }

    #[test]
    fn datagrams_reach_the_server() -> Result<()> {
        let port = Port::reserve_with_udp()?;
        assert!(UdpSocket::bind(port.address()).is_err());
        let server = Socket::new(Domain::IPV4, Type::DGRAM, None)?;
        server.set_reuse_address(true)?;
        server.bind(&port.address().into())?;
        server.set_read_timeout(Some(seconds(10)))?;
        UdpSocket::bind("127.0.0.1:0")?.send_to(b"query", port.address())?;
        assert_eq!(UdpSocket::from(server).recv(&mut [0; 9])?, 5);
        Ok(())
    }
}
