//! Trains rspamd. One task does it, so a correction is learned after the mistake.

use std::time::Duration;

use postino_config::{SecretError, SecretRef};
use postino_message::ByteRange;
use postino_rspamd::{Class, Endpoint, Learned, Lesson};
use postino_telemetry::metric::Family;
use postino_telemetry::{Registry, Role, role};
use postino_types::Uid;
use tokio::sync::mpsc;

use super::{Outcomes, QUEUE, TrainingConfig, Transfer, newest};
use crate::account::MailAccount;
use crate::store_error::StoreError;

/// The most messages that are learned from one command: those with the highest UIDs.
const MAX_MESSAGES: usize = 100;
/// Larger messages are not learned. In bytes.
const MAX_SIZE: u64 = 10 << 20;
/// The limit of each wait for rspamd.
const TIMEOUT: Duration = Duration::from_secs(30);

#[derive(Debug, thiserror::Error)]
enum TrainingError {
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(transparent)]
    Rspamd(#[from] postino_rspamd::Error),
    #[error(transparent)]
    Password(#[from] SecretError),
}

/// The queue of the training task. The task ends when the last clone is dropped.
#[derive(Clone)]
pub(super) struct Rspamd {
    queue: mpsc::Sender<Transfer>,
    outcomes: Outcomes,
}

impl Rspamd {
    /// Starts the task; `None` if training is off.
    pub(super) fn start(config: TrainingConfig, registry: &Registry) -> Option<Self> {
        let endpoint = config.url?;
        let outcomes = Outcomes(registry.register(
            Role::Access,
            "spam_training",
            "Messages sent to rspamd for training, and commands whose training failed or was dropped",
            Family::default(),
        ));
        let worker = Worker {
            endpoint,
            password: config.password,
            outcomes: outcomes.clone(),
        };
        let (queue, transfers) = mpsc::channel(QUEUE);
        postino_task::spawn(role(Role::Access, worker.run(transfers)));
        Some(Self { queue, outcomes })
    }

    pub(super) fn queue(&self, transfer: Transfer) {
        if self.queue.try_send(transfer).is_err() {
            self.outcomes.count("dropped");
        }
    }
}

struct Worker {
    endpoint: Endpoint,
    password: Option<SecretRef>,
    outcomes: Outcomes,
}

impl Worker {
    async fn run(self, mut transfers: mpsc::Receiver<Transfer>) {
        while let Some(transfer) = transfers.recv().await {
            match self.train(&transfer).await {
                // The user has deleted the mailbox or the messages meanwhile.
                Ok(()) | Err(TrainingError::Store(StoreError::NotFound)) => {}
                Err(error) => {
                    tracing::warn!(%error, "spam training failed");
                    self.outcomes.count("failed");
                }
            }
        }
    }

    async fn train(&self, transfer: &Transfer) -> Result<(), TrainingError> {
        let account = &transfer.account;
        let Some((mailbox, class)) = transfer.lesson().await? else {
            return Ok(());
        };
        for &uid in newest(&transfer.uids, MAX_MESSAGES) {
            let outcome = match (self.learn(account, mailbox, uid, class).await, class) {
                (Ok(Learned::Yes), Class::Spam) => "spam",
                (Ok(Learned::Yes), Class::Ham) => "ham",
                (
                    Ok(Learned::Skipped)
                    | Err(TrainingError::Store(StoreError::NotFound | StoreError::Lost(_))),
                    _,
                ) => "skipped",
                (Err(error), _) => return Err(error),
            };
            self.outcomes.count(outcome);
        }
        Ok(())
    }

    async fn learn(
        &self,
        account: &MailAccount,
        mailbox: u64,
        uid: u32,
        class: Class,
    ) -> Result<Learned, TrainingError> {
        let only = postino_proto::store::v1::UidRange {
            first: uid,
            last: uid,
        };
        let (rows, _) = account.list_messages(mailbox, vec![only]).await?;
        let size = rows.first().map_or(0, |row| row.size);
        let (Ok(uid), 1..=MAX_SIZE) = (Uid::new(uid), size) else {
            return Ok(Learned::Skipped);
        };
        let password = self.password.as_ref().map(SecretRef::read).transpose()?;
        let whole = ByteRange {
            start: 0,
            end: size,
        };
        let mut chunks = account.read_message(mailbox, uid, whole).await?;
        let mut lesson = Lesson::start(&self.endpoint, class, password.as_ref(), TIMEOUT)?;
        while let Some(chunk) = chunks.message().await? {
            lesson.send(chunk.data).await?;
        }
        Ok(lesson.finish().await?)
    }
}
