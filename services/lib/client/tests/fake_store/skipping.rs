//! Endpoints that do not answer, and leaders that no longer work.

use std::time::Duration;

use postino_client::{
    AdminClient, CallError, Channels, QueueClient, RoutingClient, RoutingClientConfig, StoreClient,
    StoreClientConfig, UploadError,
};
use postino_config::GrpcConfig;
use postino_proto::Fault;
use postino_proto::routing::v1::FindRouteRequest;
use postino_proto::store::v1::{AcceptFinish, DeliverBegin, SettleRequest, ShardLeader, Topology};
use postino_telemetry::{MetricsFormat, Registry, Role};
use postino_types::ShardId;
use tokio::time::{sleep, timeout};
use tonic::{Code, Status};

use crate::support::proxy::Proxy;
use crate::support::{Act, CLOSED, Node, chunks, queue_id};

/// Far longer than any test waits, so that none passes by a timeout.
const HOUR: postino_config::Duration = postino_config::Duration::secs(3600);

async fn soon<T>(work: impl Future<Output = T>) -> T {
    let ended = timeout(Duration::from_secs(60), work).await;
    ended.expect("it does not wait for a timeout")
}

async fn until(holds: impl Fn() -> bool) {
    soon(async {
        while !holds() {
            sleep(Duration::from_millis(10)).await;
        }
    })
    .await;
}

/// The connections of one process, with its metrics.
struct Process(Channels, Registry);

impl Process {
    fn new() -> Self {
        let process = Self(Channels::new(GrpcConfig::default()), Registry::new());
        process.0.register(&process.1);
        process
    }

    fn skips(&self, role: Role, endpoint: &str) -> bool {
        let line =
            format!("postino_client_endpoint_down{{role=\"{role}\",endpoint=\"{endpoint}\"}} 1\n");
        self.1.encode(MetricsFormat::Text).contains(&line)
    }

    fn routing(&self, endpoints: &[&str]) -> RoutingClient {
        let config = RoutingClientConfig {
            endpoints: endpoints.iter().map(|it| (*it).to_owned()).collect(),
            call_timeout: HOUR,
            attempt_timeout: HOUR,
        };
        RoutingClient::new(config, self.0.clone())
    }

    fn store(&self, endpoints: &[&str], call_timeout: postino_config::Duration) -> StoreClient {
        let config = StoreClientConfig {
            endpoints: endpoints.iter().map(|it| (*it).to_owned()).collect(),
            call_timeout,
            attempt_timeout: HOUR,
            upload_timeout: HOUR,
            replay_limit: postino_config::ByteSize::kib(4),
            ..StoreClientConfig::default()
        };
        StoreClient::new(config, self.0.clone())
    }
}

/// A scripted node has no routing service, and says so.
async fn is_answered(routing: &RoutingClient) {
    let error = soon(routing.find_route(FindRouteRequest::default())).await;
    assert_eq!(
        error.expect_err("no such call").code(),
        Some(Code::Unimplemented)
    );
}

/// One node leads both mail shards.
fn cluster(leader: &str, term: u64, endpoints: &[&str]) -> Topology {
    let leads = |shard| ShardLeader {
        shard,
        term,
        endpoint: leader.to_owned(),
        node: 0,
    };
    Topology {
        mail_shards: 2,
        leaders: vec![leads(1), leads(2)],
        endpoints: endpoints.iter().map(|it| (*it).to_owned()).collect(),
        ..Topology::default()
    }
}

fn settle() -> SettleRequest {
    SettleRequest {
        shard: 1,
        ..SettleRequest::default()
    }
}

fn no_leader() -> Act {
    Act::Refuse(Fault::not_leader(None).into())
}

#[tokio::test]
async fn a_frozen_endpoint_is_skipped_until_it_answers_a_probe() {
    let (process, alive) = (Process::new(), Node::default().start().await);
    let frozen = Proxy::start(&alive).await;
    let routing = process.routing(&[&frozen.endpoint, &alive]);
    is_answered(&routing).await;
    is_answered(&routing).await;
    frozen.freeze();
    // This call is in flight when the connection is given up.
    is_answered(&routing).await;
    until(|| process.skips(Role::Routing, &frozen.endpoint)).await;
    // In strict turns, every other call would take 3 s.
    soon(async {
        for _ in 0..100 {
            is_answered(&routing).await;
        }
    })
    .await;
    assert!(!process.skips(Role::Routing, &alive));
    frozen.thaw();
    until(|| !process.skips(Role::Routing, &frozen.endpoint)).await;
}

#[tokio::test]
async fn calls_stay_on_the_connection_that_has_reached_a_living_pod() {
    let (process, alive) = (Process::new(), Node::default().start().await);
    let name = Proxy::with_frozen_pod(&alive, |number| number < 3).await;
    let routing = process.routing(&[&name.endpoint]);
    is_answered(&routing).await;
    until(|| !process.skips(Role::Routing, &name.endpoint)).await;
    let connections = name.connections();
    is_answered(&routing).await;
    assert_eq!(name.connections(), connections);
}

#[tokio::test]
async fn a_slow_call_skips_nothing() {
    let (process, node) = (Process::new(), Node::default());
    let proxy = Proxy::start(&node.start().await).await;
    // Longer than a ping's interval and timeout.
    node.script("settle", [Act::Late(Duration::from_secs(4))]);
    let store = process.store(&[&proxy.endpoint], HOUR);
    soon(store.settle(settle())).await.expect("done");
    assert_eq!((node.count("settle"), proxy.connections()), (1, 1));
}

#[tokio::test]
async fn what_cannot_be_repeated_does_not_go_to_a_frozen_process() {
    let (process, alive) = (Process::new(), Node::default().start().await);
    let frozen = Proxy::with_frozen_pod(&alive, |_| true).await;
    let endpoints = vec![frozen.endpoint.clone(), alive];
    let admin = AdminClient::new(endpoints, process.0.clone(), HOUR.get());
    let queue = QueueClient::new(process.0.clone());
    let attempt = queue.attempt_acknowledged(&frozen.endpoint, futures::stream::empty());
    let (added, attempt) = tokio::join!(soon(admin.add_domain(Default::default())), soon(attempt));
    assert_eq!(added.unwrap_err().code(), Some(Code::Unimplemented));
    assert!(matches!(attempt, Err(CallError::Unavailable(_))));
}

#[tokio::test]
async fn an_unreachable_leader_is_reported_and_calls_wait_for_its_successor() {
    let (process, leader, other) = (Process::new(), Node::default(), Node::default());
    let cut = Proxy::start(&leader.start().await).await;
    let other_at = other.start().await;
    let endpoints = [&*cut.endpoint, &*other_at];
    for node in [&leader, &other] {
        node.topology(cluster(&cut.endpoint, 1, &endpoints));
    }
    let redirect = Fault::not_leader(Some(cut.endpoint.clone()));
    other.script("settle", vec![Act::Refuse(redirect.into()); 10_000]);
    let store = process.store(&endpoints, HOUR);
    let reporter = store.clone();
    tokio::spawn(async move { reporter.report_unreachable_stores(&[Role::Queue]).await });
    store.settle(settle()).await.expect("done");
    assert_eq!(other.reports(), []);

    cut.freeze();
    let call = tokio::spawn(async move { store.settle(settle()).await });
    until(|| other.reports().len() >= 2).await;
    let report = &other.reports()[1];
    assert_eq!(report.endpoints, [&*cut.endpoint]);
    assert!(report.reporter.starts_with("queue on "), "{report:?}");
    assert!(other.count("settle") > 1 && !call.is_finished());

    other.topology(cluster(&other_at, 2, &endpoints));
    other.clear_script("settle");
    soon(call).await.expect("ended").expect("done");
}

#[tokio::test]
async fn a_store_that_has_left_the_topology_is_not_reported() {
    let (process, node) = (Process::new(), Node::default());
    let alive = node.start().await;
    node.topology(cluster(CLOSED, 1, &[CLOSED, &alive]));
    let store = process.store(&[&alive], HOUR);
    store.settle(settle()).await.expect("done");
    let reporter = store.clone();
    tokio::spawn(async move { reporter.report_unreachable_stores(&[Role::Queue]).await });
    until(|| !node.reports().is_empty()).await;

    // Another store fails, so that reports go on.
    let failed = "http://127.0.0.1:2";
    node.topology(cluster(failed, 2, &[failed, &alive]));
    node.script("settle", vec![no_leader(); 10_000]);
    tokio::spawn(async move { store.settle(settle()).await });
    until(|| {
        node.reports()
            .last()
            .is_some_and(|it| it.endpoints == [failed])
    })
    .await;
}

#[tokio::test]
async fn a_delivery_that_hangs_on_a_former_leader_goes_to_the_new_one() {
    let (process, old, new) = (Process::new(), Node::default(), Node::default());
    let (old_at, new_at) = (old.start().await, new.start().await);
    let endpoints = [&*old_at, &*new_at];
    for node in [&old, &new] {
        node.topology(cluster(&old_at, 1, &endpoints));
    }
    old.script("deliver", [Act::Hang]);
    let store = process.store(&endpoints, HOUR);
    let begin = DeliverBegin {
        shard: 1,
        ..DeliverBegin::default()
    };
    let delivery = store.deliver(begin, || Box::pin(futures::stream::empty()));
    let election = async {
        until(|| old.count("deliver") == 1).await;
        new.topology(cluster(&new_at, 2, &endpoints));
    };
    tokio::join!(soon(delivery), election).0.expect("done");
    assert_eq!((old.count("deliver"), new.count("deliver")), (1, 1));
}

#[tokio::test]
async fn deliveries_do_not_queue_up_for_a_shard_without_quorum() {
    let (process, node) = (Process::new(), Node::default());
    node.script("deliver", vec![no_leader(); 10_000]);
    let store = process.store(&[&node.start().await], postino_config::Duration::secs(1));
    let deliver = async || {
        let body = || Box::pin(futures::stream::empty()) as _;
        let error = soon(store.deliver(DeliverBegin::default(), body)).await;
        assert!(matches!(error, Err(CallError::Unavailable(_))), "{error:?}");
        node.count("deliver")
    };
    let attempts = deliver().await;
    assert!(attempts > 1);
    assert_eq!(deliver().await, attempts + 1);
}

#[tokio::test]
async fn a_new_message_leaves_a_shard_without_quorum_unless_it_may_be_there() {
    let node = Node::default();
    let endpoint = node.start().await;
    node.topology(cluster(&endpoint, 1, &[&endpoint]));
    let upload = || {
        let store = Process::new().store(&[&endpoint], HOUR);
        store.accept(queue_id(), 0).on_any_shard()
    };
    let lost = Act::ReadThenRefuse(Status::unavailable("gone"));
    node.script("accept", [vec![lost], vec![no_leader(); 10]].concat());
    let accepted = soon(upload().finish(AcceptFinish::default())).await;
    accepted.expect("by the same shard");

    node.script("accept", vec![no_leader(); 10_000]);
    let refused = soon(upload().finish(AcceptFinish::default())).await;
    assert!(matches!(
        refused,
        Err(UploadError::NotAccepted(CallError::Unavailable(_)))
    ));

    node.clear_script("accept");
    node.lacks_quorum(queue_id().shard());
    let mut large = upload();
    for chunk in chunks(5000) {
        soon(large.chunk(chunk)).await.expect("taken");
    }
    assert_eq!(large.queue_id().shard(), ShardId::new(2));
    let accepted = soon(large.finish(AcceptFinish::default())).await;
    accepted.expect("by the other shard");
}

/// The view kept the skipped leader, so the one attempt went to any of the other nodes.
#[tokio::test]
async fn a_large_message_goes_to_the_successor_of_a_skipped_leader() {
    let (leader, follower) = (Node::default(), Node::default());
    let (leader_at, follower_at) = (leader.start().await, follower.start().await);
    let stale = Act::Refuse(Fault::not_leader(Some(CLOSED.to_owned())).into());
    follower.script("confirm_leader", vec![stale; 1000]);
    leader.topology(crate::leader::led_by(CLOSED, 1));
    follower.topology(crate::leader::led_by(CLOSED, 1));
    let process = Process::new();
    for _ in 0..12 {
        let store = process.store(&[CLOSED, &leader_at, &follower_at], HOUR);
        let mut upload = store.accept(queue_id(), 0);
        for chunk in chunks(30_000) {
            soon(upload.chunk(chunk)).await.expect("sent");
        }
        let accepted = soon(upload.finish(AcceptFinish::default())).await;
        accepted.expect("accepted");
    }
    assert_eq!((leader.count("accept"), follower.count("accept")), (12, 0));
}
