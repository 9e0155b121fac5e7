//! Warns of mail that was queued for the old server before a switch.

use std::collections::{BTreeMap, HashMap};

use postino_client::AdminClient;
use postino_proto::admin::v1::QueueFilter;
use postino_proto::store::v1::{AccountEntry, RecipientStatus};

use crate::queue::survey::Survey;
use crate::{AdminError, output};

/// A warning for each of the domain's `accounts` that has such mail.
pub(super) async fn warnings(
    admin: &AdminClient,
    domain: &str,
    accounts: &[AccountEntry],
) -> Result<Vec<String>, AdminError> {
    let filter = QueueFilter {
        domain: domain.to_owned(),
        ..QueueFilter::default()
    };
    let mut survey = Survey::start(admin, filter, false).await?;
    let (mut counts, mut failed) = (HashMap::<u64, u64>::new(), BTreeMap::new());
    while let Some(part) = survey.next().await? {
        for letter in part.letters {
            let envelope = letter.envelope.unwrap_or_default();
            for state in &letter.recipients {
                let leg = envelope.recipient(state.recipient).and_then(|it| it.split);
                if let Some(leg) = leg.filter(|_| state.status() == RecipientStatus::Pending) {
                    *counts.entry(leg.account).or_default() += 1;
                }
            }
        }
        if !part.error.is_empty() {
            failed.insert(part.shard, part.error);
        }
    }
    let mut warnings = Vec::new();
    for entry in accounts {
        if let Some(count) = counts.get(&entry.account) {
            warnings.push(warning(entry, *count));
        }
    }
    for (shard, error) in failed {
        warnings.push(format!("cannot read the queue of shard {shard}: {error}"));
    }
    Ok(warnings)
}

fn warning(entry: &AccountEntry, count: u64) -> String {
    let mailbox = match entry.disabled {
        true => "disabled mailbox",
        false => "mailbox",
    };
    format!(
        "{}: {} still queued for the old server. Mail that it does not take is delivered to the {mailbox} \
         here, and is not forwarded; see postino queue list",
        entry.address,
        output::counted(count, "message is", "messages are")
    )
}
