use super::*;

/// The value of the variable `a` after the script.
fn collected(source: &str, mail: &str) -> String {
    let source = format!("{source} fileinto \"=${{a}}\";");
    let outcome = Fixture::default().run(&[&source], &message(mail));
    match &outcome.actions[0].effect {
        Effect::FileInto(store) => store.mailbox[1..].to_owned(),
        _ => summary(&outcome),
    }
}

#[test]
fn loops_visit_parts_depth_first() {
    let subtype =
        r#"if header :mime :subtype :matches "Content-Type" "*" { set "a" "${a}${0} "; }"#;
    for (source, expected) in [
        (format!("foreverypart {{ {subtype} }}"), "mixed html x-data rfc822 "),
        (
            r#"foreverypart { set "a" "${a}("; foreverypart { set "a" "${a}x"; } set "a" "${a})"; }"#.into(),
            "(xxxx)()()(x)()",
        ),
        (format!("foreverypart {{ foreverypart {{ break; }} {subtype} }}"), "mixed html x-data rfc822 "),
        (
            format!(r#"foreverypart :name "o" {{ foreverypart {{ {subtype} break :name "o"; }} }} {subtype}"#),
            "html mixed ",
        ),
        (r#"foreverypart { extracttext :upper :first 4 "t"; set "a" "${a}${t}|"; }"#.into(), "|CAFé|SECR||NEST|"),
    ] {
        assert_eq!(collected(&source, MAIL).replace("| ", "|"), expected, "{source}");
    }
    assert_eq!(
        collected(r#"foreverypart { set "a" "${a}x"; }"#, "A: 1"),
        "x"
    );
}

#[test]
fn tests_read_the_headers_of_parts() {
    for (test, expected) in [
        (r#"header :mime :type "Content-Type" "multipart""#, true),
        (
            r#"header :mime :contenttype "Content-Type" "text/html""#,
            false,
        ),
        (
            r#"header :mime :anychild :contenttype "Content-Type" "text/html""#,
            true,
        ),
        (r#"header :mime :anychild "Subject" "inner""#, true),
        (
            r#"header :mime :anychild :param ["x", "CHARSET"] "Content-Type" "iso-8859-1""#,
            true,
        ),
        (
            r#"header :mime :anychild :count "eq" "Content-Type" "4""#,
            true,
        ),
        (r#"header :mime :type "Subject" """#, true),
        (
            r#"address :mime :anychild :domain "From" "example.net""#,
            true,
        ),
        (
            r#"exists :mime :anychild "Content-Transfer-Encoding""#,
            true,
        ),
        (
            r#"exists :mime :anychild ["Content-Transfer-Encoding", "Subject"]"#,
            false,
        ),
    ] {
        assert_eq!(is_true(test), expected, "{test}");
    }
}

#[test]
fn file_names_are_decoded() {
    let source = r#"if header :mime :param "filename" :matches "Content-Disposition" "*" { set "a" "${0}"; }"#;
    for parameter in [
        "filename=\"café.exe\"",
        "FILENAME*=iso-8859-1''caf%E9%2Eexe",
        "filename*0*=utf-8''caf%C3%A9;\r\n filename*1=.exe",
        "filename=\"=?utf-8?q?caf=C3=A9?=.exe\"",
    ] {
        let mail = format!("Content-Disposition: attachment (a comment); {parameter}\r\n\r\n");
        assert_eq!(collected(source, &mail), "café.exe");
    }
}

#[test]
fn nested_loops_end_at_the_limit_on_steps() {
    let level = |n| format!("Content-Type: multipart/mixed; boundary=b{n}x\r\n\r\n--b{n}x\r\n");
    let mail = (0..30).map(level).collect::<String>() + &"\r\ntext\r\n--b29x\r\n".repeat(900);
    let count =
        r#"foreverypart { if header :mime :type "Content-Type" "multipart" { set "a" "${a}x"; } }"#;
    assert_eq!(collected(count, &mail).len(), 30);
    let nested = "foreverypart { foreverypart { foreverypart { foreverypart {} } } }";
    assert_eq!(
        collected(nested, &mail),
        "keep; error: the script exceeds the limit on steps"
    );
}

#[test]
fn loops_ask_for_the_body() {
    let header = Message {
        whole: None,
        ..message(MAIL)
    };
    for (source, expected) in [
        ("foreverypart {}", true),
        (r#"if exists :mime :anychild "a" {}"#, true),
        (r#"if exists :mime "a" {}"#, false),
    ] {
        assert_eq!(
            Fixture::default().run(&[source], &header).needs_body,
            expected
        );
        assert_eq!(compile(source).needs().body, expected);
    }
}

#[test]
fn misplaced_commands_are_refused() {
    for (source, cause) in [
        ("break;", "break must be inside a foreverypart"),
        (
            r#"foreverypart { break :name "a"; }"#,
            r#"foreverypart named "a""#,
        ),
        (r#"extracttext "a";"#, "extracttext must be inside"),
        (r#"if header :anychild "a" "b" {}"#, "need :mime"),
        (
            &("foreverypart {".repeat(5) + "}}}}}"),
            "more than 4 levels",
        ),
    ] {
        assert!(refusal(source).contains(cause), "{source}");
    }
}
