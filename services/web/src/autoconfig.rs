//! Thunderbird's autoconfig file, version 1.1.

use postino_types::Domain;
use quick_xml::escape::escape;

use crate::site::{HTTPS, Site};

/// The file for a domain. The client fills in the address, so the file names no account.
pub(crate) fn file(site: &Site, domain: &Domain) -> String {
    let domain = escape(domain.as_str());
    // Clients prefer the first server of each direction.
    let servers = [
        match site.imaps {
            Some(_) => ("incomingServer", "imap", &site.imaps, "SSL"),
            None => ("incomingServer", "imap", &site.imap, "STARTTLS"),
        },
        ("incomingServer", "pop3", &site.pop3s, "SSL"),
        ("outgoingServer", "smtp", &site.submissions, "SSL"),
        ("outgoingServer", "smtp", &site.submission, "STARTTLS"),
    ];
    let servers = servers.map(|(element, protocol, endpoint, socket)| {
        let Some((host, port)) = endpoint else {
            return String::new();
        };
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
    let dav = site.dav.as_ref().map(dav).unwrap_or_default();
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

fn dav((host, port): &(String, u16)) -> String {
    let port = match *port {
        HTTPS => String::new(),
        port => format!(":{port}"),
    };
    let (host, root) = (escape(host.as_str()), postino_web_dav::ROOT);
    let services = [("addressBook", "carddav"), ("calendar", "caldav")];
    let services = services.map(|(element, protocol)| {
        format!(
            r#"  <{element} type="{protocol}">
    <username>%EMAILADDRESS%</username>
    <authentication>http-basic</authentication>
    <serverURL>https://{host}{port}{root}</serverURL>
  </{element}>
"#
        )
    });
    services.concat()
}
