//! Thunderbird's autoconfig file, version 1.1.

use postino_types::Domain;
use quick_xml::escape::escape;

use crate::site::{IMAPS, POP3S, SUBMISSION, SUBMISSIONS, Site};

/// The file for a domain. The client fills in the address, so the file names no account.
pub(crate) fn file(site: &Site, domain: &Domain) -> String {
    let domain = escape(domain.as_str());
    // Clients prefer the first server of each direction.
    let servers = [
        ("incomingServer", "imap", &site.imap, IMAPS, "SSL"),
        ("incomingServer", "pop3", &site.pop3, POP3S, "SSL"),
        (
            "outgoingServer",
            "smtp",
            &site.submission,
            SUBMISSIONS,
            "SSL",
        ),
        (
            "outgoingServer",
            "smtp",
            &site.submission,
            SUBMISSION,
            "STARTTLS",
        ),
    ];
    let servers = servers.map(|(element, protocol, host, port, socket)| {
        let host = escape(host.as_str());
        format!(
            r#"    <{element} type="{protocol}">
      <hostname>{host}</hostname>
      <port>{port}</port>
      <socketType>{socket}</socketType>
      <authentication>password-cleartext</authentication>
      <username>%EMAILADDRESS%</username>
    </{element}>
"#
        )
    });
    let servers = servers.concat();
    let dav = site.dav.as_deref().map(dav).unwrap_or_default();
    format!(
        r#"<?xml version="1.0" encoding="UTF-8"?>
<clientConfig version="1.1">
  <emailProvider id="{domain}">
    <domain>{domain}</domain>
    <displayName>{domain}</displayName>
    <displayShortName>{domain}</displayShortName>
{servers}  </emailProvider>
{dav}</clientConfig>
"#
    )
}

fn dav(host: &str) -> String {
    let (host, root) = (escape(host), postino_web_dav::ROOT);
    let services = [("addressBook", "carddav"), ("calendar", "caldav")];
    let services = services.map(|(element, protocol)| {
        format!(
            r#"  <{element} type="{protocol}">
    <username>%EMAILADDRESS%</username>
    <authentication>http-basic</authentication>
    <serverURL>https://{host}{root}</serverURL>
  </{element}>
"#
        )
    });
    services.concat()
}
