//! The messages of a SCRAM exchange without channel binding (RFC 5802 section 7).

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

/// The client's first message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct ClientFirst {
    /// The GS2 header, which the final message repeats.
    header: String,
    /// The rest, with which the AuthMessage begins.
    bare: String,
    nonce: String,
    pub(super) authorization: Option<String>,
    pub(super) user: String,
}

impl ClientFirst {
    pub(super) fn parse(message: &str) -> Option<Self> {
        let (binding, rest) = message.split_once(',')?;
        let (authorization, bare) = rest.split_once(',')?;
        // "y": the client supports channel binding and saw no -PLUS mechanism, which is correct.
        if !matches!(binding, "n" | "y") {
            return None;
        }
        let authorization = match authorization {
            "" => None,
            given => Some(name(given.strip_prefix("a=")?)?),
        };
        // A mandatory extension ("m=") would come first, and is refused with that.
        let mut attributes = bare.split(',');
        let user = name(attributes.next()?.strip_prefix("n=")?)?;
        let nonce = attributes.next()?.strip_prefix("r=")?;
        (!nonce.is_empty() && nonce.bytes().all(|byte| byte.is_ascii_graphic())).then(|| Self {
            header: message[..message.len() - bare.len()].to_owned(),
            bare: bare.to_owned(),
            nonce: nonce.to_owned(),
            authorization,
            user,
        })
    }

    /// Answers it. `nonce` is the server's part.
    pub(super) fn answer(self, nonce: &str, salt: &[u8], iterations: u32) -> ServerFirst {
        let nonce = format!("{}{nonce}", self.nonce);
        ServerFirst {
            text: format!("r={nonce},s={},i={iterations}", STANDARD.encode(salt)),
            nonce,
            client: self,
        }
    }
}

/// The server's first message, with what it answers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct ServerFirst {
    pub(super) text: String,
    nonce: String,
    pub(super) client: ClientFirst,
}

impl ServerFirst {
    /// Reads the client's final message. Returns the AuthMessage and the client's proof of it.
    pub(super) fn client_final(&self, message: &str) -> Option<(String, [u8; 32])> {
        let (signed, proof) = message.rsplit_once(",p=")?;
        let proof = STANDARD.decode(proof).ok()?.try_into().ok()?;
        let mut attributes = signed.split(',');
        let header = STANDARD
            .decode(attributes.next()?.strip_prefix("c=")?)
            .ok()?;
        let nonce = attributes.next()?.strip_prefix("r=")?;
        (header == self.client.header.as_bytes() && nonce == self.nonce).then(|| {
            (
                format!("{},{},{signed}", self.client.bare, self.text),
                proof,
            )
        })
    }
}

/// The server's final message.
pub(super) fn server_final(signature: &[u8]) -> String {
    format!("v={}", STANDARD.encode(signature))
}

/// Unescapes a `saslname`.
fn name(escaped: &str) -> Option<String> {
    let mut parts = escaped.split('=');
    let mut name = parts.next()?.to_owned();
    for part in parts {
        let (escape, rest) = part.split_at_checked(2)?;
        name.push(match escape {
            "2C" => ',',
            "3D" => '=',
            _ => return None,
        });
        name.push_str(rest);
    }
    (!name.is_empty() && !name.contains('\0')).then_some(name)
}

#[cfg(test)]
mod tests {
    use std::num::NonZeroU32;

    use super::*;
    use crate::scram;

    const NONCE: &str = "rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0";
    const PROOF: &str = "dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=";
    const SALT: &str = "W22ZaJ0SNY7soEsUEjb6gQ==";

    fn server_first() -> ServerFirst {
        let first = ClientFirst::parse("n,,n=user,r=rOprNGfwEbeRWgbNEkqO").expect("valid");
        first.answer(&NONCE[20..], &STANDARD.decode(SALT).expect("base64"), 4096)
    }

    /// RFC 7677 section 3.
    #[test]
    fn the_exchange_of_the_rfc_verifies() {
        let first = server_first();
        assert_eq!(first.text, format!("r={NONCE},s={SALT},i=4096"));
        let last = first.client_final(&format!("c=biws,r={NONCE},p={PROOF}"));
        let (message, proof) = last.expect("valid");
        let salt = STANDARD.decode(SALT).expect("base64");
        let keys = |password| scram::keys(password, &salt, NonZeroU32::new(4096).expect("not 0"));
        assert!(scram::proves(&proof, &keys("pencil").stored_key, &message));
        assert!(!scram::proves(&proof, &keys("pen").stored_key, &message));
        assert!(!scram::proves(&proof, &[], &message));
        assert_eq!(
            server_final(&scram::signature(&keys("pencil").server_key, &message)),
            "v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4="
        );
    }

    #[test]
    fn names_are_unescaped() {
        let first = ClientFirst::parse("y,a=x=3D,n=a=2Cb=3Dc,r=1,e=more").expect("valid");
        assert_eq!(first.authorization.as_deref(), Some("x="));
        assert_eq!(first.user, "a,b=c");
    }

    #[test]
    fn malformed_messages_are_refused() {
        for bad in [
            "",
            "n,,",
            "n,,n=user",
            "n,,n=,r=1",
            "n,,n=user,r=",
            "n,,n=a=b,r=1",
            "n,,n=a=2é,r=1",
            "n,x,n=user,r=1",
            "n,,m=x,n=user,r=1",
            "p=tls-exporter,,n=user,r=1",
        ] {
            assert_eq!(ClientFirst::parse(bad), None, "{bad}");
        }
        for bad in [
            format!("c=biws,r={NONCE}"),
            format!("c=biws,r={NONCE},p=AAAA"),
            format!("c=biws,r={NONCE}x,p={PROOF}"),
            format!("c=eSws,r={NONCE},p={PROOF}"),
        ] {
            assert_eq!(server_first().client_final(&bad), None, "{bad}");
        }
    }
}
