//! Samples from the Junk folders and the read mail of accounts. Only the selected messages are read.

use std::io::{Read, Seek};

use futures::{StreamExt, TryStreamExt, stream};
use postino_classifier::{Label, PREFIX_BYTES};
use postino_message::first_field;
use postino_proto::convert;
use postino_proto::senders::SPAM_FIELD;
use postino_proto::spam::{ACCOUNT_SAMPLES, LABEL_SAMPLES};

use super::folders;
use super::selection::{Newest, Selection};
use crate::AdminError;
use crate::archive::account::MailAccount;
use crate::archive::download::temporary;
use crate::progress::{Progress, Unit};

/// Calls that are made at once.
const AT_ONCE: usize = 8;

/// A message that may become a sample.
struct Candidate<'a> {
    account: &'a MailAccount,
    mailbox: u64,
    uid: u32,
    size: u64,
}

/// Adds the newest messages of each label to the selection.
pub(super) async fn select(
    accounts: &[MailAccount],
    selection: &mut Selection,
) -> Result<(), AdminError> {
    let progress = Progress::new(Unit::Messages, 0);
    progress.now("selecting samples");
    for label in [Label::Spam, Label::Ham] {
        let mut newest = Newest::new(LABEL_SAMPLES);
        let mut listed = stream::iter(accounts)
            .map(|it| candidates(it, label))
            .buffered(AT_ONCE);
        while let Some(of_account) = listed.try_next().await? {
            newest.merge(of_account);
        }
        selection.left_out.older += newest.dropped();
        let reads = newest
            .into_items()
            .map(|(date_ms, it)| async move { (date_ms, it.account, it.prefix().await) });
        let mut reads = stream::iter(reads).buffered(AT_ONCE);
        while let Some((date_ms, account, prefix)) = reads.next().await {
            progress.add(1);
            let Some(prefix) = prefix? else {
                continue;
            };
            if label == Label::Spam && is_own_verdict(&prefix) {
                selection.left_out.own_verdicts += 1;
            } else if let Some(mut sample) = postino_learning::sample(&prefix, label) {
                sample.account = account.id();
                selection.of(label).push(date_ms, sample);
            } else {
                selection.left_out.empty += 1;
            }
        }
    }
    Ok(())
}

async fn candidates(
    account: &MailAccount,
    label: Label,
) -> Result<Newest<Candidate<'_>>, AdminError> {
    let mut newest = Newest::new(ACCOUNT_SAMPLES);
    for state in account.mailboxes().await? {
        if state.exists == 0 || folders::of_mailbox(&state) != Some(label) {
            continue;
        }
        let (mailbox, mut uids) = (state.mailbox, 1..state.uid_next);
        while !uids.is_empty() {
            for row in account.next_rows(mailbox, &mut uids).await? {
                let flags = convert::flag_set(row.system_flags, &row.keywords);
                if flags.is_ok_and(|flags| folders::agrees(label, &flags)) {
                    let (uid, size) = (row.uid, row.size);
                    newest.push(
                        row.internal_date_ms,
                        Candidate {
                            account,
                            mailbox,
                            uid,
                            size,
                        },
                    );
                }
            }
        }
    }
    Ok(newest)
}

impl Candidate<'_> {
    /// The part that the filter reads; `None` if the message was deleted meanwhile, or is lost.
    async fn prefix(&self) -> Result<Option<Vec<u8>>, AdminError> {
        let length = self.size.min(PREFIX_BYTES as u64);
        let mut content = match self.account.download(self.mailbox, self.uid, length).await {
            Ok(Some(content)) => content,
            Err(error) if error.code() != Some(tonic::Code::DataLoss) => return Err(error),
            _ => return Ok(None),
        };
        let mut prefix = Vec::new();
        content
            .rewind()
            .and_then(|()| content.read_to_end(&mut prefix))
            .map_err(temporary)?;
        Ok(Some(prefix))
    }
}

/// Whether Postino classed the message as spam. Learning from that would reinforce its mistakes.
fn is_own_verdict(prefix: &[u8]) -> bool {
    first_field(prefix, SPAM_FIELD).is_some_and(|field| field.unfolded().starts_with(b"junk"))
}
