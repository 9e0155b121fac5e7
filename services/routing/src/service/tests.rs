use std::net::IpAddr;
use std::time::Duration;

use postino_proto::mail::v1::LocalTarget;
use postino_proto::routing::v1::ExpandGroupRequest;
use postino_proto::routing::v1::group_expansion_server::GroupExpansion;
use postino_proto::store::v1::lookup_response::Entry;
use postino_proto::store::v1::{
    AccountEntry, AccountState, AliasEntry, DeferredAlias, FoundMember, LookupResponse,
    ReadMembersRequest, ReadMembersResponse,
};
use postino_telemetry::Registry;

use super::*;
use crate::plan::{Bounds, Ourselves};
use crate::planner::Ttls;
use crate::records::{Answer, MxRecord, Timed};
use crate::transport::Transports;

/// alice has account 1, the aliases `al` and `postmaster`, and room for 1000 octets; `team` leads to
/// her and outside; `down` cannot be looked up. An import has removed the alias `sales`, which is in every group
/// with alice. `-` begins a tag.
struct Entries;

impl Directory for Entries {
    async fn lookup(&self, address: &str) -> Result<LookupResponse, DirectoryUnavailable> {
        let entry = match address {
            "alice@example.org" => Some(Entry::Account(AccountEntry {
                account: 1,
                shard: 2,
                address: address.into(),
                state: AccountState::Active.into(),
                quota_octets: 5000,
                ..AccountEntry::default()
            })),
            "al@example.org" | "postmaster@example.org" => Some(Entry::Alias(AliasEntry {
                address: address.into(),
                targets: vec!["alice@example.org".into()],
                ..AliasEntry::default()
            })),
            "team@example.org" => Some(Entry::Alias(AliasEntry {
                address: address.into(),
                targets: vec!["alice@example.org".into(), "x@far.test".into()],
                ..AliasEntry::default()
            })),
            "down@example.org" => return Err(DirectoryUnavailable("no leader".into())),
            _ => None,
        };
        Ok(LookupResponse {
            organisation: String::new(),
            split: None,
            send_only: false,
            domain_senders: Vec::new(),
            no_domains: false,
            deferred: (address == "sales@example.org").then(|| DeferredAlias {
                address: address.into(),
                until_ms: u64::MAX,
            }),
            stale: false,
            domain_is_local: address.ends_with("@example.org"),
            entry,
        })
    }

    async fn plus_form(
        &self,
        address: &EmailAddress,
    ) -> Result<Option<EmailAddress>, DirectoryUnavailable> {
        let folded = address.folded();
        let form = folded.strip_prefix("sales-");
        Ok(form.and_then(|rest| format!("sales+{rest}").parse().ok()))
    }

    async fn members(
        &self,
        _: ReadMembersRequest,
    ) -> Result<ReadMembersResponse, DirectoryUnavailable> {
        let mut page = ReadMembersResponse::default();
        for address in ["sales@example.org", "alice@example.org"] {
            page.members.push(FoundMember {
                address: address.into(),
                found: Some(self.lookup(address).await?),
                ..FoundMember::default()
            });
        }
        Ok(page)
    }

    async fn account(&self, _: u64) -> Result<Option<AccountEntry>, DirectoryUnavailable> {
        Ok(match self.lookup("alice@example.org").await?.entry {
            Some(Entry::Account(entry)) => Some(entry),
            _ => None,
        })
    }

    async fn has_room(&self, mailbox: LocalTarget, octets: u64) -> bool {
        assert_eq!((mailbox.account, mailbox.shard), (1, 2));
        octets <= 1000
    }
}

/// A DNS where every name has one address.
pub(super) struct OneHost;

impl Dns for OneHost {
    fn uses(&self, _: IpAddr) -> bool {
        true
    }

    async fn configured_addresses(&self, host: &str) -> Timed<IpAddr> {
        self.addresses(host).await
    }

    async fn mx(&self, _: &str) -> Timed<MxRecord> {
        Timed {
            answer: Answer::NoRecords,
            ttl: Duration::from_secs(90),
        }
    }

    async fn addresses(&self, _: &str) -> Timed<IpAddr> {
        Timed {
            answer: Answer::Found(vec![[192, 0, 2, 1].into()]),
            ttl: Duration::from_secs(90),
        }
    }
}

fn service() -> RoutingService<Entries, OneHost> {
    service_of(Entries, 10)
}

pub(super) fn service_of<R: Directory>(directory: R, targets: usize) -> RoutingService<R, OneHost> {
    routed_service(directory, targets, Transports::default())
}

pub(super) fn routed_service<R: Directory>(
    directory: R,
    targets: usize,
    transports: Transports,
) -> RoutingService<R, OneHost> {
    let second = Duration::from_secs(1);
    let ttls = Ttls {
        min: second,
        max: second * 600,
        failure: second,
    };
    let bounds = Bounds {
        hosts: 5,
        addresses: 5,
        port: 25,
    };
    let planner = Planner::new(OneHost, transports, Ourselves::default(), bounds, ttls, 10);
    let rules = Rules {
        hostname: "mx.example.org".into(),
        own_addresses: Vec::new(),
        postmaster: None,
        depth: 5,
        targets,
    };
    RoutingService::new(directory, planner, rules, Metrics::new(&Registry::new()))
}

async fn resolve(recipient: &str, authenticated_account: u64) -> String {
    resolve_letter(recipient, authenticated_account, Some(0)).await
}

async fn resolve_letter(
    recipient: &str,
    authenticated_account: u64,
    announced: Option<u64>,
) -> String {
    let request = ResolveRequest {
        recipient: recipient.into(),
        authenticated_account,
        announced,
        ..ResolveRequest::default()
    };
    let response = service()
        .resolve(Request::new(request))
        .await
        .expect("an answer");
    match response.into_inner().verdict.expect("a verdict") {
        resolve_response::Verdict::Targets(targets) => {
            let shard = targets.recipients[0]
                .local
                .as_ref()
                .map(|local| local.shard);
            format!("{} on {shard:?}", targets.recipients[0].address)
        }
        resolve_response::Verdict::Refusal(refusal) => {
            format!("{} {}", refusal.code, refusal.enhanced_status)
        }
    }
}

#[tokio::test]
async fn recipients_are_resolved_or_refused() {
    assert_eq!(
        resolve("al@example.org", 0).await,
        "alice@example.org on Some(2)"
    );
    assert_eq!(
        resolve("x@elsewhere.net", 9).await,
        "x@elsewhere.net on None"
    );
    assert_eq!(resolve("x@elsewhere.net", 0).await, "550 5.7.1");
    assert_eq!(resolve("down@example.org", 0).await, "451 4.3.0");
    assert_eq!(resolve("no address", 0).await, "553 5.1.3");
}

#[tokio::test]
async fn a_removed_alias_defers_its_subaddresses_and_delays_no_group() {
    for to in ["sales@example.org", "sales-x@example.org"] {
        assert_eq!(resolve(to, 0).await, "451 4.2.1", "{to}");
    }
    let request = Request::new(ExpandGroupRequest::default());
    let page = GroupExpansion::expand_group(&service(), request).await;
    let page = page.expect("a page").into_inner();
    let reached = Vec::from_iter(page.targets.iter().map(|it| it.address.as_str()));
    assert_eq!(reached, ["alice@example.org"]);
    assert_eq!(page.withheld[0].address, "sales@example.org");
}

#[tokio::test]
async fn a_full_mailbox_is_refused_for_now_unless_the_letter_was_accepted_before() {
    for (announced, expected) in [
        (Some(1000), "alice@example.org on Some(2)"),
        (Some(1001), "452 4.2.2"),
        (None, "alice@example.org on Some(2)"),
    ] {
        let answer = resolve_letter("al@example.org", 0, announced).await;
        assert_eq!(answer, expected, "{announced:?}");
    }
    let postmaster = resolve_letter("postmaster@example.org", 0, Some(1001)).await;
    assert_eq!(postmaster, "alice@example.org on Some(2)");
}

/// `awaits_room` of each target, or the reply code.
async fn waiting(recipient: &str, mut request: ResolveRequest) -> Result<Vec<bool>, u32> {
    request.recipient = recipient.into();
    let response = service().resolve(Request::new(request)).await;
    match response
        .expect("an answer")
        .into_inner()
        .verdict
        .expect("a verdict")
    {
        resolve_response::Verdict::Targets(targets) => {
            Ok(targets.recipients.iter().map(|it| it.awaits_room).collect())
        }
        resolve_response::Verdict::Refusal(refusal) => Err(refusal.code),
    }
}

#[tokio::test]
async fn only_the_copy_for_a_full_mailbox_waits() {
    let announced = |size| ResolveRequest {
        announced: Some(size),
        ..ResolveRequest::default()
    };
    let accepted = ResolveRequest {
        accepted_size: Some(1001),
        ..ResolveRequest::default()
    };
    // The account has moved since.
    let queued = |size| ResolveRequest {
        mailbox: Some(LocalTarget {
            account: 1,
            shard: 7,
        }),
        ..announced(size)
    };
    for (recipient, request, expected) in [
        ("team@example.org", announced(1000), Ok(vec![false, false])),
        ("team@example.org", announced(1001), Ok(vec![true, false])),
        ("al@example.org", accepted, Ok(vec![true])),
        ("gone@example.org", queued(1000), Ok(vec![false])),
        ("gone@example.org", queued(1001), Err(452)),
        ("postmaster@example.org", queued(1001), Ok(vec![false])),
    ] {
        assert_eq!(waiting(recipient, request).await, expected, "{recipient}");
    }
}

/// A cluster without accounts. Below feature level 14 if it hosts example.org.
struct Vacant {
    no_domains: bool,
}

impl Directory for Vacant {
    async fn lookup(&self, address: &str) -> Result<LookupResponse, DirectoryUnavailable> {
        let is_hosted = !self.no_domains && address.ends_with("@example.org");
        Ok(LookupResponse {
            domain_is_local: is_hosted || address.ends_with('@'),
            no_domains: self.no_domains && address == "@",
            ..LookupResponse::default()
        })
    }

    async fn takes_unclaimed(&self) -> bool {
        self.no_domains
    }

    async fn has_room(&self, _: LocalTarget, _: u64) -> bool {
        true
    }
}

#[tokio::test]
async fn no_mail_bounces_while_no_domain_is_hosted() {
    for (no_domains, recipient, code) in [
        (true, "ann@example.org", 451),
        (true, "postmaster", 451),
        (false, "ann@example.org", 550),
        (false, "ann@far.test", 550),
        // An older store cannot quarantine it.
        (false, "postmaster@example.org", 451),
    ] {
        let service = service_of(Vacant { no_domains }, 10);
        let parsed = recipient.parse().expect("a recipient");
        let step = service.resolve_recipient(&parsed, Relay::Denied, Some(0));
        let Step::Refused(reply) = step.await else {
            panic!("{recipient} is accepted");
        };
        assert_eq!(reply.code(), code, "{recipient} {no_domains}");
    }
}

#[tokio::test]
async fn an_account_sends_as_itself_and_its_aliases_only() {
    let service = service();
    for (account, address, allowed) in [
        (1, "alice@example.org", true),
        (1, "Alice+tag@example.org", true),
        (1, "al@example.org", true),
        (2, "alice@example.org", false),
        (1, "other@example.org", false),
        (1, "alice@elsewhere.net", false),
        (1, "no address", false),
        (0, "alice@example.org", false),
    ] {
        let request = CheckSenderRequest {
            account,
            address: address.into(),
        };
        let answer = service
            .check_sender(Request::new(request))
            .await
            .expect("an answer");
        assert_eq!(
            answer.into_inner().allowed,
            allowed,
            "{account} as {address}"
        );
    }
    let request = CheckSenderRequest {
        account: 1,
        address: "down@example.org".into(),
    };
    let error = service
        .check_sender(Request::new(request))
        .await
        .expect_err("no directory");
    assert_eq!(error.code(), tonic::Code::Unavailable);
}

#[tokio::test]
async fn a_plan_names_hosts_and_how_long_they_hold() {
    let domain: Domain = "Remote.Example".parse().expect("a domain");
    let hosts = service().traced_plan(&domain, None).await.expect("hosts");
    assert_eq!(
        (hosts.site.as_str(), hosts.hosts[0].port),
        ("remote.example", 25)
    );
    assert_eq!(hosts.hosts[0].addresses, ["192.0.2.1"]);
    assert!((88..=90).contains(&hosts.ttl_seconds));
    assert_eq!(hosts.hosts[0].tls(), TlsPolicy::Opportunistic);
}
