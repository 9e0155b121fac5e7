use proptest::prelude::*;

use super::*;

const PRESET_SIZE: u16 = 207;

#[test]
fn rtf_is_decompressed() {
    // Six bytes of the dictionary, two literals, a reference that overlaps itself, a literal, the end.
    let data = b"\0\0\0\0\0\0\0\0LZFu\0\0\0\0\x29\x00\x04 a\x0d\x61}\x0d\xb0";
    assert_eq!(decompress(data).unwrap(), b"{\\rtf1 aaaa}");
    assert_eq!(decompress(&data[..data.len() - 1]), None);
}

#[test]
fn text_follows_fonts_and_unicode_escapes() {
    let fonts =
        r"{\fonttbl{\f0\fcharset0 Arial;}{\f1\fcharset204 Arial;}{\f2\fcharset128 Gothic;}}";
    for (rtf, text) in [
        (r"caf\'e9 {\f1 \'e4\'e0} \'e9", "café да é"),
        (r"\f2 \'95\\\'8e\'a6\plain \'e9", "表示é"),
        (r"\u8364?{\uc2\u26085\'93\'fa}\u-10179?\u-8704?!", "€日😀!"),
        (r"a\par b\tab\{c\}\~\emdash", "a\r\nb\t{c}\u{a0}—"),
        (r"{\*\unknown x{y}}{\info{\title t}}a\bin2 }}b", "ab"),
        (
            r#"{\field{\*\fldinst{HYPERLINK "https://a.test/"}}{\fldrslt{here}}}."#,
            "here <https://a.test/>.",
        ),
    ] {
        let body = read(format!(r"{{\rtf1\ansi\ansicpg1252\deff0{fonts}{rtf}}}after").as_bytes());
        assert_eq!((body.format, body.text.as_str()), (Format::Rtf, text));
    }
    assert!(read(br"{\rtf1{\*\shppict{\pict 00}}}").has_pictures);
}

#[test]
fn html_and_text_are_unwrapped() {
    let body = read(
        br#"{\rtf1\ansicpg1251\fromhtml1{\pntext *\tab}{\*\htmltag64 <p title="\'e4">}\htmlrtf{\b\htmlrtf0 a
{\*\htmltag84 &amp;}\htmlrtf &\htmlrtf0 b\htmlrtf\par}\htmlrtf0{\*\mhtmltag <x>}{\*\htmltag72 </p>}}"#,
    );
    assert_eq!(body.format, Format::Html);
    assert_eq!(body.text, r#"<p title="д">a&amp;b</p>"#);
    let body = read(br"{\rtf1\fromtext a\par b}");
    assert_eq!((body.format, body.text.as_str()), (Format::Text, "a\r\nb"));
}

#[test]
fn only_visible_formatting_counts() {
    for (rtf, is_formatted) in [
        (
            r"{\stylesheet{\b Title;}}\cf0 a{\b  }\ul\ulnone b\i\i0 c\b\plain d",
            false,
        ),
        (r"\fromhtml1{\b a}", false),
        (r"a{\b b}", true),
        (r"\cf2\u8364?", true),
        (r"\trowd a\cell\row", true),
    ] {
        let body = read(format!(r"{{\rtf1{rtf}}}").as_bytes());
        assert_eq!(body.is_formatted, is_formatted, "{rtf}");
    }
}

#[test]
fn deep_groups_keep_their_text() {
    let document = format!("{{{}a{}b}}", "{".repeat(100_000), "}".repeat(100_000));
    assert_eq!(read(document.as_bytes()).text, "ab");
}

proptest! {
    #![proptest_config(ProptestConfig {
        rng_seed: proptest::test_runner::RngSeed::Fixed(57),
        ..ProptestConfig::default()
    })]

    #[test]
    fn a_mutated_body_is_read_or_refused(edits in prop::collection::vec(any::<(usize, u8)>(), 1..6)) {
        let document = br#"{\rtf1\fromhtml1\ansicpg932{\fonttbl{\f1\fcharset204 A;}}{\*\htmltag <p>}\f1\'e4
            \uc2\u-10179ab\bin1 }{\field{\*\fldinst HYPERLINK "a:b"}{\b c}}\htmlrtf\par}"#;
        let mut data = b"\0\0\0\0\0\0\0\0LZFu\0\0\0\0".to_vec();
        let mut end = PRESET_SIZE;
        for literals in document.as_chunks::<8>().0 {
            data.extend([&[0][..], literals].concat());
            end += 8;
        }
        data.extend([&[1][..], &(end << 4).to_be_bytes()].concat());
        prop_assert!(decompress(&data).is_some());
        for (at, byte) in edits {
            let at = 16 + at % (data.len() - 16);
            data[at] = byte;
        }
        if let Some(document) = decompress(&data) {
            prop_assert!(document.len() <= 9 * data.len());
            prop_assert!(read(&document).text.len() <= 4 * document.len());
        }
    }

    #[test]
    fn text_grows_no_faster_than_the_document(
        document in r"([{}a\\*' -]|\\(u|uc|bin|f|field|fldinst|fromhtml|htmltag|htmlrtf)-?[0-9]{0,11}){0,40}"
    ) {
        prop_assert!(read(document.as_bytes()).text.len() <= 3 * document.len());
    }
}
