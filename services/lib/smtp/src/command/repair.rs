//! Lenient parsing: a malformed command is rewritten, and the strict parser reads the result.

use super::{ClientName, Command, CommandError, loose_path};

/// Parses a line without its line end. An address without a domain gets `hostname`.
pub(crate) fn parse_leniently(line: &[u8], hostname: &str) -> Result<Command, CommandError> {
    let line = line.trim_ascii();
    let end = line.iter().position(u8::is_ascii_whitespace);
    let (verb, argument) = line.split_at(end.unwrap_or(line.len()));
    let (verb, argument) = (verb.to_ascii_uppercase(), argument.trim_ascii_start());
    let repaired = |start: &str, keyword: &str, error: CommandError| {
        if error == CommandError::Octets {
            return Err(error);
        }
        match envelope_argument(argument, keyword, hostname) {
            Some(path) => Command::parse(format!("{start} {keyword}{path}").as_bytes()),
            None => Err(error),
        }
    };
    match (verb.as_slice(), Command::parse(line)) {
        (b"HELO", _) => safe_name(argument).map(Command::Helo),
        (b"EHLO", _) => safe_name(argument).map(Command::Ehlo),
        (b"LHLO", _) => safe_name(argument).map(Command::Lhlo),
        (b"QUIT", _) => Ok(Command::Quit),
        (b"MAIL", Err(error)) => repaired("MAIL", "FROM:", error),
        (b"RCPT", Err(error)) => repaired("RCPT", "TO:", error),
        (_, parsed) => parsed,
    }
}

/// Replaces each byte that has a meaning in a `Received` field (RFC 5321 section 4.4), or no place
/// there, with `?`.
fn safe_name(name: &[u8]) -> Result<ClientName, CommandError> {
    let safe = |byte: &u8| match byte.is_ascii_graphic() && !b"()<>\\\";@".contains(byte) {
        true => char::from(*byte),
        false => '?',
    };
    ClientName::new(&name.iter().take(255).map(safe).collect::<String>())
}

/// The path and the parameters that follow `keyword`, in their standard form.
fn envelope_argument(argument: &[u8], keyword: &str, hostname: &str) -> Option<String> {
    let (start, rest) = std::str::from_utf8(argument)
        .ok()?
        .split_at_checked(keyword.len())?;
    if !start.eq_ignore_ascii_case(keyword) {
        return None;
    }
    let (address, parameters) = loose_path::split(rest, hostname)?;
    let mut repaired = format!("<{address}>");
    for parameter in parameters.split_ascii_whitespace() {
        if !parameter.eq_ignore_ascii_case("AUTH=") {
            repaired.push(' ');
            repaired.push_str(parameter);
        }
    }
    Some(repaired)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lenient(line: &[u8]) -> Result<Command, CommandError> {
        parse_leniently(line, "mx.test")
    }

    #[test]
    fn hello_names_are_made_safe() {
        for (line, meant) in [
            (&b"EHLO Office Printer 2"[..], "EHLO Office?Printer?2"),
            (b" helo\ta(b)\"c\\<d>; ", "HELO a?b??c??d??"),
            (b"EHLO B\xfcro\0\rX: y", "EHLO B?ro??X:?y"),
            (b"EHLO [IPv6:2001:db8::1]", "EHLO [IPv6:2001:db8::1]"),
        ] {
            assert_eq!(lenient(line), Command::parse(meant.as_bytes()), "{meant}");
        }
        let hello = |length| format!("EHLO {}", "a".repeat(length)).into_bytes();
        assert_eq!(lenient(&hello(300)), Command::parse(&hello(255)));
        assert_eq!(lenient(b"EHLO "), Err(CommandError::Argument));
    }

    #[test]
    fn addresses_with_a_clear_meaning_are_repaired() {
        for (given, meant) in [
            ("<root>", "<root@mx.test>"),
            (" root SIZE=1", "<root@mx.test> SIZE=1"),
            ("<<a@b.test>>", "<a@b.test>"),
            ("<<>>", "<>"),
            ("<\"\">", "<>"),
            ("<Al B <a@b.test>> SIZE=1", "<a@b.test> SIZE=1"),
            ("<\"B, <Al>\" <a@b.test>>", "<a@b.test>"),
            ("Al<a@b.test>", "<a@b.test>"),
            ("<a@b.test (Al (x) >)>", "<a@b.test>"),
            ("<a @ b.test>", "<a@b.test>"),
            ("<.a..b.@b.test>", "<\".a..b.\"@b.test>"),
            ("<a@b@c.test>", "<\"a@b\"@c.test>"),
            ("<a\\ b@b.test>", "<\"a b\"@b.test>"),
            ("<\"a\\\"\".b@b.test>", "<\"a\\\".b\"@b.test>"),
            ("\"a b\"@b.test", "<\"a b\"@b.test>"),
            ("<\"a@b.test\">", "<a@b.test>"),
            ("a@b.test>", "<a@b.test>"),
            ("<a@b.test;>,", "<a@b.test>"),
            ("@x.test:a@b.test", "<a@b.test>"),
            ("<a@b.test> AUTH=", "<a@b.test>"),
        ] {
            let expected = Command::parse(format!("MAIL FROM:{meant}").as_bytes());
            assert!(expected.is_ok(), "{meant}");
            let line = format!("MAIL FROM:{given}");
            assert_eq!(lenient(line.as_bytes()), expected, "{given}");
        }
        assert_eq!(
            lenient(b"rcpt to:<Bob <bob@b.test>>"),
            Command::parse(b"RCPT TO:<bob@b.test>")
        );
    }

    #[test]
    fn addresses_without_a_clear_meaning_are_refused() {
        for given in [
            "",
            "<a b@b.test>",
            "<a@b.test",
            "<a@b.test>x",
            "<a@b.test><c@d.test>",
            "<a@b.test,c@d.test>",
            "<a@b.test, <c@d.test>>",
            "<a@>",
            "<@b.test>",
            "<a@b..test>",
            "<a@\"b.test> SIZE=1 AUTH=\">",
            "<\"a@b.test>",
            "<a\0@b.test>",
            "<a\r@b.test>",
            "<root> FOO",
        ] {
            for start in ["MAIL FROM:", "RCPT TO:"] {
                let line = format!("{start}{given}");
                assert!(lenient(line.as_bytes()).is_err(), "{line}");
            }
        }
        assert_eq!(lenient(b"RCPT TO:<<>>"), Err(CommandError::ForwardPath));
    }
}
