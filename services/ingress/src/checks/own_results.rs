//! Removes `Authentication-Results` fields that claim to be ours (RFC 8601 section 5).
//!
//! No client is exempt: a relay in front passes such a field on, and a user could send one.

use bytes::Bytes;
use postino_message::{Field, fields};
use postino_types::Domain;

use super::authentication::{FIELD, authserv_id};
use super::{Check, Client, Edit, Mail, Outcome, Pending, Stages};

/// The check, with our authserv-id.
#[derive(Clone)]
pub(super) struct OwnResults(pub(super) Domain);

impl OwnResults {
    fn is_ours(&self, field: &Field<'_>) -> bool {
        let names_us = |value: &str| authserv_id(value).is_some_and(|id| id == self.0);
        // Some mail clients decode encoded words in every field.
        field.is(FIELD)
            && (names_us(&String::from_utf8_lossy(&field.unfolded())) || names_us(&field.decoded()))
    }
}

impl Check for OwnResults {
    fn open(&self, _client: &Client) -> Option<Box<dyn Stages>> {
        Some(Box::new(self.clone()))
    }
}

impl Stages for OwnResults {
    fn header<'a>(&'a mut self, _mail: &'a Mail, header: &'a Bytes) -> Pending<'a> {
        let ours = fields(header)
            .enumerate()
            .filter(|(_, field)| self.is_ours(field));
        Box::pin(std::future::ready(Outcome {
            edits: ours.map(|(number, _)| Edit::Remove(number)).collect(),
            ..Outcome::default()
        }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn our_id_is_recognized_in_every_spelling() {
        let check = OwnResults("mx.example.org".parse().expect("a domain"));
        let is_ours = |value: &str| {
            let header = format!("authentication-RESULTS :{value}\r\n");
            check.is_ours(&fields(header.as_bytes()).next().expect("a field"))
        };
        for value in [
            "mx.example.org",
            " MX.Example.ORG.; dmarc=pass",
            "\r\n\tmx.example.org\r\n ; none",
            " (a (nested\\) ; one)) ()mx.example.org(b) 1; none",
            " \"mx.exa\\mple.org\" 1; none",
            " \" mx.example.org\"; none",
            " mx.example.org/1234; none",
            " =?utf-8?q?mx=2Eexample.org?=; none",
            " ｍx.example.org; none",
        ] {
            assert!(is_ours(value), "{value:?}");
        }
        for value in [
            "",
            " mx.example.org.test; none",
            " a.mx.example.org; none",
            " (mx.example.org) other.test; spf=pass smtp.helo=mx.example.org",
            " (mx.example.org",
        ] {
            assert!(!is_ours(value), "{value:?}");
        }
    }
}
