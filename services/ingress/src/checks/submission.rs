//! Completes a submitted message: removes `Bcc` (RFC 5322 section 3.6.3) and adds a missing `From`.

use bytes::Bytes;
use postino_message::{fields, first_field};
use postino_types::{Domain, ReversePath};

use super::{Check, Client, Edit, Mail, NewField, Outcome, Pending, Stages};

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
        if first_field(header, "From").is_none() {
            let from = NewField::new("From", self.author(mail));
            edits.extend(from.map(|from| Edit::Insert(0, from)));
        }
        Box::pin(std::future::ready(Outcome {
            edits,
            ..Outcome::default()
        }))
    }
}
