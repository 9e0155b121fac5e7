//! The stream that tells a shard's lease holder about due messages.

use postino_proto::store::v1::{DueLetter, FollowEvent};
use postino_store_cluster::shards::elsewhere;
use postino_store_raft::Group;
use postino_store_request::leadership::{followed, led_until, ticks};
use postino_store_request::pages::{self, End, Pages};

use super::SpoolService;
use super::lease::check_epoch;

/// What has come into a shard's spool, for the holder of its lease.
pub(crate) fn follow(context: &SpoolService, group: Group, epoch: u64) -> Pages<FollowEvent> {
    let context = context.clone();
    let follower = context.notifier.follow_spool(group.shard());
    let term = group.leadership().borrow().term;
    pages::stream(move |pages| async move {
        let over = led_until(group.leadership(), term);
        tokio::pin!(over);
        let mut ticks = ticks();
        loop {
            tokio::select! {
                () = follower.arrived() => {}
                _ = ticks.tick() => {
                    followed(&group)?;
                    let check = move |snapshot: &postino_store_db::Snapshot<'_>, space| {
                        check_epoch(snapshot, space, epoch)
                    };
                    context.shards.look_small(group.shard(), check).await?;
                }
                () = &mut over => return Err(elsewhere(&group).into()),
                () = pages.closed() => return Ok::<(), End>(()),
            }
            let due = follower.take().due.into_iter();
            let letters = due.map(|(queue_id, due_ms)| DueLetter {
                queue_id,
                due_ms,
                ..DueLetter::default()
            });
            pages
                .send(FollowEvent {
                    letters: letters.collect(),
                })
                .await?;
        }
    })
}
