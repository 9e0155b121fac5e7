//! The settings in force: a process keeps them in its data directory, for `postino config show`.

use std::fmt;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, ensure};
use postino_command::lock::{LOCK, is_in_use};
use postino_telemetry::{LiveSettings, Role};
use serde::{Deserialize, Serialize};
use toml::Value;

use super::groups::Setting;
use super::{Config, reference};

/// What to do if no settings are found.
pub(crate) const NEXT_STEP: &str =
    "run this as the user of the process; --data selects its directory";

const FILE: &str = "settings.json";
const HIDDEN: &str = "***";

/// The settings that a process's roles read, from all layers.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct InForce {
    version: String,
    pid: u32,
    roles: Vec<String>,
    pub(super) settings: Vec<Entry>,
}

/// One setting.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Entry {
    /// The same as `name`. The JSON output has both keys.
    setting: String,
    pub(super) name: String,
    /// Without secrets. `None`: unset.
    pub(super) value: Option<Value>,
    /// Whether it differs from its default.
    pub(super) changed: bool,
}

/// The file of a running process; removed when dropped.
pub(crate) struct InForceFile(PathBuf);

impl Drop for InForceFile {
    fn drop(&mut self) {
        let _ = std::fs::remove_file(&self.0);
    }
}

impl InForce {
    /// Fails if a path in the settings is not UTF-8.
    pub(crate) fn new(config: &Config, roles: &[Role]) -> Result<Self> {
        let values = Value::try_from(config)?;
        let mut read = reference::settings()?;
        read.retain(|it| roles.iter().any(|role| it.readers.contains(&role.as_str())));
        let entry = |one: Setting| {
            let mut keys = one.name.split('.');
            let mut value = keys.try_fold(&values, |table, key| table.get(key)).cloned();
            let changed = value != one.default;
            if let Some(value) = value.as_mut().filter(|_| changed) {
                hide_secrets(&one.name, value);
            }
            Entry {
                setting: one.name.clone(),
                name: one.name,
                value,
                changed,
            }
        };
        Ok(Self {
            version: env!("CARGO_PKG_VERSION").to_owned(),
            pid: std::process::id(),
            roles: roles.iter().map(|role| role.as_str().to_owned()).collect(),
            settings: read.into_iter().map(entry).collect(),
        })
    }

    /// Replaces the file in a data directory. It needs no sync, since a crash outdates it.
    pub(crate) fn write(&self, data: &Path) -> Result<InForceFile> {
        let file = InForceFile(data.join(FILE));
        std::fs::write(&file.0, serde_json::to_vec(self)?)?;
        Ok(file)
    }

    /// Updates this process's file with those settings of `config` that need no restart.
    pub(crate) fn refresh(data: &Path, config: &Config) -> Result<()> {
        let path = data.join(FILE);
        let mut shown: Self = serde_json::from_slice(&std::fs::read(&path)?)?;
        let mut live = Self::new(config, &Role::ALL)?.settings;
        live.retain(|it| LiveSettings::NAMES.contains(&it.name.as_str()));
        for new in live {
            if let Some(old) = shown.settings.iter_mut().find(|it| it.name == new.name) {
                *old = new;
            }
        }
        let partial = path.with_extension("partial");
        std::fs::write(&partial, serde_json::to_vec(&shown)?)?;
        Ok(std::fs::rename(partial, path)?)
    }

    /// The settings of the process that uses a data directory. Ignores the file of a killed process.
    pub(super) fn read(data: &Path) -> Result<Self> {
        let missing = || format!("no running process has its settings in {}", data.display());
        let text = std::fs::read(data.join(FILE)).with_context(missing)?;
        let found: Self = serde_json::from_slice(&text).with_context(missing)?;
        let owner = std::fs::read_to_string(data.join(LOCK)).with_context(missing)?;
        ensure!(is_in_use(data) && owner == found.pid.to_string(), missing());
        Ok(found)
    }
}

/// TOML with dotted keys, so that `grep` and `diff` show whole names.
impl fmt::Display for InForce {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (version, pid, roles) = (&self.version, self.pid, self.roles.join(", "));
        write!(f, "# postino {version}, process {pid}: {roles}")?;
        self.settings.iter().try_for_each(|it| match &it.value {
            Some(value) => write!(f, "\n{} = {value}", it.name),
            None => write!(f, "\n# {} =", it.name),
        })
    }
}

/// Settings only name the files of secrets, but a URL can contain one.
fn hide_secrets(setting: &str, value: &mut Value) {
    match value {
        Value::String(text) => *text = without_secrets(setting, text),
        Value::Array(items) => items.iter_mut().for_each(|it| hide_secrets(setting, it)),
        Value::Table(table) => table
            .iter_mut()
            .for_each(|(_, it)| hide_secrets(setting, it)),
        _ => {}
    }
}

/// Hides a URL's login and query, and its path except in a bucket: webhooks, CAs and collectors put tokens there.
fn without_secrets(setting: &str, text: &str) -> String {
    let (scheme, rest) = match text.find("://") {
        Some(at) => text.split_at(at + "://".len()),
        None if setting.contains("endpoint") => ("", text),
        None => return text.to_owned(),
    };
    let end = match scheme {
        "s3://" => rest.find('?'),
        _ => rest.find(['/', '?', '#']),
    };
    let (authority, tail) = rest.split_at(end.unwrap_or(rest.len()));
    // A password with an unescaped slash would pass for the host.
    if tail.contains('@') {
        return format!("{scheme}{HIDDEN}");
    }
    let host = match authority.rsplit_once('@') {
        Some((_, host)) => format!("{HIDDEN}@{host}"),
        None => authority.to_owned(),
    };
    match tail {
        "" | "/" => format!("{scheme}{host}{tail}"),
        _ => format!("{scheme}{host}/{HIDDEN}"),
    }
}

#[cfg(test)]
mod tests {
    use postino_config::Layers;

    use super::super::layered;
    use super::*;

    #[test]
    fn the_settings_in_force_can_be_loaded_again() -> Result<()> {
        let set = [
            "recovery.size_limit=20Gi",
            "routing.dns=192.0.2.53",
            "queue.active_messages=7",
            "queue.lease_ttl=9s",
            "access.pop3.lock=false",
            "outbound.smart_hosts.a={host='relay.test', port=587, sign=false}",
        ];
        let config = layered(None, &set.map(String::from))?;
        let stored = serde_json::to_vec(&InForce::new(&config, &Role::ALL)?)?;
        let text = serde_json::from_slice::<InForce>(&stored)?.to_string();
        assert!(text.contains("\nqueue.active_messages = 7\n"), "{text}");
        assert!(text.contains("\nrouting.dns = \"192.0.2.53:53\"\n"));
        assert!(text.contains("\naccess.pop3.lock = false\n"));
        assert_eq!(
            Layers::new().text("shown", &text)?.build::<Config>()?,
            config
        );
        let store = InForce::new(&config, &[Role::Store])?.settings;
        let changed = store.iter().filter(|it| it.changed).map(|it| &it.name);
        assert_eq!(Vec::from_iter(changed), ["recovery.size_limit"]);
        Ok(())
    }

    #[test]
    fn urls_are_shown_without_secrets() {
        for (text, shown) in [
            ("https://ann:p@ss@a.test:4317", "https://***@a.test:4317"),
            ("https://ann:pa/ss@a.test", "https://***"),
            ("ann:pass@a.test:4317", "***@a.test:4317"),
            ("https://a.test/hooks/token", "https://a.test/***"),
            ("https://a.test?key=token", "https://a.test/***"),
            ("http://a.test:2090/", "http://a.test:2090/"),
            ("s3://bucket/prefix", "s3://bucket/prefix"),
        ] {
            assert_eq!(without_secrets("telemetry.otlp_endpoint", text), shown);
        }
        assert_eq!(without_secrets("reports.from", "a@b.test"), "a@b.test");
    }
}
