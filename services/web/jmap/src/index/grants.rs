//! The index of a shared account, as one user sees it.
//!
//! The store leaves out the emails of mailboxes that the user cannot read. Users who can read the same
//! mailboxes share one cached index. A state ends with a hash of the user's rights, so changes are never
//! calculated across a change of rights.

use std::collections::BTreeMap;
use std::sync::Arc;

use postino_jmap::MethodError;
use postino_proto::sharing::Rights;
use postino_proto::store::v1::GetRightsResponse;

use super::cache::Scope;
use super::{Index, Mailbox};
use crate::call::Call;

/// How often an index is read while the rights keep changing.
const ATTEMPTS: usize = 4;

/// A user's rights in a shared account.
pub(crate) struct Grants {
    /// On the whole account.
    pub(crate) account: Rights,
    /// Of the mailboxes that the user can see.
    mailboxes: BTreeMap<u64, Rights>,
    /// The account's mod-sequence when they were read.
    mod_seq: u64,
}

impl Grants {
    /// `None` if the user can see no mailbox.
    pub(crate) fn new(read: &GetRightsResponse) -> Option<Self> {
        let all = read
            .mailboxes
            .iter()
            .map(|it| (it.mailbox, Rights::from_bits(it.rights)));
        let grants = Self {
            account: Rights::from_bits(read.account_rights),
            mailboxes: all.filter(|it| it.1.contains(Rights::LOOKUP)).collect(),
            mod_seq: read.mod_seq,
        };
        (!grants.mailboxes.is_empty()).then_some(grants)
    }

    pub(super) fn of(&self, mailbox: u64) -> Rights {
        self.mailboxes
            .get(&mailbox)
            .copied()
            .unwrap_or(self.account)
    }

    pub(crate) fn is_read_only(&self) -> bool {
        self.mailboxes
            .values()
            .all(|it| (Rights::READER | Rights::POST).contains(*it))
    }

    /// Whether the user can read every mailbox, also a future one.
    pub(super) fn is_whole(&self) -> bool {
        self.account.contains(Rights::READER)
    }

    fn scope(&self) -> Scope {
        let readable = self
            .mailboxes
            .iter()
            .filter(|it| it.1.contains(Rights::READ));
        (!self.is_whole()).then(|| readable.map(|it| *it.0).collect())
    }

    /// The visible mailboxes of an index. One below a hidden mailbox moves up to its nearest visible ancestor.
    pub(super) fn visible(&self, index: &Index) -> Vec<Mailbox> {
        let is_visible = |it: &&Mailbox| self.of(it.number).contains(Rights::LOOKUP);
        let parent = |it: &Mailbox| index.mailbox(it.parent?);
        let show = |mailbox: &Mailbox| {
            let mut ancestors = std::iter::successors(parent(mailbox), |it| parent(it));
            let is_readable = self.of(mailbox.number).contains(Rights::READ);
            Mailbox {
                parent: ancestors.find(is_visible).map(|it| it.number),
                // The stored subscriptions are the owner's.
                is_subscribed: true,
                highest_mod_seq: if is_readable {
                    mailbox.highest_mod_seq
                } else {
                    0
                },
                ..mailbox.clone()
            }
        };
        index
            .mailboxes()
            .iter()
            .filter(is_visible)
            .map(show)
            .collect()
    }

    /// The end of the state strings.
    pub(super) fn suffix(&self, visible: &[Mailbox]) -> String {
        let mut hash = blake3::Hasher::new();
        hash.update(&self.account.bits().to_be_bytes());
        for mailbox in visible {
            let rights = self.of(mailbox.number);
            if !self.is_whole() || rights != self.account {
                hash.update(format!("{} {rights} ", mailbox.id).as_bytes());
            }
        }
        format!(".{}", &hash.finalize().to_hex()[..12])
    }
}

impl Call {
    pub(super) async fn shared_index(&self) -> Result<Arc<Index>, MethodError> {
        let mut grants = self.grants().await?;
        for _ in 0..ATTEMPTS {
            let scope = grants.scope();
            let index = self.scoped_index(scope.clone()).await?;
            // Mail that arrived after a revocation must not be shown under the earlier rights.
            if index.mod_seq > grants.mod_seq {
                grants = self.grants().await?;
            }
            if grants.scope() == scope {
                return Ok(Arc::new(index.seen_with(grants)));
            }
        }
        Err(MethodError::described(
            "serverUnavailable",
            "The rights are changing. Try again.",
        ))
    }

    /// The state of a shared account's index, without loading its emails.
    pub(crate) async fn shared_state(&self) -> Result<String, MethodError> {
        let index = self.scoped_index(Some(Vec::new())).await?;
        Ok(index.seen_with(self.grants().await?).state())
    }
}
