//! The steps that renames of accounts, groups and domains share.

use postino_proto::store::v1::command::Kind;
use postino_proto::store::v1::{RenameAccountCommand, SuspensionStep};
use postino_store_directory::saga;
use postino_store_raft::Group;
use postino_store_request::names::Folded;
use postino_store_spool::letter_filter::LetterFilter;
use postino_types::ShardId;
use tonic::Status;

use super::DirectoryAdmin;
use crate::suspensions;

impl DirectoryAdmin {
    /// Renames the account that had the address `old`, without waiting for caches to expire.
    #[postino_boxed::boxed]
    pub async fn change_address(
        &self,
        group: &Group,
        old: &str,
        command: RenameAccountCommand,
    ) -> Result<(), Status> {
        let (account, new) = (command.account, command.address.clone());
        let renamed = |sender: &str| sender.eq_ignore_ascii_case(old).then(|| new.clone());
        self.propose_rename(group, Kind::RenameAccount(command), &renamed)
            .await?;
        // The rename is decided. The leader's job repeats a step that fails here.
        if let Err(status) = saga::advance(&self.accounts, account).await {
            tracing::info!(account, %status, "an account change is still in progress");
        }
        self.follow_suspension(group, account).await
    }

    /// Where the account or group of a rename is now. A repeated call finds the alias that the first one
    /// has left.
    #[postino_boxed::boxed]
    pub async fn current_address(
        &self,
        group: &Group,
        old: &Folded,
        new: &Folded,
    ) -> Result<String, Status> {
        let row = self.address_row(group, old).await?;
        let is_done = row.is_some_and(|row| row.targets == [new.address.as_str()]);
        Ok(if is_done { new } else { old }.address.clone())
    }

    /// Proposes a rename, and suspends the new address of each suspended sender.
    pub async fn propose_rename(
        &self,
        group: &Group,
        command: Kind,
        renamed: &(dyn Fn(&str) -> Option<String> + Sync),
    ) -> Result<(), Status> {
        let first = self.shards.group(ShardId::new(1))?;
        let list = suspensions::of_shard(&self.queue, &first).await?;
        self.control(group, command).await?;
        for suspension in list.suspensions.iter().filter(|it| !it.resuming) {
            if let Some(sender) = renamed(&suspension.sender) {
                let filter = LetterFilter::new(&sender, &suspension.domain)?;
                suspensions::set(&self.queue, &filter, SuspensionStep::Suspend).await?;
            }
        }
        Ok(())
    }
}
