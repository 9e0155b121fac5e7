use std::collections::HashMap;

use postino_proto::store::v1::{AliasEntry, Forward};
use proptest::prelude::*;

use super::*;

/// A directory of example.org: accounts by number, aliases by targets; and when deferrals end.
#[derive(Default)]
struct Directory(HashMap<String, Entry>, HashMap<String, u64>);

impl Directory {
    fn account(mut self, address: &str, account: u64, state: AccountState) -> Self {
        let entry = AccountEntry {
            account,
            shard: 1,
            address: address.into(),
            state: state.into(),
            ..AccountEntry::default()
        };
        self.0.insert(address.into(), Entry::Account(entry));
        self
    }

    fn limited(mut self, address: &str) -> Self {
        if let Some(Entry::Account(entry)) = self.0.get_mut(address) {
            entry.quota_octets = 1000;
        }
        self
    }

    fn forward(mut self, address: &str, targets: &[&str], no_copy: bool) -> Self {
        let targets = targets.iter().map(|&target| target.to_owned()).collect();
        if let Some(Entry::Account(entry)) = self.0.get_mut(address) {
            entry.forward = Some(Forward { targets, no_copy });
        }
        self
    }

    fn alias(mut self, address: &str, targets: &[&str]) -> Self {
        let targets = targets.iter().map(|&target| target.to_owned()).collect();
        let entry = AliasEntry {
            address: address.into(),
            targets,
            ..AliasEntry::default()
        };
        self.0.insert(address.into(), Entry::Alias(entry));
        self
    }

    fn deferred(mut self, address: &str, until_ms: u64) -> Self {
        self.1.insert(address.into(), until_ms);
        self
    }

    fn lookup(&self, address: &str) -> LookupResponse {
        if let Some(domain) = address.strip_suffix('@') {
            let accounts = self.0.values().filter_map(|entry| match entry {
                Entry::Account(account) if account.state() == AccountState::Active => Some(account),
                _ => None,
            });
            let accounts = accounts.filter(|entry| entry.address.ends_with(domain));
            let oldest = accounts.min_by_key(|entry| entry.account).cloned();
            return LookupResponse {
                organisation: organisation_of(oldest.as_ref().map_or("", |it| &it.address)),
                no_domains: self.0.is_empty(),
                domain_is_local: true,
                entry: oldest.map(Entry::Account),
                ..LookupResponse::default()
            };
        }
        let organisation = organisation_of(address);
        LookupResponse {
            domain_is_local: address.ends_with("@example.org") || !organisation.is_empty(),
            organisation,
            entry: self.0.get(address).cloned(),
            deferred: self.1.get(address).map(|&until_ms| DeferredAlias {
                address: address.into(),
                until_ms,
            }),
            ..LookupResponse::default()
        }
    }
}

/// The domains a.test and b.test are hosted too, each in an organisation of its own.
fn organisation_of(address: &str) -> String {
    let domain = address.rsplit('@').next();
    let domain = domain.filter(|it| ["a.test", "b.test"].contains(it));
    domain.unwrap_or_default().to_owned()
}

fn rules() -> Rules {
    Rules {
        hostname: "mx.example.org".into(),
        own_addresses: vec!["192.0.2.25".parse().expect("address")],
        postmaster: Some("alice@example.org".parse().expect("address")),
        depth: 4,
        targets: 10,
    }
}

fn directory() -> Directory {
    Directory::default()
        .account("alice@example.org", 1, AccountState::Active)
        .account("bob@example.org", 2, AccountState::Active)
        .account("new@example.org", 3, AccountState::Creating)
        .account("old@example.org", 4, AccountState::Removing)
        .alias("al@example.org", &["alice@example.org"])
        .alias(
            "team@example.org",
            &["alice@example.org", "al@example.org", "bob@example.org"],
        )
        .alias(
            "mixed@example.org",
            &["bob@example.org", "Out@Elsewhere.net", "gone@example.org"],
        )
        .alias("loop@example.org", &["loop2@example.org"])
        .alias("loop2@example.org", &["loop@example.org"])
        .alias(
            "loopbob@example.org",
            &["loopbob@example.org", "bob@example.org"],
        )
        .alias(
            "fresh@example.org",
            &["alice@example.org", "new@example.org"],
        )
        .alias("dead@example.org", &["gone@example.org"])
}

/// "address>account" of each target, or the reply.
fn resolve_with(rules: &Rules, directory: &Directory, to: &str, relay: Relay) -> String {
    let recipient: Recipient = to.parse().expect("recipient");
    let mut expansion = Expansion::new(rules, &recipient, relay);
    for _ in 0..1000 {
        match expansion.step() {
            Step::Lookup(address) => expansion.answer(directory.lookup(&address)),
            Step::Refused(reply) => return reply.to_string(),
            Step::Targets(targets) => {
                assert!(
                    targets
                        .iter()
                        .all(|target| target.original == recipient.to_string())
                );
                let account = |t: &Target| t.local.as_ref().map_or(0, |local| local.account);
                let show = |target: &Target| format!("{}>{}", target.address, account(target));
                return targets.iter().map(show).collect::<Vec<_>>().join(" ");
            }
        }
    }
    panic!("the expansion of {to} does not end");
}

fn resolve(to: &str) -> String {
    resolve_with(&rules(), &directory(), to, Relay::Denied)
}

#[test]
fn a_deferral_replaces_only_the_catch_all_and_the_refusal() {
    let (alice, bob) = ("alice@example.org>1", "bob@example.org>2");
    let deferred = removed_alias().to_string();
    let deferred = deferred.as_str();
    let common = || {
        directory()
            .deferred("sales@example.org", u64::MAX)
            .deferred("expired@example.org", 1)
            .deferred("al+shop@example.org", u64::MAX)
            .deferred("postmaster@example.org", u64::MAX)
            .alias("emptied@example.org", &[])
            .deferred("emptied@example.org", u64::MAX)
            .alias("info@example.org", &["sales@example.org"])
            .alias("all@example.org", &["sales@example.org", "al@example.org"])
    };
    let unknown = unknown_user().to_string();
    for (directory, otherwise) in [
        (common(), unknown.as_str()),
        (common().alias("@example.org", &["bob@example.org"]), bob),
        (common().deferred("@example.org", u64::MAX), deferred),
    ] {
        for (local_part, expected) in [
            ("sales", deferred),
            ("sales+tag", deferred),
            ("info", deferred),
            ("emptied", deferred),
            ("all", alice),
            ("al+shop", alice),
            ("postmaster", alice),
            ("expired", otherwise),
            ("stranger", otherwise),
        ] {
            let to = format!("{local_part}@example.org");
            let found = resolve_with(&rules(), &directory, &to, Relay::Denied);
            assert_eq!(found, expected, "{to}, otherwise {otherwise}");
        }
    }
}

#[test]
fn a_deferral_is_explained_with_its_end() {
    let directory = directory().deferred("sales@example.org", 4_102_444_800_500);
    let request = postino_proto::routing::v1::ExplainAddressRequest::default();
    let (rules, recipient) = (rules(), "sales@example.org".parse::<Recipient>().unwrap());
    let mut expansion = Expansion::new(&rules, &recipient, Relay::Allowed);
    expansion.explain(&request);
    while let Step::Lookup(address) = expansion.step() {
        expansion.answer(directory.lookup(&address));
    }
    let step = expansion.lines().remove(0).step;
    let detail = "until 2100-01-01T00:00:00Z, because an import has removed sales@example.org";
    assert_eq!(
        (step.kind.as_str(), step.detail.as_str()),
        ("deferred", detail)
    );
}

#[test]
fn forwarding_ends_and_loses_no_message() {
    let (alice, bob) = ("alice@example.org", "bob@example.org");
    for (target, no_copy, expected) in [
        ("x@far.test", false, "alice@example.org>1 x@far.test>0"),
        ("x@far.test", true, "x@far.test>0"),
        ("al@example.org", false, "alice@example.org>1"),
        // Bob forwards to Alice, and keeps no copy.
        (bob, false, "alice@example.org>1"),
        (bob, true, "alice@example.org>1"),
        ("gone@example.org", true, "alice@example.org>1"),
    ] {
        let directory = directory()
            .forward(alice, &[target], no_copy)
            .forward(bob, &[alice], true);
        let found = resolve_with(&rules(), &directory, alice, Relay::Denied);
        assert_eq!(found, expected, "{target} {no_copy}");
    }
}

#[test]
fn forwarding_behind_an_alias_loses_no_message() {
    let (alice, bob, carl) = ("alice@example.org", "bob@example.org", "carl@example.org");
    let both = "carl@example.org>5 alice@example.org>1";
    for (target, expected) in [
        ("gone@example.org", both),
        ("loop@example.org", both),
        ("alice+again@example.org", both),
        // Bob forwards to Alice, and keeps no copy.
        (bob, both),
        (carl, "carl@example.org>5"),
        ("carl+tag@example.org", "carl@example.org>5"),
        ("x@far.test", "carl@example.org>5 x@far.test>0"),
    ] {
        let directory = directory()
            .account(carl, 5, AccountState::Active)
            .alias("pair@example.org", &[alice, carl])
            .forward(alice, &[target], true)
            .forward(bob, &[alice], true);
        let found = resolve_with(&rules(), &directory, "pair@example.org", Relay::Denied);
        assert_eq!(found, expected, "{target}");
    }
}

#[test]
fn each_target_has_all_ways_to_it() {
    let (alice, bob) = ("alice@example.org", "bob@example.org");
    let directory = directory()
        .alias(
            "both@example.org",
            &["al@example.org", bob, "alice+x@example.org"],
        )
        .forward(alice, &["x@far.test", "both@example.org"], false)
        .forward(bob, &["x@far.test"], true);
    let rules = rules();
    let paths = |to: &str| {
        let mut expansion = Expansion::new(&rules, &to.parse().expect("valid"), Relay::Allowed);
        let targets = loop {
            match expansion.step() {
                Step::Lookup(address) => expansion.answer(directory.lookup(&address)),
                Step::Targets(targets) => break targets,
                Step::Refused(reply) => panic!("{reply}"),
            }
        };
        let mut shown = Vec::new();
        for target in targets {
            for path in target.paths {
                let hops = path.hops.iter().map(|hop| {
                    let name = hop.address.split('@').next().expect("local part");
                    format!(
                        "{name}/{}{} ",
                        hop.principal,
                        if hop.no_copy { "!" } else { "" }
                    )
                });
                shown.push(String::from_iter(hops) + target.address.as_str());
            }
        }
        shown.sort();
        shown
    };
    assert!(paths("x@far.test").is_empty());
    assert_eq!(paths(bob), ["bob/2! x@far.test"]);
    let expected = [
        "both/0 al/0 alice+x/1 x@far.test",
        "both/0 al/0 alice+x@example.org",
        "both/0 alice+x/1 x@far.test",
        "both/0 alice+x@example.org",
        "both/0 bob/2! x@far.test",
    ];
    assert_eq!(paths("both@example.org"), expected);
}

#[test]
fn recipients_reach_their_mailboxes() {
    for (to, expected) in [
        ("alice@example.org", "alice@example.org>1"),
        ("ALICE@Example.ORG", "ALICE@example.org>1"),
        ("alice+news@example.org", "alice+news@example.org>1"),
        ("al@example.org", "alice@example.org>1"),
        ("al+tag@example.org", "alice@example.org>1"),
        // Two ways to one mailbox give one copy.
        ("team@example.org", "alice@example.org>1 bob@example.org>2"),
        // An alias may lead outside, and a dead target costs the others nothing.
        ("mixed@example.org", "bob@example.org>2 Out@elsewhere.net>0"),
        ("loopbob@example.org", "bob@example.org>2"),
    ] {
        assert_eq!(resolve(to), expected, "{to}");
    }
}

#[test]
fn a_quota_matters_on_every_way_but_a_postmasters() {
    let (rules, directory) = (rules(), directory().limited("alice@example.org"));
    for (to, account) in [
        ("alice+tag@example.org", Some(1)),
        ("al@example.org", Some(1)),
        ("bob@example.org", None),
        ("team@example.org", Some(1)),
        ("nobody@example.org", None),
        // Alice's as well; but a postmaster's letters are always accepted.
        ("postmaster", None),
        ("postmaster@example.org", None),
    ] {
        let recipient: Recipient = to.parse().expect("recipient");
        let mut expansion = Expansion::new(&rules, &recipient, Relay::Denied);
        while let Step::Lookup(address) = expansion.step() {
            expansion.answer(directory.lookup(&address));
        }
        let limited = expansion.limits().into_keys().next();
        assert_eq!(limited, account, "{to}");
    }
}

#[test]
fn refusals_say_why() {
    for (to, code) in [
        ("nobody@example.org", "550 5.1.1 "),
        ("nobody+tag@example.org", "550 5.1.1 "),
        ("old@example.org", "550 5.1.1 "),
        ("dead@example.org", "550 5.1.1 "),
        ("loop@example.org", "550 5.1.1 "),
        ("new@example.org", "451 4.2.1 "),
        ("fresh@example.org", "451 4.2.1 "),
        ("someone@elsewhere.net", "550 5.7.1 "),
        ("someone@[192.0.2.99]", "550 5.7.1 "),
        ("alice@[192.0.2.25]", "550 5.1.1 "),
        ("alice@mx.example.org", "550 5.7.1 "),
    ] {
        let reply = resolve(to);
        assert!(reply.starts_with(code), "{to}: {reply}");
    }
}

#[test]
fn the_authenticated_may_relay() {
    let to = "Someone@Elsewhere.net";
    let relayed = resolve_with(&rules(), &directory(), to, Relay::Allowed);
    assert_eq!(relayed, "Someone@elsewhere.net>0");
}

#[test]
fn the_catch_all_takes_what_nobody_else_does() {
    let directory = directory().alias("@example.org", &["bob@example.org"]);
    let resolve = |to: &str| resolve_with(&rules(), &directory, to, Relay::Denied);
    assert_eq!(resolve("nobody@example.org"), "bob@example.org>2");
    assert_eq!(resolve("nobody+x@example.org"), "bob@example.org>2");
    assert_eq!(resolve("alice+x@example.org"), "alice+x@example.org>1");
    assert_eq!(resolve("postmaster@example.org"), "bob@example.org>2");
}

#[test]
fn postmaster_is_always_accepted() {
    let names = [
        "postmaster",
        "Postmaster",
        "postmaster@example.org",
        "PostMaster@mx.example.org",
        "postmaster@[192.0.2.25]",
    ];
    for to in names {
        assert_eq!(resolve(to), "alice@example.org>1", "{to}");
    }
    let own = directory().alias("postmaster@example.org", &["bob@example.org"]);
    let reply = resolve_with(&rules(), &own, "postmaster@example.org", Relay::Denied);
    assert_eq!(reply, "bob@example.org>2");
    // Not configured: whoever was here first. Nobody at all: the letter is not lost.
    let unset = Rules {
        postmaster: None,
        ..rules()
    };
    for to in names {
        let reply = resolve_with(&unset, &directory(), to, Relay::Denied);
        assert!(reply.ends_with(">1"), "{to}: {reply}");
        let nobody = Directory::default();
        let reply = resolve_with(&unset, &nobody, to, Relay::Denied);
        assert!(reply.starts_with("451 4.3.5 "), "{to}: {reply}");
    }
}

#[test]
fn a_postmaster_whom_nobody_is_gets_mail_as_long_as_there_is_an_account() {
    let bob = || Directory::default().account("bob@example.org", 2, AccountState::Active);
    let names = [
        "postmaster",
        "postmaster@example.org",
        "postmaster@mx.example.org",
    ];
    for setting in ["alice@example.org", "postmaster@example.org"] {
        let rules = Rules {
            postmaster: Some(setting.parse().expect("address")),
            ..rules()
        };
        for to in names {
            // Whom the setting names was removed.
            let reply = resolve_with(&rules, &bob(), to, Relay::Denied);
            assert!(reply.ends_with(">2"), "{setting}, {to}: {reply}");
            let reply = resolve_with(&rules, &Directory::default(), to, Relay::Denied);
            assert!(reply.starts_with("451 4.3.5 "), "{setting}, {to}: {reply}");
        }
    }
    // The postmaster's own alias or account is good for nothing: the setting counts.
    let own = "postmaster@example.org";
    let deep = ["d0", "d1", "d2", "d3", "d4", "d5"].map(|name| format!("{name}@example.org"));
    let too_deep = deep.windows(2).fold(directory(), |directory, pair| {
        directory.alias(&pair[0], &[&pair[1]])
    });
    for useless in [
        directory().alias(own, &["gone@example.org"]),
        directory().alias(own, &["loop@example.org"]),
        directory().account(own, 9, AccountState::Creating),
        too_deep.alias(own, &[&deep[0]]),
    ] {
        let reply = resolve_with(&rules(), &useless, own, Relay::Denied);
        assert_eq!(reply, "alice@example.org>1");
    }
    // Other servers' postmasters are theirs.
    let reply = resolve("postmaster@elsewhere.net");
    assert!(reply.starts_with("550 5.7.1 "), "{reply}");
}

#[test]
fn a_postmasters_mail_reaches_no_other_customer() {
    let unset = Rules {
        postmaster: None,
        ..rules()
    };
    let first = || Directory::default().account("ann@a.test", 1, AccountState::Active);
    let both = || first().account("bea@b.test", 2, AccountState::Active);
    let dead = || both().alias("postmaster@b.test", &["gone@b.test"]);
    let pair = ["postmaster@a.test", "postmaster@b.test"];
    for (directory, to, expected) in [
        (both(), "postmaster@a.test", "postmaster@a.test>1"),
        (both(), "postmaster@b.test", "postmaster@b.test>2"),
        (dead(), "postmaster@b.test", "postmaster@b.test>2"),
        (
            both().alias("all@a.test", &pair),
            "all@a.test",
            "postmaster@a.test>1 postmaster@b.test>2",
        ),
        // The quarantine.
        (first(), "postmaster@b.test", "postmaster@b.test>0"),
        (
            first(),
            "postmaster@example.org",
            "postmaster@example.org>0",
        ),
        (both(), "postmaster", "postmaster@mx.example.org>0"),
        (both(), "abuse@b.test", "550 5.1.1 no such user here"),
    ] {
        let found = resolve_with(&unset, &directory, to, Relay::Denied);
        assert_eq!(found.trim_end(), expected, "{to}");
    }
}

#[test]
fn the_placeholder_of_the_old_sample_gets_no_mail() {
    let directory = Directory::default().account("ann@a.test", 1, AccountState::Active);
    for (setting, expected) in [
        ("you@example.org", "postmaster@a.test"),
        ("ops@provider.test", "ops@provider.test"),
    ] {
        let rules = Rules {
            postmaster: Some(setting.parse().expect("address")),
            ..rules()
        };
        let recipient = "postmaster@a.test".parse().expect("recipient");
        let mut expansion = Expansion::new(&rules, &recipient, Relay::Denied);
        while let Step::Lookup(address) = expansion.step() {
            let mut found = directory.lookup(&address);
            found.domain_is_local &= !address.ends_with("@example.org");
            expansion.answer(found);
        }
        let Step::Targets(targets) = expansion.step() else {
            panic!("refused with {setting}");
        };
        let addresses = Vec::from_iter(targets.iter().map(|it| it.address.as_str()));
        assert_eq!(addresses, [expected]);
    }
}

#[test]
fn depth_and_count_are_bounded() {
    let mut deep = directory();
    for n in 0..6 {
        deep = deep.alias(
            &format!("d{n}@example.org"),
            &[&format!("d{}@example.org", n + 1)],
        );
    }
    deep = deep.alias("d6@example.org", &["alice@example.org"]);
    let reply = resolve_with(&rules(), &deep, "d0@example.org", Relay::Denied);
    assert!(reply.starts_with("550 5.4.6 "), "{reply}");
    assert_eq!(
        resolve_with(&rules(), &deep, "d3@example.org", Relay::Denied),
        "alice@example.org>1"
    );
    let many: Vec<String> = (0..50).map(|n| format!("u{n}@elsewhere.net")).collect();
    let many: Vec<&str> = many.iter().map(String::as_str).collect();
    let wide = directory().alias("wide@example.org", &many);
    let reply = resolve_with(&rules(), &wide, "wide@example.org", Relay::Denied);
    assert!(reply.starts_with("550 5.5.3 "), "{reply}");
}

proptest! {
    /// Whatever the aliases are, an expansion ends, and gives each account one copy.
    #[test]
    fn every_expansion_ends(edges in prop::collection::vec((0u8..8, prop::collection::vec(0u8..12, 0..4)), 0..8)) {
        let mut directory = Directory::default();
        for account in 8..12u8 {
            directory = directory.account(&format!("a{account}@example.org"), account.into(), AccountState::Active);
        }
        for (from, to) in &edges {
            let to: Vec<String> = to.iter().map(|n| format!("a{n}@example.org")).collect();
            let to: Vec<&str> = to.iter().map(String::as_str).collect();
            directory = directory.alias(&format!("a{from}@example.org"), &to);
        }
        for from in 0..8 {
            let reached = resolve_with(&rules(), &directory, &format!("a{from}@example.org"), Relay::Denied);
            if reached.contains('>') {
                let mut accounts: Vec<&str> = reached.split(' ').collect();
                let all = accounts.len();
                accounts.sort_unstable();
                accounts.dedup();
                prop_assert_eq!(accounts.len(), all);
            }
        }
    }
}

#[test]
fn an_address_that_the_old_server_refuses_is_a_dead_target() {
    let directory = directory()
        .forward("bob@example.org", &["gone@example.org"], true)
        .alias("postmaster@example.org", &["gone@example.org"]);
    let rules = rules();
    let resolve = |to: &str, returned: &str| {
        let mut expansion = Expansion::new(&rules, &to.parse().expect("valid"), Relay::Denied);
        returned.clone_into(&mut expansion.returned);
        loop {
            match expansion.step() {
                Step::Lookup(address) => expansion.answer(LookupResponse {
                    split: Some(SplitDomain {
                        domain: "example.org".into(),
                        key: "key".into(),
                    }),
                    ..directory.lookup(&address)
                }),
                Step::Refused(reply) => return reply.code().to_string(),
                Step::Targets(targets) => {
                    return String::from_iter(targets.into_iter().map(|it| it.address));
                }
            }
        }
    };
    let gone = "gone@example.org";
    for (to, expected) in [
        ("bob@example.org", "bob@example.org"),
        ("postmaster@example.org", "alice@example.org"),
        ("dead@example.org", "550"),
        (gone, "550"),
    ] {
        assert_eq!(resolve(to, ""), gone, "{to}");
        assert_eq!(resolve(to, gone), expected, "{to}");
    }
}

/// As `resolve_with`, where `has_route` is shown as `*`.
fn resolve_elsewhere(to: &str, relay: Relay, send_only: bool) -> String {
    let routes = [
        "bob@example.org=h:25",
        "rt@example.org=h:25",
        "x@far.test=h:25",
    ];
    let routes = Transports::parse(routes).expect("routes");
    let (rules, directory) = (rules(), directory());
    let mut expansion = Expansion::new(&rules, &to.parse().expect("recipient"), relay);
    expansion.routes = Some(&routes);
    loop {
        match expansion.step() {
            Step::Lookup(address) => {
                let mut found = directory.lookup(&address);
                found.send_only = send_only && found.domain_is_local;
                expansion.answer(found);
            }
            Step::Refused(reply) => return reply.code().to_string(),
            Step::Targets(targets) => {
                let show = |it: &Target| match (it.local, it.has_route) {
                    (Some(local), _) => local.account.to_string(),
                    (None, true) => format!("{}*", it.address),
                    (None, false) => it.address.clone(),
                };
                return Vec::from_iter(targets.iter().map(show)).join(" ");
            }
        }
    }
}

#[test]
fn a_route_takes_a_hosted_address_from_anyone_and_opens_no_relay() {
    for (to, relay, expected) in [
        ("rt+1@example.org", Relay::Denied, "rt+1@example.org*"),
        ("bob@example.org", Relay::Denied, "bob@example.org*"),
        ("team@example.org", Relay::Denied, "1 bob@example.org*"),
        ("x@far.test", Relay::Denied, "550"),
        ("x@far.test", Relay::Allowed, "x@far.test*"),
    ] {
        assert_eq!(resolve_elsewhere(to, relay, false), expected, "{to}");
    }
}

#[test]
fn a_send_only_domain_is_a_remote_one() {
    for (name, mark) in [
        ("alice", ""),
        ("team", ""),
        ("nobody", ""),
        ("postmaster", ""),
        ("rt", "*"),
    ] {
        let to = format!("{name}@example.org");
        assert_eq!(resolve_elsewhere(&to, Relay::Denied, true), "550", "{to}");
        assert_eq!(
            resolve_elsewhere(&to, Relay::Allowed, true),
            format!("{to}{mark}")
        );
    }
}
