//! Warns in the log about certificates whose renewal is overdue.

use std::collections::HashMap;
use std::path::Path;
use std::time::{Duration, SystemTime};

use postino_tls::{Expiry, MutualTls, RENEWAL_ADVICE, files};

use super::process::Process;
use super::tiers::Place;

const INTERVAL: Duration = Duration::from_secs(60);
/// How often a warning is repeated.
const REPEAT: Duration = Duration::from_secs(24 * 3600);

/// Checks now, and then until the process stops. Call it after the roles have started.
pub(super) fn start(process: &mut Process) {
    let grpc = process.grpc_tls.clone();
    // The self-signed certificate does not expire, and ACME logs its own failures.
    let (tls, config) = (process.loaded_tls(), &process.config);
    let extra = config.tls_extra.certificates.iter();
    let mut settings = HashMap::new();
    for path in extra.map(|it| &it.certificate) {
        let setting = format!("tls_extra.certificates: {}", path.display());
        settings.insert(path.clone(), setting);
    }
    if let Some(path) = &config.tls.certificate {
        settings.insert(path.clone(), "tls.certificate".to_owned());
    }
    let watch = async move {
        let mut warnings = Warnings::default();
        loop {
            let grpc = grpc.as_ref().map(MutualTls::expiries).unwrap_or_default();
            let mail: Vec<_> = tls
                .iter()
                .flat_map(|tls| tls.expiries())
                .filter_map(|(path, expiry)| Some((settings.get(&path)?.as_str(), expiry)))
                .collect();
            for warning in warnings.due(&grpc, &mail, SystemTime::now()) {
                tracing::warn!("{warning}");
            }
            tokio::time::sleep(INTERVAL).await;
        }
    };
    let shutdown = process.tiers.shutdown(Place::Base);
    process
        .tiers
        .spawn(Place::Base, "certificates", async move {
            shutdown.until_begun(watch).await;
            anyhow::Ok(())
        });
}

/// The expiry of the first certificate in a file.
pub(super) fn expiry_of(path: &Path) -> Option<Expiry> {
    let chain = files::certificates(path, &files::read(path).ok()?).ok()?;
    Expiry::of(chain.first()?)
}

/// The recent warnings, each with the time at which it was logged.
#[derive(Default)]
struct Warnings(HashMap<String, SystemTime>);

impl Warnings {
    /// The warnings to log now.
    fn due(&mut self, grpc: &[Expiry], mail: &[(&str, Expiry)], now: SystemTime) -> Vec<String> {
        self.0
            .retain(|_, at| now.duration_since(*at).is_ok_and(|age| age < REPEAT));
        let grpc = grpc.iter().map(|it| ("grpc.tls", *it, RENEWAL_ADVICE));
        let mail = mail
            .iter()
            .map(|&(setting, it)| (setting, it, "renew it, and replace the files"));
        let due: Vec<String> = grpc
            .chain(mail)
            .filter(|(_, expiry, _)| expiry.is_soon(now))
            .map(|(setting, expiry, advice)| {
                format!("{setting}: {}: {advice}", expiry.describe(now))
            })
            .filter(|warning| !self.0.contains_key(warning))
            .collect();
        self.0.extend(due.iter().map(|it| (it.clone(), now)));
        due
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_running_process_warns_daily_and_at_expiry() {
        let own = Expiry {
            at: 60 * 3600,
            warn_from: 10 * 3600,
            is_ca: false,
        };
        let grpc = [own, Expiry { is_ca: true, ..own }];
        let mut warnings = Warnings::default();
        let logged = (0..90).filter_map(|hour| {
            let now = SystemTime::UNIX_EPOCH + Duration::from_secs(hour * 3600);
            let count = warnings
                .due(&grpc, &[("a.pem", own), ("b.pem", own)], now)
                .len();
            (count > 0).then_some((hour, count))
        });
        assert_eq!(
            Vec::from_iter(logged),
            [10, 34, 58, 61, 85].map(|hour| (hour, 4))
        );
    }
}
