//! The Sender Policy Framework (RFC 7208).
//!
//! The syntax of `exp=` is checked, but the explanation is never fetched (section 6.2).

mod evaluation;
mod macros;
mod record;

use std::net::IpAddr;

use self::evaluation::Evaluation;
pub use self::record::{is_record, is_valid};
use crate::Dns;

/// The result of a check (RFC 7208 section 2.6).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[expect(missing_docs, reason = "the results of RFC 7208 section 2.6")]
pub enum Verdict {
    None,
    Neutral,
    Pass,
    Fail,
    SoftFail,
    TempError,
    PermError,
}

/// The SMTP client and the identity that it claims. Domains are in A-labels.
#[derive(Debug, Clone, Copy)]
pub struct Identity<'a> {
    /// The client's address.
    pub ip: IpAddr,
    /// The argument of HELO or EHLO.
    pub helo: &'a str,
    /// The local part of MAIL FROM, without quotes. Empty for the null sender.
    pub local: &'a str,
    /// The domain of MAIL FROM, or the HELO name for the null sender.
    pub domain: &'a str,
}

/// Checks whether the client may send for the domain: `check_host()` of RFC 7208 section 4.
pub async fn check(dns: &dyn Dns, identity: Identity<'_>) -> Verdict {
    let domain = identity.domain.strip_suffix('.').unwrap_or(identity.domain);
    // RFC 7208 section 4.3.
    if domain.starts_with('[') || !domain.contains('.') {
        return Verdict::None;
    }
    let identity = Identity {
        // RFC 7208 section 5: an IPv4-mapped address counts as IPv4.
        ip: identity.ip.to_canonical(),
        helo: identity.helo,
        local: match identity.local {
            "" => "postmaster",
            local => local,
        },
        domain,
    };
    Evaluation::new(dns, identity).run().await
}
