//! Queues the messages that were still in the former primary's queue, under their old ids.

use std::collections::BTreeMap;

use bytes::Bytes;
use postino_proto::admin::v1::MergeMailRequest;
use postino_proto::mail::v1::Envelope;
use postino_proto::probe;
use postino_proto::store::v1::merge_command::Subject;
use postino_proto::store::v1::{MergedMessage, RecipientStatus};
use postino_store::backup::LaterMail;
use prost::Message as _;
use tonic::Code;

use super::Merge;
use super::settle::Settlement;
use super::summary::Summary;
use crate::AdminError;

/// Octets of one request: below the smallest `grpc.max_message`.
const CHUNK: usize = 512 << 10;

/// What the summary has in place of an account.
pub(super) const QUEUE: &str = "the queue";
const NO_SHARD: &str = "this cluster lacks its shard; add it with postino cluster shards, and \
    repeat the merge";
const NO_ACCOUNT: &str = "this cluster has no such account, so the message bounces";

impl Merge<'_> {
    pub(super) async fn queue(
        &self,
        shard: u32,
        mail: &LaterMail,
        settlement: &Settlement,
        summary: &mut Summary,
    ) -> Result<(), AdminError> {
        let mut lacking = BTreeMap::new();
        for (position, message) in (0_u64..).zip(&mail.queued) {
            // Nobody waits for a probe's message, and `accounts` lacks its account.
            if Envelope::decode(message.envelope.clone()).is_ok_and(|it| probe::has_sent(&it)) {
                continue;
            }
            let Some(message) = settlement.remainder(message) else {
                summary.queue.known += 1;
                continue;
            };
            let check = MergedMessage {
                queue_id: message.queue_id.clone(),
                check: true,
                ..MergedMessage::default()
            };
            match self.propose(shard, Subject::Message(check)).await {
                Ok(known) if known == [true] => summary.queue.known += 1,
                Ok(_) => drop(lacking.insert(position, message)),
                Err(AdminError::Call(error)) if error.code() == Some(Code::NotFound) => {
                    summary.omit(QUEUE, &message.queue_id, 1, NO_SHARD);
                }
                Err(error) => return Err(error),
            }
        }
        let positions = lacking.keys().copied().collect();
        let mut contents = mail.bodies(&positions, &self.source, self.bucket()?);
        while let Some(content) = contents.next().await? {
            let Some(mut message) = lacking.remove(&content.email) else {
                continue;
            };
            let pieces = match content.pieces {
                Ok(pieces) => pieces,
                Err(why) => {
                    summary.omit(QUEUE, &message.queue_id, 1, &why);
                    continue;
                }
            };
            self.readdress(&mut message, summary)?;
            if !self.request.dry_run {
                self.upload(shard, &mut message, pieces.concat().into())
                    .await?;
                self.propose(shard, Subject::Message(message)).await?;
            }
            summary.queue.merged += 1;
        }
        Ok(())
    }

    /// Gives each local recipient the shard that its account has in this cluster.
    fn readdress(
        &self,
        message: &mut MergedMessage,
        summary: &mut Summary,
    ) -> Result<(), AdminError> {
        let id = &message.queue_id;
        let envelope = Envelope::decode(message.envelope.clone());
        let mut envelope = envelope.map_err(|error| AdminError::Input(format!("{id}: {error}")))?;
        for (recipient, state) in envelope.recipients.iter_mut().zip(&message.recipients) {
            // Shard 0 stands for a group.
            let Some(local) = recipient.local.as_mut().filter(|it| it.shard != 0) else {
                continue;
            };
            match self.accounts.get(&local.account) {
                Some(live) => local.shard = live.shard,
                None if state.status() == RecipientStatus::Pending => {
                    summary.omit(&recipient.address, id, 1, NO_ACCOUNT);
                }
                None => {}
            }
        }
        message.envelope = envelope.encode_to_vec().into();
        Ok(())
    }

    async fn upload(
        &self,
        shard: u32,
        message: &mut MergedMessage,
        mut content: Bytes,
    ) -> Result<(), AdminError> {
        (message.upload_id, message.size) =
            (format!("merge-{}", message.queue_id), content.len() as u64);
        while !content.is_empty() {
            let request = MergeMailRequest {
                shard,
                upload_id: message.upload_id.clone(),
                number: message.chunks,
                chunk: content.split_to(content.len().min(CHUNK)),
                ..self.request.clone()
            };
            self.admin.merge_mail(request).await?;
            message.chunks += 1;
        }
        Ok(())
    }
}
