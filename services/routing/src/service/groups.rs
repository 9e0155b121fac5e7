//! The `GroupExpansion` gRPC service.

use postino_proto::mail::v1::Withheld;
use postino_proto::passage::loop_reply;
use postino_proto::routing::v1::group_expansion_server::GroupExpansion;
use postino_proto::routing::v1::{ExpandGroupRequest, ExpandGroupResponse};
use postino_proto::store::v1::lookup_response::Entry;
use postino_proto::store::v1::{GroupSenders, ReadMembersRequest};
use postino_types::Recipient;
use tonic::{Request, Response, Status};

use super::RoutingService;
use super::blocks::Blocks;
use crate::directory::{Directory, DirectoryUnavailable};
use crate::dns::Dns;
use crate::expansion::{Relay, Step, removed_alias};

/// A page ends once forwarding has raised its targets above this number.
const PAGE_TARGETS: usize = 2_000;

impl<R: Directory, D: Dns> RoutingService<R, D> {
    /// The ids of an authenticated account and of its groups.
    pub(super) async fn principals(&self, account: u64) -> Result<Vec<u64>, DirectoryUnavailable> {
        // The highest id stands for the relay listener and the queue, which may relay without a login.
        if account == 0 || account == u64::MAX {
            return Ok(Vec::new());
        }
        let mut principals = Box::pin(self.directory.groups_of(account)).await?;
        principals.push(account);
        Ok(principals)
    }

    async fn expand_page(
        &self,
        request: ExpandGroupRequest,
    ) -> Result<ExpandGroupResponse, DirectoryUnavailable> {
        let ExpandGroupRequest {
            group,
            sender,
            after,
            mut author,
            handover,
            passage,
        } = request;
        let (handover, passage) = (handover.unwrap_or_default(), passage.unwrap_or_default());
        let principals = match self.colleague(&handover).await? {
            Some((principals, _)) => principals,
            None => self.principals(sender).await?,
        };
        let read = self
            .directory
            .members(ReadMembersRequest { group, after })
            .await?;
        let mut page = ExpandGroupResponse {
            next: read.next,
            ..ExpandGroupResponse::default()
        };
        for member in read.members {
            let (Ok(address), Some(mut found)) = (member.address.parse(), member.found) else {
                page.refused += 1;
                continue;
            };
            // The outer group has accepted the message. The default policy of an inner one must not drop it.
            if let Some(Entry::Group(inner)) = &mut found.entry
                && matches!(
                    inner.senders(),
                    GroupSenders::Internal | GroupSenders::Unspecified
                )
            {
                inner.set_senders(GroupSenders::Anyone);
            }
            let mut expansion = self.expansion(&Recipient::Address(address), Relay::Allowed);
            expansion.set_sender(principals.clone());
            expansion.handover.clone_from(&handover);
            expansion.passage.clone_from(&passage);
            expansion.author.clone_from(&author);
            let mut blocks = Blocks::default();
            blocks.apply(&self.directory, &mut expansion, &found).await;
            expansion.answer(found);
            let (step, findings) = self.finish(expansion, sender).await?;
            if blocks.has_failed || findings.blocks.has_failed {
                author.clear();
            }
            match step {
                Step::Targets(targets) => {
                    page.targets.extend(targets);
                    page.withheld.extend(findings.withheld);
                }
                // The other members must not wait days for a removed alias.
                Step::Refused(reply) if reply.code() < 500 && reply != removed_alias() => {
                    return Err(DirectoryUnavailable(reply.to_string()));
                }
                Step::Refused(reply) => {
                    page.refused += 1;
                    page.looped |= reply == loop_reply();
                    page.withheld.push(Withheld {
                        address: member.address,
                        reason: reply.lines().join(" "),
                    });
                }
                Step::Lookup(_) => page.refused += 1,
            }
            if page.targets.len() + page.withheld.len() > PAGE_TARGETS {
                page.next = member.cursor;
                break;
            }
        }
        Ok(page)
    }
}

#[tonic::async_trait]
impl<R: Directory, D: Dns> GroupExpansion for RoutingService<R, D> {
    async fn preview_group(
        &self,
        request: Request<ExpandGroupRequest>,
    ) -> Result<Response<ExpandGroupResponse>, Status> {
        GroupExpansion::expand_group(self, request).await
    }

    async fn expand_group(
        &self,
        request: Request<ExpandGroupRequest>,
    ) -> Result<Response<ExpandGroupResponse>, Status> {
        let page = self.expand_page(request.into_inner()).await;
        page.map(Response::new)
            .map_err(|error| Status::unavailable(error.to_string()))
    }
}
