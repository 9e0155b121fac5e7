//! Random scripts with MIME loops, header edits, notifications, `ihave`, `environment` and `imapflags`.
//!
//! They avoid the cases in which Dovecot 2.3 departs from RFC 5703. The known answers in postino-sieve
//! cover them:
//!
//! - A script fails when an outer loop goes on after an inner one has ended.
//! - `:anychild` misses parts unless the message is one multipart of leaves, and inside a loop.
//! - `:param` does not decode RFC 2231, and offers an empty value for a field without parameters.
//! - `:first` counts bytes, not characters.
//!
//! They also keep the header fields of a URI in ASCII: Dovecot refuses the UTF-8 that RFC 6068 allows.

use fastrand::Rng;

use super::scripts::{REQUIRE, comparison, list, test};
use super::{messages, pick};

const MORE: &str = r#"require ["mime", "foreverypart", "extracttext", "editheader", "enotify", "ihave",
    "environment"];
"#;
const PARTS: &[&str] = &[
    "\r\nThe weekly report\r\n",
    "Content-Type: Text/Plain; charset=iso-8859-1\r\n\
     Content-Transfer-Encoding: quoted-printable\r\n\r\nmy caf=E9 re=\r\nport\r\n",
    "Content-Type: application/x-report; name=\"dev 42.pdf\"\r\nX-Tag: 7\r\n\
     Content-Disposition: attachment; filename=report.exe\r\n\
     Content-Transfer-Encoding: base64\r\n\r\nd2Vla2x5\r\n",
    "Content-Type: text/x-dev (a comment); name*0=\"ann\"; name*1=\".net\"\r\n\
     Content-Disposition: INLINE; size=42\r\nFrom: Ann <ann@example.net>\r\n\r\n\r\n",
];
const FIELDS: &[&str] = &["Content-Type", "content-disposition", "X-Tag", "Subject"];
const ADDRESSES: &[&str] = &[
    "a@example.net (Ann)",
    "(x) b (y (z)) @ example.net",
    "Ann (A.) <c@example.net> (Lee, Ann)",
    "A. B. < d@example.net >",
    "Ann\n <e@example.net>",
    r#"\"f (g)\"@example.net"#,
    "a@example.net (Ann",
    "a@example.net, b@example.net",
];
const URIS: &[&str] = &[
    "mailto:a@example.net?subject=s",
    "MAILTO:b@example.net%2Ca@example.net?subject=a%20b&body=c",
    "mailto:c@example.net?cc=d@example.net&bcc=e@example.net&Subject=${u}x",
    "mailto:?to=f@example.net&subject=t&x-a=b",
];
const BAD_URIS: &[&str] = &[
    "mailto:a",
    "xmpp:a@example.net",
    "mailto:a@example.net?subject=a b",
];

pub(super) fn script_and_message(rng: &mut Rng) -> (String, String) {
    let is_flat = rng.bool();
    let message = messages::header(rng) + &multipart(rng, if is_flat { 0 } else { 2 });
    if rng.u8(..12) == 0 {
        return (legacy_flags(rng), message);
    }
    let mut script = format!("{MORE}{REQUIRE}");
    for number in 0..rng.usize(2..7) {
        let file = format!("{{ fileinto :copy \"{number}|${{1}}|${{a}}|\"; }}");
        script += &match rng.u8(..9) {
            0..=2 => format!(
                "set \"a\" \"\"; {} fileinto :copy \"{number}|${{a}}|\";",
                part_loop(rng)
            ),
            3 => format!("if {} {file}", part_test(rng, is_flat)),
            4 | 5 => format!("{} if {} {file}", edit(rng), test(rng, 0)),
            6 => notify(rng),
            7 => format!("if {} {file}", capability_test(rng)),
            _ => match rng.u8(..4) {
                0 => format!("if not ihave \"vnd.x\" {file} else {{ unknown :tag 1; }}"),
                1 => format!("if allof (ihave \"vnd.x\", unknown) {{ unknown; }} else {file}"),
                2 => format!("if {} {{ error \"no\"; }}", test(rng, 0)),
                _ => format!("redirect :copy \"{}\";", pick(rng, ADDRESSES)),
            },
        };
        script.push('\n');
    }
    (script, message)
}

/// Stores a copy in "First" after some edits, and keeps the message after more.
pub(super) fn editing_script(rng: &mut Rng) -> String {
    let mut edits = || {
        (0..rng.usize(..5))
            .map(|_| edit(rng) + "\n")
            .collect::<String>()
    };
    format!(
        "{MORE}{REQUIRE}{}fileinto :create :copy \"First\";\n{}",
        edits(),
        edits()
    )
}

fn multipart(rng: &mut Rng, depth: usize) -> String {
    let boundary = format!("b{depth}{}", rng.u16(1000..9999));
    let mut text = format!("Content-Type: multipart/mixed; boundary={boundary}\r\n\r\n");
    for _ in 0..rng.usize(1..4) {
        let part = match rng.u8(..5) {
            0 if depth > 0 => multipart(rng, depth - 1),
            1 if depth > 0 => {
                let inner = multipart(rng, depth - 1);
                format!("Content-Type: message/rfc822\r\n\r\nSubject: report\r\n{inner}")
            }
            _ => pick(rng, PARTS).to_owned(),
        };
        text += &format!("--{boundary}\r\n{part}");
    }
    text + &format!("--{boundary}--\r\n")
}

fn part_loop(rng: &mut Rng) -> String {
    let note = format!(
        "if {} {{ set \"a\" \"${{a}}y\"; }} else {{ set \"a\" \"${{a}}n\"; }}",
        part_test(rng, false)
    );
    let body = match rng.u8(..5) {
        0 => {
            let modifier = pick(
                rng,
                &[
                    ":length",
                    ":first 4 :upper :encodeurl",
                    ":encodeurl :first 0",
                ],
            );
            format!("extracttext {modifier} \"t\"; set \"a\" \"${{a}}${{t}},\";")
        }
        1 => format!("{note} if {} {{ break; }}", part_test(rng, false)),
        2 => format!(
            "foreverypart {{ {note} if {} {{ break :name \"o\"; }} }} break;",
            part_test(rng, false)
        ),
        _ => note,
    };
    format!("foreverypart :name \"o\" {{ {body} }}")
}

fn part_test(rng: &mut Rng, any_child: bool) -> String {
    let scope = if any_child {
        ":mime :anychild"
    } else {
        ":mime"
    };
    let (method, keys) = comparison(rng);
    match rng.u8(..7) {
        0 => format!("exists {scope} \"{}\"", pick(rng, FIELDS)),
        1 => format!("address {scope} :domain {method} \"from\" {keys}"),
        2 => format!("header {scope} {method} {} {keys}", list(rng, FIELDS)),
        3 => {
            let names = list(rng, &["name", "FILENAME", "charset", "size"]);
            let keys = list(rng, &["*.exe", "*42*", "ann.net", "iso-*"]);
            format!(
                "header {scope} :param {names} :matches {} {keys}",
                list(rng, &FIELDS[..2])
            )
        }
        _ => {
            let option = pick(rng, &[":type", ":subtype", ":contenttype"]);
            let keys = list(
                rng,
                &[
                    "text",
                    "*/x-*",
                    "multipart*",
                    "inline",
                    "",
                    "plain",
                    "x-dev",
                    "*/rfc822",
                ],
            );
            format!(
                "header {scope} {option} :matches {} {keys}",
                list(rng, FIELDS)
            )
        }
    }
}

fn edit(rng: &mut Rng) -> String {
    let name = pick(
        rng,
        &[
            "Subject",
            "X-Tag",
            "x-tag",
            "X-New",
            "Received",
            "Auto-Submitted",
        ],
    );
    if rng.bool() {
        let value = pick(
            rng,
            &["report", "café 42", "Re: a\tb", "ann@example.net", "7"],
        );
        return format!(
            "addheader {} \"{name}\" \"{value}\";",
            pick(rng, &["", ":last"])
        );
    }
    let index = pick(rng, &["", "", ":index 1", ":index 2", ":index 1 :last"]);
    let (method, keys) = match rng.u8(..4) {
        0 => (":contains", list(rng, &["REPORT", "café", "7"])),
        1 => (
            ":comparator \"i;octet\" :is",
            list(rng, &["report", "007", "Report"]),
        ),
        _ => ("", String::new()),
    };
    format!("deleteheader {index} {method} \"{name}\" {keys};")
}

fn notify(rng: &mut Rng) -> String {
    format!(
        "set :encodeurl \"u\" \"a&b ~+\"; notify {} {} {} \"{}\";",
        pick(
            rng,
            &["", ":from \"Bob <bob@example.org>\"", ":options \"a=b\""]
        ),
        pick(rng, &["", ":importance \"1\"", ":importance \"3\""]),
        pick(rng, &["", ":message \"New: café\""]),
        pick(rng, URIS),
    )
}

fn capability_test(rng: &mut Rng) -> String {
    let uris = if rng.bool() { URIS } else { BAD_URIS };
    match rng.u8(..4) {
        0 => format!("valid_notify_method {}", list(rng, uris)),
        1 => {
            let (uri, name) = (pick(rng, uris), pick(rng, &["online", "ONLINE", "other"]));
            format!("notify_method_capability :matches \"{uri}\" \"{name}\" \"m*\"")
        }
        2 => format!(
            "ihave {}",
            list(rng, &["copy", "mime", "variables", "vnd.x"])
        ),
        _ => {
            let name = pick(
                rng,
                &[
                    "name", "version", "domain", "location", "phase", "NAME", "x",
                ],
            );
            format!("environment :contains \"{name}\" \"\"")
        }
    }
}

fn legacy_flags(rng: &mut Rng) -> String {
    let commands = [
        "mark;",
        "unmark;",
        r#"addflag ["a", "\\Seen"];"#,
        r#"setflag "b";"#,
        r#"removeflag "A";"#,
    ];
    let mut some = || {
        (0..rng.usize(..4))
            .map(|_| pick(rng, &commands))
            .collect::<String>()
    };
    format!(
        r#"require ["imapflags", "fileinto"]; {} fileinto "a"; {} keep;"#,
        some(),
        some()
    )
}
