//! Sieve: compiles any text, and runs a valid script on the message that follows a NUL byte.
#![no_main]

use postino_fuzz::{Input, has_bare_lf};
use postino_message::fields;
use postino_sieve::{
    Account, Effect, Environment, Limits, Location, Message, Reply, Script, Source, evaluate,
};
use postino_types::EmailAddress;

/// Every include names the script itself.
struct Recursive(Script);

impl Account for Recursive {
    fn script(&self, _: Location, _: &str) -> Option<&Script> {
        Some(&self.0)
    }
}

libfuzzer_sys::fuzz_target!(|raw: &[u8]| {
    let Some(input) = Input::new(raw) else { return };
    let mut halves = input.data.splitn(2, |byte| *byte == 0);
    let source = halves.next().unwrap_or_default();
    let mail = halves.next().unwrap_or_default();
    let limits = Limits {
        steps: 5_000_000,
        variable_size: input.small_limit().unwrap_or(4096),
        ..Limits::default()
    };
    let account = match Script::compile(source, &limits) {
        Ok(script) => Recursive(script),
        Err(error) => {
            assert!(error.line >= 1 && error.column >= 1);
            assert!(!error.cause.contains(char::is_control));
            return;
        }
    };
    let scripts = [Source {
        name: "fuzz",
        script: &account.0,
    }];
    let message = Message::new(mail, "alice@example.org", "bob@example.org");
    let evaluation = evaluate(&scripts, &message, &Environment::new(0, &account), &limits);
    let outcome = &evaluation.outcome;
    assert_eq!(evaluation.headers.len(), outcome.actions.len());
    assert!(!outcome.actions.is_empty());
    if let Some(error) = &outcome.error {
        assert!(!error.cause.contains(char::is_control));
        assert_eq!(outcome.actions.len(), 1);
        assert_eq!(outcome.actions[0].effect, Effect::Keep { flags: vec![] });
        assert!(evaluation.headers[0].is_none() && evaluation.notifications.is_empty());
    }
    for header in evaluation.headers.iter().flatten() {
        // A first line that starts with a space joins a field that is added above it.
        if !mail.starts_with(b" ") && !mail.starts_with(b"\t") {
            for name in ["Received", "Auto-Submitted", "Content-Type"] {
                let count = |block| fields(block).filter(|field| field.is(name)).count();
                assert!(count(header) >= count(mail));
            }
        }
        assert!(has_bare_lf(mail) || !has_bare_lf(header));
    }
    let address: EmailAddress = "bob@example.org".parse().expect("a valid address");
    for notification in &evaluation.notifications {
        let text = notification.compose(&address, 0, "1");
        assert!(!has_bare_lf(&text));
        assert!(
            text.split(|byte| *byte == b'\n')
                .all(|line| line.len() < 1000)
        );
        for (name, expected) in [
            ("Auto-Submitted", 1),
            ("From", 1),
            ("Subject", 1),
            ("Bcc", 0),
        ] {
            assert_eq!(
                fields(&text).filter(|field| field.is(name)).count(),
                expected
            );
        }
    }
    for action in &outcome.actions {
        let Effect::Vacation(vacation) = &action.effect else {
            continue;
        };
        let reply = vacation.compose(&Reply {
            from: &address,
            to: &address,
            original: mail,
            now: 0,
            unique: "1",
            host: address.domain(),
        });
        assert!(!has_bare_lf(&reply));
        let names = "Date Message-ID From To Subject In-Reply-To References Auto-Submitted \
            X-Auto-Response-Suppress MIME-Version";
        assert!(fields(&reply).all(|field| {
            field.name.to_ascii_lowercase().starts_with(b"content-")
                || names.split(' ').any(|name| field.is(name))
        }));
    }
});
