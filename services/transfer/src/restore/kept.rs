//! Counts the recoverable and held messages of a saved account that the live one lacks.
//!
//! They are not restored: mail is kept only by way of a mailbox, where its user would see it.

use std::collections::HashMap;

use postino_proto::admin::v1::ListDeletedMailRequest;
use postino_store::backup::SavedAccount;
use postino_types::EmailAddress;

use crate::archive::sink::Sink;
use crate::target::Target;
use crate::{AdminError, output};

/// The saved messages that have not been found, by size and date.
struct Missing(HashMap<(u64, i64), u64>);

impl Missing {
    fn found(&mut self, size: u64, date_ms: i64) {
        if let Some(left) = self.0.get_mut(&(size, date_ms)) {
            *left = left.saturating_sub(1);
        }
    }

    fn count(&self) -> u64 {
        self.0.values().sum()
    }
}

/// Compares by size and date. A message that has been recovered into a mailbox is not missing.
pub(super) async fn missing(
    target: &Target,
    saved: &SavedAccount,
    to: &EmailAddress,
) -> Result<u64, AdminError> {
    if saved.kept.is_empty() {
        return Ok(0);
    }
    let mut missing = Missing(HashMap::new());
    for key in &saved.kept {
        *missing.0.entry(*key).or_default() += 1;
    }
    let admin = target.admin()?;
    let mut request = ListDeletedMailRequest {
        address: to.folded(),
        all_reasons: true,
        ..ListDeletedMailRequest::default()
    };
    loop {
        let page = admin.list_deleted_mail(request.clone()).await?;
        for message in &page.messages {
            missing.found(message.size, message.internal_date_ms);
        }
        if page.next == 0 {
            break;
        }
        request.cursor = page.next;
    }
    if missing.count() > 0 {
        let sink = Sink::connect(target, &to.to_string()).await?;
        for mailbox in sink.mailboxes().await? {
            for message in sink.stored(mailbox.mailbox).await? {
                missing.found(message.size, message.arrived_ms);
            }
        }
    }
    Ok(missing.count())
}

/// Says how to get the missing messages.
pub(super) fn warning(saved: &SavedAccount, count: u64) -> String {
    let messages = match saved.held {
        true => output::counted(count, "held message", "held messages"),
        false => output::counted(count, "recoverable message", "recoverable messages"),
    };
    format!(
        "not restored: {messages} that the backup has and the account lacks. Restore the backup \
         into a separate cluster, and run postino discovery export there"
    )
}
