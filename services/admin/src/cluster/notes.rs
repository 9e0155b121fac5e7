//! The notes of `postino cluster status`: a held feature level, the conversion of bodies, certificates
//! that expire, clocks or settings that differ, and telemetry overrides. None of them makes a node unhealthy.

use std::collections::{BTreeMap, BTreeSet};

use postino_planner::some_of;
use postino_proto::cluster::v1::body_storage::Layout;
use postino_proto::cluster::v1::{
    BodyStorage, CertificateExpiry, NodeOverview, Overview, SettingDifference, SettingReaders,
    StatusResponse,
};
use postino_store::SERVING_LEVEL;
use serde_json::{Value, json};

use super::node_health::name;
use crate::output;

/// The notes on all stores and processes.
pub(super) fn of_cluster(overview: &Overview, now_ms: u64) -> Vec<String> {
    let mut notes = hold_notes(overview);
    // The progress of a silent node is outdated, but its certificate may be the cause.
    for node in overview.nodes.iter().filter(|node| node.alive) {
        notes.extend(body_notes(name(node), node.bodies.unwrap_or_default()));
    }
    let stores = overview.nodes.iter().map(|it| (name(it), it.certificate));
    let processes = overview.roles.iter().flat_map(|role| &role.processes);
    let grpc = processes
        .clone()
        .map(|it| (it.name.as_str(), it.certificate));
    notes.extend(certificate_notes("the gRPC", stores.chain(grpc), now_ms));
    let mail = processes.map(|it| (it.name.as_str(), it.mail_certificate));
    notes.extend(certificate_notes("a mail", mail, now_ms));
    notes.extend(clock_notes(overview));
    notes.extend(hidden_clients_note(overview));
    notes.extend(stranded_note(overview));
    notes.extend(overview.setting_differences.iter().map(settings_note));
    let overrides = overview.telemetry.iter().flat_map(|it| &it.overrides);
    notes.extend(overrides.map(|one| {
        let role = match one.role.as_str() {
            "" => String::new(),
            role => format!(" --role {role}"),
        };
        let one = crate::telemetry::describe(one);
        format!("a telemetry override applies to {one}; postino telemetry reset{role} ends it")
    }));
    notes.iter().map(|note| output::harmless(note)).collect()
}

/// The note on shards that do not serve yet, with the stores that keep their level from rising.
pub(super) fn of_gate(overview: &Overview) -> Option<String> {
    let gated = overview.shards_below(SERVING_LEVEL);
    if gated == 0 {
        return None;
    }
    let nodes = overview.nodes.iter();
    let awaited = nodes.filter(|it| !it.alive || it.highest_level < SERVING_LEVEL);
    let awaited = awaited.map(|it| format!("node {} ({})", it.node, name(it)));
    let remedy = match awaited.collect::<Vec<_>>().join(", ") {
        none if none.is_empty() => "it rises once all stores run this build".to_owned(),
        names => format!(
            "it waits for {names}: start each with this build; or join a new store, and run \
             postino cluster drain and postino cluster remove for the lost one"
        ),
    };
    Some(output::harmless(&format!(
        "{gated} shards serve nothing until they reach feature level {SERVING_LEVEL}; {remedy}"
    )))
}

/// A note for each machine whose clock the stores contradict.
fn clock_notes(overview: &Overview) -> Vec<String> {
    let stores = overview
        .nodes
        .iter()
        .map(|it| (name(it), it.clock_ahead_ms));
    let processes = overview.roles.iter().flat_map(|role| &role.processes);
    let clocks = stores.chain(processes.map(|it| (it.name.as_str(), it.clock_ahead_ms)));
    let wrong: BTreeMap<&str, i64> = clocks.filter(|(_, ahead_ms)| *ahead_ms != 0).collect();
    let note = |(name, ahead_ms): (&str, i64)| {
        let minutes = (ahead_ms.unsigned_abs() + 30_000) / 60_000;
        let amount = match minutes {
            0..120 => format!("{minutes} min"),
            120..2880 => format!("{} hours", minutes / 60),
            _ => format!("{} days", minutes / 1440),
        };
        let side = if ahead_ms > 0 { "ahead of" } else { "behind" };
        format!(
            "the clock of {name} is {amount} {side} the stores' time; check NTP on that machine"
        )
    };
    wrong.into_iter().map(note).collect()
}

/// The note on ingress processes that do not see the addresses of sending servers.
fn hidden_clients_note(overview: &Overview) -> Option<String> {
    let mut processes = overview.roles.iter().flat_map(|role| &role.processes);
    let name = &processes.find(|it| it.clients_hidden)?.name;
    Some(format!(
        "outside mail keeps coming from private addresses, so SPF and DMARC fail: a load balancer may hide \
         its clients. The log of {name} has the address and the remedy"
    ))
}

/// The note on accounts that are not usable on the shard that the directory names.
fn stranded_note(overview: &Overview) -> Option<String> {
    let stranded = overview.stranded.as_ref().filter(|it| it.count > 0)?;
    Some(format!(
        "the shards disagree on where these accounts are, as after volume snapshots from different times: {}. \
         Their mail may not arrive. Stop the stores and run postino cluster renew; see the runbook \
         PostinoStoreOldVolume",
        some_of(&stranded.addresses, stranded.count as usize)
    ))
}

/// The notes on one store: a standby, or a member that reaches no leader.
pub(super) fn of_store(status: &StatusResponse, now_ms: u64) -> Vec<String> {
    let name = "this store";
    let mut notes = body_notes(name, status.bodies.unwrap_or_default());
    notes.extend(certificate_notes(
        "the gRPC",
        [(name, status.certificate)],
        now_ms,
    ));
    notes
}

/// The notes on volumes that went back in time. That of a jump lasts until an operator resumes erasure.
pub(super) fn of_jumps(status: &StatusResponse) -> Vec<String> {
    let (groups, mut notes) = (&status.groups, Vec::new());
    let last_ms = groups.iter().map(|it| it.jumped_ms).max().unwrap_or(0);
    if last_ms != 0 && groups.iter().any(|it| it.erasure_paused || it.jumping) {
        let time = jiff::Timestamp::from_second(i64::try_from(last_ms / 1000).unwrap_or(0))
            .unwrap_or_default();
        let jumping = groups.iter().filter(|it| it.jumping).count();
        let rest = match jumping {
            0 => String::new(),
            count => format!(" Shards that take no writes until their jump is complete: {count}."),
        };
        notes.push(format!(
            "store volumes were moved, went back in time or were idle for over an hour, so UIDs and ids jumped at \
             {time}.{rest} If they went back, later mail and changes are lost, and queued mail may be sent again. Follow the runbook \
             PostinoStoreOldVolume, which ends with: postino retention resume"
        ));
    }
    if !status.not_jumped.is_empty() {
        let nodes: Vec<String> = status.not_jumped.iter().map(u64::to_string).collect();
        notes.push(format!(
            "store volumes were moved or went back in time below feature level 13, so UIDs and ids did not jump, \
             and may be issued twice (node {}). Follow the runbook PostinoStoreNotJumped",
            nodes.join(", ")
        ));
    }
    notes
}

/// The value of `level_hold` in the status.
pub(super) fn hold_json(overview: &Overview) -> Value {
    let nodes: Vec<u64> = holders(overview).map(|it| it.node).collect();
    match nodes.is_empty() {
        true => Value::Null,
        false => json!({ "level": overview.level_ceiling(), "nodes": nodes }),
    }
}

/// The value of `bodies` in the status.
pub(super) fn bodies_json(bodies: BodyStorage) -> Value {
    let layout = match bodies.layout() {
        Layout::Unspecified => "unknown",
        Layout::Old => "old",
        Layout::Converting => "converting",
        Layout::ArrivalOrder => "arrival-order",
    };
    json!({
        "layout": layout,
        "converted_percent": bodies.converted_percent,
        "unconverted_bytes": bodies.unconverted_bytes,
        "lacking_bytes": bodies.lacking_bytes,
    })
}

/// The stores whose setting keeps the level below that of their build.
fn holders(overview: &Overview) -> impl Iterator<Item = &NodeOverview> {
    let ceiling = overview.level_ceiling();
    let nodes = overview.nodes.iter();
    nodes.filter(move |it| (1..=ceiling).contains(&it.hold_level) && ceiling < it.highest_level)
}

fn hold_notes(overview: &Overview) -> Vec<String> {
    let (ceiling, reached) = (overview.level_ceiling(), overview.reached_level());
    let held = listed(holders(overview).map(name)).map(|names| {
        format!(
            "the feature level is held at {ceiling} by upgrade.hold_level on {names}; to let it \
             rise, remove the setting and restart those stores"
        )
    });
    let nodes = overview.nodes.iter();
    let below = nodes.filter(|it| (1..reached).contains(&it.hold_level));
    let below = listed(below.map(name)).map(|names| {
        format!(
            "upgrade.hold_level on {names} is below the cluster's feature level {reached}; a level \
             never falls"
        )
    });
    held.into_iter().chain(below).collect()
}

fn body_notes(name: &str, bodies: BodyStorage) -> Vec<String> {
    let mib = |bytes: u64| bytes.div_ceil(1 << 20);
    let is_converting = bodies.layout() == Layout::Converting;
    let mut notes = Vec::new();
    if is_converting {
        let (percent, left) = (bodies.converted_percent, mib(bodies.unconverted_bytes));
        notes.push(format!(
            "{name} is converting its message bodies: {percent} % done, {left} MiB left"
        ));
    }
    if bodies.lacking_bytes > 0 {
        let job = match is_converting {
            true => "convert its message bodies",
            false => "reclaim the space of deleted mail",
        };
        let lacking = mib(bodies.lacking_bytes);
        notes.push(format!(
            "{name} needs {lacking} MiB more free space to {job}"
        ));
    }
    notes
}

/// One note for each date, the earliest first.
fn certificate_notes<'a>(
    which: &str,
    owners: impl IntoIterator<Item = (&'a str, Option<CertificateExpiry>)>,
    now_ms: u64,
) -> Vec<String> {
    let mut due: BTreeMap<(u64, bool), BTreeSet<&str>> = BTreeMap::new();
    for (name, expiry) in owners {
        if let Some(it) = expiry.filter(|it| it.is_soon) {
            due.entry((it.expires_ms, it.is_ca))
                .or_default()
                .insert(name);
        }
    }
    let notes = due.into_iter().filter_map(|((expires_ms, is_ca), names)| {
        let kind = if is_ca {
            "CA certificate"
        } else {
            "certificate"
        };
        let verb = if expires_ms < now_ms {
            "expired"
        } else {
            "expires"
        };
        let (names, date) = (listed(names)?, output::time(expires_ms));
        Some(format!(
            "{which} {kind} of {names} {verb} on {date}; renew it"
        ))
    });
    notes.collect()
}

fn settings_note(difference: &SettingDifference) -> String {
    let group = |readers: &SettingReaders| some_of(&readers.names, readers.count as usize);
    let groups: Vec<String> = difference.groups.iter().map(group).collect();
    format!(
        "processes differ in {}: one value on {}; compare postino config show on them, and restart \
         those with outdated settings",
        difference.settings.join(", "),
        groups.join("; another on ")
    )
}

/// The names with commas; `None` if there are none.
fn listed<'a>(names: impl IntoIterator<Item = &'a str>) -> Option<String> {
    let names: Vec<&str> = names.into_iter().collect();
    (!names.is_empty()).then(|| names.join(", "))
}

#[cfg(test)]
mod tests {
    use postino_proto::cluster::v1::{ProcessOverview, RoleOverview, ShardOverview};

    use super::*;

    /// Stores that support level 12 and have these holds, with a shard at `level`.
    fn cluster(holds: [u32; 3], level: u32) -> Overview {
        let node = |(node, hold_level): (u64, u32)| NodeOverview {
            node,
            name: format!("store-{node}"),
            alive: true,
            highest_level: 12,
            hold_level,
            ..NodeOverview::default()
        };
        Overview {
            nodes: (1..).zip(holds).map(node).collect(),
            shards: vec![ShardOverview {
                level,
                ..ShardOverview::default()
            }],
            ..Overview::default()
        }
    }

    #[test]
    fn a_hold_is_shown_with_its_stores_only_while_it_has_an_effect() {
        let held = cluster([11, 12, 11], 11);
        assert_eq!(hold_json(&held), json!({ "level": 11, "nodes": [1, 3] }));
        let note = "the feature level is held at 11 by upgrade.hold_level on store-1, store-3; to \
            let it rise, remove the setting and restart those stores";
        assert_eq!(of_cluster(&held, 0), [note]);
        for free in [cluster([0; 3], 11), cluster([12, 13, 0], 12)] {
            assert_eq!(hold_json(&free), Value::Null);
            assert!(of_cluster(&free, 0).is_empty());
        }
    }

    #[test]
    fn the_store_that_keeps_shards_from_serving_is_named() {
        let mut overview = cluster([0; 3], SERVING_LEVEL);
        overview.shards[0].leader = 1;
        for node in &mut overview.nodes {
            (node.alive, node.highest_level) = (node.node != 2, SERVING_LEVEL);
        }
        assert_eq!(of_gate(&overview), None);
        overview.shards[0].level -= 1;
        let note = of_gate(&overview).unwrap();
        assert!(note.contains("waits for node 2 (store-2):"), "{note}");
    }

    #[test]
    fn stranded_accounts_are_named_with_their_repair() {
        let mut overview = cluster([0; 3], 12);
        overview.stranded = Some(Default::default());
        assert!(of_cluster(&overview, 0).is_empty());
        overview.stranded = Some(postino_proto::cluster::v1::StrandedAccounts {
            count: 3,
            addresses: vec!["ann@a.test".into()],
        });
        let note = of_cluster(&overview, 0).concat();
        assert!(note.contains("ann@a.test and 2 more"), "{note}");
        assert!(note.contains("postino cluster renew"), "{note}");
    }

    #[test]
    fn a_hold_below_the_level_promises_no_rollback() {
        let late = cluster([0, 11, 0], 12);
        assert_eq!(hold_json(&late), Value::Null);
        let note = "upgrade.hold_level on store-2 is below the cluster's feature level 12; a level \
            never falls";
        assert_eq!(of_cluster(&late, 0), [note]);
        let low = cluster([0, 5, 0], 11);
        assert_eq!(hold_json(&low), json!({ "level": 11, "nodes": [2] }));
    }

    #[test]
    fn running_stores_show_their_progress_and_lack_of_space() {
        let mut overview = cluster([0; 3], 12);
        let layouts = [Layout::Converting, Layout::ArrivalOrder, Layout::Converting];
        for (node, layout) in overview.nodes.iter_mut().zip(layouts) {
            node.bodies = Some(BodyStorage {
                layout: layout.into(),
                converted_percent: 37,
                unconverted_bytes: 1200 << 20,
                lacking_bytes: 1,
            });
        }
        overview.nodes[2].alive = false;
        let expected = [
            "store-1 is converting its message bodies: 37 % done, 1200 MiB left",
            "store-1 needs 1 MiB more free space to convert its message bodies",
            "store-2 needs 1 MiB more free space to reclaim the space of deleted mail",
        ];
        assert_eq!(of_cluster(&overview, 0), expected);
    }

    #[test]
    fn certificates_that_are_due_are_named_once_with_their_date() {
        const DAY_MS: u64 = 86_400_000;
        let due = CertificateExpiry {
            expires_ms: 3 * DAY_MS,
            is_ca: false,
            is_soon: true,
        };
        let mut overview = cluster([0; 3], 12);
        overview.nodes[0].certificate = Some(due);
        overview.nodes[1].certificate = Some(CertificateExpiry {
            is_soon: false,
            ..due
        });
        overview.nodes[2].certificate = Some(CertificateExpiry {
            expires_ms: DAY_MS,
            is_ca: true,
            ..due
        });
        let process = ProcessOverview {
            name: "edge\n1".to_owned(),
            certificate: Some(due),
            mail_certificate: Some(due),
            ..ProcessOverview::default()
        };
        let role = RoleOverview {
            processes: vec![process],
            ..RoleOverview::default()
        };
        overview.roles = vec![role; 2];
        let expected = [
            "the gRPC CA certificate of store-3 expired on 1970-01-02T00:00:00Z; renew it",
            "the gRPC certificate of edge 1, store-1 expires on 1970-01-04T00:00:00Z; renew it",
            "a mail certificate of edge 1 expires on 1970-01-04T00:00:00Z; renew it",
        ];
        assert_eq!(of_cluster(&overview, 2 * DAY_MS), expected);
    }

    #[test]
    fn each_wrong_clock_is_named_once() {
        let mut overview = cluster([0; 3], 12);
        overview.nodes[1].clock_ahead_ms = -3_599_990;
        let process = ProcessOverview {
            name: "queue-1".to_owned(),
            clock_ahead_ms: 6 * 86_400_000 - 3,
            ..ProcessOverview::default()
        };
        let role = RoleOverview {
            processes: vec![process, ProcessOverview::default()],
            ..RoleOverview::default()
        };
        overview.roles = vec![role; 2];
        let expected = [
            "the clock of queue-1 is 6 days ahead of the stores' time; check NTP on that machine",
            "the clock of store-2 is 60 min behind the stores' time; check NTP on that machine",
        ];
        assert_eq!(of_cluster(&overview, 0), expected);
    }
}
