//! The resolver against name servers on loopback that fail in different ways.

use std::sync::atomic::{AtomicUsize, Ordering};

use hickory_resolver::proto::op::{Message, OpCode};
use hickory_resolver::proto::rr::Record;
use hickory_resolver::proto::rr::rdata::NS;
use postino_proto::routing::v1::authentication_server::Authentication as _;
use postino_proto::routing::v1::{AuthResult, VerifyRequest};
use postino_telemetry::Registry;
use tokio::net::UdpSocket;

use super::*;
use crate::authentication::AuthenticationService;

const ADDRESS: IpAddr = IpAddr::V4(Ipv4Addr::new(192, 0, 2, 1));
/// The one name that a healthy server knows.
const KNOWN: &str = "relay.mail.svc.cluster.test";

#[derive(Debug, Clone, Copy)]
enum Behaviour {
    Healthy,
    /// Healthy for [`KNOWN`]; SERVFAIL for other names.
    WithoutUpstream,
    Fails(ResponseCode),
    Refers,
    Silent,
}

/// Starts a server; returns its address and the number of queries that it got.
async fn server(behaviour: Behaviour) -> (SocketAddr, Arc<AtomicUsize>) {
    let socket = UdpSocket::bind("127.0.0.1:0").await.expect("bound");
    let address = socket.local_addr().expect("an address");
    let queries = Arc::new(AtomicUsize::new(0));
    let counted = Arc::clone(&queries);
    tokio::spawn(async move {
        let mut buffer = [0; 4096];
        while let Ok((length, peer)) = socket.recv_from(&mut buffer).await {
            counted.fetch_add(1, Ordering::SeqCst);
            let query = Message::from_vec(&buffer[..length]).expect("a query");
            if let Some(response) = respond(behaviour, &query) {
                let response = response.to_vec().expect("a response");
                socket.send_to(&response, peer).await.expect("sent");
            }
        }
    });
    (address, queries)
}

fn respond(behaviour: Behaviour, query: &Message) -> Option<Message> {
    let mut response = Message::response(query.metadata.id, OpCode::Query);
    response.add_query(query.queries[0].clone());
    let name = query.queries[0].name().clone();
    match behaviour {
        Behaviour::Healthy | Behaviour::WithoutUpstream if host_name(&name) == KNOWN => {
            response.add_answer(Record::from_rdata(name, 60, RData::from(ADDRESS)));
        }
        Behaviour::Healthy => response.metadata.response_code = ResponseCode::NXDomain,
        Behaviour::WithoutUpstream => response.metadata.response_code = ResponseCode::ServFail,
        Behaviour::Fails(code) => response.metadata.response_code = code,
        Behaviour::Refers => {
            let server = NS(Name::from_ascii("ns.test.").expect("a name"));
            response.add_authority(Record::from_rdata(Name::root(), 60, RData::NS(server)));
        }
        Behaviour::Silent => return None,
    }
    Some(response)
}

fn resolver_at(servers: &[SocketAddr], dns_attempts: usize) -> Resolver {
    let config = RoutingConfig {
        dns: servers.first().copied(),
        dns_attempts,
        address_families: AddressFamilies::Ipv4,
        ..RoutingConfig::default()
    };
    let servers = servers.iter().copied().map(name_server).collect();
    let search = SearchList {
        domains: vec!["mail.svc.cluster.test".into(), "cluster.test".into()],
        ndots: 3,
    };
    Resolver::asking(servers, search, &config, Metrics::new(&Registry::new())).expect("a resolver")
}

async fn resolver(behaviours: &[Behaviour]) -> Resolver {
    let mut servers = Vec::new();
    for behaviour in behaviours {
        servers.push(server(*behaviour).await.0);
    }
    resolver_at(&servers, 2)
}

#[tokio::test]
async fn a_broken_server_does_not_hide_a_healthy_one() {
    for broken in [
        Behaviour::Fails(ResponseCode::ServFail),
        Behaviour::Fails(ResponseCode::Refused),
        Behaviour::Fails(ResponseCode::NotImp),
        Behaviour::Refers,
        Behaviour::Silent,
    ] {
        let healthy = Behaviour::Healthy;
        for order in [&[broken, broken, healthy][..], &[healthy, broken]] {
            let resolver = resolver(order).await;
            let found = resolver.addresses(KNOWN).await.answer;
            assert_eq!(found, Answer::Found(vec![ADDRESS]), "{order:?}");
            let missing = resolver.mx("missing.test").await.answer;
            assert_eq!(missing, Answer::NoName, "{order:?}");
        }
    }
}

#[tokio::test]
async fn a_referral_is_a_temporary_failure() {
    let resolver = resolver(&[Behaviour::Refers]).await;
    // The second answer may come from the cache.
    for _ in 0..2 {
        let answer = resolver.mx("far.test").await.answer;
        assert!(
            matches!(&answer, Answer::Failed(why) if why.contains("referral")),
            "{answer:?}"
        );
    }
}

#[tokio::test]
async fn dns_attempts_is_the_number_of_queries() {
    for attempts in 1..=3 {
        let (address, queries) = server(Behaviour::Fails(ResponseCode::ServFail)).await;
        let answer = resolver_at(&[address], attempts).mx("far.test").await;
        assert!(matches!(answer.answer, Answer::Failed(_)));
        assert_eq!(queries.load(Ordering::SeqCst), attempts);
    }
}

#[tokio::test]
async fn only_configured_hosts_use_the_search_list() {
    let found = Answer::Found(vec![ADDRESS]);
    let healthy = resolver(&[Behaviour::Healthy]).await;
    let isolated = resolver(&[Behaviour::WithoutUpstream]).await;
    for host in ["relay", "relay.mail.svc", KNOWN] {
        assert_eq!(healthy.configured_addresses(host).await.answer, found);
        assert_eq!(isolated.configured_addresses(host).await.answer, found);
    }
    assert_eq!(healthy.addresses("relay").await.answer, Answer::NoName);
    let missing = healthy.configured_addresses("other").await;
    assert_eq!(missing.answer, Answer::NoName);
}

#[tokio::test]
async fn sender_authentication_asks_each_server_after_a_temperror() {
    let broken = server(Behaviour::Fails(ResponseCode::ServFail)).await.0;
    let healthy = server(Behaviour::Healthy).await.0;
    for (last, expected) in [(healthy, AuthResult::None), (broken, AuthResult::Temperror)] {
        let (servers, config) = ([broken, last].map(name_server), RoutingConfig::default());
        let dns = senders::SenderDns::asking(servers.into(), &config).expect("a resolver");
        let service = AuthenticationService::with_dns(dns, &config).expect("a service");
        let request = VerifyRequest {
            client_ip: ADDRESS.to_string(),
            helo: "far.test".into(),
            mail_from: "a@far.test".into(),
            timeout_ms: 20_000,
            ..VerifyRequest::default()
        };
        let results = service.verify(tonic::Request::new(request)).await;
        assert_eq!(results.expect("results").into_inner().spf(), expected);
    }
}
