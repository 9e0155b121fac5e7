//! Which keys sign a message, and their signatures.

use std::sync::Arc;

use postino_clock::now_ms;
use postino_dkim::Signable;
use postino_message::fields;
use postino_telemetry::metric::{Counter, Family, Labels};
use postino_telemetry::{Registry, Role};

use super::sender::author;
use super::{DomainKeys, Keyring, Sender};
use crate::ports::{CallError, Routing};

/// What became of a submitted message or DSN at one host.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Outcome {
    Signed,
    /// Its From domain has no key, or the sender may not use that domain.
    Unsigned,
    /// It was deferred.
    Failed,
}

/// Signs messages.
pub(crate) struct Signer {
    keyring: Keyring,
    routing: Arc<dyn Routing>,
    /// By [`Outcome`].
    outcomes: [Counter; 3],
}

impl Signer {
    pub(crate) fn new(keyring: Keyring, routing: Arc<dyn Routing>, registry: &Registry) -> Self {
        let family: Family<Labels<1>, Counter> = registry.register(
            Role::Queue,
            "dkim_signings",
            "Attempts to send a submitted message or DSN, by whether it was signed",
            Family::default(),
        );
        let counter = |outcome| family.get_or_create_owned(&[("outcome", outcome)]);
        Self {
            keyring,
            routing,
            outcomes: ["signed", "unsigned", "failed"].map(counter),
        }
    }

    pub(crate) fn count(&self, outcome: Outcome) {
        self.outcomes[outcome as usize].inc();
    }

    /// The keys for the domain of the From field, if the sender may use it: it is the account's own
    /// domain, or the address is an alias of the account. A mailing list signs with its own keys.
    pub(crate) async fn keys(
        &self,
        sender: &Sender,
        header: &[u8],
    ) -> Result<Option<Arc<DomainKeys>>, CallError> {
        let Some(from) = author(header) else {
            return Ok(None);
        };
        match sender {
            Sender::Unauthenticated => Ok(None),
            Sender::Application => self.keyring.of(from.domain().as_str()).await,
            Sender::List { signer } => self.keyring.of(signer).await,
            Sender::System => self.keyring.enclosing(from.domain()).await,
            Sender::Account { id, domain } => {
                let Some(keys) = self.keyring.of(from.domain().as_str()).await? else {
                    return Ok(None);
                };
                let allowed = domain.as_ref() == Some(from.domain())
                    || self.routing.may_send(*id, &from).await?;
                Ok(allowed.then_some(keys))
            }
        }
    }

    /// One `DKIM-Signature` field for each key. RSA takes milliseconds, so it runs off the async threads.
    pub(crate) async fn sign(
        keys: Arc<DomainKeys>,
        header: Vec<u8>,
        body_hash: Vec<u8>,
    ) -> Result<String, CallError> {
        let signing = postino_task::blocking(move || {
            let fields: Vec<_> = fields(&header)
                .map(|field| (field.name, field.raw))
                .collect();
            let message = Signable {
                fields: &fields,
                body_hash: &body_hash,
                domain: &keys.domain,
                time: now_ms() / 1000,
            };
            let each = keys.keys.iter();
            each.map(|(selector, key)| key.sign(selector, &message))
                .collect::<Result<String, _>>()
        });
        match signing.await {
            Ok(signed) => signed.map_err(|error| CallError::Refused(error.to_string())),
            Err(error) => Err(CallError::Unavailable(error.to_string())),
        }
    }
}
