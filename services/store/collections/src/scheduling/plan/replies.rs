//! The queue ids of the messages that answer an incoming one, such as a room's reply to an invitation.
//!
//! After a restore, the incoming message may be processed again. With the same id, an account that already
//! has the answer gets no second copy.

use postino_proto::store::v1::Account;
use postino_store_cluster::shards::broken;
use postino_store_db::{DbError, Family, Space};
use postino_store_state::model::{Rows, moves, scheduling, spool};
use postino_types::QueueId;
use tonic::Status;

use super::{Checked, Scheduler};

impl Scheduler {
    /// The ids for `messages`, which answer the pending message `key`. Empty if they keep their own.
    pub(super) async fn reply_ids(
        &self,
        account: Account,
        key: u64,
        messages: &[Checked],
    ) -> Result<Vec<QueueId>, Status> {
        let (shard, account) = (self.shards.mail(account.shard)?.shard(), account.account);
        let facts: Vec<Vec<String>> = messages.iter().map(facts).collect();
        let ids = self.shards.look(shard, move |snapshot, space| {
            derive(snapshot, space, account, key, facts).map_err(broken)
        });
        ids.await
    }
}

/// The subject says whether it accepts or declines: a different answer must arrive.
fn facts(message: &Checked) -> Vec<String> {
    let subject = postino_message::fields(&message.message).find(|it| it.is("Subject"));
    let subject = subject.map(|it| String::from_utf8_lossy(it.raw).into_owned());
    let recipients = message.recipients.iter().map(ToString::to_string);
    subject.into_iter().chain(recipients).collect()
}

fn derive(
    rows: &impl Rows,
    space: Space,
    account: u64,
    key: u64,
    messages: Vec<Vec<String>>,
) -> Result<Vec<QueueId>, DbError> {
    let mut ids = Vec::new();
    if !moves::derives_queue_ids(rows, space)? {
        return Ok(ids);
    }
    let pending = scheduling::find(rows, space, account, key)?;
    let Some(parent) = pending.and_then(|it| it.queue_id.parse::<QueueId>().ok()) else {
        return Ok(ids);
    };
    for (position, mut facts) in messages.into_iter().enumerate() {
        facts.push(format!("itip {account} {position}"));
        let Some(id) = parent.derive(space.shard(), 0, &facts) else {
            return Ok(Vec::new());
        };
        // The account got the same message twice, and apply refuses an id that is in use.
        for key in [spool::mark(space, &id), spool::letter(space, &id)] {
            if rows.get(Family::Spool, key)?.is_some() {
                return Ok(Vec::new());
            }
        }
        ids.push(id);
    }
    Ok(ids)
}
