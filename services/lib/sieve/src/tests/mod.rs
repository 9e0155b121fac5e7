//! Known answers. tests/tests/parallel/sieve/reference compares generated scripts with Dovecot.

mod actions;
mod conditions;
mod editheader;
mod errors;
mod extensions;
mod mime;
mod notify;
mod vacation;

use crate::*;

const MAIL: &str = "Received: by mx.example.org; Tue, 14 Nov 2023 23:30:05 -0100\r\n\
    Received: by relay.example.net; Mon, 13 Nov 2023 10:00:00 +0000\r\n\
    From: \"Ann, B.\" <Ann@Example.NET>\r\n\
    To: team: bob+news@example.org, carol@example.org;, dave\r\n\
    Subject: [dev] =?iso-8859-1?q?Gr=FC=DFe?= from\r\n\tthe list\r\n\
    Message-ID: <2@example.net>\r\n\
    References: <1@example.net>\r\n\
    X-Score: 007\r\n\
    X-Empty:\r\n\
    Content-Type: multipart/mixed; boundary=b\r\n\r\n\
    prologue\r\n--b\r\n\
    Content-Type: text/html; charset=iso-8859-1\r\n\
    Content-Transfer-Encoding: quoted-printable\r\n\r\n<p>caf=E9 <b>open</b></p>\r\n--b\r\n\
    Content-Type: application/x-data\r\nContent-Transfer-Encoding: base64\r\n\r\nc2VjcmV0\r\n--b\r\n\
    Content-Type: message/rfc822\r\n\r\nSubject: inner\r\n\r\nnested\r\n--b--\r\nepilogue\r\n";
/// 2024-02-29 12:00:00 UTC, a Thursday.
const NOW: i64 = 1_709_208_000;

fn message(text: &str) -> Message<'_> {
    Message::new(text.as_bytes(), "ann@example.net", "bob+news@example.org")
}

/// Compiles with all extensions required on the first line.
fn compile(source: &str) -> Script {
    let all: Vec<String> = EXTENSIONS.iter().map(|name| quote(name)).collect();
    let source = format!("require [{}]; {source}", all.join(","));
    Script::compile(source.as_bytes(), &Limits::default())
        .unwrap_or_else(|e| panic!("{source}: {e}"))
}

#[derive(Default)]
struct Fixture {
    scripts: Vec<(&'static str, Script)>,
    seen: Vec<Key>,
    limits: Limits,
    spam_percent: Option<u8>,
}

impl Account for Fixture {
    fn has_mailbox(&self, name: &str) -> bool {
        ["INBOX", "Spam", "Lists/rust", "v1.0", "v1/0"].contains(&name)
    }

    fn has_special_use(&self, mailbox: Option<&str>, attribute: &str) -> bool {
        mailbox.is_none_or(|name| name == "Spam") && attribute.eq_ignore_ascii_case("\\Junk")
    }

    fn is_duplicate(&self, key: &Key) -> bool {
        self.seen.contains(key)
    }

    fn script(&self, location: Location, name: &str) -> Option<&Script> {
        let found = self.scripts.iter().find(|(known, _)| *known == name);
        found
            .filter(|_| location == Location::Personal)
            .map(|(_, script)| script)
    }
}

impl Fixture {
    fn run(&self, sources: &[&str], message: &Message<'_>) -> Outcome {
        self.evaluate(sources, message).outcome
    }

    fn evaluate(&self, sources: &[&str], message: &Message<'_>) -> Evaluation {
        let scripts: Vec<Script> = sources.iter().map(|source| compile(source)).collect();
        let named = ["first", "second", "third"].into_iter().zip(&scripts);
        let sources: Vec<_> = named
            .map(|(name, script)| Source { name, script })
            .collect();
        let environment = Environment {
            spam_percent: self.spam_percent,
            ..Environment::new(NOW, self)
        };
        evaluate(&sources, message, &environment, &self.limits)
    }

    /// The effects on [`MAIL`], and the cause of an error.
    fn effects(&self, sources: &[&str]) -> String {
        summary(&self.run(sources, &message(MAIL)))
    }
}

fn summary(outcome: &Outcome) -> String {
    let effects = outcome.actions.iter().map(|a| a.effect.to_string());
    let error = outcome.error.iter().map(|e| format!("error: {}", e.cause));
    effects.chain(error).collect::<Vec<_>>().join("; ")
}

fn effects(source: &str) -> String {
    Fixture::default().effects(&[source])
}

/// The result of a test on [`MAIL`].
fn is_true(test: &str) -> bool {
    match effects(&format!("if {test} {{ discard; }}")).as_str() {
        "discard" => true,
        "keep" => false,
        other => panic!("{test}: {other}"),
    }
}

/// The cause of the compile error of a script that requires all extensions.
fn refusal(source: &str) -> String {
    let all: Vec<String> = EXTENSIONS.iter().map(|name| quote(name)).collect();
    let source = format!("require [{}]; {source}", all.join(","));
    let result = Script::compile(source.as_bytes(), &Limits::default());
    result.expect_err(&source).cause
}
