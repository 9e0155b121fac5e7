//! Log-ins against a store.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use postino_client::credential::{
    AuthError, Authenticated, Authenticator, DEMO_PASSWORD, Params, make, make_app_password,
};
use postino_client::{Channels, DIRECTORY_MEMORY, DirectoryCache, StoreClient, StoreClientConfig};
use postino_config::{Argon2Params, AuthConfig, ByteSize, GrpcConfig};
use postino_proto::store::v1::lookup_response::Entry;
use postino_proto::store::v1::{
    AccountEntry, AccountState, Credential, JudgeResponse, LookupResponse, PasswordState,
};
use postino_types::{AccountId, Secret, ShardId};
use tonic::Status;

use crate::support::{Act, Node};

fn config() -> AuthConfig {
    let argon2 = Argon2Params {
        memory: ByteSize::kib(64),
        passes: 1,
        lanes: 1,
    };
    AuthConfig {
        argon2,
        ..AuthConfig::default()
    }
}

fn account(state: AccountState) -> LookupResponse {
    let entry = AccountEntry {
        account: 7,
        shard: 3,
        address: "alice@example.org".to_owned(),
        state: state.into(),
        ..AccountEntry::default()
    };
    LookupResponse {
        organisation: String::new(),
        split: None,
        send_only: false,
        domain_senders: Vec::new(),
        no_domains: false,
        deferred: None,
        stale: false,
        domain_is_local: true,
        entry: Some(Entry::Account(entry)),
    }
}

const ALICE: &str = "alice@example.org";
const HOME: IpAddr = IpAddr::V4(Ipv4Addr::new(192, 0, 2, 1));
const CAFE: IpAddr = IpAddr::V4(Ipv4Addr::new(198, 51, 100, 1));

/// Log-ins against a node where Alice has the password "open sesame".
struct House {
    node: Node,
    authenticator: Authenticator,
}

impl House {
    async fn new() -> Self {
        let node = Node::default();
        let client = StoreClientConfig {
            endpoints: vec![node.start().await],
            ..StoreClientConfig::default()
        };
        let store = StoreClient::new(client, Channels::new(GrpcConfig::default()));
        let made = make(&Secret::new("open sesame"), &Params::new(&config())).expect("made");
        node.credential(Credential { epoch: 1, ..made });
        node.directory(ALICE, account(AccountState::Active));
        let authenticator = Authenticator::new(DirectoryCache::new(store), &config());
        Self {
            node,
            authenticator: authenticator.expect("made"),
        }
    }

    async fn log_in(
        &self,
        login: &str,
        password: &str,
        client: IpAddr,
    ) -> Result<Authenticated, AuthError> {
        let password = Secret::new(password);
        let checked = self.authenticator.authenticate(login, &password, client);
        checked.await
    }

    /// What the store was told of passwords since the last time.
    fn told(&self) -> Vec<PasswordState> {
        let judged = self.node.judged();
        judged.iter().map(|request| request.password()).collect()
    }
}

#[tokio::test]
async fn the_right_password_gets_in_and_nothing_else_does() {
    let house = House::new().await;
    let alice = house.log_in("Alice@Example.org", "open sesame", HOME).await;
    let alice = alice.expect("right");
    assert_eq!(
        (alice.account, alice.shard),
        (AccountId::new(7), ShardId::new(3))
    );
    assert_eq!(alice.address.to_string(), ALICE);
    for (login, password) in [
        (ALICE, "open sesam"),
        (ALICE, ""),
        ("nobody@example.org", "open sesame"),
        ("alice", "open sesame"),
        ("", ""),
    ] {
        let rejected = house.log_in(login, password, HOME).await;
        assert_eq!(rejected, Err(AuthError::Rejected), "{login:?} {password:?}");
    }
}

#[tokio::test]
async fn the_password_of_the_demo_is_taken_from_loopback_only() {
    let house = House::new().await;
    let made = make(&Secret::new(DEMO_PASSWORD), &Params::new(&config())).expect("made");
    house.node.credential(Credential { epoch: 1, ..made });
    let here = Ipv4Addr::LOCALHOST;
    // The second is the same one to SASLprep.
    for password in [DEMO_PASSWORD, "postino\u{ad}-dev"] {
        for client in [
            here.into(),
            here.to_ipv6_mapped().into(),
            Ipv6Addr::LOCALHOST.into(),
        ] {
            let alice = house.log_in(ALICE, password, client).await;
            assert!(alice.is_ok(), "{password:?} {client}: {alice:?}");
        }
        for client in [HOME, CAFE] {
            let refused = house.log_in(ALICE, password, client).await;
            assert_eq!(refused, Err(AuthError::Rejected), "{password:?} {client}");
        }
    }
}

#[tokio::test]
async fn a_login_counts_for_as_long_as_its_password() {
    let made = |password| make(&Secret::new(password), &Params::new(&config())).expect("made");
    let (phone, kept) = make_app_password("phone").expect("made");
    let both = Credential {
        app_passwords: vec![kept],
        ..made("open sesame")
    };
    let house = House::new().await;
    house.node.credential(both.clone());
    let by_main = house.log_in(ALICE, "open sesame", HOME).await;
    let by_phone = house.log_in(ALICE, phone.expose(), HOME).await;
    let (by_main, by_phone) = (by_main.expect("right"), by_phone.expect("right"));
    let revoked = Credential {
        app_passwords: Vec::new(),
        ..both.clone()
    };
    let changed = Credential {
        app_passwords: both.app_passwords.clone(),
        ..made("open barley")
    };
    for (credential, takes) in [
        (both, [true, true]),
        (revoked, [true, false]),
        (changed, [false, true]),
    ] {
        // One that remembers no other credential.
        let house = House::new().await;
        house.node.credential(credential);
        let authenticator = &house.authenticator;
        let still = [
            authenticator.still_takes(&by_main).await,
            authenticator.still_takes(&by_phone).await,
        ];
        assert_eq!(still, takes);
    }
    let house = House::new().await;
    let broken = Act::Refuse(Status::internal("broken"));
    house.node.script("get_credential", [broken]);
    assert!(house.authenticator.still_takes(&by_main).await);
}

#[tokio::test]
async fn an_account_on_its_way_in_or_out_does_not_log_in() {
    let house = House::new().await;
    house
        .node
        .directory("new@example.org", account(AccountState::Creating));
    house
        .node
        .directory("gone@example.org", account(AccountState::Removing));
    let new = house.log_in("new@example.org", "open sesame", HOME).await;
    assert!(matches!(new, Err(AuthError::Unavailable(_))));
    let gone = house.log_in("gone@example.org", "open sesame", HOME).await;
    assert_eq!(gone, Err(AuthError::Rejected));
}

#[tokio::test]
async fn a_store_that_fails_rejects_nobody() {
    let house = House::new().await;
    for (login, call) in [
        (ALICE, "lookup"),
        (ALICE, "get_credential"),
        ("nobody@example.org", "get_credential"),
    ] {
        let broken = Act::Refuse(Status::internal("broken"));
        house.node.script(call, [broken]);
        let error = house.log_in(login, "wrong", HOME).await;
        assert!(matches!(error, Err(AuthError::Unavailable(_))), "{error:?}");
    }
    // That nobody counts keeps nobody out either.
    let broken = Act::Refuse(Status::internal("broken"));
    house.node.script("judge", [broken]);
    let alice = house.log_in(ALICE, "open sesame", HOME).await;
    assert!(alice.is_ok(), "{alice:?}");
}

/// It may have changed on its way.
#[tokio::test]
async fn an_answer_is_as_old_as_its_question() {
    for call in ["lookup", "get_credential"] {
        let house = House::new().await;
        house.node.script(call, [Act::Late(DIRECTORY_MEMORY)]);
        for _ in 0..2 {
            let alice = house.log_in(ALICE, "open sesame", HOME).await;
            alice.expect("right");
        }
        assert_eq!(house.node.count(call), 2, "{call}");
    }
}

#[tokio::test]
async fn the_store_is_told_once_of_each_password_that_was_looked_at() {
    let house = House::new().await;
    for (client, told) in [
        (HOME, &[PasswordState::Right][..]),
        // Remembered: neither hashed nor told.
        (HOME, &[]),
        (CAFE, &[PasswordState::Right]),
    ] {
        house
            .log_in(ALICE, "open sesame", client)
            .await
            .expect("right");
        assert_eq!(house.told(), told, "{client}");
    }
    let mut hashes = Vec::new();
    // Their hashes end in the same 16 bits.
    for password in ["guess-21", "guess-273", "guess-21"] {
        let wrong = house.log_in(ALICE, password, HOME).await;
        assert_eq!(wrong, Err(AuthError::Rejected));
        let judged = house.node.judged();
        assert_eq!(judged.len(), 1);
        assert_eq!(judged[0].password(), PasswordState::Wrong);
        hashes.push(judged[0].hash);
    }
    assert!(
        hashes[0] == hashes[2] && hashes[0] != hashes[1],
        "{hashes:?}"
    );
    assert_eq!(hashes[0] & 0xffff, hashes[1] & 0xffff);
}

#[tokio::test]
async fn nobody_can_tell_an_account_from_none() {
    let house = House::new().await;
    let calls = ["lookup", "get_credential", "judge"];
    let mut made = Vec::new();
    for login in [ALICE, "nobody@example.org", "another@elsewhere.test"] {
        let before = calls.map(|call| house.node.count(call));
        let wrong = house.log_in(login, "wrong", HOME).await;
        assert_eq!(wrong, Err(AuthError::Rejected));
        let after = calls.map(|call| house.node.count(call));
        made.push([0, 1, 2].map(|call| after[call] - before[call]));
    }
    assert_eq!(made, [[1, 1, 1]; 3]);
}

#[tokio::test]
async fn whoever_has_to_wait_learns_nothing_and_costs_no_hash() {
    let house = House::new().await;
    house.node.judges(JudgeResponse {
        refused: true,
        network_wait_ms: 60_000,
        ..JudgeResponse::default()
    });
    let right = house.log_in(ALICE, "open sesame", HOME).await;
    assert_eq!(right, Err(AuthError::Throttled));
    assert_eq!(house.told(), [PasswordState::Right]);
    for (login, password) in [
        (ALICE, "open sesame"),
        (ALICE, "wrong"),
        ("nobody@example.org", "wrong"),
    ] {
        let refused = house.log_in(login, password, HOME).await;
        assert_eq!(refused, Err(AuthError::Throttled), "{login} {password}");
        assert_eq!(house.told(), [PasswordState::Unseen]);
    }
    // It is the store that says when the wait is over.
    house.node.judges(JudgeResponse::default());
    house
        .log_in(ALICE, "open sesame", HOME)
        .await
        .expect("right");
    let both = [PasswordState::Unseen, PasswordState::Right];
    assert_eq!(house.told(), both);
}
