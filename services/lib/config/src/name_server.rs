//! The address of a name server, whose port is optional.

use std::net::SocketAddr;

use serde::{Deserialize as _, Deserializer, de};

/// RFC 1035 section 4.2.
const PORT: u16 = 53;

/// A text that is not a name server's address.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0:?} is not an IP address with an optional port, such as 192.0.2.53 or [::1]:5353")]
pub struct NameServerError(String);

/// Parses `ADDRESS` or `ADDRESS:PORT`. An IPv6 address needs brackets only before a port.
pub fn parse(text: &str) -> Result<SocketAddr, NameServerError> {
    text.parse::<SocketAddr>()
        .or_else(|_| format!("{text}:{PORT}").parse())
        .or_else(|_| format!("[{text}]:{PORT}").parse())
        .map_err(|_| NameServerError(text.to_owned()))
}

/// The same for an optional setting, with serde's `deserialize_with`.
pub fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Option<SocketAddr>, D::Error> {
    let text = Option::<String>::deserialize(from)?;
    let address = text.as_deref().map(parse).transpose();
    address.map_err(de::Error::custom)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_servers_port_is_optional() {
        for (text, address) in [
            ("192.0.2.53", "192.0.2.53:53"),
            ("192.0.2.53:5353", "192.0.2.53:5353"),
            ("2001:db8::1:53", "[2001:db8::1:53]:53"),
            ("[2001:db8::1]", "[2001:db8::1]:53"),
            ("[2001:db8::1]:5353", "[2001:db8::1]:5353"),
            ("fe80::1%2", "[fe80::1%2]:53"),
        ] {
            assert_eq!(parse(text).expect(text).to_string(), address);
        }
        for bad in ["", "dns.test", "192.0.2.53:", "[::1]:65536", "[::1"] {
            assert!(parse(bad).is_err(), "{bad:?}");
        }
    }
}
