//! `postino queue remove`.

use std::collections::BTreeSet;

use futures::StreamExt;
use postino_client::{AdminClient, NAMED_LETTERS};
use postino_proto::admin::v1::{ListQueueRequest, RemoveLettersRequest, RemoveLettersResponse};
use postino_types::QueueId;
use serde::Serialize;

use crate::next_step::LETTERS;
use crate::progress::{Progress, Unit};
use crate::{AdminError, output};

/// How letters are removed.
pub(super) struct Removal<'a> {
    pub(super) admin: &'a AdminClient,
    /// Their senders are told.
    pub(super) bounce: bool,
    /// What was done is printed as JSON.
    pub(super) json: bool,
}

/// What was removed.
#[derive(Debug, Default, Serialize)]
struct Removed {
    letters: u64,
    recipients: u64,
    /// Queue-ids that were named, and are not in the queue.
    missing: BTreeSet<String>,
}

impl Removed {
    fn add(&mut self, page: RemoveLettersResponse) {
        self.letters += page.queue_ids.len() as u64;
        self.recipients += page.recipients;
        for queue_id in page.queue_ids {
            self.missing.remove(&queue_id);
        }
    }
}

impl Removal<'_> {
    /// Removes the letters with these ids.
    pub(super) async fn named(&self, queue_ids: &[String]) -> Result<(), AdminError> {
        let mut removed = Removed::default();
        for text in queue_ids {
            let id = text.parse::<QueueId>();
            let id = id.map_err(|error| AdminError::Input(format!("{text}: {error}")))?;
            removed.missing.insert(id.to_string());
        }
        let queue_ids: Vec<String> = removed.missing.iter().cloned().collect();
        for part in queue_ids.chunks(NAMED_LETTERS) {
            let request = RemoveLettersRequest {
                queue_ids: part.to_vec(),
                bounce: self.bounce,
                ..RemoveLettersRequest::default()
            };
            removed.add(self.admin.remove_letters(request).await?);
        }
        self.tell(&removed);
        if removed.missing.is_empty() {
            return Ok(());
        }
        if self.json {
            return Err(AdminError::Shown);
        }
        let missing = Vec::from_iter(removed.missing).join(" ");
        Err(AdminError::Known {
            error: Box::new(AdminError::Input(format!("not in the queue: {missing}"))),
            next: LETTERS,
        })
    }

    /// Removes all letters that a list with this request would show.
    pub(super) async fn listed(&self, list: ListQueueRequest) -> Result<(), AdminError> {
        let progress = Progress::new(Unit::Messages, count(self.admin, &list).await?);
        let mut request = RemoveLettersRequest {
            sender: list.sender,
            domain: list.domain,
            bounce: self.bounce,
            ..RemoveLettersRequest::default()
        };
        let mut removed = Removed::default();
        loop {
            let page = self.admin.remove_letters(request.clone()).await;
            let page = page.inspect_err(|_| {
                progress.line(&format!("{} messages were removed so far", removed.letters));
            })?;
            progress.add(page.queue_ids.len() as u64);
            request.after_queue_id.clone_from(&page.next_after);
            removed.add(page);
            if request.after_queue_id.is_empty() {
                break;
            }
        }
        progress.end();
        self.tell(&removed);
        Ok(())
    }

    fn tell(&self, removed: &Removed) {
        let what = match self.bounce {
            true => "bounced, or removed if they have no sender",
            false => "removed",
        };
        let Removed {
            letters,
            recipients,
            ..
        } = removed;
        let sentence = format!(
            "{} {what} ({})",
            output::counted(*letters, "message", "messages"),
            output::counted(*recipients, "recipient", "recipients")
        );
        output::done(self.json, &sentence, removed);
    }
}

/// Removes nothing, since `--yes` is missing, and says how many letters it would be.
pub(super) async fn unconfirmed(
    admin: &AdminClient,
    list: ListQueueRequest,
) -> Result<(), AdminError> {
    let letters = count(admin, &list).await?;
    let matching = output::counted(letters, "message matches", "messages match");
    let why = format!("{matching}; none is removed without --yes");
    Err(AdminError::Known {
        error: Box::new(AdminError::Input(why)),
        next: "postino queue list shows them, with the same --sender and --domain",
    })
}

async fn count(admin: &AdminClient, list: &ListQueueRequest) -> Result<u64, AdminError> {
    let mut pages = admin.list_queue(list.clone()).await?;
    let mut letters = 0;
    while let Some(page) = pages.next().await {
        letters += page?.letters.len() as u64;
    }
    Ok(letters)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_named_and_not_removed_is_missing() {
        let mut removed = Removed {
            missing: ["A", "B"].map(str::to_owned).into(),
            ..Removed::default()
        };
        removed.add(RemoveLettersResponse {
            queue_ids: vec!["B".to_owned()],
            recipients: 3,
            next_after: String::new(),
        });
        assert_eq!((removed.letters, removed.recipients), (1, 3));
        assert_eq!(Vec::from_iter(removed.missing), ["A"]);
    }
}
