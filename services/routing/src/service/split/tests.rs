use postino_proto::mail::v1::LocalTarget;
use postino_proto::store::v1::{LookupResponse, SplitDomain};
use tokio::net::TcpListener;

use super::*;
use crate::service::tests::{OneHost, routed_service};
use crate::transport::Transports;

/// a.test is split, and has no addresses.
struct Empty;

impl Directory for Empty {
    async fn lookup(&self, _: &str) -> Result<LookupResponse, DirectoryUnavailable> {
        Ok(LookupResponse {
            domain_is_local: true,
            split: Some(SplitDomain {
                domain: "a.test".into(),
                key: "key".into(),
            }),
            ..LookupResponse::default()
        })
    }

    async fn has_room(&self, _: LocalTarget, _: u64) -> bool {
        true
    }
}

fn service(route: &str) -> RoutingService<Empty, OneHost> {
    let service = routed_service(Empty, 10, Transports::parse([route]).expect("a route"));
    let outbound = OutboundConfig::default();
    let service = service.with_old_servers(&outbound, Box::new(|_| false), &Registry::new());
    service.expect("valid")
}

async fn code(service: &RoutingService<Empty, OneHost>, relay: Relay, handover: Handover) -> u16 {
    let source = Source {
        handover: Some(&handover),
        ..Source::default()
    };
    let recipient = "x@a.test".parse().expect("a recipient");
    let expanded = service
        .expand_and_verify(&recipient, relay, 0, source)
        .await;
    match expanded.expect("an answer").0 {
        Step::Refused(reply) => reply.code(),
        _ => 250,
    }
}

#[tokio::test]
async fn without_a_route_of_its_own_mail_is_deferred() {
    let service = service("*=127.0.0.1:25");
    let domain = "a.test".parse().expect("a domain");
    let route = service.old_route(&domain, TlsOption::Unspecified).await;
    assert_eq!(route.expect_err("no route").code(), 451);
    assert_eq!(
        code(&service, Relay::Denied, Handover::default()).await,
        451
    );
    assert_eq!(
        code(&service, Relay::Allowed, Handover::default()).await,
        250
    );
}

#[tokio::test]
async fn the_old_servers_own_callout_does_not_wait_for_ours() {
    let old = TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let service = service(&format!("a.test={}", old.local_addr().expect("bound")));
    let calls_back = async {
        let _connection = old.accept().await.expect("a callout");
        let handover = Handover {
            may_be_callout: true,
            ..Handover::default()
        };
        code(&service, Relay::Denied, handover).await
    };
    tokio::select! {
        biased;
        _ = code(&service, Relay::Denied, Handover::default()) => panic!("our callout ended first"),
        code = calls_back => assert_eq!(code, 451),
    }
}
