//! `Usage`: what the accounts of a shard store.

use postino_proto::admin::v1::usage_client::UsageClient;
use postino_proto::admin::v1::usage_server::Usage;
use postino_proto::admin::v1::{AccountUsage, ListUsageRequest, ListUsageResponse};
use postino_store_cluster::shards::broken;
use postino_store_state::model::account;
use postino_types::ShardId;
use tonic::{Request, Response, Status};

use crate::admin::service::DirectoryAdmin;

/// Accounts of one request.
const ACCOUNTS: usize = 10_000;

#[tonic::async_trait]
impl Usage for DirectoryAdmin {
    async fn list_usage(
        &self,
        request: Request<ListUsageRequest>,
    ) -> Result<Response<ListUsageResponse>, Status> {
        let shard = ShardId::new(request.get_ref().shard);
        if shard.is_control() || request.get_ref().accounts.len() > ACCOUNTS {
            let why = format!("a request names a mail shard and at most {ACCOUNTS} accounts");
            return Err(Status::invalid_argument(why));
        }
        let group = self.shards.group(shard)?;
        if !group.is_leader() {
            let request = self.shards.forwarded(&group, request)?;
            let mut leader = UsageClient::new(self.shards.leader_channel(&group)?);
            return leader.list_usage(request).await;
        }
        let ids = request.into_inner().accounts;
        let read = self.shards.read(&group, move |snapshot, space| {
            let mut accounts = Vec::with_capacity(ids.len());
            for id in ids {
                let row = account::row(snapshot, space, id).map_err(broken)?;
                let row = row.filter(|row| !row.gone && row.coming == 0);
                accounts.extend(row.map(|row| AccountUsage {
                    account: id,
                    octets: row.octets,
                    messages: row.messages,
                }));
            }
            Ok(ListUsageResponse { accounts })
        });
        read.await.map(Response::new)
    }
}
