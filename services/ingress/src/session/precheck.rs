//! Checks the recipients of a batch before any of its messages is submitted. No session is opened, so no
//! sending limit is used.

use futures::{StreamExt as _, stream};
use postino_proto::ingress::v1::{Refusal, RefusalSubject, SubmitBegin};
use postino_proto::probe::ADDRESS;
use postino_proto::routing::v1::ResolveRequest;

use super::delegated::refusal;
use super::{probe, rcpt};
use crate::server::Server;

/// Recipients that routing is asked about at once.
const CONCURRENCY: usize = 32;

/// Routing's refusals, in the order of the recipients. A full mailbox is none: the queue defers its copy.
pub(crate) async fn refused_recipients(server: &Server, begin: SubmitBegin) -> Vec<Refusal> {
    let (account, is_probe) = (begin.account, begin.address == ADDRESS);
    let checks = (0_u32..).zip(begin.recipients);
    let checks = stream::iter(checks).map(|(index, path)| async move {
        let request = ResolveRequest {
            recipient: path.address,
            authenticated_account: account,
            ..ResolveRequest::default()
        };
        let targets = rcpt::verdict(server.clients.routing.resolve(request).await);
        let reply = targets.and_then(|it| probe::confine(is_probe, it)).err()?;
        Some(refusal(RefusalSubject::Recipient, index, &reply))
    });
    let mut checks = checks.buffered(CONCURRENCY);
    let mut refusals = Vec::new();
    while let Some(found) = checks.next().await {
        refusals.extend(found);
        // During an outage, each further recipient would wait for its own timeout.
        if refusals.last().is_some_and(|it| it.code < 500) {
            break;
        }
    }
    refusals
}
