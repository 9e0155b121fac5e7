//! `postino domain dns` and `postino domain check`: the records of a domain's own zone.

use std::net::{IpAddr, SocketAddr};

use clap::Args;
use postino_config::Duration;
use postino_proto::store::v1::DkimKeyState;
use postino_routing::dns::Dns as _;
use postino_routing::records::Answer;
use postino_routing::setup::{
    self, Line, Presence, Site, SpfIncludes, Wanted, in_zone, is_unsigned, is_within,
};
use postino_types::Domain;
use serde_json::{Value, json};

use crate::domain::dkim;
use crate::target::Target;
use crate::{AdminError, output};

/// A domain and the hosts that its records name.
#[derive(Debug, Args)]
pub struct DnsArgs {
    /// The domain.
    domain: Domain,
    /// The host that receives mail [default: the one in the MTA-STS policy, or mail.DOMAIN].
    #[arg(long, value_name = "NAME")]
    hostname: Option<Domain>,
    /// The host for mail submission [default: the hostname].
    #[arg(long, value_name = "NAME")]
    submission_hostname: Option<Domain>,
    /// The host for IMAP [default: the hostname].
    #[arg(long, value_name = "NAME")]
    imap_hostname: Option<Domain>,
    /// The host for POP3 [default: the hostname].
    #[arg(long, value_name = "NAME")]
    pop3_hostname: Option<Domain>,
    /// The host for ManageSieve at port 4190 [default: no record for it].
    #[arg(long, value_name = "NAME")]
    managesieve_hostname: Option<Domain>,
    /// The host for JMAP, CalDAV and CardDAV at port 443 [default: the web host, if it serves them at
    /// that port].
    #[arg(long, value_name = "NAME")]
    jmap_hostname: Option<Domain>,
    /// The host from which mail leaves [default: the hostname].
    #[arg(long, value_name = "NAME")]
    outgoing_hostname: Option<Domain>,
    /// A public address of the hostname, for its A or AAAA record; can be repeated.
    #[arg(long = "address", value_name = "IP")]
    addresses: Vec<IpAddr>,
}

/// The same, and how to query DNS.
#[derive(Debug, Args)]
pub struct CheckArgs {
    #[command(flatten)]
    records: DnsArgs,
    /// The name server to query instead of the system's.
    #[arg(long, value_name = "ADDR:PORT")]
    dns: Option<SocketAddr>,
    /// How long a lookup may take.
    #[arg(long, value_name = "TIME", default_value = "5s")]
    timeout: Duration,
}

async fn site(arguments: DnsArgs, target: &Target) -> Result<(Site, SpfIncludes), AdminError> {
    let domain = arguments.domain.to_string();
    let hostname = arguments.hostname.map(|name| name.to_string());
    let inputs = target.admin()?.dns_inputs().await?;
    let (web, includes) = (inputs.site, SpfIncludes::of(&domain, &inputs.smart_hosts));
    warn(&includes);
    let hostname = hostname.or_else(|| web.as_ref().and_then(setup::only_host));
    let hostname = hostname.unwrap_or_else(|| format!("mail.{domain}"));
    let host = |given: Option<Domain>| given.map_or(hostname.clone(), |name| name.to_string());
    let site = Site {
        dkim: dkim::list(&target.admin()?, &domain).await?,
        web,
        outgoing: host(arguments.outgoing_hostname),
        submission: host(arguments.submission_hostname),
        imap: host(arguments.imap_hostname),
        pop3: host(arguments.pop3_hostname),
        sieve: arguments.managesieve_hostname.map(|name| name.to_string()),
        jmap: arguments.jmap_hostname.map(|name| name.to_string()),
        ..Site::new(domain, hostname.clone(), arguments.addresses)
    };
    Ok((site, includes))
}

/// Names the smart hosts that the SPF record may lack.
pub(super) fn warn(includes: &SpfIncludes) {
    for warning in includes.warnings() {
        output::aside(&format_args!("postino: {warning}"));
    }
}

/// A record for the API of a DNS provider: a TXT value is whole and has no quotes.
fn json(record: &Line) -> Value {
    json!({ "name": record.owner(), "type": record.kind(), "value": record.value() })
}

/// Runs `postino domain dns`.
pub(crate) async fn print(arguments: DnsArgs, target: &Target) -> Result<(), AdminError> {
    let (site, includes) = site(arguments, target).await?;
    let all = includes.add_to(in_zone(&site));
    if target.json {
        let records: Vec<Value> = all.iter().map(|wanted| json(&wanted.record)).collect();
        output::rows(true, &[], &records);
    } else {
        for group in all.chunk_by(|one, next| one.purpose == next.purpose) {
            output::line(&format_args!("; {}", group[0].purpose));
            group.iter().for_each(|wanted| output::line(&wanted.record));
        }
        if site.addresses.is_empty() && is_within(&site.hostname, &site.domain) {
            let host = &site.hostname;
            output::line(&format_args!(
                "; {host} needs an A record: --address adds it here"
            ));
        }
    }
    let remarks = [setup::jmap_remark(&site), setup::remark(&site)];
    for remark in remarks.iter().flatten() {
        output::aside(remark);
    }
    if is_unsigned(&site) {
        output::aside(&format_args!("postino: {}", unsigned(&site)));
    }
    Ok(())
}

fn unsigned(site: &Site) -> String {
    let domain = &site.domain;
    format!("{domain} has no active DKIM key; postino domain dkim generate {domain} creates one")
}

/// Runs `postino domain check`. Fails unless every required record is in DNS.
pub(crate) async fn check(arguments: CheckArgs, target: &Target) -> Result<(), AdminError> {
    if arguments.timeout == Duration::default() {
        return Err(AdminError::Input("--timeout must not be 0".into()));
    }
    let resolver = super::resolver_at(arguments.dns, arguments.timeout)?;
    let (mut site, includes) = site(arguments.records, target).await?;
    // Deleting the record of a replaced key is no fault.
    site.dkim
        .retain(|key| key.state() != DkimKeyState::Replaced);
    let found = setup::presence(&resolver, includes.add_to(in_zone(&site))).await;
    let is_optional = |wanted: &Wanted| setup::is_optional(&site, &wanted.record);
    let mut required = found.iter().filter(|(wanted, _)| !is_optional(wanted));
    let is_good = !is_unsigned(&site) && required.all(|(_, now)| *now == Presence::Set);
    if !is_good {
        output::bad_news();
    }
    if target.json {
        let row = |checked: &(Wanted, Presence)| {
            let (mut row, details) = (json(&checked.0.record), super::record_json(checked));
            for key in ["state", "instead"] {
                row[key] = details[key].clone();
            }
            if is_optional(&checked.0) {
                row["optional"] = true.into();
            }
            row
        };
        output::rows(true, &[], &found.iter().map(row).collect::<Vec<_>>());
    } else {
        for (wanted, presence) in &found {
            let fault = if is_optional(wanted) { "note" } else { "BAD" };
            output::line(&advice(&wanted.record, presence, fault));
        }
    }
    if is_unsigned(&site) {
        output::aside(&format_args!("postino: {}", unsigned(&site)));
    }
    let addresses = resolver.addresses(&site.hostname).await.answer;
    if matches!(addresses, Answer::NoName | Answer::NoRecords) {
        output::aside(&format_args!(
            "WARNING: the MX host {} has no A or AAAA record, so no mail can arrive\n      \
             -> publish its address, or name the right host with --hostname",
            site.hostname
        ));
    }
    setup::remark(&site)
        .iter()
        .for_each(|remark| output::aside(remark));
    is_good.then_some(()).ok_or(AdminError::Shown)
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
