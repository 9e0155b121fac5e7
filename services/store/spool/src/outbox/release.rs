//! Whether the sender of a scheduled message may still send it.
//!
//! A message that fails the check is bounced, as by `postino queue remove --bounce`. Accounts are found by
//! their ids, so neither the message nor its DSN belongs to a later holder of an address.

use postino_proto::mail::v1::{AuthorGrant, Envelope};
use postino_proto::store::v1::{AccountState, Letter, ShareOwner};
use tonic::Status;

use crate::SpoolService;

/// Why a message is not sent, and who is told.
pub(crate) struct Refusal {
    pub(crate) reason: &'static str,
    /// The address that gets the DSN; empty if nobody is left to tell.
    notified: String,
}

fn covers(owner: &ShareOwner, grant: &AuthorGrant) -> bool {
    owner.id == grant.owner && (owner.send_as || (owner.send_on_behalf && !grant.needs_send_as))
}

impl SpoolService {
    /// `None` if the message may be sent.
    #[postino_boxed::boxed]
    pub(crate) async fn refusal(&self, envelope: &Envelope) -> Result<Option<Refusal>, Status> {
        let origin = envelope.origin.as_ref();
        let Some(origin) = origin.filter(|it| it.authenticated_account != 0) else {
            return Ok(None);
        };
        let (store, id) = (self.filter.store(), origin.authenticated_account);
        let entry = store.cached_login_account(id).await?.entry;
        let entry = entry.filter(|it| it.state() == AccountState::Active);
        let reason = match (&entry, &origin.grant) {
            (None, _) => "the sender's account was removed",
            (Some(entry), _) if entry.shared => "the sender's account no longer has a login",
            (Some(entry), _) if entry.disabled || entry.suspended => {
                "the sender's account is disabled"
            }
            (Some(_), None) => return Ok(None),
            (Some(entry), Some(grant)) => {
                let shares = store.shared_with(id).await?;
                let is_granted = shares.owners.iter().any(|owner| covers(owner, grant));
                return Ok((!is_granted).then(|| Refusal {
                    reason: "the sender may no longer send from the author's address",
                    notified: entry.address.clone(),
                }));
            }
        };
        // The sender cannot read the DSN, but the users of the author's mailbox can.
        let author = match &origin.grant {
            Some(grant) => store.cached_principal(grant.owner).await?,
            None => None,
        };
        let author = author.filter(|it| !it.is_group).map(|it| it.address);
        let notified = author.or(entry.map(|it| it.address)).unwrap_or_default();
        Ok(Some(Refusal { reason, notified }))
    }

    /// Gives the queue the reason and the DSN's recipient for a scheduled message that is being bounced.
    pub(crate) async fn explain_bounce(&self, letter: &mut Letter) -> Result<(), Status> {
        let states = &mut letter.recipients;
        let pending = states.iter().filter(|it| it.is_queued());
        let (cancelled, all) = pending.fold((0, 0), |(cancelled, all), state| {
            (cancelled + usize::from(state.cancelled), all + 1)
        });
        let Some(envelope) = letter.envelope.as_mut() else {
            return Ok(());
        };
        if envelope.release_ms == 0 || all == 0 || cancelled < all {
            return Ok(());
        }
        if let Some(refusal) = self.refusal(envelope).await? {
            envelope.reverse_path = refusal.notified;
            for state in states.iter_mut().filter(|it| it.cancelled) {
                state.set_sender_refused(refusal.reason);
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn send_on_behalf_covers_only_a_message_that_names_its_sender() {
        let owner = |id, send_as, send_on_behalf| ShareOwner {
            id,
            send_as,
            send_on_behalf,
            ..ShareOwner::default()
        };
        for (owner, expected) in [
            (owner(7, true, false), [true, true]),
            (owner(7, false, true), [true, false]),
            (owner(7, false, false), [false, false]),
            (owner(8, true, true), [false, false]),
        ] {
            let covered = [false, true].map(|needs_send_as| {
                let grant = AuthorGrant {
                    owner: 7,
                    needs_send_as,
                    ..AuthorGrant::default()
                };
                covers(&owner, &grant)
            });
            assert_eq!(covered, expected, "{owner:?}");
        }
    }
}
