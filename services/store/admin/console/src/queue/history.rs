//! Message search and mail flow.

use postino_proto::calls::admin::TRACKING;
use postino_proto::console::v1::{Flow, GetFlowRequest, SearchMessagesRequest, TimelinePage};
use postino_store_admin_base::audit::{Arguments as _, How, argument};
use postino_store_admin_base::console::{bad_cursor, page_size};
use postino_store_admin_base::gate::Entry;
use postino_store_admin_queue::tracking::browse::{Position, SCANNED};
use tonic::Status;

use crate::Session;

impl Session {
    pub(crate) async fn search_messages(
        &self,
        mut request: SearchMessagesRequest,
    ) -> Result<TimelinePage, Status> {
        Position::parse(&request.after).ok_or_else(bad_cursor)?;
        let view = self.mail_view("").await?;
        let search = request.search.get_or_insert_default();
        search.limit = u32::try_from(page_size(search.limit)).unwrap_or(u32::MAX);
        // A page that refreshes itself repeats one search with a moving period.
        let mut arguments = search.arguments();
        arguments.push(argument("state", &request.state));
        arguments.retain(|it| !matches!(it.name.as_str(), "since_ms" | "until_ms" | "limit"));
        arguments.retain(|it| !matches!(it.value.as_str(), "" | "0" | "false"));
        let entry = Entry::described(&TRACKING.search_history, How::Once, arguments);
        let found = self.context.tracking.browse(view, request, SCANNED);
        self.pass(entry, found).await
    }

    pub(crate) async fn get_flow(&self, request: GetFlowRequest) -> Result<Flow, Status> {
        let view = self.mail_view(&request.domain).await?;
        let period = request.since_ms..request.until_ms;
        self.context.tracking.flow(&view, period).await
    }
}
