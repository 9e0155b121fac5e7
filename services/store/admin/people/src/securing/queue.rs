//! The step that holds an account's queued and scheduled mail.

use futures::future::join_all;
use postino_client::NAMED_LETTERS;
use postino_proto::admin::v1::securing_step::Kind;
use postino_proto::store::v1::command::Kind as Command;
use postino_proto::store::v1::{ControlAction, ControlRecipientsCommand, Letter, RemovedLetter};
use postino_store_admin_base::admin_queue;
use postino_store_raft::Group;
use postino_store_spool::letter_filter::LetterFilter;
use postino_store_spool::suspensions::is_remote;
use tonic::Status;

use super::Securing;
use super::shell::command;

/// The account's messages on one shard.
#[derive(Default)]
struct Found {
    /// How many of them `--sender` selects.
    by_sender: usize,
    /// The queue ids of the others: redirects, and mail from before a rename.
    others: Vec<String>,
}

/// The recipients that wait for a message which the account has submitted, or its scripts have sent.
fn recipients(letter: &Letter, account: u64) -> Vec<u32> {
    let Some(envelope) = &letter.envelope else {
        return Vec::new();
    };
    let origin = envelope.origin.as_ref();
    let is_submitted = origin.is_some_and(|it| it.authenticated_account == account);
    let is_scripted = envelope.script.iter().any(|it| it.account == account);
    let states = letter.recipients.iter();
    let waiting = states.filter(|it| it.is_queued() && !it.cancelled);
    // A redirect to a mailbox here may be the account's own copy of incoming mail.
    let is_held = |to: &u32| is_submitted || (is_scripted && is_remote(letter, *to));
    // The journal also records what an intruder has sent.
    let is_archive = |to: &u32| {
        envelope
            .recipient(*to)
            .is_some_and(|it| envelope.is_journal(it))
    };
    let indexes = waiting.map(|it| it.recipient);
    indexes
        .filter(|to| is_held(to) && !is_archive(to))
        .collect()
}

impl Securing<'_> {
    /// Holds the account's mail, also for local recipients. Reads the whole queue.
    pub(crate) async fn hold_queue(&mut self) -> Result<(), Status> {
        let groups = admin_queue::mail_groups(&self.admin.queue)?;
        let mut scans = Vec::new();
        for group in &groups {
            scans.push(self.hold_on(group));
        }
        let shards = join_all(scans).await;
        let (mut all, mut outcome) = (Found::default(), Ok(()));
        for shard in shards {
            match shard {
                Ok(found) => {
                    all.by_sender += found.by_sender;
                    all.others.extend(found.others);
                }
                Err(status) => outcome = Err(status),
            }
        }
        let action = |count: usize, origin: &str| match count {
            1 => format!("hold 1 queued or scheduled message {origin}"),
            _ => format!("hold {count} queued or scheduled messages {origin}"),
        };
        if all.by_sender > 0 {
            let sender = [format!("--sender={}", self.entry.address)];
            let restore = command("queue release", &[], &sender);
            let text = action(all.by_sender, "from the account");
            self.note(Kind::Queue, text, restore, Vec::new());
            let list = command("queue list", &[], &sender);
            let remove = command("queue remove", &[], &sender);
            let advice = format!("review the held mail with {list}, and drop it with {remove}");
            self.advice.push(advice);
        }
        for ids in all.others.chunks(NAMED_LETTERS) {
            let ids: Vec<&str> = ids.iter().map(String::as_str).collect();
            let text = action(ids.len(), "from its filters or its former address");
            let restore = command("queue release", &ids, &[]);
            self.note(Kind::Queue, text, restore, Vec::new());
        }
        outcome
    }

    async fn hold_on(&self, group: &Group) -> Result<Found, Status> {
        let by_sender = LetterFilter::new(&self.entry.address, "")?;
        let (mut found, mut after) = (Found::default(), String::new());
        loop {
            let page = admin_queue::page(&self.admin.queue, group, after).await?;
            let mut letters = Vec::new();
            for letter in &page.letters {
                let recipients = recipients(letter, self.entry.account);
                if recipients.is_empty() {
                    continue;
                }
                let queue_id = letter.queue_id.clone();
                match by_sender.passes(letter) {
                    true => found.by_sender += 1,
                    false => found.others.push(queue_id.clone()),
                }
                letters.push(RemovedLetter {
                    queue_id,
                    recipients,
                });
            }
            if !self.dry_run && !letters.is_empty() {
                let hold = Command::ControlRecipients(ControlRecipientsCommand {
                    letters,
                    action: ControlAction::Hold.into(),
                    ..ControlRecipientsCommand::default()
                });
                let shards = &self.admin.shards;
                shards.propose_anywhere(group.shard(), hold).await?;
            }
            match page.letters.last() {
                Some(last) if page.more => after = last.queue_id.clone(),
                _ => return Ok(found),
            }
        }
    }
}
