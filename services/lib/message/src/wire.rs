//! Strings of IMAP's wire form (RFC 3501 section 4.3).

/// Longest value that is written in quotes; longer ones are literals.
const MAX_QUOTED: usize = 1000;

/// Appends a string: quoted if it can be, else a literal. Eight-bit octets are only legal in a
/// literal; NUL is legal nowhere and becomes `?`.
pub(crate) fn string(out: &mut Vec<u8>, value: &[u8]) {
    if value.len() > MAX_QUOTED || !value.iter().all(|b| matches!(b, b'\t' | b' '..=b'~')) {
        out.extend_from_slice(format!("{{{}}}\r\n", value.len()).as_bytes());
        out.extend(value.iter().map(|&b| if b == 0 { b'?' } else { b }));
        return;
    }
    out.push(b'"');
    for &octet in value {
        if matches!(octet, b'"' | b'\\') {
            out.push(b'\\');
        }
        out.push(octet);
    }
    out.push(b'"');
}

/// Appends a string, or `NIL` for none.
pub(crate) fn nstring(out: &mut Vec<u8>, value: Option<&[u8]>) {
    match value {
        Some(value) => string(out, value),
        None => out.extend_from_slice(b"NIL"),
    }
}

/// The value that [`nstring`] has written at the start of `text`; `None` for `NIL`.
pub(crate) fn read_nstring(text: &[u8]) -> Option<Vec<u8>> {
    split_string(text).map(|(value, _)| value)
}

/// The value that [`string`] has written at the start of `text`, and the text after it.
pub(crate) fn split_string(text: &[u8]) -> Option<(Vec<u8>, &[u8])> {
    if let Some(quoted) = text.strip_prefix(b"\"") {
        let mut octets = quoted.iter();
        let mut value = Vec::new();
        loop {
            match *octets.next()? {
                b'"' => return Some((value, octets.as_slice())),
                b'\\' => value.push(*octets.next()?),
                octet => value.push(octet),
            }
        }
    }
    let literal = text.strip_prefix(b"{")?;
    let end = memchr::memchr(b'}', literal)?;
    let length: usize = std::str::from_utf8(&literal[..end]).ok()?.parse().ok()?;
    let value = literal[end..].strip_prefix(b"}\r\n")?;
    let (value, rest) = value.split_at_checked(length)?;
    Some((value.to_vec(), rest))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn strings_are_quoted_or_literal() {
        for (value, expected) in [
            (&b""[..], &b"\"\""[..]),
            (b"a \"b\" \\c", b"\"a \\\"b\\\" \\\\c\""),
            ("é".as_bytes(), "{2}\r\né".as_bytes()),
            (b"a\r\nb", b"{4}\r\na\r\nb"),
            (b"\0", b"{1}\r\n?"),
        ] {
            let mut out = Vec::new();
            string(&mut out, value);
            assert_eq!(out, expected);
            out.extend_from_slice(b" \"next\")");
            let kept = match value {
                b"\0" => &b"?"[..],
                value => value,
            };
            assert_eq!(read_nstring(&out).as_deref(), Some(kept));
        }
        let mut out = Vec::new();
        string(&mut out, &[b'a'; 1001]);
        assert!(out.starts_with(b"{1001}\r\naaa"));
        out.clear();
        nstring(&mut out, None);
        assert_eq!(out, b"NIL");
        assert_eq!(read_nstring(&out), None);
    }
}
