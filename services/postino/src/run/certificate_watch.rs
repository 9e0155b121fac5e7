//! Warns in the log about certificates that peers or clients refuse, or soon will.

use std::collections::HashMap;
use std::path::Path;
use std::time::{Duration, SystemTime};

use postino_tls::{Expiry, MutualTls, RENEWAL_ADVICE, files};

use super::process::Process;
use super::tiers::Place;
use crate::config::certificates;
use crate::config::views::CertificateSettings;

const INTERVAL: Duration = Duration::from_secs(60);
/// How often a warning is repeated.
const REPEAT: Duration = Duration::from_secs(24 * 3600);

/// Checks now, and then until the process stops. Call it after the roles have started.
pub(super) fn start(process: &mut Process, config: Option<&CertificateSettings>) {
    let grpc = process.grpc_tls.clone();
    let served = process.served_certificates();
    let reload = config.map_or(INTERVAL, |it| it.tls.reload.get());
    let interval = reload.clamp(Duration::from_secs(1), INTERVAL);
    let watch = async move {
        let mut warnings = Warnings::default();
        loop {
            let grpc = grpc.as_ref().map(MutualTls::expiries).unwrap_or_default();
            let now = SystemTime::now();
            let mail = certificates::warnings(&served().unwrap_or_default(), now);
            for warning in warnings.due(&grpc, mail, now) {
                tracing::warn!("{warning}");
            }
            tokio::time::sleep(interval).await;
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
    fn due(&mut self, grpc: &[Expiry], mail: Vec<String>, now: SystemTime) -> Vec<String> {
        self.0
            .retain(|_, at| now.duration_since(*at).is_ok_and(|age| age < REPEAT));
        let overdue = grpc.iter().filter(|it| it.is_soon(now));
        let due: Vec<String> = overdue
            .map(|it| format!("grpc.tls: {}: {RENEWAL_ADVICE}", it.describe(now)))
            .chain(mail)
            .filter(|warning| !self.0.contains_key(warning))
            .collect();
        self.0.extend(due.iter().map(|it| (it.clone(), now)));
        due
    }
}

#[cfg(test)]
mod tests {
    use postino_proto::cluster::v1::served_certificate::Source;
    use postino_proto::cluster::v1::{ServedCertificate, ServedCertificates};

    use super::*;

    #[test]
    fn a_running_process_warns_daily_and_at_expiry() {
        let own = Expiry {
            at: 60 * 3600,
            warn_from: 10 * 3600,
            is_ca: false,
        };
        let grpc = [own, Expiry { is_ca: true, ..own }];
        let file = |file: &str| ServedCertificate {
            source: Source::ExtraFile.into(),
            file: file.to_owned(),
            not_after: own.at,
            overdue_from: own.warn_from,
            ..ServedCertificate::default()
        };
        let mail = ServedCertificates {
            certificates: ["a.pem", "b.pem"].map(file).into(),
            ..ServedCertificates::default()
        };
        let mut warnings = Warnings::default();
        let logged = (0..90).filter_map(|hour| {
            let now = SystemTime::UNIX_EPOCH + Duration::from_secs(hour * 3600);
            let count = warnings
                .due(&grpc, certificates::warnings(&mail, now), now)
                .len();
            (count > 0).then_some((hour, count))
        });
        assert_eq!(
            Vec::from_iter(logged),
            [10, 34, 58, 61, 85].map(|hour| (hour, 4))
        );
    }
}
