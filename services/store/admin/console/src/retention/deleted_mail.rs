//! An account's deleted mail. The console gets only counts: subjects and senders stay in the store.

use std::collections::BTreeMap;

use postino_proto::admin::v1::ListDeletedMailRequest;
use postino_proto::admin::v1::deleted_mail_server::DeletedMail;
use postino_proto::console::v1::{CountDeletedMailRequest, DeletedMailCount, DeletedMailCounts};
use postino_store_admin_base::console::local;
use tonic::Status;

use crate::Session;

/// Pages of up to 500 messages that one call counts.
const PAGES: usize = 10;

impl Session {
    pub(crate) async fn count_deleted_mail(
        &self,
        request: CountDeletedMailRequest,
    ) -> Result<DeletedMailCounts, Status> {
        self.check_account(&request.address).await?;
        let mut list = ListDeletedMailRequest {
            address: request.address,
            since_ms: request.since_ms,
            mailbox: request.mailbox,
            cursor: request.cursor,
            ..ListDeletedMailRequest::default()
        };
        let (mut counts, mut period_ms) = (BTreeMap::<String, DeletedMailCount>::new(), 0);
        for _ in 0..PAGES {
            let page = DeletedMail::list_deleted_mail(&self.context.retention, local(list.clone()));
            let page = page.await?.into_inner();
            for message in page.messages {
                let count = counts.entry(message.mailbox).or_default();
                count.messages += 1;
                count.bytes += message.size;
                count.latest_ms = count.latest_ms.max(message.deleted_ms);
            }
            (list.cursor, period_ms) = (page.next, page.period_ms);
            if page.next == 0 {
                break;
            }
        }
        let named = |(mailbox, count)| DeletedMailCount { mailbox, ..count };
        Ok(DeletedMailCounts {
            mailboxes: counts.into_iter().map(named).collect(),
            next: list.cursor,
            period_ms,
        })
    }
}
