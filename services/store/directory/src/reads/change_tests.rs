//! Applies commands to a real database, and compares the answers that change with those that are voided.

use std::collections::BTreeSet;

use fastrand::Rng;
use postino_proto::admin::v1::DomainScripts;
use postino_proto::mail::v1::{Rule, RuleAddress, RuleConditions};
use postino_proto::store::v1::command::Kind;
use postino_proto::store::v1::command_answer::Result as Outcome;
use postino_proto::store::v1::*;
use postino_store_db::{Db, DbSettings};
use postino_store_raft::{BodyRef, CommittedCommand, CommittedEntry, Machine, Progress};
use postino_store_state::apply::Applier;
use postino_store_state::command;
use postino_store_state::levels::Levels;
use postino_store_state::model::directory;

use super::*;

const DOMAINS: [&str; 4] = ["a.test", "b.test", "c.test", "d.test"];
const LOCAL_PARTS: [&str; 4] = ["ann", "bob", "info", ""];

struct Replica {
    _directory: tempfile::TempDir,
    db: Db,
    applier: Applier,
    notifier: Arc<Notifier>,
    space: Space,
    index: u64,
}

/// A question, its encoded answer, and the answer's subjects.
type Read = (String, Vec<u8>, Vec<u64>);

impl Replica {
    fn new() -> Self {
        let directory = tempfile::tempdir().unwrap();
        let db = Db::open(directory.path(), &DbSettings::default()).unwrap();
        let notifier = Arc::new(Notifier::default());
        let levels = Levels::up_to(u32::MAX);
        let mut replica = Self {
            applier: Applier::new(db.clone(), Arc::clone(&notifier), levels, 0),
            space: db.space(ShardId::CONTROL).unwrap(),
            _directory: directory,
            db,
            notifier,
            index: 0,
        };
        let level = levels.highest;
        assert!(replica.apply(Kind::RaiseLevel(RaiseLevelCommand { level })));
        replica
    }

    /// Whether the command was accepted.
    fn apply(&mut self, kind: Kind) -> bool {
        self.index += 1;
        let (shard, index, number) = (ShardId::CONTROL, self.index, 0);
        let command = CommittedCommand {
            command: command::encode(kind),
            body_len: 0,
            body: BodyRef {
                shard,
                index,
                number,
            },
        };
        let entry = CommittedEntry {
            index,
            term: 1,
            time_ms: 1_700_000_000_000,
            commands: vec![command],
        };
        let progress = Progress::new(self.space, Vec::new());
        let mut answers = self.applier.apply(shard, vec![entry], progress).unwrap();
        let outcome = command::decode_answer(answers.remove(0).remove(0)).unwrap();
        !matches!(outcome, Outcome::Refused(_))
    }

    /// Applies one of [`COMMANDS`] to an address. It must be accepted.
    fn run(&mut self, name: &str, domain: &str, local_part: &str) {
        let account = self.holder(domain, local_part);
        let operands = Operands {
            domain,
            local_part,
            other_domain: domain,
            account,
            other_account: account,
            flag: true,
        };
        let kind = command(name, self, operands);
        assert!(self.apply(kind), "{name} in {domain}");
    }

    fn changed_since(&self, since: u64) -> Option<BTreeSet<u64>> {
        let changed = self
            .notifier
            .directory()
            .subjects_since(self.space, self.index, since)?;
        Some(changed.subjects.iter().map(|it| it.subject).collect())
    }

    /// The account or the group at an address; 0 if there is none.
    fn holder(&self, domain: &str, local_part: &str) -> u64 {
        let row = directory::find_address(&self.db, self.space, domain, local_part);
        row.unwrap().map_or(0, |row| row.account)
    }

    /// Every kind of question about these domains and ids, and the domains' listings.
    fn read(&self, domains: &[&str], ids: &[u64]) -> Vec<Read> {
        let mut questions = vec![About::RulesOf(String::new()), About::SharedWith(0)];
        let mut reads = Vec::new();
        for domain in domains.iter().copied().map(String::from) {
            questions.extend(LOCAL_PARTS.map(|it| About::Address(format!("{it}@{domain}"))));
            questions.push(About::RulesOf(domain.clone()));
            let (kind, key) = (RecordKind::Sieve.into(), domain.clone());
            questions.push(About::Record(GetRecordRequest { kind, key }));
            let request = ListPrincipalsRequest {
                domain,
                with_subjects: true,
                ..ListPrincipalsRequest::default()
            };
            let mut page = crate::groups::list(&self.db, self.space, &request).unwrap();
            let subjects = std::mem::take(&mut page.subjects);
            reads.push((
                format!("Listing({})", request.domain),
                page.encode_to_vec(),
                subjects,
            ));
        }
        for &id in ids {
            questions.extend([
                About::SendersOf(id),
                About::LoginAccount(id),
                About::GroupsOf(id),
            ]);
            questions.extend([About::Principal(id), About::SharedWith(id)]);
        }
        questions.push(About::Address("@".to_owned()));
        let ask = |about: &About| DirectoryQuestion {
            about: Some(about.clone()),
        };
        let request = ReadDirectoryRequest {
            questions: questions.iter().map(ask).collect(),
            with_subjects: true,
            ..ReadDirectoryRequest::default()
        };
        let answers = answer_all(&self.db, self.space, &request).unwrap();
        for (question, mut answer) in questions.iter().zip(answers) {
            let subjects = std::mem::take(&mut answer.subjects);
            assert!(
                !subjects.is_empty(),
                "{question:?} reads a row without a subject"
            );
            reads.push((format!("{question:?}"), answer.encode_to_vec(), subjects));
        }
        reads
    }
}

/// The operands of a command.
#[derive(Clone, Copy)]
struct Operands<'a> {
    domain: &'a str,
    local_part: &'a str,
    other_domain: &'a str,
    account: u64,
    other_account: u64,
    flag: bool,
}

/// Commands that change what a cached answer reads. The first ten set up a customer.
const COMMANDS: &[&str] = &[
    "add domain",
    "create",
    "activate",
    "grant",
    "alias",
    "limits",
    "usage",
    "organisation",
    "script",
    "split",
    "send-only",
    "domain alias",
    "rules",
    "group",
    "forward",
    "name",
    "disable",
    "share",
    "send grant",
    "hold",
    "rename",
    "finish",
    "rename domain",
    "remove alias",
    "close",
    "forget",
    "delete group",
    "remove domain",
    "index",
];

fn command(name: &str, replica: &Replica, operands: Operands<'_>) -> Kind {
    let Operands {
        account,
        other_account,
        flag,
        ..
    } = operands;
    let (domain, local_part) = (operands.domain.to_owned(), operands.local_part.to_owned());
    let (address, other) = (
        format!("{local_part}@{domain}"),
        operands.other_domain.to_owned(),
    );
    let targets = vec![format!("ann@{other}")];
    let status = |change: StatusChange| {
        let status =
            postino_store_state::model::account_status::find(&replica.db, replica.space, account);
        Kind::ChangeAccountStatus(ChangeAccountStatusCommand {
            account,
            change: change.into(),
            reason: "case".to_owned(),
            version: status.unwrap().version,
            ..Default::default()
        })
    };
    match name {
        "add domain" => Kind::AddDomain(AddDomainCommand { domain }),
        "remove domain" => Kind::RemoveDomain(RemoveDomainCommand { domain }),
        "create" => Kind::CreateAccount(CreateAccountCommand {
            domain,
            local_part,
            address,
            mail_shards: 1,
            ..Default::default()
        }),
        "activate" => Kind::ActivateAccount(ActivateAccountCommand { account }),
        "close" => Kind::CloseAccount(CloseAccountCommand { domain, local_part }),
        "forget" => Kind::ForgetAccount(ForgetAccountCommand {
            account,
            ..Default::default()
        }),
        "grant" => {
            let grant = Some(Grant {
                domains: vec![domain],
                ..Default::default()
            });
            Kind::SetGrant(SetGrantCommand { account, grant })
        }
        "alias" => {
            let local_part = if flag { "info" } else { "" }.to_owned();
            let address = format!("{local_part}@{domain}");
            Kind::SetAlias(SetAliasCommand {
                domain,
                local_part,
                address,
                targets,
                ..Default::default()
            })
        }
        "remove alias" => Kind::RemoveAlias(RemoveAliasCommand {
            domain,
            local_part,
            defer_ms: flag.into(),
            only_imported: false,
        }),
        "limits" => {
            let limits = Some(DomainLimits {
                storage_octets: 10,
                daily_recipients: flag.into(),
                ..Default::default()
            });
            Kind::SetDomainLimits(SetDomainLimitsCommand { domain, limits })
        }
        "usage" => Kind::RecordDomainUsage(RecordDomainUsageCommand {
            domain,
            octets: if flag { 99 } else { 1 },
        }),
        "organisation" => Kind::SetOrganisation(SetOrganisationCommand {
            name: other.replace('.', "-"),
            domains: vec![domain],
            leave: !flag,
        }),
        "script" => {
            let scripts = DomainScripts {
                outside_forbidden: flag,
                before: "keep;".into(),
                ..Default::default()
            };
            let (kind, value) = (RecordKind::Sieve.into(), scripts.encode_to_vec().into());
            Kind::PutRecord(PutRecordRequest {
                kind,
                key: domain,
                value,
                ..Default::default()
            })
        }
        "split" => Kind::SetSplit(SetSplitCommand {
            domain,
            key: vec![7; if flag { 32 } else { 0 }].into(),
        }),
        "send-only" => Kind::SetDomainSending(postino_proto::store::v1::SetDomainSendingCommand {
            domain,
            send_only: Some(flag),
            ..Default::default()
        }),
        "domain alias" => Kind::SetDomainAlias(SetDomainAliasCommand {
            domain,
            target: if flag { other } else { String::new() },
        }),
        "rules" => {
            let domain = if flag { domain } else { String::new() };
            let mut sender = RuleAddress::from_text(&address);
            sender.principal = account;
            let conditions = Some(RuleConditions {
                senders: vec![sender],
                ..Default::default()
            });
            let rules = vec![Rule {
                domain: domain.clone(),
                conditions,
                ..Default::default()
            }];
            let old = postino_store_state::model::rules::of(&replica.db, replica.space, &domain);
            let list = Some(RuleList {
                version: replica.index,
                rules,
            });
            Kind::SetRules(SetRulesCommand {
                domain,
                if_version: old.unwrap().version,
                list,
            })
        }
        "group" => {
            let members = vec![GroupMember {
                principal: other_account,
                ..Default::default()
            }];
            let (add, remove) = if flag {
                (members, Vec::new())
            } else {
                (Vec::new(), members)
            };
            Kind::PutGroup(PutGroupCommand {
                group: account,
                address,
                domain,
                local_part,
                add,
                remove,
                ..Default::default()
            })
        }
        "delete group" => Kind::DeleteGroup(DeleteGroupCommand { group: account }),
        "forward" => Kind::SetForward(SetForwardCommand {
            account,
            forward: Some(Forward {
                targets,
                no_copy: flag,
            }),
        }),
        "name" => Kind::SetAccountName(SetAccountNameCommand {
            account,
            name: other,
        }),
        "disable" => Kind::SetDisabled(SetDisabledCommand {
            account,
            disabled: flag,
            ..Default::default()
        }),
        "share" => {
            let named = vec![other_account, postino_proto::sharing::ANYONE];
            let (present, absent) = if flag {
                (named, Vec::new())
            } else {
                (Vec::new(), named)
            };
            Kind::SetShareHints(SetShareHintsCommand {
                owner: account,
                mod_seq: replica.index,
                present,
                absent,
                ..Default::default()
            })
        }
        "send grant" => Kind::SetSendGrant(SetSendGrantCommand {
            owner: account,
            principal: other_account,
            send_as: Some(flag),
            ..Default::default()
        }),
        "hold" => status(if flag {
            StatusChange::Hold
        } else {
            StatusChange::Lift
        }),
        "finish" => status(StatusChange::Finish),
        "rename" => Kind::RenameAccount(RenameAccountCommand {
            account: other_account,
            domain,
            local_part,
            address,
        }),
        "rename domain" => Kind::RenameDomain(RenameDomainCommand {
            from: domain,
            to: other,
            limit: 0,
        }),
        "index" => Kind::IndexAliases(IndexAliasesCommand { limit: 100 }),
        _ => unreachable!("{name}"),
    }
}

#[test]
fn every_answer_that_changes_is_voided() {
    let (mut effective, ids) = (BTreeSet::new(), Vec::from_iter(1..=10));
    for seed in 0..16 {
        let (mut rng, mut replica) = (Rng::with_seed(seed), Replica::new());
        // The last domain is left for a rename.
        for domain in &DOMAINS[..3] {
            replica.run("add domain", domain, "ann");
            for local_part in ["ann", "bob"] {
                replica.run("create", domain, local_part);
                replica.run("activate", domain, local_part);
            }
        }
        let mut before = replica.read(&DOMAINS, &ids);
        for step in 0..200 {
            let [domain, other_domain] = [(); 2].map(|()| DOMAINS[rng.usize(..DOMAINS.len())]);
            let local_part = LOCAL_PARTS[rng.usize(..3)];
            let operands = Operands {
                domain,
                local_part,
                other_domain,
                account: match rng.u8(..4) {
                    0 => rng.u64(1..=10),
                    _ => replica.holder(domain, local_part),
                },
                other_account: replica.holder(other_domain, LOCAL_PARTS[rng.usize(..3)]),
                flag: rng.u8(..3) > 0,
            };
            let name = COMMANDS[rng.usize(..COMMANDS.len())];
            let mut kind = command(name, &replica, operands);
            let renames = postino_store_state::model::names::renames(&replica.db, replica.space);
            if let Some(rename) = renames.unwrap().pop().filter(|_| rng.bool()) {
                let (from, to) = (rename.from, rename.to);
                kind = Kind::RenameDomain(RenameDomainCommand { from, to, limit: 2 });
            }
            let (since, shown) = (replica.index, format!("seed {seed}, step {step}: {kind:?}"));
            let kind_of_command = shown.split([':', '(']).nth(1).unwrap().trim().to_owned();
            if !replica.apply(kind) {
                continue;
            }
            let (changed, after) = (
                replica.changed_since(since).unwrap(),
                replica.read(&DOMAINS, &ids),
            );
            for (old, new) in before.iter_mut().zip(after) {
                if old.1 != new.1 {
                    effective.insert(kind_of_command.clone());
                }
                // As in a client, an answer keeps its subjects until it is voided.
                match old.2.iter().any(|subject| changed.contains(subject)) {
                    true => *old = new,
                    false => assert!(old.1 == new.1, "{} is stale after {shown}", old.0),
                }
            }
        }
    }
    // "index" changes no answer, and "hold" and "finish" are one command.
    assert!(effective.len() >= COMMANDS.len() - 2, "{effective:?}");
}

#[test]
fn a_customer_voids_no_answer_about_another() {
    let mut replica = Replica::new();
    replica.run("index", "a.test", "ann");
    let sign_up = &COMMANDS[..10];
    for name in sign_up.iter().copied().chain(["rules"]) {
        replica.run(name, "a.test", "ann");
    }
    let (reads, since) = (replica.read(&["a.test"], &[1]), replica.index);
    let voided = |replica: &Replica| {
        let changed = replica.changed_since(since).unwrap();
        let voided = reads
            .iter()
            .filter(|read| read.2.iter().any(|it| changed.contains(it)));
        voided.map(|read| read.0.as_str()).collect::<Vec<_>>()
    };
    for &name in sign_up {
        replica.run(name, "b.test", "ann");
    }
    // These are about the whole cluster: its oldest account, and whether it has any rules.
    assert_eq!(voided(&replica), [r#"Address("@")"#]);
    replica.run("rules", "b.test", "ann");
    assert_eq!(voided(&replica), [r#"RulesOf("")"#, r#"Address("@")"#]);

    // A snapshot may bring any change.
    replica.applier.accepts(replica.space).unwrap();
    assert_eq!(replica.changed_since(since), None);
    let installed = replica.index;
    replica.run("add domain", "c.test", "ann");
    assert_eq!(replica.changed_since(installed - 1), None);
    assert!(
        replica
            .changed_since(installed)
            .is_some_and(|it| !it.is_empty())
    );
}

#[test]
fn an_older_client_gets_no_subjects() {
    let replica = Replica::new();
    let about = Some(About::Address("ann@a.test".to_owned()));
    let request = ReadDirectoryRequest {
        questions: vec![DirectoryQuestion { about }],
        ..Default::default()
    };
    let answers = answer_all(&replica.db, replica.space, &request).unwrap();
    assert!(answers[0].address.is_some() && answers[0].subjects.is_empty());
}
