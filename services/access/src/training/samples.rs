//! Stores samples for the built-in filter: users' corrections, and the messages that they reply to.

use std::sync::Arc;

use futures::{StreamExt, stream};
use postino_classifier::{Label, PREFIX_BYTES};
use postino_client::StoreClient;
use postino_message::ByteRange;
use postino_proto::spam::BATCH_SAMPLES;
use postino_proto::store::v1::{AddSamplesRequest, SampleOrigin, SpamSample, SpecialUse};
use postino_rspamd::Class;
use postino_telemetry::metric::Family;
use postino_telemetry::{Registry, Role, role};
use postino_types::Uid;
use tokio::sync::mpsc;

use super::{Outcomes, QUEUE, Transfer};
use crate::account::MailAccount;
use crate::store_error::StoreError;

/// The number of tasks. An account always uses the same one, which keeps its corrections in order.
const TASKS: u64 = 4;
/// The messages that one task reads at a time.
const READS: usize = 4;

/// A command that the filter may learn from.
pub(super) enum Event {
    Transfer(Transfer),
    Reply {
        account: MailAccount,
        mailbox: u64,
        uids: Vec<u32>,
    },
}

impl Event {
    fn messages(&self) -> (&MailAccount, &[u32]) {
        match self {
            Self::Transfer(Transfer { account, uids, .. }) | Self::Reply { account, uids, .. } => {
                (account, uids)
            }
        }
    }

    /// The mailbox that holds the messages, and what the command says about them.
    async fn lesson(&self) -> Result<Option<(u64, Label, SampleOrigin)>, StoreError> {
        match self {
            Self::Transfer(transfer) => Ok(match transfer.lesson().await? {
                Some((mailbox, Class::Spam)) => Some((mailbox, Label::Spam, SampleOrigin::Move)),
                Some((mailbox, Class::Ham)) => Some((mailbox, Label::Ham, SampleOrigin::Move)),
                None => None,
            }),
            Self::Reply {
                account, mailbox, ..
            } => Ok(match account.mailbox_state(*mailbox).await?.special_use() {
                // Users also reply to spam, and to their own messages.
                SpecialUse::Junk | SpecialUse::Trash | SpecialUse::Sent | SpecialUse::Drafts => {
                    None
                }
                _ => Some((*mailbox, Label::Ham, SampleOrigin::Reply)),
            }),
        }
    }
}

/// The queues of the tasks. They end when the last clone is dropped.
#[derive(Clone)]
pub(super) struct Samples {
    queues: Arc<[mpsc::Sender<Event>]>,
    pub(super) outcomes: Outcomes,
}

impl Samples {
    pub(super) fn start(store: &StoreClient, registry: &Registry) -> Self {
        let outcomes = Outcomes(registry.register(
            Role::Access,
            "spam_samples",
            "Samples stored for the built-in spam filter, and commands whose samples failed or were dropped",
            Family::default(),
        ));
        let start = |_| {
            let (queue, events) = mpsc::channel(QUEUE);
            let (store, outcomes) = (store.clone(), outcomes.clone());
            postino_task::spawn(role(Role::Access, Worker { store, outcomes }.run(events)));
            queue
        };
        let queues = (0..TASKS).map(start).collect();
        Self { queues, outcomes }
    }

    pub(super) fn queue(&self, event: Event) {
        let task = event.messages().0.id().get() % TASKS;
        if self.queues[task as usize].try_send(event).is_err() {
            self.outcomes.count("dropped");
        }
    }
}

struct Worker {
    store: StoreClient,
    outcomes: Outcomes,
}

impl Worker {
    async fn run(self, mut events: mpsc::Receiver<Event>) {
        while let Some(event) = events.recv().await {
            match self.learn(&event).await {
                // The user has deleted the mailbox meanwhile.
                Ok(()) | Err(StoreError::NotFound) => {}
                Err(error) => {
                    tracing::info!(%error, "cannot store samples for the spam filter");
                    self.outcomes.count("failed");
                }
            }
        }
    }

    async fn learn(&self, event: &Event) -> Result<(), StoreError> {
        if !self.store.is_spam_filter_on().await? {
            return Ok(());
        }
        let Some((mailbox, label, origin)) = event.lesson().await? else {
            return Ok(());
        };
        let (account, uids) = event.messages();
        for uids in uids.chunks(BATCH_SAMPLES) {
            let read = |uid: &u32| read(account, mailbox, *uid, label, origin);
            let reads = Vec::from_iter(uids.iter().map(read));
            let (mut reads, mut samples) = (stream::iter(reads).buffered(READS), Vec::new());
            while let Some(sample) = reads.next().await {
                samples.extend(sample?);
            }
            let mut added = 0;
            if !samples.is_empty() {
                let withdrawn = Vec::new();
                let request = AddSamplesRequest { samples, withdrawn };
                added = self.store.add_samples(request).await?.added as usize;
            }
            for number in 0..uids.len() {
                self.outcomes.count(match label {
                    _ if number >= added => "skipped",
                    Label::Spam => "spam",
                    Label::Ham => "ham",
                });
            }
        }
        Ok(())
    }
}

/// `None` if the message is gone or has no content.
async fn read(
    account: &MailAccount,
    mailbox: u64,
    uid: u32,
    label: Label,
    origin: SampleOrigin,
) -> Result<Option<SpamSample>, StoreError> {
    let Ok(uid) = Uid::new(uid) else {
        return Ok(None);
    };
    let range = ByteRange::at(0, PREFIX_BYTES as u64);
    match account.read_all(mailbox, uid, range).await {
        Err(StoreError::NotFound | StoreError::Lost(_)) => Ok(None),
        Err(error) => Err(error),
        Ok(prefix) => Ok(
            postino_learning::sample(&prefix, label).map(|sample| SpamSample {
                account: account.id().get(),
                origin: origin.into(),
                digest: match origin {
                    SampleOrigin::Move => postino_learning::digest_of_message(&prefix),
                    _ => 0,
                },
                ..sample
            }),
        ),
    }
}
