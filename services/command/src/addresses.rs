//! Answers the resolver's questions through the admin service.

use postino_client::Channel;
use postino_proto::admin::v1::mailboxes_client::MailboxesClient;
use postino_proto::store::v1::{LookupRequest, LookupResponse};
use postino_resolver::{Answer, Walk};

use crate::AdminError;
use crate::target::{ANSWER, patiently};

/// Runs a walk to its end. Returns the last answer, which has the entry of the holder if there is one.
pub async fn finish_walk(
    mail: MailboxesClient<Channel>,
    walk: &mut Walk,
) -> Result<LookupResponse, AdminError> {
    let mut last = LookupResponse::default();
    while let Some(name) = walk.question() {
        let address = name.to_string();
        let found = patiently(ANSWER, LookupRequest { address }, async |request| {
            mail.clone().lookup(request).await
        });
        last = found.await?;
        walk.answer(Answer::from(&last));
    }
    Ok(last)
}
