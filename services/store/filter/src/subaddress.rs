//! The envelope recipient and its detail, as scripts see them (RFC 5233).

use std::collections::HashMap;

use postino_client::{CallError, StoreClient};
use postino_proto::mail::v1::{Envelope, Recipient};
use postino_types::EmailAddress;

use super::evaluate::Job;

/// The form with a `+tag` of each address in RCPT whose tag follows another delimiter. Keys are in lower case.
#[derive(Default)]
pub(super) struct PlusForms(HashMap<String, String>);

impl PlusForms {
    pub(super) async fn read(
        store: &StoreClient,
        envelope: &Envelope,
        jobs: &[Job],
    ) -> Result<Self, CallError> {
        let mut forms = HashMap::new();
        for job in jobs {
            if let Some(recipient) = envelope.recipient(job.recipient)
                && let Ok(address) = recipient.original.parse::<EmailAddress>()
                && let Some(form) = store.plus_form(&address).await?
            {
                forms.insert(recipient.original.to_ascii_lowercase(), form.to_string());
            }
        }
        Ok(Self(forms))
    }

    pub(super) fn get(&self, address: &str) -> Option<&str> {
        self.0
            .get(&address.to_ascii_lowercase())
            .map(String::as_str)
    }

    /// The address in RCPT, unless an alias led to an address with a tag. The tag is there to be filtered on.
    pub(super) fn envelope_to<'a>(&self, recipient: &'a Recipient) -> &'a str {
        let target = recipient.address.parse::<EmailAddress>();
        let has_tag = target.is_ok_and(|target| target.without_tag().is_some());
        let form = self.get(&recipient.original);
        match has_tag && !form.is_some_and(|it| it.eq_ignore_ascii_case(&recipient.address)) {
            true => &recipient.address,
            false => &recipient.original,
        }
    }
}
