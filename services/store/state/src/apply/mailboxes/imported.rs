//! Changes what an account remembers of its imports.

use postino_proto::store::v1::command_answer::Result as Answer;
use postino_proto::store::v1::{Done, RememberImportedCommand};
use postino_store_db::Family;

use crate::apply::batch::commit::{Commit, Outcome};
use crate::model::{fixed, imported};

pub(in crate::apply) fn remember(
    commit: &mut Commit<'_>,
    command: &RememberImportedCommand,
) -> Outcome {
    let (space, account, id) = (commit.space(), command.account, command.folder);
    commit.account(account)?;
    for key in &command.remember {
        let key = imported::message(space, account, id, key);
        commit.rows.put(Family::Mailbox, key, fixed(&[]));
    }
    for key in &command.forget {
        let key = imported::message(space, account, id, key);
        commit.rows.delete(Family::Mailbox, key);
    }
    if !command.forget.is_empty() {
        let mut row = imported::find_folder(&commit.rows, space, account, id)?;
        row.generation += 1;
        commit.put(Family::Mailbox, imported::folder(space, account, id), &row);
    }
    Ok(Answer::Done(Done {}))
}
