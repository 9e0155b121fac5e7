//! Searches and counts over all shards: `ShardHistory` gives each shard's part, and the node that took
//! the request combines them.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::ops::Range;
use std::time::Duration;

use postino_client::CallError;
use postino_clock::now_ms;
use postino_proto::acceptance;
use postino_proto::admin::v1::{
    CountSourcesRequest, SearchHistoryRequest, SearchHistoryResponse, SourceCounts, SourceKind,
};
use postino_proto::console::v1::domain_mail_request::Question;
use postino_proto::console::v1::shard_history_client::ShardHistoryClient;
use postino_proto::console::v1::shard_history_server::ShardHistory;
use postino_proto::console::v1::{
    BrowseEventsRequest, CountEventsRequest, CountShardSourcesRequest, FindEventsRequest, Flow,
    FoundEvents, SearchMessagesRequest, TimelinePage,
};
use postino_proto::store::v1::ReadTimelinesRequest;
use postino_store_admin_base::console::View;
use postino_store_cluster::shards::broken;
use postino_store_spool::lead_or_forward;
use postino_store_spool::tracking::gather::{SEARCH_TIMEOUT, gather};
use postino_store_spool::tracking::search::{self, RESPONSE_BYTES};
use postino_store_spool::tracking::terms::Wanted;
use postino_store_state::levels::CUSTOMERS;
use postino_types::{EmailAddress, ShardId};
use prost::Message as _;
use tokio::time::timeout;
use tonic::{Request, Response, Status};

use super::browse::Browse;
use super::{TrackingAdmin, flow, sources};
use crate::domain_mail::earliest_event_ms;
use crate::stopped;

/// How long a search waits for the recipient's groups.
const GROUPS_TIMEOUT: Duration = Duration::from_secs(3);

impl TrackingAdmin {
    /// The addresses of the groups that now contain a recipient, directly or by nesting.
    #[postino_boxed::boxed]
    async fn groups_of(&self, recipient: &str) -> Result<Vec<String>, CallError> {
        let Ok(address) = recipient.parse::<EmailAddress>() else {
            return Ok(Vec::new());
        };
        let Some(member) = self.everywhere.principal_at(&address).await? else {
            return Ok(Vec::new());
        };
        let ids = self.everywhere.cached_groups_of(member).await?;
        let groups = self.everywhere.cached_principals(&ids).await?;
        let groups = groups.into_iter().flatten();
        let groups = groups.filter(|group| !group.without_address);
        Ok(groups.map(|group| group.address).collect())
    }

    /// The sources with the most matching messages.
    pub(super) async fn top_sources(
        &self,
        count: CountSourcesRequest,
    ) -> Result<SourceCounts, Status> {
        if count.kind() == SourceKind::Unspecified {
            return Err(Status::invalid_argument("the kind of source is missing"));
        }
        // An older store would answer that it has no such mail.
        let is_new = matches!(count.kind(), SourceKind::Domain | SourceKind::Customer);
        if is_new && self.shards.level(ShardId::CONTROL) < CUSTOMERS {
            return Err(Status::failed_precondition(format!(
                "a ranking by domain or customer needs feature level {CUSTOMERS} (postino cluster status)"
            )));
        }
        if count
            .search
            .as_ref()
            .is_some_and(|it| it.slower_than_ms > 0)
        {
            return Err(Status::invalid_argument(
                "sources cannot be counted by delay",
            ));
        }
        let shards = self.history.parts()?;
        let limit = sources::share(shards.len());
        let call = |shard: ShardId| {
            self.count_shard_sources(Request::new(CountShardSourcesRequest {
                shard: shard.get(),
                count: Some(count.clone()),
                limit,
            }))
        };
        let found = gather(shards, SEARCH_TIMEOUT, &call).await;
        let parts = found.answers.into_iter().map(|(_, part)| part);
        let shown = search::limit(&count.search.clone().unwrap_or_default());
        Ok(SourceCounts {
            unavailable_shards: found.unavailable,
            ..sources::sum(parts, shown)
        })
    }

    /// The timelines of the latest messages that match.
    pub(super) async fn search(
        &self,
        mut search: SearchHistoryRequest,
    ) -> Result<SearchHistoryResponse, Status> {
        let limit = search::limit(&search);
        // The shards find a user's messages, and only their timelines show which are slow.
        if !search.user.is_empty() && search.slower_than_ms > 0 {
            search.limit = u32::MAX;
        }
        let call = |shard: ShardId| {
            let (shard, search) = (shard.get(), Some(search.clone()));
            self.find_events(Request::new(FindEventsRequest { shard, search }))
        };
        let found = gather(self.history.parts()?, SEARCH_TIMEOUT, &call).await;
        let mut unavailable_shards = found.unavailable;
        let hits = found.answers.into_iter().flat_map(|(_, it)| it.events);
        let (mut hits, mut seen): (Vec<_>, _) = (hits.collect(), HashSet::new());
        hits.sort_by_key(|hit| Reverse((hit.at_ms, hit.cursor)));
        hits.retain(|hit| hit.queue_id.is_empty() || seen.insert(hit.queue_id.clone()));
        let shown = &hits[..hits.len().min(search::limit(&search))];
        let timelines = self.history.timelines(shown, &mut unavailable_shards);
        let (mut timelines, mut bytes) = (timelines.await?, 0);
        timelines.retain_mut(|timeline| {
            acceptance::merge(&mut timeline.events);
            bytes += timeline.encoded_len();
            bytes <= RESPONSE_BYTES
        });
        let is_cut = timelines.len() < hits.len();
        let wanted = Wanted::new(&search);
        timelines.retain(|it| it.truncated || it.events.iter().any(|event| wanted.is_slow(event)));
        let more = is_cut || timelines.len() > limit;
        timelines.truncate(limit);
        timelines.sort_by_key(|timeline| timeline.events.first().map(|it| (it.at_ms, it.cursor)));
        stopped::annotate(&self.queue, &View::default(), &mut timelines).await;
        Ok(SearchHistoryResponse {
            timelines,
            more,
            by_user: !search.user.is_empty(),
            unavailable_shards,
        })
    }

    /// A page of the console's search. A search for a state or parts of addresses reads about `budget` events.
    #[postino_boxed::boxed]
    pub async fn browse(
        &self,
        view: View,
        request: SearchMessagesRequest,
        budget: u64,
    ) -> Result<TimelinePage, Status> {
        let shards = self.history.parts()?;
        // A shard's share must be several batches, or the pages hardly advance.
        let budget = budget / shards.len().clamp(1, 20) as u64;
        let browse = Browse::new(view.clone(), request.clone(), budget)?;
        let request = BrowseEventsRequest {
            search: Some(request),
            budget,
            ..BrowseEventsRequest::default()
        };
        let mut page = match view.domains() {
            Some(domains) => self.browse_nodes(shards, domains, &browse, request).await,
            None => self.browse_shards(shards, &browse, request).await?,
        };
        stopped::annotate(&self.queue, &view, &mut page.timelines).await;
        view.verify()?;
        Ok(page)
    }

    async fn browse_shards(
        &self,
        shards: Vec<ShardId>,
        browse: &Browse,
        request: BrowseEventsRequest,
    ) -> Result<TimelinePage, Status> {
        let call = |shard: ShardId| {
            self.browse_events(Request::new(BrowseEventsRequest {
                shard: shard.get(),
                ..request.clone()
            }))
        };
        let found = gather(shards, SEARCH_TIMEOUT, &call).await;
        let mut unavailable_shards = found.unavailable;
        let found = browse.combine(found.answers.into_iter().map(|(_, it)| it).collect());
        let hits = browse.shown(&found);
        let timelines = self.history.timelines(hits, &mut unavailable_shards);
        let timelines = timelines.await?;
        Ok(TimelinePage {
            unavailable_shards,
            ..browse.page(&found, timelines)
        })
    }

    async fn browse_nodes(
        &self,
        mut shards: Vec<ShardId>,
        domains: &BTreeSet<String>,
        browse: &Browse,
        request: BrowseEventsRequest,
    ) -> TimelinePage {
        let (nodes, question) = (&self.domain_mail, Question::Browse(request));
        let answers = nodes.ask(&shards, domains, question, SEARCH_TIMEOUT).await;
        let mut unavailable_shards = answers.unavailable;
        let (mut found, mut latest_ms) = (Vec::new(), BTreeMap::new());
        for part in answers.parts {
            found.extend(part.found);
            latest_ms.extend(part.latest_mail_ms);
        }
        let found = browse.combine(found);
        let hits = browse.shown(&found);
        let ids = hits.iter().map(|hit| hit.queue_id.clone());
        let queue_ids: Vec<String> = ids.filter(|id| !id.is_empty()).collect();
        shards.retain(|shard| !queue_ids.is_empty() && !unavailable_shards.contains(&shard.get()));
        // The nodes have not looked at what is older than the search.
        let (since_ms, unseen_ms) = (earliest_event_ms(&queue_ids), browse.since_ms());
        let is_needed = |shard: u32| latest_ms.get(&shard).is_some_and(|ms| *ms >= since_ms);
        shards.retain(|shard| since_ms < unseen_ms || is_needed(shard.get()));
        let question = Question::Timelines(ReadTimelinesRequest {
            shard: 0,
            queue_ids,
        });
        let answers = nodes.ask(&shards, domains, question, SEARCH_TIMEOUT).await;
        unavailable_shards.extend(answers.unavailable);
        unavailable_shards.sort_unstable();
        let lists = answers.parts.into_iter().map(|it| it.timelines);
        TimelinePage {
            unavailable_shards,
            ..browse.page(&found, search::join(hits, lists.collect()))
        }
    }

    /// The buckets that start within `period`, in Unix milliseconds.
    #[postino_boxed::boxed]
    pub async fn flow(&self, view: &View, period: Range<u64>) -> Result<Flow, Status> {
        let (mut parts, mut unavailable) = (Vec::new(), BTreeSet::new());
        for (view, period) in view.periods(period) {
            if view.domains().is_none_or(|own| !own.is_empty()) {
                let part = self.flow_within(&view, period).await?;
                unavailable.extend(part.unavailable_shards.iter().copied());
                parts.push(part);
            }
        }
        Ok(Flow {
            unavailable_shards: unavailable.into_iter().collect(),
            ..flow::sum(parts.into_iter())
        })
    }

    async fn flow_within(&self, view: &View, period: Range<u64>) -> Result<Flow, Status> {
        let shards = self.history.parts()?;
        let mut request = CountEventsRequest {
            since_ms: period.start,
            until_ms: period.end,
            pages: flow::PAGES,
            ..CountEventsRequest::default()
        };
        if let Some(domains) = view.domains() {
            let (nodes, question) = (&self.domain_mail, Question::Flow(request));
            let answers = nodes.ask(&shards, domains, question, SEARCH_TIMEOUT).await;
            return Ok(Flow {
                unavailable_shards: answers.unavailable,
                ..flow::sum(answers.parts.into_iter().filter_map(|it| it.flow))
            });
        }
        request.pages =
            flow::PAGES.div_ceil(u32::try_from(shards.len().max(1)).unwrap_or(u32::MAX));
        let call = |shard: ShardId| {
            self.count_events(Request::new(CountEventsRequest {
                shard: shard.get(),
                ..request.clone()
            }))
        };
        let found = gather(shards, SEARCH_TIMEOUT, &call).await;
        Ok(Flow {
            unavailable_shards: found.unavailable,
            ..flow::sum(found.answers.into_iter().map(|(_, flow)| flow))
        })
    }
}

#[tonic::async_trait]
impl ShardHistory for TrackingAdmin {
    async fn find_events(
        &self,
        request: Request<FindEventsRequest>,
    ) -> Result<Response<FoundEvents>, Status> {
        let (group, request) =
            lead_or_forward!(self.shards, request, ShardHistoryClient.find_events);
        self.history.catch_up(&group).await;
        let wanted = request.search.unwrap_or_default();
        let groups = timeout(GROUPS_TIMEOUT, self.groups_of(&wanted.to)).await;
        // The recipient's own mail must be found also while the directory does not answer.
        let groups = groups.ok().and_then(Result::ok).unwrap_or_else(|| {
            tracing::info!("a search leaves out groups, since the directory does not answer");
            Vec::new()
        });
        let hits = self.shards.read(&group, move |snapshot, space| {
            search::hits(snapshot, space, &wanted, &groups).map_err(broken)
        });
        let (events, horizon_ms) = (search::shortened(hits.await?), 0);
        Ok(Response::new(FoundEvents { events, horizon_ms }))
    }

    async fn count_shard_sources(
        &self,
        request: Request<CountShardSourcesRequest>,
    ) -> Result<Response<SourceCounts>, Status> {
        let (group, request) =
            lead_or_forward!(self.shards, request, ShardHistoryClient.count_shard_sources);
        self.history.catch_up(&group).await;
        let (count, limit) = (request.count.unwrap_or_default(), request.limit as usize);
        let counts = self.shards.read(&group, move |snapshot, space| {
            sources::count(snapshot, space, &count, limit).map_err(broken)
        });
        counts.await.map(Response::new)
    }

    async fn browse_events(
        &self,
        request: Request<BrowseEventsRequest>,
    ) -> Result<Response<FoundEvents>, Status> {
        let (group, request) =
            lead_or_forward!(self.shards, request, ShardHistoryClient.browse_events);
        self.history.catch_up(&group).await;
        let view = View::from_message(request.view);
        let browse = Browse::new(view, request.search.unwrap_or_default(), request.budget)?;
        let found = self.shards.read(&group, move |snapshot, space| {
            browse.find(snapshot, space).map_err(broken)
        });
        found.await.map(Response::new)
    }

    async fn count_events(
        &self,
        request: Request<CountEventsRequest>,
    ) -> Result<Response<Flow>, Status> {
        let (group, request) =
            lead_or_forward!(self.shards, request, ShardHistoryClient.count_events);
        self.history.catch_up(&group).await;
        let flows = self.flows.clone();
        let flow = self.shards.read(&group, move |snapshot, space| {
            flows
                .read(snapshot, space, request, now_ms())
                .map_err(broken)
        });
        flow.await.map(Response::new)
    }
}
