//! Text, markup, and malformed or oversized messages.

use fastrand::Rng;

use super::{MESSAGE, features, tokens};
use crate::features::{MAX_TOKENS, SLOTS};
use crate::{Features, PREFIX_BYTES};

fn text(subtype: &str, body: &str) -> String {
    format!("Content-Type: text/{subtype}; charset=utf-8\r\n\r\n{body}")
}

#[test]
fn text_is_split_in_each_script() {
    for (body, expected) in [
        ("Win $250 on Friday!!", "win|$000|on|friday!!"),
        ("See you in March", "see|you|in"),
        ("«СКИДКА» на Größe", "скидка|на|größe"),
        ("عرض، خاص", "عرض|خاص"),
        ("免费。", "免|费|免 费"),
        ("ขาย", "ข|า|ข า|ย|า ย"),
        (&"x".repeat(41), "(long word)"),
    ] {
        assert_eq!(tokens(text("plain", body), "body").join("|"), expected);
    }
}

#[test]
fn case_digits_and_invisible_characters_do_not_disguise_a_word() {
    let disguised = text("plain", "PI\u{200b}L\u{ad}LS СКИДКА 17");
    assert_eq!(
        features(disguised),
        features(text("plain", "pills скидка 99"))
    );
}

#[test]
fn charsets_and_transfer_encodings_are_decoded() {
    for (charset, encoding, body) in [
        ("utf-8", "base64", "0LTQsA=="),
        ("koi8-r", "quoted-printable", "=C4=\r\n=C1"),
    ] {
        let message = format!(
            "Subject: =?windows-1251?Q?=E4=E0?=\r\nContent-Type: text/plain; charset={charset}\r\n\
             Content-Transfer-Encoding: {encoding}\r\n\r\n{body}\r\n"
        );
        assert_eq!(tokens(&message, "subject"), ["да"]);
        assert_eq!(tokens(&message, "body"), ["да"]);
    }
}

#[test]
fn html_gives_its_visible_text() {
    for (html, expected) in [
        ("p<b>il</b><!-- x -->&#108;&#x73;<br>now", "pills|now"),
        ("<style>p { x }</style>a<script>y</script>b", "a|b"),
        ("caf&eacute;&nbsp;a < b", "cafe|a|b"),
        ("cheap & pills; now", "cheap|pills|now"),
        ("a<p unclosed", "a"),
    ] {
        assert_eq!(tokens(text("html", html), "body").join("|"), expected);
    }
}

#[test]
fn html_is_parsed_as_a_mail_client_parses_it() {
    for (html, expected) in [
        ("<p title='>hidden'>shown", "shown"),
        ("<script>'</p>' hidden</script>shown", "shown"),
        ("<style-x>shown</style-x>", "shown"),
        ("pi&#108&#00000000108;s", "pills"),
        ("a&nbspb&rightarrow;c", "a|b|c"),
        ("&#138;koda", "škoda"),
        ("AT&T &bogus;", "at|t|bogus"),
    ] {
        assert_eq!(tokens(text("html", html), "body").join("|"), expected);
    }
    let hidden_link = text("html", "<a title='>' href=http://shop.test>");
    assert_eq!(tokens(hidden_link, "link"), ["test", "shop.test"]);
}

/// Stored models were trained on these tokens.
#[test]
fn html_gives_the_tokens_of_earlier_releases() {
    let message = text(
        "html",
        "<!DOCTYPE html><TITLE>News</TITLE><!-- http://comment.test --><o:p>a<sup>b</sup>\
         <FONT size=2>c</font>d &Uuml;ber&euro;vi&shy;a <http://bare.test> <img src='http://cut.test",
    );
    assert_eq!(tokens(&message, "body").join("|"), "news|a|b|cd|uber|via");
    assert_eq!(
        tokens(&message, "html").join("|"),
        "|title|o|sup|font|http|img"
    );
    assert_eq!(
        tokens(&message, "link").join("|"),
        "test|bare.test|test|cut.test"
    );
}

#[test]
fn links_give_hosts_and_attachments_give_extensions() {
    assert_eq!(
        tokens(MESSAGE, "link"),
        ["test", "shop.test", "www.shop.test"]
    );
    let numeric = text("plain", "http://192.0.2.9:81/");
    assert_eq!(
        tokens(numeric, "link"),
        ["(port)", "(ip address)", "192.0.2.9"]
    );
    assert_eq!(tokens(MESSAGE, "attachment"), [".zip"]);
    assert!(!tokens(MESSAGE, "body").contains(&"binary".to_owned()));
}

#[test]
fn names_of_tokens_have_no_control_characters() {
    let message = MESSAGE.replace(".zip", ".\u{1b}[2J\u{202e}x");
    assert_eq!(tokens(message, "attachment"), [".?[2j?x"]);
}

#[test]
fn only_the_prefix_is_read() {
    let padded = format!("X-Padding: {}\r\n{MESSAGE}", "x".repeat(PREFIX_BYTES));
    assert!(features(padded).is_empty());
}

#[test]
fn features_have_a_bounded_size() {
    let mut random = Rng::with_seed(1);
    let mut message = "Content-Type: multipart/mixed; boundary=b\r\n".to_owned();
    for _ in 0..10 {
        let body: String = (0..600).map(|_| random.char('一'..'龥')).collect();
        message += &format!("\r\n--b\r\n{}", text("plain", &body));
    }
    let features = features(message);
    assert!((2_000..=MAX_TOKENS).contains(&features.content().len()));
    assert!(features.encode().len() <= 8 << 10);
}

#[test]
fn malformed_messages_give_valid_features() {
    let pieces: Vec<_> = "<|<!--|&|&#x|;|://|=?|\r|\n|\n\n|\n\tid |(|[|*|\"|\\|é|免|--=_b\n"
        .split('|')
        .collect();
    let mut random = Rng::with_seed(2);
    for round in 0..2_000 {
        let mut message = format!("Authentication-Results: a; spf=pass\r\n{MESSAGE}").into_bytes();
        for _ in 0..random.usize(..12) {
            let at = random.usize(..message.len());
            match random.u8(..8) {
                0 => message.truncate(at + 1),
                1 | 2 => message[at] = random.u8(..),
                _ => drop(message.splice(at..at, pieces[random.usize(..pieces.len())].bytes())),
            }
        }
        let found = features(&message);
        assert_eq!(
            Features::decode(&found.encode()),
            Ok(found),
            "round {round}"
        );
    }
}

#[test]
fn slots_are_sorted_and_unique() {
    let mut random = Rng::with_seed(3);
    for count in [0, 1, 100, MAX_TOKENS / 2] {
        let mut slots: Vec<_> = (0..count).map(|_| random.u32(..SLOTS as u32)).collect();
        let features = Features::of_slots(slots.repeat(2));
        slots.sort_unstable();
        slots.dedup();
        assert_eq!([features.checks(), features.content()].concat(), slots);
    }
}
