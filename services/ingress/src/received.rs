//! The trace field that every letter gets (RFC 5321 section 4.4).

use std::net::{IpAddr, SocketAddr};

use postino_message::{DateTime, format_date};
use postino_net::TlsInfo;
use postino_smtp::server::Hello;
use postino_types::{Domain, QueueId};

/// What is known of the client of a letter.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Client<'a> {
    pub(crate) address: SocketAddr,
    pub(crate) hello: &'a Hello,
    pub(crate) tls: Option<&'a TlsInfo>,
    pub(crate) login: Login,
    pub(crate) lmtp: bool,
    pub(crate) smtputf8: bool,
}

/// Whether the client had logged in.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Login {
    None,
    User,
    /// A user whose address and hello name are left out.
    HiddenUser,
}

impl Client<'_> {
    /// How it spoke (RFC 3848).
    pub(crate) fn protocol(&self) -> &'static str {
        // RFC 6531 section 4.3.
        match self.ascii_protocol() {
            protocol if !self.smtputf8 => protocol,
            "LMTP" => "UTF8LMTP",
            "LMTPS" => "UTF8LMTPS",
            "ESMTPS" => "UTF8SMTPS",
            "ESMTPA" => "UTF8SMTPA",
            "ESMTPSA" => "UTF8SMTPSA",
            _ => "UTF8SMTP",
        }
    }

    fn ascii_protocol(&self) -> &'static str {
        match (self.hello, self.tls.is_some(), self.login) {
            (_, false, _) if self.lmtp => "LMTP",
            (_, true, _) if self.lmtp => "LMTPS",
            (Hello::Helo(_), ..) => "SMTP",
            (_, false, Login::None) => "ESMTP",
            (_, true, Login::None) => "ESMTPS",
            (_, false, Login::User | Login::HiddenUser) => "ESMTPA",
            (_, true, Login::User | Login::HiddenUser) => "ESMTPSA",
        }
    }
}

/// The field with its line end. `only_recipient` is named if there is just one: others must not
/// learn of each other (RFC 5321 section 7.2).
pub(crate) fn received_field(
    client: &Client<'_>,
    hostname: &Domain,
    id: QueueId,
    only_recipient: Option<&str>,
    unix_seconds: i64,
) -> String {
    let literal = match client.address.ip().to_canonical() {
        IpAddr::V4(v4) => format!("[{v4}]"),
        // RFC 5321 section 4.1.3.
        IpAddr::V6(v6) => format!("[IPv6:{v6}]"),
    };
    let tls = match client.tls {
        Some(tls) => format!(" ({} {})", tls.version, tls.cipher),
        None => String::new(),
    };
    let recipient = match only_recipient {
        Some(recipient) => format!("\r\n\tfor <{recipient}>"),
        None => String::new(),
    };
    let date = format_date(DateTime {
        seconds: unix_seconds,
        offset_minutes: 0,
    });
    let from = match client.login {
        Login::HiddenUser => String::new(),
        _ => format!("from {} ({literal})\r\n\t", client.hello.name().as_str()),
    };
    format!(
        "Received: {from}by {hostname} with {}{tls}\r\n\tid {id}{recipient};\r\n\t{date}\r\n",
        client.protocol(),
    )
}

#[cfg(test)]
mod tests {
    use postino_classifier::Features;
    use postino_smtp::ClientName;
    use postino_types::ShardId;

    use super::*;

    #[test]
    fn the_field_says_who_where_how_and_when() {
        let hello = Hello::Ehlo(ClientName::new("client.example.com").expect("valid"));
        let tls = TlsInfo {
            version: "TLSv1.3",
            cipher: "TLS_AES_256_GCM_SHA384".into(),
            server_name: None,
        };
        let mut client = Client {
            address: "192.0.2.1:4000".parse().expect("valid"),
            hello: &hello,
            tls: Some(&tls),
            login: Login::User,
            lmtp: false,
            smtputf8: false,
        };
        let hostname = "mx.example.org".parse().expect("valid");
        let id = QueueId::mint(ShardId::new(1), 0, 0).expect("fits");
        assert_eq!(
            received_field(&client, &hostname, id, Some("bob@example.org"), 0),
            "Received: from client.example.com ([192.0.2.1])\r\n\
             \tby mx.example.org with ESMTPSA (TLSv1.3 TLS_AES_256_GCM_SHA384)\r\n\
             \tid 000100000000000000000000\r\n\
             \tfor <bob@example.org>;\r\n\
             \tThu, 01 Jan 1970 00:00:00 +0000\r\n"
        );
        // The filter classifies a message without this field, and learns from copies that have it.
        let features = |top: &str| {
            Features::of_message(format!("{top}Subject: hello\r\n\r\nHello").as_bytes())
        };
        for only in [None, Some("bob@example.org")] {
            assert_eq!(
                features(&received_field(&client, &hostname, id, only, 0)),
                features("")
            );
        }
        client.tls = None;
        client.address = "[2001:db8::1]:25".parse().expect("valid");
        let helo = Hello::Helo(ClientName::new("x").expect("valid"));
        client.hello = &helo;
        assert_eq!(
            received_field(&client, &hostname, id, None, 0),
            "Received: from x ([IPv6:2001:db8::1])\r\n\
             \tby mx.example.org with SMTP\r\n\
             \tid 000100000000000000000000;\r\n\
             \tThu, 01 Jan 1970 00:00:00 +0000\r\n"
        );
    }
}
