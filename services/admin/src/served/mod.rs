//! The listeners and certificates that ingress and access processes report.

mod judge;

use std::time::Duration;

use postino_planner::first_few;
use postino_proto::cluster::v1::{Overview, RoleOverview, RoleState, ServedCertificates};
use tokio::time::{Instant, sleep};

use crate::AdminError;
use crate::cluster::status;
use crate::target::{ANSWER, Target};
pub use judge::{Fault, Kind, Scope, judge};

const POLL: Duration = Duration::from_millis(100);
/// What to do about processes whose certificates are not known.
pub(crate) const UNREPORTED: &str =
    "see postino cluster status; a process reports at most 1,000 certificates";

/// The overview. It waits up to `wait` for the first report of ingress and of access, which a new leader lacks.
pub(crate) async fn overview(target: &Target, wait: Duration) -> Result<Overview, AdminError> {
    let (nodes, deadline) = (target.nodes()?, Instant::now() + wait);
    let is_awaited = |it: &RoleOverview| {
        matches!(it.role.as_str(), "ingress" | "access")
            && matches!(it.state(), RoleState::Waiting | RoleState::Unspecified)
    };
    loop {
        let overview = status::overview(&nodes, ANSWER).await?;
        if !overview.roles.iter().any(is_awaited) || Instant::now() >= deadline {
            return Ok(overview);
        }
        sleep(POLL).await;
    }
}

/// Each fault once, with the names of the processes that have it.
pub(crate) fn merged<'a>(
    reports: impl IntoIterator<Item = &'a ServedCertificates>,
    faults_of: impl Fn(&ServedCertificates) -> Vec<Fault>,
) -> Vec<Fault> {
    let mut all: Vec<(Fault, Vec<String>)> = Vec::new();
    for report in reports {
        for fault in faults_of(report) {
            match all.iter_mut().find(|it| it.0 == fault) {
                Some((_, processes)) => processes.extend_from_slice(&report.processes),
                None => all.push((fault, report.processes.clone())),
            }
        }
    }
    let located = all.into_iter().map(|(fault, processes)| Fault {
        problem: format!("{} (on {})", fault.problem, first_few(&processes)),
        ..fault
    });
    located.collect()
}

/// Says which processes have not reported their certificates, if any.
pub(crate) fn unreported(reports: &[ServedCertificates]) -> Option<String> {
    if reports.is_empty() {
        return Some("no process reports its certificates".to_owned());
    }
    let unknown = reports.iter().find(|it| it.certificates.is_empty())?;
    let processes = first_few(&unknown.processes);
    Some(format!("the certificates on {processes} are not known"))
}
