use super::*;

#[test]
fn actions_and_the_implicit_keep() {
    for (source, expected) in [
        ("", "keep"),
        (
            r#"set "f" "a b"; setflag "f" "${f}"; keep :flags "${f}";"#,
            "keep flags a b",
        ),
        ("discard; keep; keep;", "keep"),
        ("discard; stop; keep;", "discard"),
        (r#"fileinto "inbox"; discard;"#, r#"fileinto "INBOX""#),
        (r#"fileinto :copy "a";"#, r#"fileinto "a"; keep"#),
        (r#"fileinto :copy "a"; fileinto "a";"#, r#"fileinto "a""#),
        (
            r#"redirect "X <x@example.net>"; redirect "x@EXAMPLE.net";"#,
            "redirect x@example.net",
        ),
        (
            r#"addflag "\\seen a"; addflag ["A", "\\Recent", "é"];"#,
            r"keep flags \Seen a",
        ),
        (
            r#"setflag "a b"; keep; removeflag "A"; keep;"#,
            "keep flags b",
        ),
        (
            r#"addflag "v" "a b"; if hasflag "v" "x B" { keep :flags "${v}"; }"#,
            "keep flags a b",
        ),
        (
            "ereject text: # why\n..a\n.b\n.\n;",
            r#"reject ".a\r\n.b\r\n""#,
        ),
        (r#"vacation "x"; discard;"#, "vacation; discard"),
        (
            r#"set :upperfirst :lower "A" "éB*"; set :length :quotewildcard "n" "${a}";
               fileinto "${a}${n}${unset}${}${a b}$${N}";"#,
            r#"fileinto "éb*4${}${a b}$4""#,
        ),
    ] {
        assert_eq!(effects(source), expected, "{source}");
    }
}

#[test]
fn a_runtime_error_only_keeps_the_message() {
    let redirects: String = (0..5)
        .map(|n| format!("redirect \"{n}@example.net\";"))
        .collect();
    let copies: String = (0..33).map(|n| format!("fileinto \"{n}\";")).collect();
    for (source, cause) in [
        (redirects.as_str(), "more than 4 redirects"),
        (&copies, "more than 32 actions"),
        (
            r#"addflag "a"; fileinto "a"; fileinto "${x}";"#,
            "\"\" is not a valid mailbox name",
        ),
        (
            r#"set "a" "x@example.net${hex:0a}Bcc: y"; redirect "${a}";"#,
            "not a valid email",
        ),
        (
            r#"set "a" "("; if string :regex "" "${a}" {}"#,
            "invalid regular expression",
        ),
        (r#"keep; reject "no";"#, "reject cannot be combined"),
        (r#"reject "no"; vacation "x";"#, "reject cannot be combined"),
        (r#"vacation "x"; vacation "x";"#, "vacation ran twice"),
    ] {
        let effects = effects(source);
        assert!(
            effects.starts_with("keep; error: ") && effects.contains(cause),
            "{effects}"
        );
    }
}

#[test]
fn long_values_are_truncated_between_characters() {
    let source =
        r#"set "a" "${a}${a}€";"#.repeat(40) + r#"set :length "a" "${a}"; fileinto "${a}";"#;
    assert_eq!(effects(&source), r#"fileinto "5461""#);
}

#[test]
fn a_script_passes_the_message_on_by_keeping_it() {
    let sequences: [(&[&str], &str); 5] = [
        (&[r#"fileinto "a";"#, "keep;"], r#"fileinto "a""#),
        (
            &[r#"fileinto :copy "a"; stop;"#, r#"fileinto "b";"#],
            r#"fileinto "a"; fileinto "b""#,
        ),
        (&["keep;", "discard;", "keep;"], "discard"),
        (
            &[r#"addflag "a";"#, "", r#"addflag "b";"#],
            "keep flags a b",
        ),
        (
            &[
                r#"fileinto :copy "a";"#,
                r#"fileinto "b"; include :global "x";"#,
                "discard;",
            ],
            r#"fileinto "a"; keep; error: the global script "x" does not exist"#,
        ),
    ];
    for (sources, expected) in sequences {
        assert_eq!(Fixture::default().effects(sources), expected);
    }
}

#[test]
fn includes() {
    let scripts = [
        (
            "count",
            r#"global "n"; set "n" "${n}i"; set "own" "x"; return; discard;"#,
        ),
        ("stop", "stop;"),
        ("loop", r#"include "loop";"#),
    ];
    let fixture = Fixture {
        scripts: scripts.map(|(name, source)| (name, compile(source))).into(),
        ..Fixture::default()
    };
    for (source, expected) in [
        (
            r#"include "count"; include "count"; include :once "count"; fileinto "${global.n}${n}${own}";"#,
            r#"fileinto "ii""#,
        ),
        (
            r#"include :optional "gone"; include "stop"; discard;"#,
            "keep",
        ),
        (
            r#"include "loop";"#,
            r#"keep; error: the script "loop" includes itself"#,
        ),
        (
            &r#"include "count";"#.repeat(256),
            "keep; error: more than 255 includes",
        ),
    ] {
        assert_eq!(fixture.effects(&[source]), expected);
    }
    let error = fixture.run(&[r#"include "loop";"#], &message(MAIL)).error;
    assert_eq!(error.unwrap().origin.script, "loop");
}

#[test]
fn actions_name_their_rule() {
    let source = "\n# rule:[No]\nif false {}\n# rule:[Lists [dev]]\nelsif true\n{\n\tfileinto \"a\";\n}\nkeep;";
    let outcome = Fixture::default().run(&[source], &message(MAIL));
    let origins = outcome
        .actions
        .into_iter()
        .map(|a| a.origin.unwrap().to_string());
    let expected = [
        r#"script "first" line 7 rule "Lists [dev]""#,
        r#"script "first" line 9"#,
    ];
    assert_eq!(origins.collect::<Vec<_>>(), expected);
}

#[test]
fn needs_are_known_before_a_run() {
    assert_eq!(
        compile(r#"if header "a" "b" { keep; }"#).needs(),
        &Needs::default()
    );
    let script = compile(
        r#"if anyof (body "", duplicate, mailboxexists "a") { vacation ""; include "a"; include "a"; }"#,
    );
    let expected = Needs {
        body: true,
        mailboxes: true,
        duplicates: true,
        vacation: true,
        includes: vec![Include {
            location: Location::Personal,
            name: "a".to_owned(),
        }],
    };
    assert_eq!(script.needs(), &expected);
}

#[test]
fn mailbox_names_from_before_a_migration_are_translated() {
    for (arguments, mailbox) in [
        (r#""INBOX.Lists.rust""#, "Lists/rust"),
        (r#""inbox/Lists/rust""#, "Lists/rust"),
        (r#":create "Lists.rust""#, "Lists/rust"),
        (r#""v1.0""#, "v1.0"),
        (r#""INBOX.New""#, "INBOX.New"),
        (r#":create "INBOX.New.2020""#, "New/2020"),
        (r#":create "example.org""#, "example.org"),
        (r#":create "INBOX/New""#, "INBOX/New"),
        (r#":create "Tag/${unset}""#, "Tag"),
    ] {
        let source = format!("fileinto {arguments};");
        assert_eq!(effects(&source), format!("fileinto {mailbox:?}"));
    }
    let source = r#"if mailboxexists ["INBOX.Lists.rust", "Spam/"] { discard; }"#;
    assert_eq!(effects(source), "discard");
}

#[test]
fn a_reject_follows_the_copies_of_an_earlier_script() {
    let before = r#"redirect :copy "log@example.org"; fileinto :copy "Spam";"#;
    assert_eq!(
        Fixture::default().effects(&[before, r#"reject "no";"#]),
        r#"redirect log@example.org; fileinto "Spam"; reject "no""#
    );
}
