use std::sync::atomic::{AtomicUsize, Ordering};

use postino_proto::store::v1::{AccountEntry, AliasEntry};

use super::*;
use crate::expansion::Relay;
use crate::service::tests::{OneHost, service_of};

/// The accounts `u0` to `u999`, of which `u13` is gone from its shard; the aliases `all`, `pair` and
/// `broken`; and a catch-all in `any.test`.
#[derive(Default)]
struct Members {
    stale: bool,
    calls: AtomicUsize,
}

impl Members {
    fn find(&self, address: &str) -> LookupResponse {
        let alias = |targets: Vec<String>| {
            let address = address.to_owned();
            Some(Entry::Alias(AliasEntry {
                address,
                targets,
                ..AliasEntry::default()
            }))
        };
        let number = address
            .strip_prefix('u')
            .and_then(|it| it.strip_suffix("@a.test"));
        let entry = match address {
            "all@a.test" => alias((0..1000).map(|n| format!("u{n}+list@a.test")).collect()),
            "pair@a.test" => alias(vec!["u1@a.test".into(), "x@remote.example".into()]),
            "broken@a.test" => alias(vec!["u1@a.test".into(), "nobody@a.test".into()]),
            "@any.test" => alias(vec!["u1@a.test".into()]),
            _ => number.and_then(|it| it.parse().ok()).map(|account| {
                Entry::Account(AccountEntry {
                    account,
                    state: AccountState::Active.into(),
                    ..AccountEntry::default()
                })
            }),
        };
        LookupResponse {
            organisation: String::new(),
            split: None,
            send_only: false,
            domain_senders: Vec::new(),
            no_domains: false,
            deferred: None,
            domain_is_local: address.ends_with(".test"),
            entry,
            stale: self.stale,
        }
    }
}

impl Directory for Members {
    async fn lookup(&self, address: &str) -> Result<LookupResponse, DirectoryUnavailable> {
        self.calls.fetch_add(1, Ordering::Relaxed);
        Ok(self.find(address))
    }

    async fn lookup_many(
        &self,
        all: &[String],
    ) -> Result<Vec<LookupResponse>, DirectoryUnavailable> {
        self.calls.fetch_add(1, Ordering::Relaxed);
        Ok(all.iter().map(|address| self.find(address)).collect())
    }

    async fn confirms(&self, mailbox: LocalTarget) -> bool {
        mailbox.account != 13
    }

    async fn has_room(&self, _: LocalTarget, _: u64) -> bool {
        true
    }
}

/// The number of targets, or the reply code.
async fn resolve(
    service: &RoutingService<Members, OneHost>,
    recipient: &str,
) -> Result<usize, u16> {
    let recipient = recipient.parse().expect("an address");
    match service
        .resolve_recipient(&recipient, Relay::Denied, None)
        .await
    {
        Step::Targets(targets) => Ok(targets.len()),
        Step::Refused(reply) => Err(reply.code()),
        Step::Lookup(_) => unreachable!("the expansion has ended"),
    }
}

#[tokio::test]
async fn an_alias_of_a_thousand_members_takes_two_calls() {
    let service = service_of(Members::default(), 1000);
    assert_eq!(resolve(&service, "all@a.test").await, Ok(1000));
    assert_eq!(service.directory.calls.load(Ordering::Relaxed), 2);
}

#[tokio::test]
async fn a_stale_answer_accepts_known_accounts_and_refuses_nobody_for_good() {
    let [current, stale] = [false, true].map(|stale| {
        service_of(
            Members {
                stale,
                ..Members::default()
            },
            10,
        )
    });
    for (recipient, usually, in_an_outage) in [
        ("u1@a.test", Ok(1), Ok(1)),
        ("u1+tag@a.test", Ok(1), Ok(1)),
        ("pair@a.test", Ok(2), Ok(2)),
        ("u13@a.test", Ok(1), Err(451)),
        ("nobody@a.test", Err(550), Err(451)),
        ("nobody+tag@a.test", Err(550), Err(451)),
        ("broken@a.test", Ok(1), Err(451)),
        ("nobody@any.test", Ok(1), Err(451)),
        ("x@remote.example", Err(550), Err(451)),
    ] {
        assert_eq!(resolve(&current, recipient).await, usually, "{recipient}");
        assert_eq!(
            resolve(&stale, recipient).await,
            in_an_outage,
            "{recipient}"
        );
    }
    let address = "u1@a.test".parse().expect("an address");
    assert_eq!(stale.may_send(1, &address).await, Ok(true));
    assert!(stale.may_send(2, &address).await.is_err());
}
