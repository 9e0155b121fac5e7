//! Completes a submitted message: removes `Bcc` (RFC 5322 section 3.6.3) and adds a missing `From`.
//! A `From` without a domain gets the same address.

use bytes::Bytes;
use postino_message::{AddressItem, addresses, fields};
use postino_types::{Domain, ReversePath};

use super::{Check, Client, Edit, Mail, NewField, Outcome, Pending, Stages};

/// Characters kept of a display name, so that the field fits into one line.
const MAX_NAME: usize = 150;

/// The check, with the name of this server.
#[derive(Clone)]
pub(super) struct Submission(pub(super) Domain);

impl Submission {
    fn author(&self, mail: &Mail) -> String {
        match (&mail.reverse_path, &mail.client.user) {
            (ReversePath::Address(sender), _) => sender.to_string(),
            (ReversePath::Null, Some((_, user))) => user.clone(),
            (ReversePath::Null, None) => format!("MAILER-DAEMON@{}", self.0),
        }
    }
}

impl Check for Submission {
    fn open(&self, client: &Client) -> Option<Box<dyn Stages>> {
        client
            .port
            .is_submission()
            .then(|| Box::new(self.clone()) as Box<dyn Stages>)
    }
}

impl Stages for Submission {
    fn header<'a>(&'a mut self, mail: &'a Mail, header: &'a Bytes) -> Pending<'a> {
        let hidden = fields(header)
            .enumerate()
            .filter(|(_, field)| field.is("Bcc") || field.is("Resent-Bcc"));
        let mut edits: Vec<Edit> = hidden.map(|(number, _)| Edit::Remove(number)).collect();
        let authors = || {
            fields(header)
                .enumerate()
                .filter(|(_, field)| field.is("From"))
        };
        if !authors().any(|(_, field)| names_domain(&field.unfolded())) {
            let author = self.author(mail);
            let (at, value) = match authors().next() {
                Some((at, field)) => (at, with_name(&field.unfolded(), &author)),
                None => (0, author),
            };
            edits.extend(authors().map(|(number, _)| Edit::Remove(number)));
            edits.extend(NewField::new("From", value).map(|from| Edit::Insert(at, from)));
        }
        Box::pin(std::future::ready(Outcome {
            edits,
            ..Outcome::default()
        }))
    }
}

fn names_domain(value: &[u8]) -> bool {
    let has_domain =
        |item: &AddressItem| matches!(item, AddressItem::Mailbox(one) if one.domain.is_some());
    addresses(value).iter().any(has_domain)
}

/// A mailbox with `text` as its display name (RFC 5322 section 3.4).
fn with_name(text: &[u8], address: &str) -> String {
    let text = String::from_utf8_lossy(text).replace('\t', " ");
    let safe = text
        .chars()
        .filter(|c| !c.is_control() && !matches!(c, '"' | '\\'));
    let name: String = safe.take(MAX_NAME).collect();
    let is_plain = |c: char| !"()<>[]:;@,.".contains(c);
    match name.trim() {
        "" => address.to_owned(),
        // Quotes would keep an encoded word from being decoded (RFC 2047 section 5).
        name if name.chars().all(is_plain) => format!("{name} <{address}>"),
        name => format!("\"{name}\" <{address}>"),
    }
}
