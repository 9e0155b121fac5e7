use super::*;

const SMALL: &str = "Received: by a\r\nX-A: 1\r\nX-A: 2\r\n folded\r\nX-A: 3\r\n\r\ntext\r\n";

/// The header of each action; empty if it is unchanged.
fn headers(sources: &[&str], mail: &str) -> Vec<String> {
    let evaluation = Fixture::default().evaluate(sources, &message(mail));
    let text = |header: &[u8]| String::from_utf8_lossy(header).into_owned();
    let headers = evaluation.headers.iter();
    headers
        .map(|it| text(it.as_deref().unwrap_or_default()))
        .collect()
}

#[test]
fn fields_are_added_and_deleted() {
    for (source, expected) in [
        (r#"deleteheader "x-a";"#, "Received: by a|"),
        (
            r#"deleteheader :index 2 "x-a";"#,
            "Received: by a|X-A: 1|X-A: 3|",
        ),
        (
            r#"deleteheader :matches "x-a" ["1", "*fold*"];"#,
            "Received: by a|X-A: 3|",
        ),
        (
            r#"deleteheader :index 1 :last "x-a" "3";"#,
            "Received: by a|X-A: 1|X-A: 2| folded|",
        ),
        (
            r#"deleteheader "x-a"; addheader "B" "1"; addheader :last "C" "2"; addheader "D" "";"#,
            "D: |B: 1|Received: by a|C: 2|",
        ),
    ] {
        let expected = format!("{expected}|").replace('|', "\r\n");
        assert_eq!(headers(&[source], SMALL), [expected], "{source}");
    }
    assert_eq!(
        headers(&[r#"deleteheader :index 1 "x-a" "3";"#], SMALL),
        [""]
    );
    assert_eq!(
        headers(&[r#"addheader :last "B" "1";"#], "A: 1"),
        ["A: 1\r\nB: 1\r\n"]
    );
}

#[test]
fn protected_fields_stay() {
    let names = "Received AUTO-submitted Return-Path Delivered-To X-Original-To Content-Type";
    for name in names.split(' ') {
        let source = format!("deleteheader \"{name}\";");
        assert_eq!(
            headers(&[&source], &format!("{name}: a\r\n\r\n")),
            [""],
            "{name}"
        );
    }
    let source = r#"addheader "Content-Type" "a/b"; addheader "Return-Path" "<>";"#;
    assert_eq!(headers(&[source], SMALL), [""]);
}

#[test]
fn an_action_has_the_header_of_its_time() {
    let source = r#"fileinto :copy "a"; addheader "B" "1"; redirect :copy "c@example.net";
        fileinto :copy "a"; addheader "C" "2";"#;
    let expected = ["", "B: 1\r\nA: 0\r\n\r\n", "C: 2\r\nB: 1\r\nA: 0\r\n\r\n"];
    assert_eq!(headers(&[source], "A: 0\r\n\r\n"), expected);
    // A script that fails loses its own edits only.
    let sources = [
        r#"addheader "B" "1"; keep;"#,
        r#"addheader "C" "2"; error "no";"#,
    ];
    assert_eq!(headers(&sources, "A: 0\r\n\r\n"), ["B: 1\r\nA: 0\r\n\r\n"]);
    assert_eq!(headers(&sources[1..], "A: 0\r\n\r\n"), [""]);
}

#[test]
fn tests_see_the_edits() {
    let size = MAIL.len() + "B: 1\r\n".len() - "X-Score: 007\r\n".len();
    let source = format!(
        r#"addheader "B" "1"; deleteheader "X-Score";
        if allof (header "B" "1", not exists "X-Score", size :over {}, size :under {}) {{ discard; }}"#,
        size - 1,
        size + 1
    );
    assert_eq!(effects(&source), "discard");
}

#[test]
fn any_value_makes_one_valid_field() {
    let (words, word) = ("a word ".repeat(400) + "end", "x".repeat(3000));
    for (value, expected) in [
        ("a\nBcc: b\n\ntext", "a Bcc: b  text"),
        ("a${hex:00 0d}b", "a  b"),
        ("Grüße  für dich, Zoë", "Grüße  für dich, Zoë"),
        ("=?utf-8?q?caf=C3=A9?=", "café"),
        (&words, &words),
        (&word, &word),
    ] {
        let header = headers(&[&format!("addheader \"A\" \"{value}\";")], "\r\n").remove(0);
        assert!(
            header.is_ascii() && header.lines().all(|line| line.len() <= 78),
            "{header}"
        );
        let fields: Vec<_> = postino_message::fields(header.as_bytes()).collect();
        assert_eq!((fields.len(), fields[0].decoded().as_str()), (1, expected));
    }
    let header = headers(&[r#"addheader "To" "Zoë <z@example.net>";"#], "\r\n");
    assert_eq!(header, ["To: =?utf-8?B?Wm/Dqw==?= <z@example.net>\r\n\r\n"]);
}

#[test]
fn bad_names_and_large_headers_are_errors() {
    assert_eq!(
        refusal(r#"addheader "a:" "";"#),
        r#""a:" is not a valid header name"#
    );
    assert_eq!(refusal(r#"deleteheader :last "a";"#), ":last needs :index");
    assert_eq!(
        effects(r#"set "n" "a b"; addheader "${n}" "";"#),
        r#"keep; error: "a b" is not a valid header name"#
    );
    let source = format!("addheader \"A\" \"{}\";", "word ".repeat(60_000));
    assert!(effects(&source).ends_with("bytes cannot be edited"));
}
