//! Hexadecimal escapes, as in quoted-printable, xtext and URLs.

use data_encoding::HEXLOWER_PERMISSIVE;

/// The byte that the first two characters of `text` encode, in either case; `None` unless both are
/// hexadecimal digits.
pub fn hex_escape(text: &[u8]) -> Option<u8> {
    let mut byte = [0];
    HEXLOWER_PERMISSIVE
        .decode_mut(text.get(..2)?, &mut byte)
        .ok()?;
    Some(byte[0])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_escape_is_two_digits_in_either_case() {
        for (text, expected) in [
            ("00", Some(0)),
            ("e9", Some(0xe9)),
            ("Fa1", Some(0xfa)),
            ("", None),
            ("a", None),
            ("+a", None),
            ("a ", None),
            ("g0", None),
            ("é", None),
        ] {
            assert_eq!(hex_escape(text.as_bytes()), expected, "{text}");
        }
    }
}
