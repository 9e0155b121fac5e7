//! Keeps the log filter and sampling in step with the settings file and with `postino telemetry set`.

use std::path::PathBuf;
use std::time::Duration;

use postino_telemetry::{Controls, LiveSettings, Role, SETTINGS};
use tokio::sync::watch;
use tokio::time::sleep;

use super::process::Process;
use crate::config::in_force::InForce;
use crate::config::watched::Watched;

/// How often the file is read, and the overrides are checked.
const LOOK: Duration = Duration::from_secs(1);

/// A log filter without the libraries' repeated lines.
pub(super) fn without_noise(filter: &str) -> String {
    let mut filter = postino_store::raft::quiet_log_filter(filter);
    // object_store logs every retry at this level. The store logs an outage once.
    let is_info = filter.split(',').any(|it| it.trim() == "info");
    if is_info && !filter.contains("object_store") {
        filter.push_str(",object_store=warn");
    }
    filter
}

/// Runs until the process exits. The file has a task of its own, so that a hung disk prolongs no override.
pub(super) fn follow(process: &Process, settings: Watched) {
    let started = LiveSettings::of(&process.config.telemetry);
    let (sender, configured) = watch::channel(started.clone());
    let (controls, roles) = (process.telemetry.controls(), process.roles.clone());
    postino_task::spawn(apply(controls, roles, started, configured));
    if settings.has_file() {
        let data = process.data.path().to_owned();
        postino_task::spawn(read(settings, data, sender));
    }
}

async fn apply(
    controls: Controls,
    roles: Vec<Role>,
    mut last: LiveSettings,
    configured: watch::Receiver<LiveSettings>,
) {
    loop {
        sleep(LOOK).await;
        let wanted = LiveSettings::clone(&configured.borrow()).overridden(&roles);
        if wanted == last {
            continue;
        }
        let quiet = LiveSettings {
            log: without_noise(&wanted.log),
            ..wanted
        };
        match controls.apply(&quiet) {
            Ok(()) => tracing::info!(
                target: SETTINGS,
                filter = wanted.log.as_str(),
                sampling = wanted.sampling,
                read_sampling = wanted.read_sampling,
                "telemetry settings changed"
            ),
            Err(error) => {
                tracing::warn!(target: SETTINGS, %error, "the telemetry settings stay as they are")
            }
        }
        last = wanted;
    }
}

async fn read(mut settings: Watched, data: PathBuf, configured: watch::Sender<LiveSettings>) {
    loop {
        sleep(LOOK).await;
        let (data, configured) = (data.clone(), configured.clone());
        let looked = postino_task::blocking(move || {
            match settings.changed() {
                Some(Ok(config)) => {
                    if let Err(error) = InForce::refresh(&data, &config) {
                        tracing::warn!(%error, "postino config show has the old telemetry settings");
                    }
                    configured.send_replace(LiveSettings::of(&config.telemetry));
                }
                Some(Err(error)) => tracing::warn!(
                    target: SETTINGS,
                    error = crate::with_causes(&error).as_str(),
                    "the changed settings file is ignored, and would prevent a restart"
                ),
                None => {}
            }
            settings
        });
        match looked.await {
            Ok(kept) => settings = kept,
            Err(_) => return,
        }
    }
}
