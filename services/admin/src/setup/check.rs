//! `postino domain check`: DNS records, DKIM, certificates and the way out.

use std::net::SocketAddr;

use clap::Args;
use postino_client::AdminClient;
use postino_config::Duration;
use postino_proto::admin::v1::GetWebSiteResponse;
use postino_proto::routing::v1::PublicListener;
use postino_routing::dns::{Dns as _, Resolver};
use postino_routing::records::Answer;
use postino_routing::setup::{self, Line, Overrides, Plan, Presence, Wanted, is_unsigned};
use postino_types::Domain;
use serde_json::{Value, json};

use super::finding::{Finding, State};
use super::records::{self, HostArgs};
use super::{certificates, judge, look, way_out};
use crate::domain::{dkim, send_only};
use crate::target::Target;
use crate::{AdminError, output, pages};

/// What to check, and how to query DNS.
#[derive(Debug, Args)]
pub struct CheckArgs {
    /// The domain [default: all hosted domains].
    domain: Option<Domain>,
    #[command(flatten)]
    hosts: HostArgs,
    /// The name server to query instead of the system's.
    #[arg(long, value_name = "ADDR[:PORT]", value_parser = postino_config::name_server::parse)]
    dns: Option<SocketAddr>,
    /// How long a lookup may take.
    #[arg(long, value_name = "TIME", default_value = "5s")]
    timeout: Duration,
    /// Also exit with 1 if any other check fails or cannot be made. JSON then lists these checks, with
    /// the type CHECK.
    #[arg(long)]
    strict: bool,
}

/// The inputs that all domains share.
struct Check<'a> {
    target: &'a Target,
    admin: AdminClient,
    resolver: Resolver,
    cluster: GetWebSiteResponse,
    flags: Overrides,
}

#[derive(Default)]
struct Report {
    rows: Vec<Value>,
    findings: Vec<Finding>,
    /// The required records that are not known to be published.
    unset: usize,
    /// Whether the command fails even without `--strict`.
    fails: bool,
}

/// Runs `postino domain check`.
pub(crate) async fn run(arguments: CheckArgs, target: &Target) -> Result<(), AdminError> {
    if arguments.timeout == Duration::default() {
        return Err(AdminError::Input("--timeout must not be 0".into()));
    }
    let resolver = super::resolver_at(arguments.dns, arguments.timeout)?;
    let admin = target.admin()?;
    let domains = match arguments.domain {
        Some(domain) => vec![domain.to_string()],
        None => pages::domains(&admin).await?,
    };
    if domains.is_empty() {
        let why = "there is no domain to check; postino domain add DOMAIN adds one";
        return Err(AdminError::Input(why.into()));
    }
    let (cluster, flags) = (admin.deployment().await?, arguments.hosts.into());
    let check = Check {
        target,
        admin,
        resolver,
        cluster,
        flags,
    };
    if arguments.strict {
        // A reader that leaves early must not see a success.
        output::bad_news();
    }
    let (mut report, mut plans) = (Report::default(), Vec::new());
    for domain in &domains {
        plans.push(check.domain(domain, &mut report).await?);
    }
    report.add(check.shared(&plans).await);
    let failed = report.findings.iter().filter(|it| it.state != State::Good);
    let open = report.unset + failed.clone().count();
    match (target.json, arguments.strict) {
        (false, _) => report.findings.iter().for_each(|it| output::line(it)),
        (true, false) => failed.for_each(|it| output::aside(it)),
        (true, true) => report.rows.extend(report.findings.iter().map(finding_row)),
    }
    if target.json {
        output::rows(true, &[], &report.rows);
    }
    if report.fails || (arguments.strict && open > 0) {
        return Err(AdminError::Shown);
    }
    if open > 0 {
        output::aside(&format_args!(
            "postino: checks that did not pass: {open}; they change the exit code only with --strict"
        ));
    }
    Ok(())
}

impl Report {
    fn add(&mut self, findings: Vec<Finding>) {
        for finding in findings {
            if !self.findings.contains(&finding) {
                self.findings.push(finding);
            }
        }
    }
}

impl Check<'_> {
    /// Checks one domain in DNS.
    async fn domain(&self, domain: &str, report: &mut Report) -> Result<Plan, AdminError> {
        let keys = dkim::list(&self.admin, domain).await?;
        let is_send_only = send_only::is_on(self.target, domain).await?;
        let plan = Plan::new(domain, keys, &self.cluster, &self.flags)
            .with_send_only(is_send_only)
            .without_replaced_keys();
        let (found, hosts) = tokio::join!(
            plan.presence(&self.resolver, plan.in_zone()),
            look::hosts(&self.resolver, &plan)
        );
        let unset = self.unset(&plan, &found);
        report.unset += unset;
        if is_unsigned(&plan.site) || (unset > 0 && !self.passed_before(&plan).await) {
            report.fails = true;
            output::bad_news();
        }
        for checked @ (wanted, presence) in &found {
            let is_optional = self.is_optional(&plan, wanted);
            if self.target.json {
                let mut row = record_row(checked);
                if is_optional {
                    row["optional"] = true.into();
                }
                report.rows.push(row);
            } else {
                let fault = if is_optional { "note" } else { "BAD" };
                output::line(&advice(&wanted.record, presence, fault));
            }
            if matches!(presence, Presence::Set | Presence::Others(_))
                && let Some(Err(fault)) = plan.evaluate_spf(&self.resolver, wanted).await
            {
                report.findings.push(judge::spf(&wanted.record, &fault));
            }
        }
        report.add(hosts);
        self.warn(&plan).await;
        Ok(plan)
    }

    fn is_optional(&self, plan: &Plan, wanted: &Wanted) -> bool {
        let is_sieve = wanted.record.owner().starts_with("_sieve.");
        (is_sieve && self.flags.sieve.is_none()) || setup::is_optional(&plan.site, &wanted.record)
    }

    fn unset(&self, plan: &Plan, found: &[(Wanted, Presence)]) -> usize {
        let required = found.iter().filter(|it| !self.is_optional(plan, &it.0));
        required.filter(|it| it.1 != Presence::Set).count()
    }

    /// Whether the zone satisfies 0.4.0, which knew no public names. It then fails only with `--strict`.
    async fn passed_before(&self, plan: &Plan) -> bool {
        let cluster = GetWebSiteResponse {
            deployment: None,
            ..self.cluster.clone()
        };
        let site = &plan.site;
        let plan = Plan::new(&site.domain, site.dkim.clone(), &cluster, &self.flags);
        self.unset(
            &plan,
            &setup::presence(&self.resolver, plan.in_zone()).await,
        ) == 0
    }

    async fn warn(&self, plan: &Plan) {
        let Plan { site, includes, .. } = plan;
        records::warn(includes);
        if is_unsigned(site) {
            output::aside(&format_args!("postino: {}", records::unsigned(site)));
        }
        let addresses = self.resolver.addresses(&site.hostname).await.answer;
        if plan.receives && matches!(addresses, Answer::NoName | Answer::NoRecords) {
            output::aside(&format_args!(
                "WARNING: the MX host {} has no A or AAAA record, so no mail can arrive\n      \
                 -> publish its address, or name the right host with --hostname",
                site.hostname
            ));
        }
        if let Some(remark) = plan.mta_sts_remark() {
            output::aside(&remark);
        }
    }

    /// Checks the certificates, and each different way out once.
    async fn shared(&self, plans: &[Plan]) -> Vec<Finding> {
        let (mut findings, mut listeners, mut tested) = (Vec::new(), Vec::new(), Vec::new());
        if let Some(why) = records::unknown_names(&self.cluster) {
            let next =
                "try again when postino cluster status shows stores and routing of this release";
            findings.push(Finding::unknown("public names", why, next));
        }
        for plan in plans {
            let implied = other_mx(plan).chain(web_aliases(plan));
            for listener in plan.listeners.iter().cloned().chain(implied) {
                if !listeners.contains(&listener) {
                    listeners.push(listener);
                }
            }
            if let Some((helo, next)) = plan.helo.as_ref().zip(plan.helo_advice()) {
                findings.push(Finding::bad("EHLO name", helo, next));
            }
            if !tested.contains(&&plan.senders) {
                tested.push(&plan.senders);
                findings.extend(way_out::findings(&self.admin, &plan.site.domain).await);
            }
        }
        let domains = Vec::from_iter(plans.iter().map(|plan| plan.site.domain.to_string()));
        findings.extend(certificates::findings(self.target, &listeners, &domains).await);
        findings
    }
}

/// The SMTP listeners of the MX hosts after the first.
fn other_mx(plan: &Plan) -> impl Iterator<Item = PublicListener> {
    let hosts = plan.other_mx.iter().filter(|_| plan.receives);
    hosts.map(|host| PublicListener {
        name: "smtp".to_owned(),
        host: host.clone(),
        port: 25,
    })
}

/// The domain's names for MTA-STS, autoconfig and autodiscover.
fn web_aliases(plan: &Plan) -> impl Iterator<Item = PublicListener> {
    plan.in_zone().into_iter().filter_map(|it| match it.record {
        Line::Alias { owner, .. } => Some(PublicListener {
            name: "web".to_owned(),
            host: owner,
            port: 443,
        }),
        Line::Record(_) => None,
    })
}

fn record_row(checked: &(Wanted, Presence)) -> Value {
    let (mut row, details) = (
        records::json(&checked.0.record),
        super::record_json(checked),
    );
    for key in ["state", "instead"] {
        row[key] = details[key].clone();
    }
    row
}

/// A finding with the keys and states of a record.
fn finding_row(finding: &Finding) -> Value {
    json!({
        "name": finding.check,
        "type": "CHECK",
        "value": finding.saw,
        "state": match finding.state {
            State::Good => "set",
            State::Bad => "differs",
            State::Unknown => "unknown",
        },
        "instead": [],
        "next": finding.next,
    })
}

/// The state of a record, and what to change. `fault` labels a missing or wrong one.
fn advice(record: &Line, presence: &Presence, fault: &str) -> String {
    let what = format!("{} {}", record.kind(), record.owner());
    match presence {
        Presence::Set => format!("good  {what}"),
        Presence::Missing => format!("{fault:<5} {what}: missing\n      -> add {record}"),
        Presence::Others(others) => {
            let others = others.join(", ");
            format!("{fault:<5} {what}: found {others}\n      -> change to {record}")
        }
        Presence::Unknown => format!(
            "?     {what}: no answer\n      -> try again, or select another name server with --dns"
        ),
    }
}
