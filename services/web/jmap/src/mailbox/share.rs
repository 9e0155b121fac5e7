//! The part of Mailbox/set that concerns `shareWith`. An ACL is a commit of its own, after the mailbox's.

use postino_jmap::{Object, SetError};
use postino_proto::sharing::Rights;
use postino_proto::store::v1::MailboxEdit;

use crate::call::Call;
use crate::index::{Index, Transition};
use crate::sharing::acl::{self, Acl};
use crate::sharing::forbidden;

/// A valid change of a mailbox's ACL.
pub(super) struct Share(Acl);

impl Share {
    /// Checks the `shareWith` members of a creation or an update, before anything is written.
    pub(super) async fn parse(
        call: &Call,
        index: &Index,
        edit: &MailboxEdit,
        members: &Object,
    ) -> Result<Self, SetError> {
        let is_new = edit.mailbox == 0;
        // A new mailbox inherits the ACL of its parent.
        let parent = edit.place.as_ref().map_or(0, |it| it.parent);
        let rights = index.rights(if is_new { parent } else { edit.mailbox });
        if members.is_empty() {
            return Ok(Self(Acl::new()));
        }
        if !rights.contains(Rights::ADMINISTER) {
            return Err(forbidden("You may not share this mailbox."));
        }
        let old = match (is_new, parent) {
            (true, 0) => Acl::new(),
            (true, _) => acl::of(call, parent).await?,
            (false, _) => acl::of(call, edit.mailbox).await?,
        };
        acl::changes(call, &acl::MAILBOX, &old, members)
            .await
            .map(Self)
    }

    pub(super) async fn write(
        self,
        call: &Call,
        transition: &mut Transition,
        mailbox: u64,
    ) -> Result<(), SetError> {
        if !self.0.is_empty() {
            let answer = acl::write(call, mailbox, &self.0).await?;
            transition.record_done(answer.previous_mod_seq, answer.mod_seq);
        }
        Ok(())
    }
}
