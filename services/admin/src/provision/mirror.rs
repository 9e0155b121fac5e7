//! What `--mirror` does alike for accounts and aliases: it checks the files, and asks before it removes.

use std::collections::BTreeSet;
use std::path::Path;

use postino_client::AdminClient;
use postino_planner::{Outcome, Report, Step, Tolerance};
use postino_proto::admin::v1::ListDomainsRequest;
use postino_roster::Problem;

use crate::confirmation::{confirm, is_interactive};
use crate::target::Target;
use crate::{AdminError, output};

/// The removals that need no `--yes`.
const TOLERANCE: Tolerance = Tolerance {
    always: 20,
    percent: 50,
};
/// The most other domains that a report names.
const OTHER_DOMAINS: usize = 20;

/// The error for a file that may be incomplete.
pub(super) fn refusal(file: &Path, problem: &Problem) -> AdminError {
    let why = problem.in_file(file);
    AdminError::Input(format!(
        "{why}; nothing was changed. If the file is complete, pass --yes"
    ))
}

/// The error for a file without a valid entry. `cause` is why its first line was skipped.
pub(super) fn empty(file: &Path, cause: Option<String>) -> AdminError {
    let cause = cause.map(|it| format!(" ({})", output::harmless(&it)));
    let (file, cause) = (file.display(), cause.unwrap_or_default());
    AdminError::Input(format!(
        "{file} has no valid entry{cause}; nothing was changed"
    ))
}

/// Asks on a terminal. Elsewhere, fails if most of the `existing` entries would go. `None` allows any number.
pub(super) fn confirm_removals(
    target: &Target,
    steps: &[Step],
    existing: Option<usize>,
) -> Result<(), AdminError> {
    let removals = Vec::from_iter(steps.iter().filter(|it| it.outcome == Outcome::Removed));
    let count = removals.len();
    if count > 0 && is_interactive(target) {
        for step in removals {
            output::aside(&format_args!("  {}", output::harmless(&step.subject)));
        }
        let entries = output::counted(count as u64, "entry", "entries");
        return confirm(&format!("Remove {entries}?"));
    }
    if let Some(existing) = existing.filter(|it| TOLERANCE.is_exceeded(count as u64, *it as u64)) {
        return Err(AdminError::Input(format!(
            "this would remove {count} of {existing} entries, so a file may be incomplete or missing; nothing \
             was changed. --dry-run lists them, and --yes removes them"
        )));
    }
    Ok(())
}

/// Names the first hosted domains that the files lack.
pub(super) async fn name_other_domains(
    admin: &AdminClient,
    named: &BTreeSet<String>,
    report: &mut Report,
) -> Result<(), AdminError> {
    let (mut others, mut after_domain) = (Vec::new(), String::new());
    let limit = (named.len() + OTHER_DOMAINS + 1).min(1000) as u32;
    while others.len() <= OTHER_DOMAINS {
        let page = admin
            .list_domains(ListDomainsRequest {
                after_domain,
                limit,
            })
            .await?;
        after_domain = page.domains.last().cloned().unwrap_or_default();
        others.extend(page.domains.into_iter().filter(|it| !named.contains(it)));
        if !page.more {
            break;
        }
    }
    if others.len() > OTHER_DOMAINS {
        others.truncate(OTHER_DOMAINS);
        others.push("and more".to_owned());
    }
    if !others.is_empty() {
        let others = others.join(", ");
        report.warn(
            0,
            format!("these domains have no entry, and stay as they are: {others}"),
        );
    }
    Ok(())
}
