//! Takes back an account's mail that the old server of a split domain has not taken (decisions/split-delivery.md).
//!
//! The account has been switched since the message was accepted, or the old server does not know it. Such
//! recipients move to a child message for their mailboxes.

use postino_message::rewrite::HeaderEdits;
use postino_proto::child::ChildKind;
use postino_proto::mail::v1::{Envelope, LocalTarget};
use postino_proto::store::v1::{Letter, NewLetter, PrincipalEntry};
use postino_types::{EnhancedStatus, Reply};

use crate::derived::ids::Parent;
use crate::derived::resubmit::resolved;
use crate::derived::treatment::{Treated, child_envelope, queue_child};
use crate::outcome::Outcome;
use crate::ports::CallError;
use crate::work::Desk;
use crate::work::group::{Group, GroupEnd, recipient};
use crate::work::result::RecipientResult;

/// Whether the group goes to an old server, and has an account among its recipients.
pub(crate) fn applies(letter: &Letter, group: &Group) -> bool {
    let mut indexes = group.recipients().iter();
    matches!(group, Group::Remote { .. }) && indexes.any(|it| account(letter, *it).is_some())
}

fn account(letter: &Letter, index: u32) -> Option<u64> {
    recipient(letter, index)?.principal()
}

/// Whether the mailbox gets a message that has failed like this; `None`: no attempt was made.
fn belongs_here(account: &PrincipalEntry, failure: Option<&RecipientResult>) -> bool {
    !account.waits || failure.is_some_and(names_no_mailbox)
}

/// The reply may be to `MAIL` or to the content, so it must itself say that the recipient is unknown.
/// A refusal of content for several recipients never gets here: each of them is retried alone.
fn names_no_mailbox(failure: &RecipientResult) -> bool {
    /// RFC 3463 section 3.2. Exchange uses the last two.
    const STATUSES: [&str; 5] = ["5.1.1", "5.1.3", "5.1.6", "5.1.10", "5.4.1"];
    const PHRASES: [&str; 5] = [
        "unrouteable address",
        "user unknown",
        "unknown user",
        "no such user",
        "no mailbox",
    ];
    let reply = failure.reply.to_ascii_lowercase();
    let status = reply.split_whitespace().nth(1).unwrap_or("");
    let says_so = match status.parse::<EnhancedStatus>() {
        Ok(_) => STATUSES.contains(&status),
        Err(_) => !reply.contains("sender") && PHRASES.iter().any(|it| reply.contains(it)),
    };
    says_so && failure.outcome == Outcome::Permanent && !failure.remote.is_empty()
}

fn result_of(end: &GroupEnd, index: u32) -> Option<&RecipientResult> {
    end.results.iter().find(|it| it.recipient == index)
}

impl Desk {
    /// Replaces the results of the recipients that move to the returned child.
    pub(crate) async fn reclaim(
        &self,
        parent: Parent<'_>,
        indexes: &[u32],
        end: &mut GroupEnd,
    ) -> Option<NewLetter> {
        let is_open =
            |index: &u32| result_of(end, *index).is_none_or(|it| it.outcome != Outcome::Delivered);
        let open = indexes.iter().copied().filter(is_open);
        let open = open.filter_map(|index| Some((index, account(parent.letter, index)?)));
        let open: Vec<(u32, u64)> = open.collect();
        if open.is_empty() {
            return None;
        }
        let (results, child) = match self.for_mailboxes(parent, &open, end).await {
            Ok(treated) => treated,
            Err(error) => {
                tracing::debug!(queue_id = %parent.id, %error, "mail for an old server cannot be reclaimed yet");
                (deferrals(&open, end), None)
            }
        };
        let is_replaced = |index: u32| results.iter().any(|it| it.recipient == index);
        end.results.retain(|it| !is_replaced(it.recipient));
        end.results.extend(results);
        if indexes.iter().all(|index| end.tried(*index)) {
            end.postponed = None;
        }
        child
    }

    /// `open` has the index and the account of each recipient that the old server has not taken.
    async fn for_mailboxes(
        &self,
        parent: Parent<'_>,
        open: &[(u32, u64)],
        end: &GroupEnd,
    ) -> Result<Treated, CallError> {
        let (Some(client), Some(envelope)) = (self.store.directory(), &parent.letter.envelope)
        else {
            return Ok((Vec::new(), None));
        };
        let ids: Vec<u64> = open.iter().map(|(_, id)| *id).collect();
        let found = client.cached_principals(&ids).await?;
        let (mut indexes, mut mailboxes) = (Vec::new(), Vec::new());
        for (&(index, account), entry) in open.iter().zip(found) {
            if let Some(entry) = entry.filter(|it| belongs_here(it, result_of(end, index))) {
                let shard = entry.shard;
                indexes.push(index);
                mailboxes.push(LocalTarget { account, shard });
            }
        }
        if indexes.is_empty() {
            return Ok((Vec::new(), None));
        }
        let mut child = child_envelope(parent.id, envelope, &indexes);
        let mut recipients = std::mem::take(&mut child.recipients);
        for (target, mailbox) in recipients.iter_mut().zip(mailboxes) {
            (target.local, target.split) = (Some(mailbox), None);
        }
        let child = Envelope {
            child_of: parent.id.to_string(),
            ..resolved(child, recipients)
        };
        let no_edits = HeaderEdits::default();
        let content = self.spooled(parent).edited_locally(&no_edits).await?;
        queue_child(parent, &indexes, ChildKind::Reclaimed, child, content)
    }
}

/// No recipient bounces while it is unknown whether its mailbox would take the message.
fn deferrals(open: &[(u32, u64)], end: &GroupEnd) -> Vec<RecipientResult> {
    let text = "the old server has refused the recipient, and the store does not answer";
    let reply = Reply::new(451, EnhancedStatus::temporary(3, 0), text);
    let results = open.iter().filter_map(|(index, _)| result_of(end, *index));
    let refused = results.filter(|it| it.outcome == Outcome::Permanent);
    refused
        .map(|it| RecipientResult::ours(it.recipient, &reply))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn failure(recipient: u32, outcome: Outcome, reply: &str) -> RecipientResult {
        RecipientResult {
            recipient,
            outcome,
            reply: reply.to_owned(),
            remote: "old.test".to_owned(),
            record: Default::default(),
        }
    }

    #[test]
    fn a_waiting_account_gets_only_what_the_old_server_has_no_mailbox_for() {
        let account = |waits| PrincipalEntry {
            waits,
            ..PrincipalEntry::default()
        };
        for (outcome, reply, expected) in [
            (Outcome::Permanent, "550 5.1.1 User unknown", true),
            (Outcome::Permanent, "550 Unrouteable address", true),
            (Outcome::Permanent, "550 5.7.1 Spam", false),
            (
                Outcome::Permanent,
                "550 This message contains a virus",
                false,
            ),
            (
                Outcome::Permanent,
                "550 Unrouteable address Sender verify failed",
                false,
            ),
            (
                Outcome::Permanent,
                "550 5.1.0 Sender address rejected: User unknown",
                false,
            ),
            (Outcome::Permanent, "550 5.2.3 Too large", false),
            (Outcome::Permanent, "550 5.6.0 Invalid content", false),
            (Outcome::Permanent, "552 5.2.2 Mailbox full", false),
            (Outcome::Temporary, "450 4.1.1 Unverified address", false),
        ] {
            let failure = failure(0, outcome, reply);
            assert_eq!(
                belongs_here(&account(true), Some(&failure)),
                expected,
                "{reply}"
            );
            assert!(belongs_here(&account(false), Some(&failure)), "{reply}");
        }
        let ours = RecipientResult::ours(0, &Reply::plain(550, "cannot be converted"));
        assert!(!belongs_here(&account(true), Some(&ours)));
        assert!(!belongs_here(&account(true), None));
        assert!(belongs_here(&account(false), None));
    }

    #[test]
    fn no_account_bounces_while_the_directory_is_unavailable() {
        let end = GroupEnd::results(vec![
            failure(0, Outcome::Permanent, "550 5.1.1 An account"),
            failure(1, Outcome::Permanent, "550 5.1.1 No account"),
            failure(2, Outcome::Temporary, "451 4.3.0 Later"),
        ]);
        let deferred = deferrals(&[(0, 7), (2, 8), (3, 9)], &end);
        let deferred = Vec::from_iter(deferred.iter().map(|it| (it.recipient, it.outcome)));
        assert_eq!(deferred, [(0, Outcome::Temporary)]);
    }
}
