//! `ExplainAddress`: resolves an address as for `RCPT`, and its groups as for the queue.

use std::collections::HashSet;

use postino_proto::routing::v1::{AddressStep, ExplainAddressRequest, ExplainAddressResponse};
use postino_proto::store::v1::ReadMembersRequest;
use postino_types::{EmailAddress, Recipient};

use super::{Findings, RoutingService, Source};
use crate::directory::{Directory, DirectoryUnavailable};
use crate::dns::Dns;
use crate::expansion::explanation::{Line, MAX_STEPS};
use crate::expansion::{Relay, Step};
use crate::transport::NextHop;

/// The lines of one expansion and its refusal, moved down to `depth`.
fn placed(found: Findings, end: &Step, depth: u32) -> Vec<Line> {
    let mut lines = found.lines;
    if let Step::Refused(reply) = end {
        let mut line = Line::new(u32::from(!lines.is_empty()), "", "refused");
        line.step.detail = reply.to_string();
        lines.push(line);
    }
    for line in &mut lines {
        line.step.depth += depth;
        if !found.has_asked_old_server
            && let Some(outcome) = line.if_refused
        {
            line.step.detail = format!("not asked: if it refuses the address, the copy {outcome}");
        }
    }
    lines
}

impl<R: Directory, D: Dns> RoutingService<R, D> {
    pub(super) async fn explain(
        &self,
        request: &ExplainAddressRequest,
        address: EmailAddress,
    ) -> Result<ExplainAddressResponse, DirectoryUnavailable> {
        let source = Source {
            explained: Some(request),
            ..Source::default()
        };
        let (given, recipient) = (address.to_string(), Recipient::Address(address));
        let (end, found) = self
            .expand_and_verify(&recipient, Relay::Allowed, 0, source)
            .await?;
        let first = found
            .lines
            .first()
            .map_or("", |it| it.step.address.as_str());
        let is_srs = !first.is_empty() && first != given;
        let mut open = Vec::from_iter(is_srs.then(|| Line::new(0, &given, "srs")));
        open.extend(placed(found, &end, u32::from(is_srs)));
        open.reverse();

        let (mut count, mut steps) = (open.len(), Vec::new());
        let (mut groups, mut recipients) = (HashSet::new(), HashSet::new());
        // The groups above the current step, with their depths.
        let mut path: Vec<(u32, u64)> = Vec::new();
        while let Some(Line {
            mut step, group, ..
        }) = open.pop()
        {
            path.retain(|it| it.0 < step.depth);
            if group != 0 && !groups.insert(group) {
                let is_loop = path.iter().any(|it| it.1 == group);
                let kind = if is_loop { "loop" } else { "repeated" };
                step = Line::new(step.depth, &step.address, kind).step;
            } else if group != 0 && count <= MAX_STEPS {
                path.push((step.depth, group));
                let members = self.member_lines(request, group, step.depth + 1, MAX_STEPS - count);
                let members = members.await?;
                count += members.len();
                open.extend(members.into_iter().rev());
            } else if step.is_recipient
                && !recipients.insert((step.kind.clone(), step.address.to_ascii_lowercase()))
            {
                step = Line::new(step.depth, &step.address, "repeated").step;
            } else if !request.is_restricted
                && let Some(hop) = self.next_hop(&step)
            {
                step.detail = match step.detail.as_str() {
                    "" => hop,
                    caveat => format!("{hop}; {caveat}"),
                };
            }
            steps.push(step);
        }
        steps.truncate(MAX_STEPS);
        let truncated = count > MAX_STEPS;
        Ok(ExplainAddressResponse { steps, truncated })
    }

    /// The steps of a group's direct members. Stops once there are more than `limit`.
    async fn member_lines(
        &self,
        request: &ExplainAddressRequest,
        group: u64,
        depth: u32,
        limit: usize,
    ) -> Result<Vec<Line>, DirectoryUnavailable> {
        let mut question = ReadMembersRequest {
            group,
            ..ReadMembersRequest::default()
        };
        let mut lines = Vec::new();
        loop {
            let page = self.directory.members(question.clone()).await?;
            for member in page.members {
                let address = member.address.parse::<EmailAddress>().ok();
                let (Some(address), Some(answer)) = (address, member.found) else {
                    continue;
                };
                let recipient = Recipient::Address(address);
                let mut expansion = self.expansion(&recipient, Relay::Allowed);
                expansion.explain(request);
                expansion.answer(answer);
                let (end, found) = self.finish(expansion, 0).await?;
                lines.extend(placed(found, &end, depth));
                if lines.len() > limit {
                    return Ok(lines);
                }
            }
            if page.next.is_empty() {
                return Ok(lines);
            }
            question.after = page.next;
        }
    }

    /// Where the settings send a remote recipient's mail, whatever its sender. Makes no DNS query.
    fn next_hop(&self, step: &AddressStep) -> Option<String> {
        let address = step.address.parse::<EmailAddress>().ok()?;
        let (domain, routes) = (address.domain(), self.planner.transports());
        let (policies, rank) = (self.policies.as_ref(), routes.rank(domain));
        let smart = policies.and_then(|it| it.selection.smart_host(domain, None, rank));
        let smart = smart.map(|it| NextHop {
            host: it.host.clone(),
            port: it.port,
        });
        let (hop, otherwise) = match step.kind.as_str() {
            "remote" => {
                let own = routes.find_address(&address).map(|(hop, _)| hop);
                (own.or(smart.as_ref()).or(routes.find(domain)), "MX")
            }
            "old-server" => (self.old_server(domain), "no route"),
            _ => return None,
        };
        Some(hop.map_or_else(|| otherwise.to_owned(), NextHop::to_string))
    }
}
