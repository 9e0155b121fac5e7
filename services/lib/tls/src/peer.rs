//! Who is at the other end of a connection.

use std::net::SocketAddr;
use std::sync::Arc;

use data_encoding::HEXUPPER;
use rustls_pki_types::CertificateDer;
use webpki::EndEntityCert;

use crate::Parties;

/// The client of a connection under TLS; in the extensions of each request that comes over it.
#[derive(Debug, Clone)]
pub struct Peer {
    /// Whom its certificate names.
    pub parties: Parties,
    /// The serial number of its certificate, in hexadecimal: tells apart those that name the same.
    pub serial: Arc<str>,
    /// Where it connected from, if the system could still say so.
    pub address: Option<SocketAddr>,
}

impl Peer {
    /// What a certificate says of its holder in a trust domain. Says nothing about whether the
    /// certificate is valid.
    pub(crate) fn of_certificate(
        certificate: &CertificateDer<'_>,
        trust_domain: &str,
        address: Option<SocketAddr>,
    ) -> Result<Self, webpki::Error> {
        let read = EndEntityCert::try_from(certificate)?;
        Ok(Self {
            parties: Parties::of_certificate(certificate, trust_domain)?,
            serial: hexadecimal(read.serial()).into(),
            address,
        })
    }
}

/// A serial number as `openssl x509 -serial` prints it.
fn hexadecimal(number: &[u8]) -> String {
    // A zero in front only says that the number is not negative (X.690 section 8.3).
    let number = match number {
        [0, rest @ ..] if !rest.is_empty() => rest,
        number => number,
    };
    HEXUPPER.encode(number)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Authority, Party, Subject, Validity};

    #[test]
    fn two_certificates_of_one_party_differ_in_their_serial_numbers() {
        let authority = Authority::generate().expect("made");
        let admin = Parties::of(&[Party::Admin]);
        let subject = Subject::of(admin, "postino.internal");
        let peer = || {
            let issued = authority.issue(&subject, Validity::days(1)).expect("made");
            let peer = Peer::of_certificate(issued.der(), "postino.internal", None);
            peer.expect("a certificate")
        };
        let (first, second) = (peer(), peer());
        assert_eq!((first.parties, second.parties), (admin, admin));
        assert_ne!(first.serial, second.serial);
        assert_eq!(hexadecimal(&[0, 0xab, 1]), "AB01");
        assert_eq!(hexadecimal(&[0]), "00");
    }
}
