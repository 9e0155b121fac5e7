//! The frequent jobs on a real store: they read what has changed, and a new leader misses nothing.

use std::ops::Range;
use std::time::Duration;

use bytes::Bytes;
use futures::future::join_all;
use postino_clock::now_ms;
use postino_message::{Limits, Scanner};
use postino_proto::account::v1::GetSignOnOfferRequest;
use postino_proto::account::v1::sign_on_server::SignOn as _;
use postino_proto::admin::v1::SsoProvider;
use postino_proto::mail::v1::EmailContent;
use postino_proto::store::v1::command::Kind;
use postino_proto::store::v1::*;
use postino_store_admin_people::domain_usage::{Job, UsageSource};
use postino_store_cluster::config::StoreConfig;
use postino_store_db::Family;
use postino_store_state::model::directory::{self, AddressRow};
use postino_store_state::model::{Rows, account, by_subject, domain_limits};
use postino_types::{QueueId, ShardId};
use prost::Message as _;
use tokio::time::{sleep, timeout};
use tonic::Request;

use crate::quota_warning::Warner;
use crate::upkeep::Upkeep;
use crate::{QuotaConfig, Store};

const MAIL: ShardId = ShardId::new(1);
/// Of each account.
const QUOTA: u64 = 10_000;
/// Of each domain.
const STORAGE: u64 = 12_000;
const DEADLINE: Duration = Duration::from_secs(60);

struct Bench {
    store: Store,
    _directory: tempfile::TempDir,
}

impl Bench {
    /// The store's own jobs run only once, so the tests make the rounds.
    async fn start() -> Self {
        let directory = tempfile::tempdir().unwrap();
        let config = StoreConfig {
            census_interval: postino_config::Duration::hours(1),
            ..StoreConfig::default()
        };
        let store = Store::alone(config, directory.path()).await;
        store.cluster().init(1).await.unwrap();
        store.ready().await;
        let highest = crate::Levels::of_this_process().highest;
        let is_indexed = || {
            let (rows, space) = store.shards().db().view(ShardId::CONTROL).unwrap();
            by_subject::is_complete(&rows, space).unwrap()
        };
        let risen = async {
            while store.cluster().level(MAIL) < highest || !is_indexed() {
                sleep(Duration::from_millis(10)).await;
            }
        };
        timeout(DEADLINE, risen).await.expect("the level rises");
        Self {
            store,
            _directory: directory,
        }
    }

    async fn propose(&self, shard: ShardId, kind: Kind) {
        let shards = self.store.shards();
        shards.propose_anywhere(shard, kind).await.unwrap();
    }

    async fn limit(&self, domain: &str, quota_octets: u64) {
        let limits = Some(DomainLimits {
            quota_octets,
            storage_octets: STORAGE,
            ..DomainLimits::default()
        });
        let domain = domain.to_owned();
        let set = Kind::SetDomainLimits(SetDomainLimitsCommand { domain, limits });
        self.propose(ShardId::CONTROL, set).await;
    }

    async fn provide(&self, domain: &str, client_id: &str) {
        let provider = SsoProvider {
            client_id: client_id.to_owned(),
            ..SsoProvider::default()
        };
        let put = Kind::PutRecord(PutRecordRequest {
            kind: RecordKind::Sso.into(),
            key: domain.to_owned(),
            value: provider.encode_to_vec().into(),
            ..PutRecordRequest::default()
        });
        self.propose(ShardId::CONTROL, put).await;
    }

    /// Adds `dN.test`, each with limits, an SSO provider and the accounts a, b and c.
    async fn add_domains(&self, numbers: Range<u32>) {
        let add = |number: u32| async move {
            let name = format!("d{number}.test");
            let domain = name.clone();
            let add = Kind::AddDomain(AddDomainCommand { domain });
            self.propose(ShardId::CONTROL, add).await;
            self.limit(&name, QUOTA).await;
            self.provide(&name, "shared").await;
            for local_part in ["a", "b", "c"] {
                let create = Kind::CreateAccount(CreateAccountCommand {
                    domain: name.clone(),
                    local_part: local_part.to_owned(),
                    address: format!("{local_part}@{name}"),
                    credential: Some(Credential::default()),
                    mail_shards: 1,
                    ..CreateAccountCommand::default()
                });
                self.propose(ShardId::CONTROL, create).await;
            }
        };
        join_all(numbers.map(add)).await;
        self.store.services().jobs.accounts.advance_sagas().await;
    }

    fn id(&self, local_part: &str, domain: &str) -> u64 {
        let (rows, space) = self.store.shards().db().view(ShardId::CONTROL).unwrap();
        let key = directory::address(space, domain, local_part);
        let row: Option<AddressRow> = rows.row(Family::Directory, key).unwrap();
        row.unwrap().account
    }

    fn account(&self, id: u64) -> account::AccountRow {
        let (rows, space) = self.store.shards().db().view(MAIL).unwrap();
        account::row(&rows, space, id).unwrap().unwrap()
    }

    fn usage(&self, domain: &str) -> (u64, bool) {
        let (rows, space) = self.store.shards().db().view(ShardId::CONTROL).unwrap();
        let (_, usage) = domain_limits::find(&rows, space, domain).unwrap().unwrap();
        (usage.octets, usage.full)
    }

    /// Delivers a message of a little more than `size` bytes.
    async fn deliver(&self, account: u64, size: usize) {
        let body = Bytes::from(format!("Subject: x\r\n\r\n{}\r\n", "x".repeat(size)));
        let mut scanner = Scanner::new(Limits::default());
        scanner.feed(&body);
        let email = EmailContent::from(postino_message::deliver(&scanner.finish(), b"", b""));
        let unique = (account << 8) | self.account(account).messages;
        let command = Kind::Deliver(DeliverCommand {
            queue_id: QueueId::mint(MAIL, now_ms(), unique).unwrap().to_string(),
            targets: vec![DeliverTarget {
                account,
                ..DeliverTarget::default()
            }],
            email_size: email.size,
            email: email.encode_to_vec().into(),
            body: Some(BodySource {
                length: body.len() as u64,
                ..BodySource::default()
            }),
            ..DeliverCommand::default()
        });
        let shards = self.store.shards();
        let group = shards.group(MAIL).unwrap();
        shards.propose(&group, command, Some(body)).await.unwrap();
    }

    async fn offered_domain(&self) -> String {
        let identity = &self.store.services().identity;
        let offer = identity.get_sign_on_offer(Request::new(GetSignOnOfferRequest {}));
        offer.await.unwrap().into_inner().domain
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_round_reads_no_more_rows_among_many_accounts() {
    let bench = Bench::start().await;
    let (shards, config) = (bench.store.shards(), QuotaConfig::default());
    let [control, mail] = [ShardId::CONTROL, MAIL].map(|it| shards.group(it).unwrap());
    let source = UsageSource::new(shards.clone());
    let mut warner = Warner::new(shards, &config);
    let (mut upkeep, mut usage) = (Upkeep::new(shards, &mail), Job::new(&source, &control));
    let mut costs = Vec::new();
    for domains in [0..1, 1..60] {
        bench.add_domains(domains).await;
        let (id, mut lowest) = (bench.id("a", "d0.test"), u64::MAX);
        // The first round sees the new accounts, and the store's other tasks read rows too.
        for _ in 0..8 {
            bench.deliver(id, 10).await;
            bench.provide("d0.test", "shared").await;
            let before = shards.db().rows_read();
            warner.round().await;
            while warner.scan().await {}
            upkeep.pass(now_ms()).await.unwrap();
            usage.round().await.unwrap();
            assert_eq!(bench.offered_domain().await, "d0.test");
            lowest = lowest.min(shards.db().rows_read() - before);
            assert_eq!(bench.usage("d0.test").0, bench.account(id).octets);
        }
        costs.push(lowest);
    }
    // 59 more domains, with 177 accounts.
    assert!(costs[0] > 0 && costs[1] < costs[0] + 30, "{costs:?}");
    bench.provide("d7.test", "own").await;
    assert_eq!(bench.offered_domain().await, "");
    bench.store.shutdown(Duration::from_millis(100)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn changes_come_first_and_a_new_leader_finds_the_earlier_ones() {
    let bench = Bench::start().await;
    let (shards, config) = (bench.store.shards(), QuotaConfig::default());
    let [control, mail] = [ShardId::CONTROL, MAIL].map(|it| shards.group(it).unwrap());
    bench.add_domains(0..2).await;
    let [early, late] = ["a", "b"].map(|it| bench.id(it, "d0.test"));
    let messages = || [early, late].map(|id| bench.account(id).messages);
    let stored = || bench.account(early).octets + bench.account(late).octets;
    let upload = |account| {
        let chunk = Some(BlobChunk {
            data: "x".into(),
            ..BlobChunk::default()
        });
        bench.propose(
            MAIL,
            Kind::WriteBlob(WriteBlobCommand {
                account,
                chunk,
                discard: 0,
            }),
        )
    };
    bench.deliver(early, 9_000).await;
    upload(early).await;

    let source = UsageSource::new(shards.clone());
    let mut warner = Warner::new(shards, &config);
    let (mut upkeep, mut usage) = (Upkeep::new(shards, &mail), Job::new(&source, &control));
    warner.round().await;
    usage.round().await.unwrap();
    assert_eq!(bench.usage("d0.test"), (stored(), false));

    // Each warning is one more message. A change does not wait for the full pass.
    bench.deliver(late, 8_000).await;
    warner.round().await;
    assert_eq!(messages(), [1, 2]);
    while warner.scan().await {}
    assert_eq!(messages(), [2, 2]);
    usage.round().await.unwrap();
    assert_eq!(bench.usage("d0.test"), (stored(), true));

    upkeep.pass(now_ms()).await.unwrap();
    upload(late).await;
    upkeep.pass(now_ms()).await.unwrap();
    let expiring: Vec<u64> = upkeep.expiries.keys().copied().collect();
    assert_eq!(expiring, [early, late]);

    // Another reader takes the shard's changes, as a lost response would. The job's cursor is then unknown.
    let other = bench.id("a", "d1.test");
    bench.deliver(other, 100).await;
    Job::new(&source, &control).round().await.unwrap();
    bench.deliver(other, 100).await;
    Job::new(&source, &control).round().await.unwrap();
    usage.round().await.unwrap();
    assert_eq!(bench.usage("d1.test").0, bench.account(other).octets);

    // An account takes its storage to another domain, and gets that one's lower quota.
    bench.limit("d1.test", QUOTA / 2).await;
    let rename = Kind::RenameAccount(RenameAccountCommand {
        account: late,
        domain: "d1.test".to_owned(),
        local_part: "new".to_owned(),
        address: "new@d1.test".to_owned(),
    });
    bench.propose(ShardId::CONTROL, rename).await;
    usage.round().await.unwrap();
    let [early, late, other] = [early, late, other].map(|id| bench.account(id));
    assert_eq!(bench.usage("d0.test"), (early.octets, false));
    assert_eq!(bench.usage("d1.test").0, late.octets + other.octets);
    assert_eq!([late.quota_octets, other.quota_octets], [QUOTA / 2; 2]);
    bench.store.shutdown(Duration::from_millis(100)).await;
}
