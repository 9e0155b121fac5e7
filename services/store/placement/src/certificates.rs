//! The certificates that processes report, within the size of an overview.

use postino_proto::cluster::v1::ServedCertificates;
use prost::Message as _;

/// The bytes of one report: about 1,000 certificates.
const MAX_REPORT: usize = 128 << 10;
/// The bytes of all different reports.
const MAX_TOTAL: usize = 2 * MAX_REPORT;

/// A missing or oversized report becomes an empty one, which means "not known".
pub(super) fn bounded(report: Option<ServedCertificates>) -> ServedCertificates {
    let fitting = report.filter(|it| it.encoded_len() <= MAX_REPORT);
    fitting.unwrap_or_default()
}

/// Lists equal reports once, with the names of their processes.
pub(super) fn grouped<'a>(
    reports: impl Iterator<Item = (&'a str, &'a ServedCertificates)>,
) -> Vec<ServedCertificates> {
    let unknown = ServedCertificates::default();
    let mut groups = vec![(&unknown, Vec::new())];
    let mut free = MAX_TOTAL;
    for (process, report) in reports {
        let process = process.to_owned();
        if let Some((_, processes)) = groups.iter_mut().find(|it| it.0 == report) {
            processes.push(process);
        } else if let Some(rest) = free.checked_sub(report.encoded_len()) {
            free = rest;
            groups.push((report, vec![process]));
        } else {
            groups[0].1.push(process);
        }
    }
    groups.retain(|(_, processes)| !processes.is_empty());
    let named = groups
        .into_iter()
        .map(|(report, processes)| ServedCertificates {
            processes,
            ..report.clone()
        });
    named.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equal_reports_count_once_and_the_excess_is_unknown() {
        let report = |size| {
            bounded(Some(ServedCertificates {
                hostname: "x".repeat(size),
                ..ServedCertificates::default()
            }))
        };
        let reports = [100_000, 100_000, 100_001, 100_002, MAX_REPORT].map(report);
        let groups = grouped(["a", "b", "c", "d", "e"].into_iter().zip(&reports));
        let found = groups
            .iter()
            .map(|it| (it.hostname.len(), it.processes.concat()));
        let expected = [(0, "de"), (100_000, "ab"), (100_001, "c")];
        assert_eq!(
            Vec::from_iter(found),
            expected.map(|(size, names)| (size, names.to_owned()))
        );
    }
}
