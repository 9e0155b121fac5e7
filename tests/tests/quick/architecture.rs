//! What services/ARCHITECTURE.md says of dependencies, from `cargo metadata` and the sources.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;

use anyhow::Result;
use cargo_metadata::{DependencyKind, Metadata, MetadataCommand};
use postino_tests::process::top;

/// Libraries that know no runtime, no transport, no database.
const PURE: [&str; 23] = [
    "postino-store-packing",
    "postino-resolver",
    "postino-textfile",
    "postino-calendar",
    "postino-contacts",
    "postino-dav",
    "postino-itip",
    "postino-classifier",
    "postino-types",
    "postino-jmap",
    "postino-jmap-email",
    "postino-managesieve",
    "postino-smtp",
    "postino-imap",
    "postino-pop3",
    "postino-message",
    "postino-mapi",
    "postino-milter",
    "postino-dkim",
    "postino-sender-policy",
    "postino-archive",
    "postino-report",
    "postino-sieve",
];
const SERVICES: [&str; 6] = [
    "postino-store",
    "postino-routing",
    "postino-queue",
    "postino-ingress",
    "postino-access",
    "postino-web",
];
/// The crates of the store, bottom first.
const STORE: [&str; 29] = [
    "postino-store-packing",
    "postino-store-db",
    "postino-store-model",
    "postino-store-raft",
    "postino-store-state",
    "postino-store-backup",
    "postino-store-cluster",
    "postino-store-placement",
    "postino-store-request",
    "postino-store-packs",
    "postino-store-archive",
    "postino-store-search",
    "postino-store-filter",
    "postino-store-identity",
    "postino-store-directory",
    "postino-store-spool",
    "postino-store-mailbox",
    "postino-store-collections",
    "postino-store-admin-base",
    "postino-store-admin-external",
    "postino-store-admin-mail",
    "postino-store-admin-nodes",
    "postino-store-admin-queue",
    "postino-store-admin-retention",
    "postino-store-admin-sharing",
    "postino-store-admin-people",
    "postino-store-admin",
    "postino-store-admin-console",
    "postino-store",
];
/// The crates of the web service, bottom first.
const WEB: [&str; 8] = [
    "postino-web-login",
    "postino-web-egress",
    "postino-web-jmap",
    "postino-web-dav",
    "postino-web-send",
    "postino-web-console",
    "postino-web-ui",
    "postino-web",
];
/// What wires the services together.
const WIRING: [&str; 5] = [
    "postino-command",
    "postino-transfer",
    "postino-admin",
    "postino",
    "postino-tests",
];

/// Each package with what it depends on, tests and build scripts of its own left out.
struct Graph(BTreeMap<String, BTreeSet<String>>);

impl Graph {
    fn read() -> Result<Self> {
        let manifest = top().join("Cargo.toml");
        let metadata: Metadata = MetadataCommand::new()
            .manifest_path(manifest)
            .other_options(["--locked", "--filter-platform=host-tuple"].map(str::to_owned))
            .exec()?;
        let names: BTreeMap<_, _> = metadata
            .packages
            .iter()
            .map(|p| (p.id.clone(), p.name.to_string()))
            .collect();
        let mut graph = BTreeMap::new();
        for node in metadata
            .resolve
            .map(|resolve| resolve.nodes)
            .unwrap_or_default()
        {
            let normal = node.deps.iter().filter(|dependency| {
                dependency
                    .dep_kinds
                    .iter()
                    .any(|kind| kind.kind == DependencyKind::Normal)
            });
            let needs: BTreeSet<String> = normal.map(|d| names[&d.pkg].clone()).collect();
            // Two versions of one package are one for this purpose.
            graph
                .entry(names[&node.id].clone())
                .or_insert_with(BTreeSet::new)
                .extend(needs);
        }
        anyhow::ensure!(
            graph.contains_key("postino"),
            "the binary is not in the metadata"
        );
        Ok(Self(graph))
    }

    fn direct(&self, name: &str) -> &BTreeSet<String> {
        self.0
            .get(name)
            .unwrap_or_else(|| panic!("no package {name}"))
    }

    fn reachable(&self, name: &str) -> BTreeSet<String> {
        let mut found = BTreeSet::new();
        let mut open = vec![name.to_owned()];
        while let Some(name) = open.pop() {
            for next in self.direct(&name) {
                if found.insert(next.clone()) {
                    open.push(next.clone());
                }
            }
        }
        found
    }

    fn ours(&self) -> impl Iterator<Item = &String> {
        self.0
            .keys()
            .filter(|name| *name == "postino" || name.starts_with("postino-"))
    }
}

#[test]
fn pure_libraries_know_no_runtime_no_transport_no_database() -> Result<()> {
    let graph = Graph::read()?;
    for library in PURE {
        let needs = graph.reachable(library);
        for forbidden in ["tokio", "tonic", "rocksdb", "openraft"] {
            assert!(!needs.contains(forbidden), "{library} reaches {forbidden}");
        }
    }
    Ok(())
}

#[test]
fn services_do_not_know_each_other() -> Result<()> {
    let graph = Graph::read()?;
    for name in graph.ours().filter(|name| !WIRING.contains(&name.as_str())) {
        let own = match STORE.contains(&name.as_str()) {
            true => &STORE[..],
            false if WEB.contains(&name.as_str()) => &WEB[..],
            false => &[name.as_str()],
        };
        let services = SERVICES.iter().chain(&STORE).chain(&WEB);
        for service in services.filter(|service| !own.contains(service)) {
            assert!(
                !graph.reachable(name).contains(*service),
                "{name} reaches {service}"
            );
        }
    }
    Ok(())
}

#[test]
fn heavy_libraries_live_in_one_place() -> Result<()> {
    let graph = Graph::read()?;
    for (library, home) in [
        ("openraft", "postino-store-raft"),
        ("rocksdb", "postino-store-db"),
        ("hickory-resolver", "postino-routing"),
        ("object_store", "postino-bucket"),
        ("reqwest", "postino-outside"),
    ] {
        for name in graph.ours() {
            assert_eq!(
                graph.direct(name).contains(library),
                name == home,
                "{name}: {library}"
            );
        }
    }
    Ok(())
}

#[test]
fn only_the_replicated_log_names_openraft() -> Result<()> {
    let services = top().join("services");
    let home = services.join("store/raft");
    let mut open = vec![services];
    while let Some(path) = open.pop() {
        if path.is_dir() && path != home {
            for entry in fs::read_dir(&path)? {
                open.push(entry?.path());
            }
        } else if path.extension().is_some_and(|end| end == "rs") {
            // What is logged unless a setting says otherwise.
            let source = fs::read_to_string(&path)?.replace("info,openraft=error", "");
            assert!(!source.contains("openraft"), "{}", path.display());
        }
    }
    Ok(())
}

/// What runs before a shard has risen to feature level 13: apply, the model, and the code that a rise needs.
const BELOW_LEVEL_13: [&str; 10] = [
    "store/model",
    "store/state",
    "store/db",
    "store/raft",
    "store/backup",
    "store/cluster",
    "store/placement",
    "store/archive",
    "store/admin/nodes",
    "store/admin/base/src/audit/act.rs",
];

/// The name of a constant that is a literal feature level up to 13, other than that from which shards serve.
fn old_level(line: &str) -> Option<&str> {
    let (name, value) = line.split_once("const ")?.1.split_once(": u32 = ")?;
    let level: u32 = value.strip_suffix(';')?.parse().ok()?;
    (level <= 13 && name != "SERVING").then_some(name)
}

/// The names that a source takes from the module `levels`, by a path or by a `use` with braces.
fn named_levels(source: &str) -> Vec<&str> {
    let is_gap = |c: char| !c.is_alphanumeric() && c != '_';
    let mut names = Vec::new();
    for rest in source.split("levels::").skip(1) {
        match rest.strip_prefix('{').and_then(|it| it.split_once('}')) {
            Some((list, _)) => names.extend(list.split(is_gap)),
            None => names.extend(rest.split(is_gap).next()),
        }
    }
    names
}

/// A shard serves only from level 13, so such a branch would be dead.
#[test]
fn serving_code_names_no_feature_level_up_to_13() -> Result<()> {
    let services = top().join("services");
    let levels = fs::read_to_string(services.join("store/model/src/levels.rs"))?;
    let old: BTreeSet<&str> = levels.lines().filter_map(old_level).collect();
    assert!(old.contains("ARRIVAL_ORDER"), "{old:?}");
    let exempt = BELOW_LEVEL_13.map(|path| services.join(path));
    let (mut open, mut found) = (vec![services], BTreeSet::new());
    while let Some(path) = open.pop() {
        // Tests may build old data.
        let is_skipped = ["tests", "tests.rs", "node_modules"]
            .iter()
            .any(|it| path.ends_with(it));
        if is_skipped || exempt.contains(&path) {
            continue;
        }
        if path.is_dir() {
            for entry in fs::read_dir(&path)? {
                open.push(entry?.path());
            }
        } else if path.extension().is_some_and(|end| end == "rs") {
            let source = fs::read_to_string(&path)?;
            let names = named_levels(&source)
                .into_iter()
                .filter(|it| old.contains(it));
            found.extend(names.map(|name| format!("{}: {name}", path.display())));
        }
    }
    assert!(found.is_empty(), "{found:#?}");
    Ok(())
}

#[test]
fn dependencies_point_one_way() -> Result<()> {
    let graph = Graph::read()?;
    let layer = |name: &str| match name {
        "postino-types" | "postino-clock" | "postino-cache" | "postino-boxed" => 0,
        "postino-textfile" | "postino-task" => 0,
        "postino-scheduler" | "postino-outside" => 1,
        "postino-managesieve" | "postino-sender-policy" | "postino-resolver" => 1,
        "postino-smtp" | "postino-imap" | "postino-pop3" | "postino-message" | "postino-milter"
        | "postino-dkim" => 1,
        "postino-config" | "postino-telemetry" | "postino-tls" | "postino-proto"
        | "postino-net" | "postino-client" | "postino-archive" | "postino-rspamd"
        | "postino-report" | "postino-sieve" => 2,
        "postino-jmap" | "postino-jmap-email" => 2,
        "postino-credential" | "postino-oauth" | "postino-seal" | "postino-bucket" => 2,
        "postino-roster" | "postino-planner" | "postino-classifier" | "postino-learning" => 2,
        "postino-calendar" | "postino-contacts" | "postino-dav" | "postino-itip" => 2,
        "postino-groupware" | "postino-rules" | "postino-equivalents" => 2,
        "postino-command" | "postino-outlook" => 4,
        "postino-transfer" => 5,
        "postino-admin" => 6,
        "postino" | "postino-tests" => 7,
        _ => 3,
    };
    for name in graph.ours() {
        for needed in graph
            .direct(name)
            .iter()
            .filter(|n| n.starts_with("postino"))
        {
            let parts = match WEB.contains(&name.as_str()) {
                true => &WEB[..],
                false => &STORE[..],
            };
            let place = |name: &str| parts.iter().position(|part| *part == name);
            if let (Some(upper), Some(lower)) = (place(name), place(needed)) {
                assert!(lower < upper, "{name} needs {needed}");
                continue;
            }
            let (upper, lower) = (layer(name), layer(needed));
            assert!(
                lower < upper || (lower == 2 && upper == 2),
                "{name} needs {needed}"
            );
        }
    }
    Ok(())
}

#[test]
fn a_plain_cargo_test_covers_every_crate_of_the_product() -> Result<()> {
    let manifest = top().join("Cargo.toml");
    let metadata = MetadataCommand::new()
        .manifest_path(manifest)
        .no_deps()
        .exec()?;
    let mut omitted = metadata.workspace_packages();
    omitted.retain(|it| !metadata.workspace_default_members.contains(&it.id));
    let omitted: Vec<_> = omitted.iter().map(|it| it.name.as_str()).collect();
    assert_eq!(omitted, ["postino-tests"]);
    Ok(())
}

/// Each linked dependency with its features; `edges` are those of `cargo tree`.
fn features(edges: &str) -> Result<BTreeSet<String>> {
    let tree = std::process::Command::new("cargo")
        .args(["tree", "--locked", "--workspace", "--prefix=none"])
        .args([
            "--format={p} {f}",
            "--edges=no-proc-macro",
            "--edges",
            edges,
        ])
        .current_dir(top())
        .output()?;
    anyhow::ensure!(tree.status.success(), "{tree:?}");
    let lines = String::from_utf8(tree.stdout)?;
    let theirs = lines.lines().filter(|line| !line.starts_with("postino"));
    Ok(theirs.map(|line| line.replace(" (*)", "")).collect())
}

/// A feature that only tests turn on belongs in services/postino/Cargo.toml.
#[test]
fn the_tests_compile_no_dependency_again() -> Result<()> {
    let (product, tests) = (features("normal")?, features("normal,dev")?);
    assert!(product.iter().any(|line| line.starts_with("tonic ")));
    let compiled_again: Vec<_> = product.difference(&tests).collect();
    assert!(compiled_again.is_empty(), "{compiled_again:?}");
    Ok(())
}
