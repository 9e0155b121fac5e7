//! Outlook's autodiscover in plain XML ("POX", MS-OXDSCLI).

use postino_types::{Domain, EmailAddress};
use quick_xml::Reader;
use quick_xml::escape::{escape, unescape};
use quick_xml::events::Event;
use serde_json::{Value, json};

use crate::site::Site;

const ENVELOPE: &str = "http://schemas.microsoft.com/exchange/autodiscover/responseschema/2006";
const OUTLOOK: &str =
    "http://schemas.microsoft.com/exchange/autodiscover/outlook/responseschema/2006a";

/// Why a request gets no settings.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Refusal {
    /// It is not XML, or has no valid address.
    Invalid,
    /// It asks for another schema, such as ActiveSync's.
    Schema,
}

/// The address that a request asks about. Entities of a DTD are never expanded.
pub(crate) fn address(request: &[u8]) -> Result<EmailAddress, Refusal> {
    let text = std::str::from_utf8(request).map_err(|_| Refusal::Invalid)?;
    let schema = element(text, "AcceptableResponseSchema")?;
    if schema.is_some_and(|schema| !schema.eq_ignore_ascii_case(OUTLOOK)) {
        return Err(Refusal::Schema);
    }
    let address = element(text, "EMailAddress")?.ok_or(Refusal::Invalid)?;
    parse_address(&address)
}

/// An address that an XML answer can repeat.
pub(crate) fn parse_address(address: &str) -> Result<EmailAddress, Refusal> {
    // XML cannot carry these, even escaped.
    if address.contains(|c: char| c.is_control() || matches!(c, '\u{fffe}' | '\u{ffff}')) {
        return Err(Refusal::Invalid);
    }
    address.parse().map_err(|_| Refusal::Invalid)
}

/// The text of the first element with this name.
fn element(document: &str, name: &str) -> Result<Option<String>, Refusal> {
    let mut reader = Reader::from_str(document);
    loop {
        match reader.read_event().map_err(|_| Refusal::Invalid)? {
            Event::Start(start) if start.local_name().as_ref().eq_ignore_ascii_case(name) => {
                let raw = reader.read_text(start.name());
                let raw = raw.map_err(|_| Refusal::Invalid)?;
                let text = unescape(&raw).map_err(|_| Refusal::Invalid)?;
                return Ok(Some(text.trim().to_owned()));
            }
            Event::Eof => return Ok(None),
            _ => {}
        }
    }
}

/// The settings for an address, whether or not it has an account.
pub(crate) fn settings(site: &Site, address: &EmailAddress) -> String {
    let login = escape(address.to_string());
    let protocols = [
        ("IMAP", &site.imaps, &site.imap),
        ("POP3", &site.pop3s, &None),
        ("SMTP", &site.submissions, &site.submission),
    ];
    let protocols = protocols.map(|(protocol, implicit, starttls)| {
        let Some((host, port)) = implicit.as_ref().or(starttls.as_ref()) else {
            return String::new();
        };
        let encryption = match implicit {
            Some(_) => "",
            None => "<Encryption>TLS</Encryption>",
        };
        let host = escape(host.as_str());
        format!(
            "      <Protocol>
        <Type>{protocol}</Type>
        <Server>{host}</Server>
        <Port>{port}</Port>
        <LoginName>{login}</LoginName>
        <DomainRequired>off</DomainRequired>
        <SPA>off</SPA>
        <SSL>on</SSL>{encryption}
        <AuthRequired>on</AuthRequired>
      </Protocol>
"
        )
    });
    let protocols = protocols.concat();
    document(&format!(
        r#"<Response xmlns="{OUTLOOK}">
    <Account>
      <AccountType>email</AccountType>
      <Action>settings</Action>
{protocols}    </Account>
  </Response>"#
    ))
}

/// The answer of "Autodiscover V2", which only says where a protocol is served. Outlook asks it first.
pub(crate) fn location(domain: &Domain, protocol: &str) -> Result<Value, Value> {
    match protocol.eq_ignore_ascii_case("AutodiscoverV1") {
        true => Ok(json!({
            "Protocol": "AutodiscoverV1",
            "Url": format!("https://autodiscover.{domain}/autodiscover/autodiscover.xml"),
        })),
        false => Err(json!({
            "ErrorCode": "InvalidProtocol",
            "ErrorMessage": "The only supported protocol is AutodiscoverV1.",
        })),
    }
}

/// The error document for a refusal.
pub(crate) fn error(refusal: Refusal) -> String {
    let (code, message) = match refusal {
        Refusal::Invalid => (600, "The request must be XML with a valid EMailAddress."),
        Refusal::Schema => (601, "Only the Outlook response schema is supported."),
    };
    document(&format!(
        "<Response><Error><ErrorCode>{code}</ErrorCode><Message>{message}</Message></Error></Response>"
    ))
}

fn document(response: &str) -> String {
    format!(
        r#"<?xml version="1.0" encoding="UTF-8"?>
<Autodiscover xmlns="{ENVELOPE}">
  {response}
</Autodiscover>
"#
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn starttls_replaces_a_tls_port_that_is_not_offered() {
        let address: EmailAddress = "a@a.test".parse().expect("an address");
        let mut site = Site::new(&crate::WebConfig::default(), address.domain());
        assert!(!settings(&site, &address).contains("<Encryption>"));
        (site.imaps, site.submissions) = (None, None);
        assert_eq!(
            settings(&site, &address).matches("<Encryption>TLS").count(),
            2
        );
        assert!(crate::autoconfig::file(&site, address.domain()).contains("<port>143<"));
    }

    #[test]
    fn only_a_valid_address_is_read() {
        let read = |xml: &str| address(xml.as_bytes()).map(|address| address.to_string());
        let within = |text: &str| read(&format!("<a><x:EMailAddress>{text}</x:EMailAddress></a>"));
        assert_eq!(within(" a&amp;b@A.test\n"), Ok("a&b@a.test".to_owned()));
        for bad in [
            "",
            "nobody",
            "&entity;@a.test",
            "a&#xffff;@a.test",
            "<b>a@a.test",
        ] {
            assert_eq!(within(bad), Err(Refusal::Invalid), "{bad}");
        }
        assert_eq!(read("<a><EMailAddress>a@a.test"), Err(Refusal::Invalid));
        assert_eq!(address(b"\xff"), Err(Refusal::Invalid));
        let other = "<AcceptableResponseSchema>mobilesync</AcceptableResponseSchema>";
        assert_eq!(read(other), Err(Refusal::Schema));
    }
}
