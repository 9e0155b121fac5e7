//! Reports that break the schema in the ways that reporters do give the same counts as clean ones.

use std::io::Write as _;

use flate2::Compression;
use flate2::write::GzEncoder;
use postino_report::{Report, read_message};

const SUBJECT: &str = "Subject: Report Domain: a.test Submitter: b.test Report-ID: <1>";
const BEGIN: u64 = 1_767_225_600;
const XML: &str = "<?xml version=\"1.0\"?>\n<feedback><report_metadata><org_name>B</org_name>\
    <email>r@b.test</email><report_id>1</report_id>\
    <date_range><begin>1767225600</begin><end>1767312000</end></date_range></report_metadata>\
    <policy_published><domain>a.test</domain><p>none</p></policy_published>\
    <record><row><source_ip>192.0.2.1</source_ip><count>3</count></row>\
    <identifiers><envelope_from>c.test</envelope_from></identifiers></record>\
    <record><row><source_ip>192.0.2.2</source_ip><count>4</count></row></record></feedback>";
const JSON: &str = r#"{"organization-name":"B","contact-info":"r@b.test","report-id":"1",
    "date-range":{"start-datetime":"2026-01-01T00:00:00Z","end-datetime":"2026-01-02T00:00:00Z"},
    "policies":[{"policy":{"policy-type":"sts","policy-domain":"a.test"},
    "summary":{"total-successful-session-count":3,"total-failure-session-count":4},
    "failure-details":[{"result-type":"certificate-expired","failed-session-count":4}]}]}"#;

/// The domain, the period and the sum of the counts of each report in a file.
fn read(header: &str, file: &[u8]) -> Vec<(String, u64, u64, u64)> {
    let heading = format!("{header}\r\nContent-Transfer-Encoding: binary\r\n\r\n");
    let found = read_message(&[heading.as_bytes(), file].concat()).into_iter();
    let summary = |report| {
        let (metadata, count) = match report {
            Ok(Report::Dmarc(metadata, _, rows)) => (metadata, rows.iter().map(|it| it.1).sum()),
            Ok(Report::Tls(metadata, results)) => {
                let sums = results.iter().map(|it| &it.summary);
                let sums = sums
                    .map(|it| it.total_successful_session_count + it.total_failure_session_count);
                (metadata, sums.sum())
            }
            Err(error) => panic!("{error}: {}", String::from_utf8_lossy(file)),
        };
        assert!(!metadata.id.is_empty());
        (metadata.domain, metadata.begin, metadata.end, count)
    };
    found.map(summary).collect()
}

fn counted(count: u64) -> (String, u64, u64, u64) {
    ("a.test".into(), BEGIN, BEGIN + 86_400, count)
}

fn assert_counted(clean: &str, changes: &[(&str, &str)]) {
    for (from, to) in changes {
        assert!(clean.contains(from), "{from}");
        let broken = clean.replace(from, to);
        assert_eq!(read(SUBJECT, broken.as_bytes()), [counted(7)], "{to}");
    }
}

#[test]
fn broken_dmarc_reports_are_counted() {
    let changes = [
        (
            "<feedback>",
            "<xs:schema xmlns:xs=\"http://x.test/\">\n<feedback>",
        ),
        ("<feedback>", "<feedback><xs:schema>"),
        (
            "<feedback>",
            "<Feedback xmlns=\"urn:ietf:params:xml:ns:dmarc-2.0\">",
        ),
        ("r@b.test", "Reports <r@b.test>"),
        ("r@b.test", "<![CDATA[<r@b.test>]]>"),
        (">B<", ">B & C <b.test><"),
        ("c.test", "<>"),
        ("c.test", "c<d.test"),
        ("c.test", "\u{0}\u{1b}&#0;"),
        ("</org_name>", "</orgname>"),
        ("</report_metadata>", ""),
        ("</record>", ""),
        ("</row>", "</row></extra>"),
        ("count>", "Count>"),
        (">3<", "> 3.0\n<"),
        ("00</", "00000</"),
        ("1767225600", "2026-01-01 00:00:00"),
        ("<report_id>1</report_id>", ""),
        ("<domain>a.test</domain>", "<domain/>"),
        ("</feedback>", "</feedback>\0</xs:schema> text"),
    ];
    assert_counted(XML, &changes);
    let two = read(SUBJECT, XML.repeat(2).as_bytes());
    assert_eq!(two, [counted(7), counted(7)]);
}

#[test]
fn broken_tls_reports_are_counted() {
    let changes = [
        ("00Z", "00"),
        ("00Z", "00.1234567"),
        ("00Z", "00+0000"),
        ("T00:00:00Z", " 00:00:00 UTC"),
        ("T00:00:00Z", "T02:00:00+02:00"),
        ("T00:00:00Z", ""),
        ("\"2026-01-01T00:00:00Z\"", "1767225600"),
        (",\"policy-domain\":\"a.test\"", ""),
        ("\"policy-type\":\"sts\",", ""),
        ("\"organization-name\":\"B\",", ""),
        ("\"r@b.test\"", "null"),
        ("\"r@b.test\"", "[\"r@b.test\"]"),
        ("\"report-id\":\"1\"", "\"report-id\":1"),
        ("\"report-id\":\"1\",", ""),
        (":3", ":\"3\""),
        (":4", ":4.0"),
        (",\"failed-session-count\":4", ""),
        ("\"certificate-expired\"", "null,\"failure-reason-code\":10"),
    ];
    assert_counted(JSON, &changes);
    let (start, _) = JSON.split_once('[').expect("policies");
    let empty = read(
        "TLS-Report-Domain: A.test",
        format!("{start}[]}}").as_bytes(),
    );
    assert_eq!(empty, [counted(0)]);
}

#[test]
fn a_file_may_be_compressed_twice_or_have_trailing_bytes() {
    let gzip = |file: &[u8]| {
        let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
        encoder.write_all(file).expect("written");
        encoder.finish().expect("finished")
    };
    let once = gzip(XML.as_bytes());
    for file in [gzip(&once), [&once[..], b"\r\n"].concat()] {
        assert_eq!(read(SUBJECT, &file), [counted(7)]);
    }
    assert_eq!(read("Subject: other", &gzip(&gzip(&once))), []);
}
