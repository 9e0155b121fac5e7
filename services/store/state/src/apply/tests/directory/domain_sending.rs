//! Send-only domains.

use super::*;
use crate::model::domain_sending;

fn send_only(domain: &str, on: bool) -> Kind {
    Kind::SetDomainSending(SetDomainSendingCommand {
        domain: domain.into(),
        send_only: Some(on),
        ..SetDomainSendingCommand::default()
    })
}

fn split(domain: &str) -> Kind {
    let (domain, key) = (domain.into(), "key".into());
    Kind::SetSplit(SetSplitCommand { domain, key })
}

#[test]
fn the_state_excludes_split_delivery_follows_a_rename_and_ends_with_its_domain() {
    let mut bench = Bench::empty(ShardId::CONTROL);
    bench.done(Kind::RaiseLevel(RaiseLevelCommand { level: 13 }));
    for domain in ["a", "b", "c"] {
        let domain = domain.into();
        bench.done(Kind::AddDomain(AddDomainCommand { domain }));
    }
    for command in [send_only("a", true), send_only("c", true), split("b")] {
        bench.done(command);
    }
    for command in [split("a"), send_only("b", true), send_only("x", true)] {
        assert_eq!(bench.refused(command), RefusalKind::FailedPrecondition);
    }

    for limit in [0, 10] {
        let (from, to) = ("a".into(), "n".into());
        bench.done(Kind::RenameDomain(RenameDomainCommand { from, to, limit }));
    }
    bench.done(Kind::RemoveDomain(RemoveDomainCommand {
        domain: "c".into(),
    }));
    assert_eq!(
        domain_sending::domains(&bench.db, bench.space).unwrap(),
        ["n"]
    );
    let old_name = domain_sending::covering(&bench.db, bench.space, ("a", "n"));
    assert!(old_name.unwrap().send_only);
    assert_eq!(
        bench.refused(send_only("a", false)),
        RefusalKind::FailedPrecondition
    );
}
