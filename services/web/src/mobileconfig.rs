//! Apple's configuration profile, which sets up Mail, Calendar and Contacts. It is not signed.

use postino_types::{Domain, EmailAddress};
use quick_xml::escape::escape;

use crate::site::Site;

pub(crate) const CONTENT_TYPE: &str = "application/x-apple-aspen-config";

/// The profile for a domain. Without an address, the device asks for one. It always asks for the password.
pub(crate) fn profile(site: &Site, domain: &Domain, address: Option<&EmailAddress>) -> String {
    let name = address.map_or_else(|| domain.to_string(), EmailAddress::folded);
    let mut account = payload("com.apple.mail.managed", &name);
    account += &text("EmailAccountType", "EmailTypeIMAP");
    account += &text("EmailAccountDescription", &name);
    if address.is_some() {
        account += &text("EmailAddress", &name);
    }
    let submission = site.submissions.as_ref().or(site.submission.as_ref());
    for (server, endpoint) in [
        (
            "IncomingMailServer",
            site.imaps.as_ref().or(site.imap.as_ref()),
        ),
        ("OutgoingMailServer", submission),
    ] {
        let Some((host, port)) = endpoint else {
            continue;
        };
        account += &text(&format!("{server}HostName"), host);
        account += &entry(
            &format!("{server}PortNumber"),
            &format!("<integer>{port}</integer>"),
        );
        account += &entry(&format!("{server}UseSSL"), "<true/>");
        account += &text(&format!("{server}Authentication"), "EmailAuthPassword");
        if address.is_some() {
            account += &text(&format!("{server}Username"), &name);
        }
    }
    account += &entry("OutgoingPasswordSameAsIncomingPassword", "<true/>");
    let mut accounts = vec![account];
    if let Some(at) = &site.dav {
        accounts.extend(["CalDAV", "CardDAV"].map(|protocol| dav(protocol, at, &name, address)));
    }
    let accounts = accounts.join("</dict><dict>\n");
    let content = entry(
        "PayloadContent",
        &format!("<array><dict>\n{accounts}</dict></array>"),
    );
    let profile = payload("Configuration", &name);
    format!(
        r#"<?xml version="1.0" encoding="UTF-8"?>
<!DOCTYPE plist PUBLIC "-//Apple//DTD PLIST 1.0//EN" "http://www.apple.com/DTDs/PropertyList-1.0.dtd">
<plist version="1.0"><dict>
{profile}{content}</dict></plist>
"#
    )
}

/// The device finds the user's principal through /.well-known.
fn dav(
    protocol: &str,
    (host, port): &(String, u16),
    name: &str,
    address: Option<&EmailAddress>,
) -> String {
    let key = |suffix| format!("{protocol}{suffix}");
    let kind = format!("com.apple.{}.account", protocol.to_ascii_lowercase());
    let mut account = payload(&kind, name);
    account += &text(&key("AccountDescription"), name);
    account += &text(&key("HostName"), host);
    account += &entry(&key("Port"), &format!("<integer>{port}</integer>"));
    account += &entry(&key("UseSSL"), "<true/>");
    if address.is_some() {
        account += &text(&key("Username"), name);
    }
    account
}

/// The keys of every payload. Its ids follow from the name, so that a second download replaces the first.
fn payload(kind: &str, name: &str) -> String {
    let hash = blake3::hash(format!("{kind} {name}").as_bytes()).to_hex();
    // RFC 9562 section 5.8
    let [a, b, c, d, e] = [0..8, 8..12, 12..15, 15..18, 18..30].map(|range| &hash[range]);
    let uuid = format!("{a}-{b}-8{c}-8{d}-{e}");
    [
        text("PayloadType", kind),
        entry("PayloadVersion", "<integer>1</integer>"),
        text("PayloadIdentifier", &format!("postino.{uuid}")),
        text("PayloadUUID", &uuid),
        text("PayloadDisplayName", name),
    ]
    .concat()
}

fn text(key: &str, value: &str) -> String {
    entry(key, &format!("<string>{}</string>", escape(value)))
}

fn entry(key: &str, element: &str) -> String {
    format!("<key>{key}</key>{element}\n")
}
