//! The clients: what they ask of the nodes, and what they are told.

use std::sync::atomic::Ordering;

use openraft::AsyncRuntime;
use openraft::async_runtime::watch::WatchReceiver;
use postino_proto::mail::v1::EmailContent;
use postino_proto::store::v1::command::Kind;
use postino_proto::store::v1::command_answer::Result as Answer;
use postino_proto::store::v1::{
    AppendCommand, BodySource, ExpungeCommand, FlagOperation, StoreFlagsCommand, UidRange,
};
use postino_store_state::command;
use postino_store_state::model::mailbox::INBOX;
use postino_store_state::model::message::{DELETED, SEEN};
use prost::Message;

use super::letters::CHUNK;
use super::{Mutant, PATIENCE, World, barrier, number_of};
use crate::beat::lease_index;
use crate::simulation::chance::{below, millis, one_in};
use crate::simulation::executor;
use crate::simulation::history::Event;
use crate::simulation::replica::Replica;
use crate::simulation::runtime::Runtime;
use crate::types::{Batch, Body, Command};

/// When virtual time begins by the leaders' clocks: Unix time in milliseconds.
const START_MS: u64 = 1_700_000_000_000;

/// A field that no command has: it tells an attempt from the one before.
const ATTEMPT: u32 = 1000;

/// What the leaders' clocks say.
pub(super) fn now_ms() -> u64 {
    let now = executor::current().unwrap().now();
    START_MS + u64::try_from(now.as_millis()).unwrap()
}

impl World {
    /// Asks for a command. Gives what the client is told, if it is told anything.
    async fn write(&self, kind: Kind) -> Option<Answer> {
        let at = self.likely_leader();
        let body = match body_of(&kind) {
            0 => Body::None,
            length => Body::Inline(vec![b'x'; usize::try_from(length).unwrap()].into()),
        };
        let attempt = self.next.fetch_add(1, Ordering::Relaxed);
        let mut encoded = command::encode(kind).to_vec();
        prost::encoding::uint64::encode(ATTEMPT, &attempt, &mut encoded);
        let command = number_of(&encoded);
        self.around.recorder.record(Event::Proposed { command });
        let batch = Batch {
            time_ms: now_ms(),
            commands: vec![Command {
                command: encoded.into(),
                body,
            }],
        };
        let write = async {
            at.wake().await;
            at.raft.client_write(batch).await
        };
        let written = Runtime::timeout(PATIENCE, Box::pin(write)).await;
        let Ok(Ok(written)) = written else {
            return None;
        };
        // What a process says that has ended is not heard.
        if at.has_ended() {
            return None;
        }
        let index = written.log_id.index;
        let answer = written.data.0.into_iter().next().unwrap();
        let answer = command::decode_answer(answer).unwrap();
        let acknowledged = Event::Acknowledged { command, index };
        self.around.recorder.record(acknowledged);
        if let Some(event) = numbered(index, &answer) {
            self.around.recorder.record(event);
        }
        Some(answer)
    }

    /// Asks again until there is an answer, as those do who lost one.
    pub(super) async fn until_done(&self, kind: Kind) -> Answer {
        loop {
            Runtime::sleep(millis(150)).await;
            if let Some(answer) = self.write(kind.clone()).await {
                return answer;
            }
        }
    }

    pub(super) async fn write_on(self) {
        while !self.is_over() {
            Runtime::sleep(millis(150)).await;
            let number = self.next.fetch_add(1, Ordering::Relaxed);
            if one_in(4) {
                self.send(number).await;
            } else {
                self.write(change(number)).await;
            }
        }
    }

    pub(super) async fn read_on(self) {
        while !self.is_over() {
            Runtime::sleep(millis(200)).await;
            self.read(&self.likely_leader()).await;
        }
    }

    pub(super) async fn read(&self, at: &Replica) {
        let read = self.next.fetch_add(1, Ordering::Relaxed);
        self.around.recorder.record(Event::ReadBegan { read });
        let may_read = match self.plan.mutant {
            Some(Mutant::UnaskedReads) => {
                let leader = at.raft.metrics().borrow_watched().current_leader;
                leader == Some(at.node)
            }
            _ => Runtime::timeout(PATIENCE, Box::pin(self.pass_barrier(at)))
                .await
                .unwrap_or(false),
        };
        if may_read && !at.has_ended() {
            let applied = at.applied();
            let node = at.node;
            self.around.recorder.record(Event::Read {
                read,
                node,
                applied,
            });
        }
    }

    /// Waits as `Group::leased_read_index` does.
    async fn pass_barrier(&self, at: &Replica) -> bool {
        let Some(index) = lease_index(&at.raft, &at.lease).await else {
            return barrier(&at.raft).await;
        };
        self.around.recorder.record(Event::Leased);
        let wait = at.raft.wait(None);
        wait.applied_index_at_least(Some(index), "a read")
            .await
            .is_ok()
    }
}

/// Octets of the body that comes with a command.
fn body_of(kind: &Kind) -> u64 {
    let source = match kind {
        Kind::UploadChunk(_) => return CHUNK,
        Kind::Accept(accept) => &accept.body,
        Kind::Append(append) => &append.body,
        _ => return 0,
    };
    source.as_ref().map_or(0, |source| source.length)
}

/// The number that an answer names, if the command made one.
fn numbered(index: u64, answer: &Answer) -> Option<Event> {
    let mod_seq = match answer {
        Answer::Appended(done) => {
            let uid = done.uid;
            return Some(Event::Appended { index, uid });
        }
        Answer::Flags(done) if !done.messages.is_empty() => done.highest_mod_seq,
        Answer::Expunged(done) if !done.expunged.is_empty() => done.highest_mod_seq,
        _ => return None,
    };
    Some(Event::Changed { index, mod_seq })
}

/// A change of the mailbox. Letters stay in it: only what was appended is \Deleted.
fn change(number: u64) -> Kind {
    match below(5) {
        0 => Kind::Expunge(ExpungeCommand {
            account: 1,
            mailbox: INBOX,
            limit: 1 + u32::try_from(below(3)).unwrap(),
            ..ExpungeCommand::default()
        }),
        1 => Kind::StoreFlags(StoreFlagsCommand {
            account: 1,
            mailbox: INBOX,
            uids: vec![UidRange {
                first: 1 + u32::try_from(below(100)).unwrap(),
                last: u32::MAX,
            }],
            operation: FlagOperation::Add.into(),
            system_flags: SEEN.into(),
            // No message has it yet, so that each one changes.
            keywords: vec![format!("k{number}")],
            limit: 3,
            ..StoreFlagsCommand::default()
        }),
        _ => {
            let email = EmailContent {
                message_id: format!("<{number}@example.org>"),
                ..EmailContent::default()
            };
            let length = 10 + below(500);
            Kind::Append(AppendCommand {
                account: 1,
                mailbox: "INBOX".into(),
                upload_id: format!("p.{number}"),
                system_flags: DELETED.into(),
                email: email.encode_to_vec().into(),
                email_size: length,
                body: Some(BodySource {
                    length,
                    ..BodySource::default()
                }),
                ..AppendCommand::default()
            })
        }
    }
}
