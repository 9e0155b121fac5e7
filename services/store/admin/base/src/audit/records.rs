//! `Audit`: the records, as they were made.

use postino_client::Channel;
use postino_proto::admin::v1::audit_client::AuditClient;
use postino_proto::admin::v1::audit_server::Audit;
use postino_proto::admin::v1::{AuditEvent, AuditRecord, ListRecordsRequest, ListRecordsResponse};
use postino_store_cluster::control_or_forward;
use postino_store_cluster::shards::broken;
use postino_store_db::Family;
use postino_store_state::model::{Flow, Rows, decode, directory};
use tonic::{Request, Response, Status};

use super::AuditLog;

/// Records in one answer.
const PAGE: u32 = 1_000;

impl AuditLog {
    /// A client for the node at `endpoint`.
    fn audit_at(&self, endpoint: &str) -> Result<AuditClient<Channel>, Status> {
        let max = self.shards.max_message();
        let client = AuditClient::new(self.shards.channel_to(endpoint)?);
        Ok(client.max_decoding_message_size(max))
    }
}

#[tonic::async_trait]
impl Audit for AuditLog {
    async fn list_records(
        &self,
        request: Request<ListRecordsRequest>,
    ) -> Result<Response<ListRecordsResponse>, Status> {
        let (group, request) = control_or_forward!(self, request, audit_at.list_records);
        let limit = match request.limit {
            0 => PAGE,
            limit => limit.min(PAGE),
        };
        let limit = usize::try_from(limit).unwrap_or(usize::MAX);
        let (since, after) = (request.since_ms, request.after_number);
        let page = self.shards.read(&group, move |snapshot, space| {
            let first = directory::audit(space, since, after.saturating_add(1));
            let range = directory::audits(space).from(first);
            let mut records = Vec::new();
            let visited = snapshot.visit(Family::Directory, &range, &mut |key, value| {
                let (at_ms, number) = directory::parse_audit(key)?;
                let event: AuditEvent = decode(bytes::Bytes::copy_from_slice(value))?;
                records.push(AuditRecord {
                    number,
                    at_ms,
                    event: Some(event),
                });
                Ok(match records.len() <= limit {
                    true => Flow::Continue(()),
                    false => Flow::Break(()),
                })
            });
            visited.map_err(broken)?;
            let more = records.len() > limit;
            records.truncate(limit);
            Ok(ListRecordsResponse { records, more })
        });
        page.await.map(Response::new)
    }
}
