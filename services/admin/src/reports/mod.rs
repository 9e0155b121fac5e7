//! `postino reports`: received DMARC and TLS aggregate reports.

mod details;
mod summary;

use clap::Args;
use jiff::Timestamp;
use postino_proto::admin::v1::ListReportsRequest;
use postino_types::Domain;

use crate::target::Target;
use crate::time::since;
use crate::{AdminError, output};
use summary::Summary;

/// The next step after a refusal.
const DOMAINS: &str = "postino domain list shows the domains";

/// Which reports to show.
#[derive(Debug, Args)]
pub struct ReportsArgs {
    /// Only reports about this domain.
    domain: Option<Domain>,
    /// Only reports whose period ends after this: a duration such as 30d, a date, or a time such as
    /// 2026-01-31T08:00:00Z.
    #[arg(long, value_name = "TIME", default_value = "7d", value_parser = since)]
    since: Timestamp,
    /// Only reports whose period begins before this.
    #[arg(long, value_name = "TIME", value_parser = since)]
    until: Option<Timestamp>,
    /// Show each report with its rows, instead of the summary.
    #[arg(long)]
    details: bool,
    /// The system to ask.
    #[command(flatten)]
    pub target: Target,
}

/// Runs `postino reports`.
#[postino_boxed::boxed(local)]
pub async fn run(arguments: ReportsArgs) -> Result<(), AdminError> {
    let (admin, json) = (arguments.target.admin()?, arguments.target.json);
    let millis = |time: Timestamp| time.as_millisecond().max(1).cast_unsigned();
    let mut request = ListReportsRequest {
        domain: arguments
            .domain
            .map(|it| it.to_string())
            .unwrap_or_default(),
        since_ms: millis(arguments.since),
        until_ms: arguments.until.map_or(0, millis),
        after: String::new(),
    };
    let (mut summary, mut detailed, mut count) = (Summary::default(), Vec::new(), 0);
    loop {
        let page = admin.list_reports(request.clone()).await;
        let page = page.map_err(|error| AdminError::from(error).or_see(DOMAINS, DOMAINS))?;
        count += page.reports.len();
        match arguments.details {
            true => detailed.extend(page.reports),
            false => page.reports.iter().for_each(|report| summary.add(report)),
        }
        if page.next.is_empty() {
            break;
        }
        request.after = page.next;
    }
    if count == 0 && !json {
        output::line(&"No reports for this period. Most reporters send one a day.");
    } else if arguments.details {
        details::print(detailed, json);
    } else {
        summary.print(json);
    }
    Ok(())
}
