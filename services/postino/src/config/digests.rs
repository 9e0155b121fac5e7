//! The digests of its settings that a process reports, so that `postino cluster status` can compare them.

use postino_proto::cluster::v1::{SettingDigest, SettingDigests};
use postino_telemetry::{LiveSettings, Role};

use super::in_force::{Entry, InForce};
use super::readers::{self, covers};

/// Settings that may rightly differ between their readers. So may each `*_file` and `*_files`, and those that
/// change while a process runs.
const PER_PROCESS: &[&str] = &[
    // Names, addresses and paths.
    "hostname",
    "public.helo",
    "data",
    "listen",
    "grpc.advertise",
    "grpc.tls.certificate",
    "grpc.tls.key",
    "grpc.tls.authorities",
    "tls.certificate",
    "tls.key",
    "tls.extra_certificates",
    "store.join",
    "store.join_unlisted",
    "store.zone",
    "store_client.endpoints",
    "routing_client.endpoints",
    "ingress_client.endpoints",
    // Budgets of memory, processors and disk.
    "access.imap.cache",
    "access.message_memory",
    "auth.concurrency",
    "ingress.message_memory",
    "jmap.index_memory",
    "object_storage.cache_size",
    "queue.local_memory",
    "queue.waiting_messages",
    "routing.cached_domains",
    "store.database",
    // These apply only until the store belongs to a cluster.
    "store.shards",
    "archive.standby",
    "archive.standby_unencrypted",
    // These are compared as part of `public`.
    "web.hostname",
    "web.imap_hostname",
    "web.pop3_hostname",
    "web.submission_hostname",
    // One store can hold the level, and the status has a note for it.
    "upgrade.hold_level",
];

fn is_per_process(setting: &str) -> bool {
    setting.ends_with("_file")
        || setting.ends_with("_files")
        || LiveSettings::NAMES.contains(&setting)
        || PER_PROCESS.iter().any(|path| covers(path, setting))
}

impl InForce {
    /// The report for some of this process's roles. No secret goes into a digest.
    pub(crate) fn digests(&self, roles: &[Role]) -> SettingDigests {
        let read = readers::paths(roles);
        let changed = self.settings.iter().filter(|it| {
            it.changed
                && !is_per_process(&it.name)
                && read.iter().any(|path| covers(path, &it.name))
        });
        SettingDigests {
            read: read.iter().map(|path| (*path).to_owned()).collect(),
            changed: changed.map(digest).collect(),
        }
    }
}

fn digest(entry: &Entry) -> SettingDigest {
    let text = entry.value.as_ref().map(ToString::to_string);
    let hash = blake3::hash(text.unwrap_or_default().as_bytes());
    SettingDigest {
        setting: entry.name.clone(),
        digest: u64::from_le_bytes(std::array::from_fn(|at| hash.as_bytes()[at])),
    }
}

#[cfg(test)]
mod tests {
    use super::super::{layered, reference};
    use super::*;

    fn of_queue(assignments: &str) -> Vec<SettingDigest> {
        let set = Vec::from_iter(assignments.split_whitespace().map(String::from));
        let in_force = InForce::new(&layered(None, &set).unwrap(), &Role::ALL);
        in_force.unwrap().digests(&[Role::Queue]).changed
    }

    #[test]
    fn digests_depend_only_on_shared_values() {
        let ignored = "queue.lifetime=120h hostname=a.test queue.local_memory=5Mi recovery.period=1d telemetry.log=debug";
        assert_eq!(of_queue(ignored), of_queue(""));
        assert_eq!(
            of_queue("queue.lifetime=1d"),
            of_queue("queue.lifetime=24h")
        );
        assert_ne!(of_queue("queue.lifetime=1d"), of_queue("queue.lifetime=2d"));
        let webhook = |url: &str| of_queue(&format!("queue.webhook.url=https://{url}"));
        assert_eq!(webhook("a.test/secret"), webhook("a.test/guess"));
        assert_ne!(webhook("a.test/secret"), webhook("b.test/secret"));
    }

    #[test]
    fn a_report_covers_the_settings_that_its_role_reads() {
        let in_force = InForce::new(&layered(None, &[]).unwrap(), &Role::ALL).unwrap();
        let settings = reference::settings().unwrap();
        for role in Role::ALL {
            let read = in_force.digests(&[role]).read;
            for one in &settings {
                assert_eq!(
                    read.iter().any(|path| covers(path, &one.name)),
                    one.readers.contains(&role.as_str()),
                    "{}: {}",
                    role.as_str(),
                    one.name
                );
            }
        }
    }

    #[test]
    fn each_setting_of_one_process_exists() {
        let settings = reference::settings().unwrap();
        for path in PER_PROCESS {
            assert!(settings.iter().any(|it| covers(path, &it.name)), "{path}");
        }
    }
}
