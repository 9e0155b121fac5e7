//! Send-as and send-on-behalf: messages whose author has granted the user its address.

use postino_message::{Structure, fields};
use postino_proto::mail::v1::{AuthorGrant, LocalTarget, Notify, Recipient};
use postino_proto::store::v1::ShareOwner;
use postino_types::{AccountId, EmailAddress, Reply, ReversePath};

use super::Session;
use super::data::Letter;
use super::from::{from_addresses, is_cut};
use super::mail::Transaction;
use crate::checks::{Edit, NewField};

/// The author of a message, and the account or group whose address it is.
pub(super) struct Granted {
    author: EmailAddress,
    owner: ShareOwner,
}

/// The only address in From. Without one, submission puts the reverse-path there.
fn sole_author(structure: &Structure, sender: &ReversePath) -> Option<EmailAddress> {
    let from = structure.fields().filter(|field| field.is("From"));
    let mut authors = from.flat_map(|field| from_addresses(&field.unfolded()));
    match (authors.next(), authors.next(), sender) {
        _ if is_cut(structure) => None,
        (Some(author), None, _) => author.parse().ok(),
        (None, _, ReversePath::Address(sender)) => Some(sender.clone()),
        _ => None,
    }
}

impl Session {
    /// The reply if the directory cannot be read for a sender.
    pub(super) fn sender_unchecked(&self, error: postino_client::CallError) -> Reply {
        tracing::warn!(%error, "a sender cannot be checked");
        self.fail(error)
    }

    /// The owner that lets an account send from an address.
    pub(super) async fn send_grant(
        &self,
        account: AccountId,
        address: &EmailAddress,
    ) -> Result<Option<ShareOwner>, Reply> {
        let store = &self.server.clients.store;
        store
            .send_grant(account.get(), address)
            .await
            .map_err(|it| self.sender_unchecked(it))
    }

    /// The grant that covers the author. It is read again, since `MAIL` may be long past.
    pub(super) async fn granted_author(
        &self,
        transaction: &Transaction,
        structure: &Structure,
    ) -> Result<Option<Granted>, Reply> {
        let Some(user) = &self.user else {
            return Ok(None);
        };
        if transaction.is_sender_granted
            && let ReversePath::Address(sender) = &transaction.reverse_path
            && self.send_grant(user.account, sender).await?.is_none()
        {
            return Err(super::mail::not_yours());
        }
        let author = sole_author(structure, &transaction.reverse_path);
        let Some(author) =
            author.filter(|it| *it != user.address && !transaction.is_own_sender(it))
        else {
            return Ok(None);
        };
        let owner = self.send_grant(user.account, &author).await?;
        Ok(owner.map(|owner| Granted { author, owner }))
    }

    /// Records the grant in the origin, and adds the sent copy. Returns the edits of the header.
    pub(super) async fn use_grant(
        &self,
        granted: Granted,
        letter: &mut Letter,
        targets: &mut Vec<Recipient>,
    ) -> Result<Vec<Edit>, Reply> {
        let Granted { author, owner } = granted;
        letter.origin.grant = Some(AuthorGrant {
            owner: owner.id,
            domain: author.domain().to_string(),
            needs_send_as: owner.send_as,
        });
        let entry = self
            .server
            .clients
            .store
            .cached_principal(owner.id)
            .await
            .map_err(|it| self.sender_unchecked(it))?;
        // As a recipient, the copy is delivered exactly once, and only if the message is sent.
        if let Some(entry) = entry.filter(|it| !it.is_group) {
            targets.push(Recipient {
                address: entry.address,
                local: Some(LocalTarget {
                    account: entry.id,
                    shard: entry.shard,
                }),
                notify: Some(Notify::default()),
                ..Recipient::default()
            });
        }
        if owner.send_as {
            return Ok(Vec::new());
        }
        // RFC 5322 section 3.6.2.
        let header = letter.header.block();
        let claimed = fields(&header)
            .enumerate()
            .filter(|(_, field)| field.is("Sender"));
        let mut edits: Vec<Edit> = claimed.map(|(number, _)| Edit::Remove(number)).collect();
        edits.extend(
            NewField::new("Sender", &letter.origin.authenticated_address).map(Edit::Append),
        );
        Ok(edits)
    }
}
