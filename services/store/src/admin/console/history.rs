//! Message search and mail flow.

use postino_clock::now_ms;
use postino_proto::admin::v1::SearchHistoryRequest;
use postino_proto::console::v1::{Flow, GetFlowRequest, SearchMessagesRequest, TimelinePage};
use postino_store_cluster::shards::broken;
use tonic::Status;

use super::{Session, bad_cursor, page_size};
use crate::admin::audit::{Arguments as _, How};
use crate::admin::tracking::browse::{Browse, Position};

impl Session {
    pub(super) async fn search_messages(
        &self,
        request: SearchMessagesRequest,
    ) -> Result<TimelinePage, Status> {
        let search: SearchHistoryRequest = request.search.unwrap_or_default();
        let before = Position::parse(&request.after).ok_or_else(bad_cursor)?;
        let view = self.view("").await?;
        let limit = page_size(search.limit);
        let browse = match request.partial {
            true => Browse::partial(view, &search, before, limit),
            false => Browse::new(view, &search, before, limit),
        };
        let shards = &self.context.shards;
        let found = shards.read(&self.group, move |snapshot, space| {
            browse.run(snapshot, space).map_err(broken)
        });
        // A page that refreshes itself repeats one search with a moving period.
        let mut arguments = search.arguments();
        arguments.retain(|it| !it.name.ends_with("_ms") && it.name != "limit");
        arguments.retain(|it| !it.value.is_empty());
        let action = ("Tracking/SearchHistory", arguments);
        self.context
            .audit
            .record_for(&self.person, action, How::Once, found)
            .await
    }

    pub(super) async fn get_flow(&self, request: GetFlowRequest) -> Result<Flow, Status> {
        let view = self.view(&request.domain).await?;
        let (flows, period) = (self.flows.clone(), request.since_ms..request.until_ms);
        let shards = &self.context.shards;
        let flow = shards.read(&self.group, move |snapshot, space| {
            let flow = flows.read((snapshot, space), &view, period, now_ms());
            flow.map_err(broken)
        });
        flow.await
    }
}
