//! Changes to the envelope at the end of data: those of milters, and the end of forwarding for a loop,
//! for junk, and for an author whom the forwarding account has blocked.

use std::collections::HashMap;
use std::time::Duration;

use postino_milter::EnvelopeChange;
use postino_proto::mail::v1::Recipient as Target;
use postino_proto::routing::v1::ResolveRequest;
use postino_proto::split;
use postino_smtp::{Notify, RecipientOptions};
use postino_types::{EnhancedStatus, Reply};

use super::mail::Transaction;
use super::private::APPLICATION;
use super::rcpt::verdict;
use super::{Session, unavailable};

/// After this time without an answer about block lists, the message is forwarded.
const BLOCK_TIMEOUT: Duration = Duration::from_secs(10);

/// A recipient that was accepted at `RCPT`, and is refused at the end of data.
pub(super) struct Refused {
    pub(super) target: Target,
    pub(super) reply: Reply,
}

impl Refused {
    pub(super) fn is_removed_by(&self, changes: &[EnvelopeChange]) -> bool {
        changes.iter().any(|change| {
            matches!(change, EnvelopeChange::RemoveRecipient(it) if it.eq_ignore_ascii_case(&self.target.original))
        })
    }
}

impl Session {
    /// Changes the envelope. It has no targets afterwards if milters have removed every recipient.
    pub(super) async fn readdress(
        &self,
        transaction: &mut Transaction,
        changes: &[EnvelopeChange],
        author: &str,
    ) -> Result<(), Reply> {
        let (mut kept, mut added) = (transaction.accepted.clone(), Vec::<String>::new());
        for change in changes {
            match change {
                EnvelopeChange::AddRecipient(address) => added.push(address.clone()),
                EnvelopeChange::RemoveRecipient(address) => {
                    kept.retain(|it| !it.eq_ignore_ascii_case(address));
                    added.retain(|it| !it.eq_ignore_ascii_case(address));
                }
                EnvelopeChange::Sender(sender) => transaction.reverse_path = sender.clone(),
                _ => {}
            }
        }
        let forwarded = std::mem::take(&mut transaction.forwarded);
        if kept.len() < transaction.accepted.len() || self.is_blocked(&forwarded, author).await {
            // Several recipients may share a target, so all that remain are resolved again.
            let resolved = self.resolve_again(transaction, kept, author).await;
            // The directory has changed since RCPT. At the next attempt the client learns how.
            if !resolved.is_ok_and(|refused| refused.is_empty()) {
                return Err(unavailable());
            }
        }
        let mut refusal = None;
        for recipient in added {
            // The operator's milter may add any address.
            let request = request(recipient, APPLICATION, author);
            let given = RecipientOptions::default();
            match self.add_recipient(transaction, request, &given).await {
                Ok(()) => {}
                Err(reply) if reply.code() < 500 => return Err(reply),
                Err(reply) => {
                    tracing::warn!(%reply, "a recipient that a milter has added is refused");
                    refusal = Some(reply);
                }
            }
        }
        refusal
            .filter(|_| transaction.targets.is_empty())
            .map_or(Ok(()), Err)
    }

    /// Resolves the recipients with what the header has shown. Returns those that are refused while others are not.
    pub(super) async fn resolve_with_header(
        &self,
        transaction: &mut Transaction,
        author: &str,
    ) -> Result<Vec<Refused>, Reply> {
        let recipients = transaction.accepted.clone();
        let mut refused = self.resolve_again(transaction, recipients, author).await?;
        // Routing has now applied the block lists too.
        transaction.forwarded.clear();
        let has_looped = |target: &Target| target.split.is_some_and(|leg| leg.looped);
        if transaction.targets.iter().all(has_looped) {
            let looped = || Reply::new(554, EnhancedStatus::permanent(4, 6), split::LOOP);
            return Err(refused.pop().map_or_else(looped, |it| it.reply));
        }
        Ok(refused)
    }

    /// Replaces the transaction's recipients, and keeps their DSN options. Returns those that are now refused
    /// permanently.
    async fn resolve_again(
        &self,
        transaction: &mut Transaction,
        recipients: Vec<String>,
        author: &str,
    ) -> Result<Vec<Refused>, Reply> {
        let options = options_of(&transaction.targets);
        let mut refused = Vec::new();
        transaction.clear_recipients();
        for recipient in recipients {
            let given = options.get(&recipient).cloned().unwrap_or_default();
            let request = request(recipient.clone(), self.relaying_account(), author);
            match self.add_recipient(transaction, request, &given).await {
                Ok(()) => {}
                Err(reply) if reply.code() < 500 => return Err(reply),
                Err(reply) => {
                    let mut target = Target {
                        address: recipient.clone(),
                        original: recipient,
                        ..Target::default()
                    };
                    transaction
                        .options
                        .apply(&given, std::slice::from_mut(&mut target));
                    refused.push(Refused { target, reply });
                }
            }
        }
        Ok(refused)
    }

    /// Whether an account that forwards the mail of one of these recipients has blocked the author.
    async fn is_blocked(&self, forwarded: &[String], author: &str) -> bool {
        let asking = async {
            for recipient in forwarded {
                let request = request(recipient.clone(), self.relaying_account(), author);
                let answer = self.server.clients.routing.resolve(request).await;
                if answer.is_ok_and(|answer| answer.is_author_blocked) {
                    return true;
                }
            }
            false
        };
        !author.is_empty()
            && tokio::time::timeout(BLOCK_TIMEOUT, asking)
                .await
                .unwrap_or(false)
    }

    async fn add_recipient(
        &self,
        transaction: &mut Transaction,
        mut request: ResolveRequest,
        options: &RecipientOptions,
    ) -> Result<(), Reply> {
        request.handover = transaction.options.handover();
        request.passage = transaction.options.passage();
        let recipient = request.recipient.clone();
        let mut targets = verdict(self.server.clients.routing.resolve(request).await)?;
        transaction.options.apply(options, &mut targets);
        transaction.add(recipient, targets, self.server.config.max_targets)
    }
}

/// Quotas were checked at `RCPT`.
fn request(recipient: String, authenticated_account: u64, author: &str) -> ResolveRequest {
    ResolveRequest {
        recipient,
        authenticated_account,
        author: author.to_owned(),
        ..ResolveRequest::default()
    }
}

/// The DSN options of each `RCPT`, as its targets carry them.
fn options_of(targets: &[Target]) -> HashMap<String, RecipientOptions> {
    let mut found: HashMap<String, RecipientOptions> = HashMap::new();
    for target in targets {
        let options = found.entry(target.original.clone()).or_default();
        options.original = Some(target.orcpt.clone()).filter(|it| !it.is_empty());
        let success = options.notify.is_some_and(|it| it.success);
        options.notify = target.notify.map(|notify| Notify {
            success: success || notify.success,
            failure: notify.failure,
            delay: notify.delay,
        });
    }
    found
}

impl Transaction {
    fn clear_recipients(&mut self) {
        self.targets.clear();
        self.places.clear();
        self.held.clear();
        self.accepted.clear();
        self.originals = Default::default();
        self.ruling = Default::default();
        self.has_remote_only = false;
    }
}
