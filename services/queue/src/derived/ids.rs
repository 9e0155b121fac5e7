//! The queue ids of group pages, resolved redirects, DSNs and the children of treatments.
//!
//! A restore may include a derived message's delivery, and lack the `Settle` that spooled it. The queue then
//! makes it again, and only the same id lets the mailbox's shard recognize it. A deduplication record names a
//! recipient by position, so the id depends on the ordered targets: a changed list repeats copies, and loses none.

use std::time::Duration;

use postino_clock::now_ms;
use postino_proto::mail::v1::Recipient;
use postino_proto::store::v1::Letter;
use postino_types::QueueId;

/// Milliseconds by which deduplication records must outlast the new message.
const MARGIN_MS: u64 = 12 * 3_600_000;

/// The message that a new one is made from.
#[derive(Clone, Copy)]
pub(crate) struct Parent<'a> {
    pub(crate) id: QueueId,
    pub(crate) letter: &'a Letter,
    /// `queue.lifetime`, which starts anew for the new message.
    pub(crate) lifetime: Duration,
}

impl Parent<'_> {
    /// The id of the message of a `kind` that goes to `targets`. `about` names the parent's recipients that
    /// it is made for. It is on the parent's shard, since the commit that settles those spools it.
    pub(crate) fn child_id(
        self,
        kind: &str,
        about: impl Iterator<Item = String>,
        targets: &[Recipient],
    ) -> Option<QueueId> {
        let (shard, now_ms) = (self.id.shard(), now_ms());
        let random = || QueueId::mint(shard, now_ms, fastrand::u64(..));
        if self.letter.filed_ttl_ms == 0 {
            return random();
        }
        let mut facts = vec![kind.to_owned(), about.collect::<Vec<_>>().join(",")];
        facts.extend(targets.iter().map(describe));
        let release_ms = self.letter.envelope.as_ref().map(|it| it.release_ms);
        let release_ms = release_ms.filter(|it| *it <= now_ms).unwrap_or(0);
        // The quarantine may last longer than the deduplication records.
        let released = self.letter.recipients.iter().map(|it| it.released_ms);
        let id = self
            .id
            .derive(shard, released.fold(release_ms, u64::max), &facts)?;
        // A shard refuses a delivery whose id is older than its deduplication records.
        let lifetime_ms = u64::try_from(self.lifetime.as_millis()).unwrap_or(u64::MAX);
        let last_attempt_ms = now_ms.saturating_add(lifetime_ms);
        let age_ms = last_attempt_ms.saturating_sub(id.unix_millis());
        match age_ms.saturating_add(MARGIN_MS) <= self.letter.filed_ttl_ms {
            true => Some(id),
            false => random(),
        }
    }
}

/// An account counts by its id alone, so that a move or a rename changes nothing.
fn describe(target: &Recipient) -> String {
    let own = match target.local {
        Some(local) => local.account.to_string(),
        None => target.address.clone(),
    };
    let held = target.held.iter().map(|it| format!(" {}", it.account));
    std::iter::once(own).chain(held).collect()
}

#[cfg(test)]
mod tests {
    use postino_proto::mail::v1::{Envelope, LocalTarget};
    use postino_types::ShardId;

    use super::*;

    const DAY_MS: u64 = 86_400_000;

    fn local(account: u64, shard: u32) -> Recipient {
        Recipient {
            address: format!("{account}.{shard}@example.org"),
            local: Some(LocalTarget { account, shard }),
            ..Recipient::default()
        }
    }

    fn letter(filed_ttl_ms: u64, release_ms: u64) -> Letter {
        Letter {
            filed_ttl_ms,
            envelope: Some(Envelope {
                release_ms,
                ..Envelope::default()
            }),
            ..Letter::default()
        }
    }

    fn page(minted_ms: u64, letter: &Letter, targets: &[Recipient]) -> QueueId {
        let parent = Parent {
            id: QueueId::mint(ShardId::new(1), minted_ms, 7).unwrap(),
            letter,
            lifetime: Duration::from_millis(5 * DAY_MS),
        };
        let about = std::iter::once("0".to_owned());
        parent.child_id("page", about, targets).unwrap()
    }

    #[test]
    fn the_id_changes_with_the_accounts_and_their_positions() {
        let (minted_ms, letter) = (now_ms() - DAY_MS, letter(14 * DAY_MS, 0));
        let id = |targets: &[Recipient]| page(minted_ms, &letter, targets);
        let first = id(&[local(1, 1), local(2, 1)]);
        assert_eq!(first.unix_millis(), minted_ms);
        assert_eq!(first, id(&[local(1, 1), local(2, 2)]));
        assert_ne!(first, id(&[local(2, 1), local(1, 1)]));
        assert_ne!(first, id(&[local(1, 1), local(3, 1)]));
        assert_ne!(first, id(&[local(2, 1)]));
    }

    #[test]
    fn the_id_is_new_if_deduplication_could_end_within_its_lifetime() {
        let now_ms = now_ms();
        let time = |age_days: u64, letter: Letter| {
            page(now_ms - age_days * DAY_MS, &letter, &[local(1, 1)]).unix_millis()
        };
        assert_eq!(time(8, letter(14 * DAY_MS, 0)), now_ms - 8 * DAY_MS);
        assert!(time(9, letter(14 * DAY_MS, 0)) >= now_ms);
        assert_eq!(time(9, letter(14 * DAY_MS, now_ms - 5)), now_ms - 5);
        assert!(time(1, letter(0, 0)) >= now_ms);
        let mut released = letter(14 * DAY_MS, 0);
        released
            .recipients
            .push(postino_proto::store::v1::RecipientState {
                released_ms: now_ms - 7,
                ..Default::default()
            });
        assert_eq!(time(30, released), now_ms - 7);
    }
}
