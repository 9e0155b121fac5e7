//! A letter's way: into the spool, into the mailbox, out of the spool.

use bytes::Bytes;
use postino_proto::mail::v1::EmailContent;
use postino_proto::store::v1::command::Kind;
use postino_proto::store::v1::command_answer::Result as Answer;
use postino_proto::store::v1::recipient_outcome::Outcome;
use postino_proto::store::v1::{
    AcceptCommand, AcquireLeaseCommand, BodySource, DeliverCommand, DeliverTarget, Delivered,
    RecipientOutcome, SettleCommand, SettledLetter, UploadChunkCommand,
};
use postino_store_db::{Db, Family};
use postino_store_state::model::email::{self, BodyPart};
use postino_store_state::model::mailbox::INBOX;
use postino_store_state::model::message::{self, MessageRow};
use postino_store_state::model::spool::{self, LetterRow};
use postino_store_state::model::{Rows, decode};
use postino_types::QueueId;
use prost::Message;

use super::clients::now_ms;
use super::{SHARD, World, number_of};
use crate::body_key;
use crate::simulation::chance::below;
use crate::simulation::history::Event;

/// Octets of each chunk of an upload.
pub(super) const CHUNK: u64 = 700;

impl World {
    /// Has a letter accepted, some of them in chunks, then filed twice, then settled.
    pub(super) async fn send(&self, number: u64) {
        let id = QueueId::mint(SHARD, now_ms(), number).unwrap().to_string();
        let chunks = u32::try_from(below(3)).unwrap();
        for number in 0..chunks {
            let upload_id = id.clone();
            let chunk = UploadChunkCommand { upload_id, number };
            self.until_done(Kind::UploadChunk(chunk)).await;
        }
        let email = EmailContent {
            message_id: id.clone(),
            ..EmailContent::default()
        };
        let email = Bytes::from(email.encode_to_vec());
        let accept = AcceptCommand {
            queue_id: id.clone(),
            recipients: 1,
            email: email.clone(),
            body: Some(BodySource {
                length: 10 + below(500),
                upload_id: match chunks {
                    0 => String::new(),
                    _ => id.clone(),
                },
                chunks,
                upload_octets: u64::from(chunks) * CHUNK,
                ..BodySource::default()
            }),
            ..AcceptCommand::default()
        };
        let index = match self.until_done(Kind::Accept(accept)).await {
            Answer::Accepted(accepted) => accepted.log_index,
            // Nothing speaks against the letter: it will be missed.
            _ => 0,
        };
        let letter = number_of(&email);
        self.around
            .recorder
            .record(Event::Accepted { letter, index });
        let deliver = Kind::Deliver(DeliverCommand {
            queue_id: id.clone(),
            targets: vec![DeliverTarget {
                recipient: 0,
                account: 1,
                destination: None,
            }],
            email,
            body: Some(BodySource {
                spooled_queue_id: id.clone(),
                ..BodySource::default()
            }),
            ..DeliverCommand::default()
        });
        self.until_done(deliver.clone()).await;
        self.until_done(deliver).await;
        self.settle(&id).await;
    }

    /// Settles a letter, for which it takes the lease from whoever has it.
    async fn settle(&self, id: &str) {
        let mut lease_epoch = 0;
        loop {
            let lease = Kind::AcquireLease(AcquireLeaseCommand {
                holder: id.to_owned(),
                ttl_ms: 1000,
                expected_epoch: lease_epoch,
            });
            let Answer::Lease(lease) = self.until_done(lease).await else {
                continue;
            };
            lease_epoch = lease.lease_epoch;
            if lease.holder != id {
                continue;
            }
            let delivered = RecipientOutcome {
                recipient: 0,
                outcome: Some(Outcome::Delivered(Delivered::default())),
                attempt: 1,
                cause: None,
                record: None,
            };
            let settle = Kind::Settle(SettleCommand {
                holder: id.to_owned(),
                lease_epoch,
                letters: vec![SettledLetter {
                    queue_id: id.to_owned(),
                    recipients: vec![delivered],
                    notifications: Vec::new(),
                    events: Vec::new(),
                }],
            });
            // Refused if somebody took the lease meanwhile.
            if let Answer::Done(_) = self.until_done(settle).await {
                return;
            }
        }
    }
}

/// The letters in the spool, and the messages in the mailbox; only those whose octets are all there.
pub(super) fn held(db: &Db) -> (Vec<u64>, Vec<u64>) {
    let (view, space) = db.view(SHARD).unwrap();
    let is_there = |part: &BodyPart| {
        let key = body_key(space, part.index, part.number);
        let body = view.get(Family::Bodies, key).unwrap();
        body.is_some_and(|body| body.len() as u64 >= part.offset + part.length)
    };
    let whole = |content: &Bytes, body: &[BodyPart]| {
        let is_whole = body.iter().all(is_there);
        is_whole.then(|| number_of(content))
    };
    let letters = view.page(Family::Spool, &spool::letters(space), usize::MAX);
    let spooled = letters.unwrap().into_iter().filter_map(|(_, row)| {
        let letter: LetterRow = decode(row).unwrap();
        whole(&letter.email, &letter.body)
    });
    let messages = message::all(space, 1, INBOX);
    let messages = view.page(Family::Mailbox, &messages, usize::MAX);
    let filed = messages.unwrap().into_iter().filter_map(|(_, row)| {
        let id = MessageRow::decode(&row).unwrap().email;
        let email = email::find(&view, space, id).unwrap()?;
        whole(&email.content, &email.body)
    });
    (spooled.collect(), filed.collect())
}
