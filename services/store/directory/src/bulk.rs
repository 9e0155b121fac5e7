//! Creates many accounts by the steps of [`saga`], in a few commits on each shard.

use std::collections::BTreeMap;

use futures::future::join_all;
use postino_proto::store::v1::command::Kind;
use postino_proto::store::v1::command_answer::Result as Answer;
use postino_proto::store::v1::{
    AccountEntry, ActivateAccountCommand, CreateAccountCommand, InitAccountCommand,
    InitAccountsCommand,
};
use postino_store_cluster::shards::{broken, unexpected};
use postino_store_db::Family;
use postino_store_raft::Group;
use postino_store_request::lookup::find_account;
use postino_store_state::model::Rows;
use postino_store_state::model::directory::{self, ControlRow};
use postino_types::ShardId;
use tonic::{Code, Status};

use super::accounts::Accounts;
use super::saga;

/// Returns the outcome of each command, in order. This node must lead `control`. Proposals that wait
/// together share a log entry.
#[postino_boxed::boxed]
pub async fn create(
    context: &Accounts,
    control: &Group,
    commands: &[CreateAccountCommand],
) -> Result<Vec<Result<(), Status>>, Status> {
    let recorded = join_all(commands.iter().map(|it| record(context, control, it))).await;
    let counters = context.shards.look(ShardId::CONTROL, |rows, space| {
        let row = rows.row::<ControlRow>(Family::Directory, directory::control(space));
        Ok(row.map_err(broken)?.unwrap_or_default())
    });
    let uid_validity_floor = counters.await?.last_uid_validity;
    let mut by_shard: BTreeMap<u32, InitAccountsCommand> = BTreeMap::new();
    for (command, recorded) in commands.iter().zip(&recorded) {
        if let Ok(Recorded::New(entry)) = recorded {
            let batch = by_shard.entry(entry.shard).or_default();
            batch.accounts.push(InitAccountCommand {
                account: entry.account,
                address: entry.address.clone(),
                credential: command.credential.clone(),
                quota_octets: entry.quota_octets,
                quota_messages: entry.quota_messages,
                uid_validity_floor,
                archive: true,
            });
        }
    }
    let inits = by_shard.into_iter().map(|(shard, batch)| async move {
        let command = Kind::InitAccounts(batch);
        let done = context
            .shards
            .propose_anywhere(ShardId::new(shard), command);
        (shard, done.await.is_ok())
    });
    let is_done: BTreeMap<u32, bool> = join_all(inits).await.into_iter().collect();
    let is_done = &is_done;
    let completed = recorded.into_iter().map(|recorded| async move {
        let (entry, outcome) = match recorded? {
            Recorded::New(entry) if is_done[&entry.shard] => {
                let account = entry.account;
                let activate = Kind::ActivateAccount(ActivateAccountCommand { account });
                let done = context.shards.propose_anywhere(ShardId::CONTROL, activate);
                (entry, done.await.map(drop))
            }
            Recorded::New(entry) | Recorded::Before(entry) => {
                let outcome = saga::advance(context, entry.account).await;
                (entry, outcome)
            }
        };
        outcome.map_err(|status| saga::under_way(&entry, &status))
    });
    Ok(join_all(completed).await)
}

enum Recorded {
    New(AccountEntry),
    /// By an earlier attempt of the same call.
    Before(AccountEntry),
}

async fn record(
    context: &Accounts,
    control: &Group,
    command: &CreateAccountCommand,
) -> Result<Recorded, Status> {
    let create = Kind::CreateAccount(command.clone());
    match context.shards.propose(control, create, None).await {
        Ok(committed) => match committed.answer {
            Answer::Account(entry) => Ok(Recorded::New(entry)),
            answer => unexpected(&answer),
        },
        Err(status) if status.code() == Code::AlreadyExists => {
            let found = find_account(&context.shards, control, &command.address).await;
            match (found, &command.credential) {
                (Ok(entry), Some(asked))
                    if saga::made_by(context, control, &entry, asked).await? =>
                {
                    Ok(Recorded::Before(entry))
                }
                _ => Err(status),
            }
        }
        Err(status) => Err(status),
    }
}
