//! The message that carries a report (RFC 7489 section 7.2.1.1, RFC 8460 section 5.3).

use std::io::Write as _;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use flate2::Compression;
use flate2::write::GzEncoder;
use postino_message::{date_field, first_field};
use postino_types::{Domain, EmailAddress};

use crate::Kind;

/// Whether a header's subject is that of a report, by both RFCs.
pub fn is_report_subject(header: &[u8]) -> bool {
    let subject = first_field(header, "Subject").map(|field| field.decoded());
    let subject = subject.unwrap_or_default().to_ascii_lowercase();
    let subject = subject.trim_start_matches("[preview]").trim_start();
    subject.starts_with("report domain:")
}

/// A report, compressed and encoded.
pub struct Attachment(String);

impl Attachment {
    /// Applies gzip and base64.
    pub fn new(report: &[u8]) -> Self {
        let mut gzip = GzEncoder::new(Vec::new(), Compression::default());
        gzip.write_all(report).expect("a vector takes all bytes");
        let bytes = gzip.finish().expect("a vector takes all bytes");
        let line = |bytes: &[u8]| STANDARD.encode(bytes) + "\r\n";
        Self(bytes.chunks(57).map(line).collect())
    }

    /// The size that a destination's limit applies to (RFC 7489 section 6.2).
    pub fn size(&self) -> u64 {
        self.0.len() as u64
    }
}

/// What the header of a report's message says.
pub struct Heading<'a> {
    /// The kind of report.
    pub kind: Kind,
    /// The domain that it is about.
    pub domain: &'a Domain,
    /// Its author, whose domain is the submitter.
    pub from: &'a EmailAddress,
    /// Its destinations.
    pub to: &'a [EmailAddress],
    /// The first second of its period, in Unix time.
    pub begin: u64,
    /// The last second.
    pub end: u64,
}

impl Heading<'_> {
    /// The report's id, which is the same for the same kind, domain and period.
    pub fn id(&self) -> String {
        let (kind, submitter) = (self.kind.as_str(), self.from.domain());
        format!("{kind}.{}.{}@{submitter}", self.begin, self.domain)
    }
}

/// The whole message, in ASCII. `now` is in Unix seconds.
pub fn compose(heading: &Heading<'_>, attachment: &Attachment, now: i64) -> Vec<u8> {
    let (domain, from, id) = (heading.domain, heading.from, heading.id());
    let (submitter, begin, end) = (from.domain(), heading.begin, heading.end);
    let to: Vec<String> = heading.to.iter().map(ToString::to_string).collect();
    let (fields, name, subtype, extension) = match heading.kind {
        Kind::Dmarc => (
            "Content-Type: multipart/mixed;".to_owned(),
            "DMARC",
            "gzip",
            "xml",
        ),
        Kind::Tls => (
            format!(
                "TLS-Report-Domain: {domain}\r\nTLS-Report-Submitter: {submitter}\r\n\
                 Content-Type: multipart/report; report-type=tlsrpt;"
            ),
            "TLS",
            "tlsrpt+gzip",
            "json",
        ),
    };
    format!(
        "From: {from}\r\nTo: {to}\r\n{date}Message-ID: <{id}>\r\n\
         Subject: Report Domain: {domain}\r\n Submitter: {submitter}\r\n Report-ID: <{id}>\r\n\
         Auto-Submitted: auto-generated\r\nMIME-Version: 1.0\r\n\
         {fields} boundary=\"=_report\"\r\n\r\n\
         --=_report\r\nContent-Type: text/plain\r\n\r\n\
         This is an aggregate {name} report for {domain} from {submitter}.\r\n\
         --=_report\r\nContent-Type: application/{subtype}\r\n\
         Content-Transfer-Encoding: base64\r\nContent-Disposition: attachment;\r\n \
         filename=\"{submitter}!{domain}!{begin}!{end}.{extension}.gz\"\r\n\r\n\
         {body}--=_report--\r\n",
        to = to.join(",\r\n "),
        date = date_field(now),
        body = attachment.0,
    )
    .into_bytes()
}
