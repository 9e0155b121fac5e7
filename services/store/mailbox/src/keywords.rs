//! How keywords are spelled. They compare without case, and a mailbox keeps the spelling that was
//! there first; apply, which has to do the same in every build, compares them as they are. So a
//! request's keywords get the mailbox's spelling before they are proposed.

use postino_proto::store::v1::open_mailbox_request::Which;
use postino_store_cluster::shards::broken;
use postino_store_raft::Group;
use postino_store_state::model::mailbox::{self, MailboxRow};
use tonic::Status;

use super::MailboxService;

impl MailboxService {
    /// The keywords as the mailbox spells them. If there is none, apply will say so.
    pub(crate) async fn spelled(
        &self,
        group: &Group,
        account: u64,
        which: Which,
        keywords: Vec<String>,
    ) -> Result<Vec<String>, Status> {
        if keywords.is_empty() {
            return Ok(keywords);
        }
        Ok(match self.keyword_row(group, account, which).await? {
            Some(row) => row.spelled(keywords),
            None => keywords,
        })
    }

    /// The row that has the mailbox's keywords.
    pub(crate) async fn keyword_row(
        &self,
        group: &Group,
        account: u64,
        which: Which,
    ) -> Result<Option<MailboxRow>, Status> {
        let read = self.shards.read_small(group, move |snapshot, space| {
            let id = match which {
                Which::Mailbox(id) => Some(id),
                Which::Name(name) => {
                    mailbox::find_named(snapshot, space, account, &name).map_err(broken)?
                }
            };
            match id {
                Some(id) => mailbox::find(snapshot, space, account, id).map_err(broken),
                None => Ok(None),
            }
        });
        read.await
    }
}
