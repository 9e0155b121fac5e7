//! `Deliver`: a queued message goes into mailboxes. The caller streams it for one shard, or names its
//! parts for all shards that this node leads.

mod batch;

use bytes::Bytes;
use postino_client::CallError;
use postino_proto::store::v1::command::Kind;
use postino_proto::store::v1::command_answer::Result as Answer;
use postino_proto::store::v1::deliver_request::Step;
use postino_proto::store::v1::{
    BodySource, DeliverBegin, DeliverCommand, DeliverRequest, DeliverResponse, DeliverResult,
    DeliverStatus, DeliverTarget, LetterPart, ReadLetterBodyRequest, ShardTargets,
};
use postino_proto::{Fault, FaultKind};
use postino_store_cluster::shards::{broken, internal, unexpected};
use postino_store_db::{Family, ShareId};
use postino_store_raft::Group;
use postino_store_request::intake::{Intake, Taken};
use postino_store_request::{convert, required};
use postino_store_state::model::Rows;
use postino_store_state::model::spool::{self, LetterRow};
use postino_types::QueueId;
use prost::Message;
use tokio::sync::Mutex;
use tonic::{Status, Streaming};

use super::MailboxService;
use super::change::current_trace;

/// What a message's deliveries to all shards have in common.
struct Delivery {
    id: QueueId,
    size: u64,
    /// The encoded `EmailContent`, and the size that it gives.
    email: Bytes,
    email_size: u64,
    parts: Vec<LetterPart>,
    /// Held while a part is read, so that the other shards find it in memory.
    reading: Mutex<()>,
}

impl MailboxService {
    pub(crate) async fn deliver_letter(
        &self,
        mut steps: Streaming<DeliverRequest>,
    ) -> Result<DeliverResponse, Status> {
        let _work = self.work.begin();
        let Some(Step::Begin(begin)) = steps.message().await?.and_then(|step| step.step) else {
            return Err(Status::invalid_argument("a delivery starts with begin"));
        };
        let (delivery, first, others) = Delivery::parse(begin)?;
        if delivery.parts.is_empty() {
            return self.deliver_streamed(&delivery, first, steps).await;
        }
        if next_chunk(&mut steps).await?.is_some() {
            return Err(Status::invalid_argument("a delivery has parts and chunks"));
        }
        let shards = std::iter::once(first).chain(others);
        let each = shards.map(|to| self.deliver_named(&delivery, to));
        let (mut results, mut failure) = (Vec::new(), None);
        for outcome in futures::future::join_all(each).await {
            match outcome {
                Ok(response) => results.extend(response.results),
                Err(status) => failure = failure.or(Some(status)),
            }
        }
        match failure {
            Some(status) if results.is_empty() => Err(status),
            _ => Ok(DeliverResponse { results }),
        }
    }

    async fn deliver_streamed(
        &self,
        delivery: &Delivery,
        to: ShardTargets,
        mut steps: Streaming<DeliverRequest>,
    ) -> Result<DeliverResponse, Status> {
        let group = self.shards.mail(to.shard)?;
        if let Some(spooled) = self.spooled(&group, delivery).await? {
            while next_chunk(&mut steps).await?.is_some() {}
            return self.file(&group, delivery, to.targets, spooled, None).await;
        }
        let mut intake = self.intake(&group, delivery, &to.targets);
        while let Some(chunk) = next_chunk(&mut steps).await? {
            intake.push(chunk).await?;
        }
        if intake.octets() != delivery.size {
            return Err(Status::invalid_argument("the message is missing data"));
        }
        let (taken, _charge) = intake.finish_charged(Bytes::new()).await?;
        self.file(&group, delivery, to.targets, taken, None).await
    }

    /// The first part goes with the command, and each other one is a chunk: the cuts are those of the spool.
    async fn deliver_named(
        &self,
        delivery: &Delivery,
        to: ShardTargets,
    ) -> Result<DeliverResponse, Status> {
        let group = self.shards.mail(to.shard)?;
        if let Some(spooled) = self.spooled(&group, delivery).await? {
            return self.file(&group, delivery, to.targets, spooled, None).await;
        }
        let mut intake = self.intake(&group, delivery, &to.targets);
        let (first, rest) = (&delivery.parts[0], &delivery.parts[1..]);
        let mut offset = first.length;
        for part in rest {
            let chunk = self.part(delivery, part, offset).await?;
            let share = ShareId::parse(&part.share_id);
            intake.push_part(chunk, share).await?;
            offset += part.length;
        }
        let own = self.part(delivery, first, 0).await?;
        let (taken, _charge) = intake.finish_parts(own).await?;
        let share = ShareId::parse(&first.share_id);
        self.file(&group, delivery, to.targets, taken, share).await
    }

    fn intake(&self, group: &Group, delivery: &Delivery, targets: &[DeliverTarget]) -> Intake {
        let account = match targets {
            [target] => Some(target.account),
            _ => None,
        };
        let intake = Intake::new(&self.uploads, group.clone(), &format!("d{}", delivery.id));
        intake.accepted(delivery.size).of(account)
    }

    /// The message, if it is in the spool of this very shard.
    async fn spooled(&self, group: &Group, delivery: &Delivery) -> Result<Option<Taken>, Status> {
        let id = delivery.id;
        if id.shard() != group.shard() {
            return Ok(None);
        }
        let row = self.shards.read_small(group, move |snapshot, space| {
            let row = snapshot.row::<LetterRow>(Family::Spool, spool::letter(space, &id));
            row.map_err(broken)
        });
        Ok(row.await?.map(|_| Taken {
            body: None,
            source: BodySource {
                spooled_queue_id: id.to_string(),
                ..BodySource::default()
            },
            octets: delivery.size,
        }))
    }

    /// The bytes of the part at `offset`.
    async fn part(
        &self,
        delivery: &Delivery,
        part: &LetterPart,
        offset: u64,
    ) -> Result<Bytes, Status> {
        let (db, share) = (self.shards.db(), ShareId::parse(&part.share_id));
        let bytes = match share.map(|id| (id, db.recent(id))) {
            None => part.content.clone(),
            Some((_, Some(recent))) => recent,
            Some((id, None)) => {
                let request = ReadLetterBodyRequest {
                    queue_id: delivery.id.to_string(),
                    offset,
                    length: part.length,
                };
                let _turn = delivery.reading.lock().await;
                Box::pin(self.read_shared(id, request)).await?
            }
        };
        match bytes.len() as u64 == part.length {
            true => Ok(bytes),
            false => Err(Status::invalid_argument("the message is missing data")),
        }
    }

    /// Reads a part from this node's disk. If no shard here has it yet, the spool's leader has.
    async fn read_shared(
        &self,
        id: ShareId,
        request: ReadLetterBodyRequest,
    ) -> Result<Bytes, Status> {
        let db = self.shards.db().clone();
        if let Some(recent) = db.recent(id) {
            return Ok(recent);
        }
        let stored = postino_task::blocking(move || db.shared(id)).await;
        if let Some(stored) = stored.map_err(internal)?.map_err(broken)? {
            return Ok(stored);
        }
        let length = request.length;
        let bytes = self.everywhere.read_part(request).await.map_err(unread)?;
        if bytes.data.len() as u64 == length {
            self.shards.db().keep_recent(id, &bytes.data);
        }
        Ok(bytes.data)
    }

    /// Runs the scripts and proposes the command. `share` names the body in `taken`.
    async fn file(
        &self,
        group: &Group,
        delivery: &Delivery,
        targets: Vec<DeliverTarget>,
        taken: Taken,
        share: Option<ShareId>,
    ) -> Result<DeliverResponse, Status> {
        let (wanted, length, mut body) = (targets.len(), taken.source.length, taken.body);
        let mut command = DeliverCommand {
            queue_id: delivery.id.to_string(),
            targets,
            email_size: delivery.email_size,
            email: delivery.email.clone(),
            body: Some(taken.source),
            trace: current_trace(),
        };
        let (shard, id, size) = (group.shard(), delivery.id, delivery.size);
        self.filter
            .filter_delivered(shard, id, size, &mut command, &mut body)
            .await?;
        // Scripts may have appended replies or headers.
        let share = share.filter(|_| body.as_ref().is_some_and(|it| it.len() as u64 == length));
        let kind = Kind::Deliver(command);
        let committed = self.shards.propose_shared(group, kind, body, share);
        let is_settled = |result: &&DeliverResult| result.status() != DeliverStatus::Unspecified;
        match committed.await?.answer {
            Answer::Delivered(done) if done.results.iter().filter(is_settled).count() < wanted => {
                let why = "the scripts of some recipients have yet to run; try again";
                Err(Fault::new(FaultKind::Overloaded, why).into())
            }
            Answer::Delivered(delivered) => Ok(delivered),
            answer => unexpected(&answer),
        }
    }
}

impl Delivery {
    /// Also returns the targets of the first shard, and those of the others.
    fn parse(begin: DeliverBegin) -> Result<(Self, ShardTargets, Vec<ShardTargets>), Status> {
        let id = convert::queue_id(&begin.queue_id)?;
        let email = required(begin.email, "the email")?;
        let span = tracing::Span::current();
        span.record("mail.queue_id", tracing::field::display(id));
        span.record("email.message_id", email.message_id.as_str());
        let mut lengths = begin.parts.iter().map(|part| part.length);
        let is_whole = lengths.clone().try_fold(0, u64::checked_add) == Some(begin.size);
        if !begin.parts.is_empty() && (!is_whole || lengths.any(|length| length == 0)) {
            return Err(Status::invalid_argument("the message is missing data"));
        }
        let delivery = Self {
            id,
            size: begin.size,
            email_size: email.size,
            email: email.encode_to_vec().into(),
            parts: begin.parts,
            reading: Mutex::new(()),
        };
        let (shard, targets) = (begin.shard, begin.targets);
        Ok((delivery, ShardTargets { shard, targets }, begin.others))
    }
}

/// The next chunk of a message; `None` at its end.
async fn next_chunk(steps: &mut Streaming<DeliverRequest>) -> Result<Option<Bytes>, Status> {
    match steps.message().await?.and_then(|request| request.step) {
        Some(Step::Chunk(chunk)) => Ok(Some(chunk)),
        Some(Step::Finish(_)) => Ok(None),
        Some(Step::Begin(_)) => Err(Status::invalid_argument("a second begin")),
        None => Err(Status::cancelled("the message ended without finish")),
    }
}

/// The caller must not take a failure of the spool's shard for one of this node.
fn unread(error: CallError) -> Status {
    let why = format!("the queued message cannot be read: {error}");
    match error.is_temporary() {
        true => Fault::new(FaultKind::Overloaded, why).into(),
        false => Status::internal(why),
    }
}
