//! Who may call what. What is not in the table, nobody may.

mod rows;

use std::collections::HashMap;
use std::sync::LazyLock;

use postino_telemetry::Role;

use self::rows::TABLE;
use crate::{Parties, Party};

const STORE: Party = Party::Role(Role::Store);
const ROUTING: Party = Party::Role(Role::Routing);
const QUEUE: Party = Party::Role(Role::Queue);
const INGRESS: Party = Party::Role(Role::Ingress);
const ACCESS: Party = Party::Role(Role::Access);
const ADMIN: Party = Party::Admin;

/// A method's gRPC path, and who calls it.
type Row = (&'static str, &'static [Party]);

/// The table by path: `/postino.store.v1.Spool/Accept`.
static CALLERS: LazyLock<HashMap<&str, Parties>> = LazyLock::new(|| {
    let rows = TABLE.iter();
    rows.map(|(path, parties)| (*path, Parties::of(parties)))
        .collect()
});

/// Whether somebody who is all these parties may call the method at a gRPC path. One of them is
/// enough.
pub fn may_call(parties: Parties, path: &str) -> bool {
    let callers = CALLERS.get(path);
    callers.is_some_and(|callers| callers.meets(parties))
}

/// The paths of all methods, in no order: for tests that go through them.
pub fn methods() -> impl Iterator<Item = &'static str> {
    CALLERS.keys().copied()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::path::Path;

    use super::*;

    /// The paths of all methods in the .proto files below a folder.
    fn declared(folder: &Path, found: &mut BTreeSet<String>) {
        for entry in std::fs::read_dir(folder).expect("a folder") {
            let path = entry.expect("an entry").path();
            if path.is_dir() {
                declared(&path, found);
                continue;
            }
            let text = std::fs::read_to_string(&path).expect("a text");
            let (mut package, mut service) = ("", "");
            for line in text.lines().map(str::trim) {
                if let Some(name) = line.strip_prefix("package ") {
                    package = name.trim_end_matches(';');
                } else if let Some(name) = line.strip_prefix("service ") {
                    service = name.trim_end_matches('{').trim();
                } else if let Some(rest) = line.strip_prefix("rpc ") {
                    let (method, _) = rest.split_once('(').expect("a request");
                    found.insert(format!("/{package}.{service}/{}", method.trim()));
                }
            }
        }
    }

    #[test]
    fn the_table_is_of_all_methods_and_of_no_others() {
        let protos = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../proto/postino");
        let mut all = BTreeSet::new();
        declared(&protos, &mut all);
        assert!(all.len() > 70, "{all:?}");
        let in_table: BTreeSet<String> = methods().map(str::to_owned).collect();
        assert_eq!(in_table, all);
        assert_eq!(TABLE.len(), all.len(), "a method stands twice");
    }

    #[track_caller]
    fn only(path: &str, callers: &[Party]) {
        for party in Party::ALL {
            let expected = callers.contains(&party);
            assert_eq!(may_call(Parties::of(&[party]), path), expected, "{party}");
        }
    }

    #[test]
    fn each_role_does_its_own_work_only() {
        only("/postino.raft.v1.Raft/Stream", &[STORE]);
        only("/postino.store.v1.Shards/Propose", &[STORE]);
        only("/postino.store.v1.Spool/Accept", &[INGRESS, QUEUE]);
        only("/postino.store.v1.ReportIntake/AddReport", &[INGRESS]);
        only("/postino.store.v1.Spool/Settle", &[QUEUE]);
        only("/postino.store.v1.MailStore/Deliver", &[QUEUE, STORE]);
        only("/postino.store.v1.MailStore/ReadMessage", &[ACCESS, STORE]);
        only("/postino.store.v1.MailStore/Watch", &[ACCESS]);
        only("/postino.admin.v1.Formation/Init", &[ADMIN]);
        only("/postino.admin.v1.Nodes/Remove", &[ADMIN]);
        only("/postino.cluster.v1.Placement/Remove", &[STORE]);
        only("/postino.admin.v1.Backup/Read", &[ADMIN, STORE]);
        only("/postino.admin.v1.Backup/Restore", &[ADMIN]);
        only("/postino.admin.v1.Admin/SetPassword", &[ADMIN, STORE]);
        only("/postino.account.v1.Account/SetPassword", &[ACCESS]);
        only("/postino.store.v1.Directory/Announce", &[QUEUE]);
        only("/postino.queue.v1.QueueStatus/GetStatus", &[STORE]);
    }

    #[test]
    fn operators_have_one_api_and_call_nothing_else() {
        for path in methods() {
            let is_theirs = path.starts_with("/postino.admin.v1.");
            assert_eq!(may_call(Parties::of(&[ADMIN]), path), is_theirs, "{path}");
        }
    }

    #[test]
    fn one_of_several_roles_is_enough_and_none_is_not() {
        let both = Parties::of(&[INGRESS, QUEUE]);
        assert!(may_call(both, "/postino.store.v1.Spool/ResolveAccept"));
        assert!(may_call(both, "/postino.store.v1.Spool/Settle"));
        assert!(!may_call(both, "/postino.store.v1.MailStore/ReadMessage"));
        let path = "/postino.store.v1.Directory/GetTopology";
        assert!(!may_call(Parties::default(), path));
    }

    #[test]
    fn what_is_not_in_the_table_nobody_may() {
        for path in [
            "",
            "/",
            "/postino.store.v1.Spool",
            "/postino.store.v1.Spool/",
            "/postino.store.v1.Spool/accept",
            "/postino.store.v1.Spool/Accept/",
            "//postino.store.v1.Spool/Accept",
            "/grpc.health.v1.Health/Check",
        ] {
            only(path, &[]);
        }
    }
}
