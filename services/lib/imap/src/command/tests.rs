//! Known answers and properties, for all commands.

use postino_types::{Flag, FlagSet, ModSeq, Secret, SpecialUse};
use proptest::prelude::*;

use super::*;
use crate::cursor::{Cursor, Parsed, SyntaxError};
use crate::date::Date;
use crate::limits::Limits;
use crate::request::{
    Fetch, Item, Key, List, MessageSet, Order, Request, Search, Status, StatusAttribute, Store,
    Subscriptions,
};
use crate::sequence::SequenceSet;
use crate::sequence::tests::any_set;

fn parse(text: &[u8]) -> Parsed<Request> {
    let limits = Limits::default();
    let mut cursor = Cursor::new(text, &limits);
    let command = Request::parse(&mut cursor)?;
    cursor.end()?;
    Ok(command)
}

fn set(text: &str) -> SequenceSet {
    let limits = Limits::default();
    SequenceSet::parse(&mut Cursor::new(text.as_bytes(), &limits)).expect("a valid set")
}

fn mailbox(text: &str) -> Mailbox {
    Mailbox::new(text)
}

fn section(part: &[u32], text: Option<SectionText>, peek: Peek) -> FetchItem {
    let part = part.iter().map(|n| (*n).try_into().expect("not zero"));
    FetchItem::BodySection {
        section: Section {
            part: part.collect(),
            text,
        },
        peek,
        partial: None,
    }
}

/// Pairs of what is written and what it means.
fn known_commands() -> Vec<(&'static str, Request)> {
    let flags =
        |names: &[&str]| -> FlagSet { names.iter().map(|n| n.parse().expect("a flag")).collect() };
    let date = Date::new(1994, 2, 1).expect("a day");
    vec![
        ("CAPABILITY", Request::Capability),
        ("STARTTLS", Request::StartTls),
        (
            "AUTHENTICATE PLAIN AGEAYg==",
            Request::Authenticate {
                mechanism: "PLAIN".into(),
                initial: Some(Secret::new("AGEAYg==")),
            },
        ),
        (
            "LOGIN alice@example.org \"pass \\\"word\"",
            Request::Login(Login {
                user: "alice@example.org".into(),
                password: Secret::new("pass \"word"),
            }),
        ),
        (
            "ID (\"name\" \"Mutt\" \"os\" NIL)",
            Request::Id(Identification(vec![
                ("name".into(), Some("Mutt".into())),
                ("os".into(), None),
            ])),
        ),
        ("ID NIL", Request::Id(Identification::default())),
        (
            "ENABLE CONDSTORE X-A",
            Request::Enable(vec!["CONDSTORE".into(), "X-A".into()]),
        ),
        (
            "SELECT Entw&APw-rfe",
            Request::Select(mailbox("Entwürfe").into()),
        ),
        (
            "CREATE a/b (USE (\\Sent))",
            Request::Create(mailbox("a/b"), SpecialUse::Sent.into()),
        ),
        (
            "RENAME \"a b\" c",
            Request::Rename {
                from: mailbox("a b"),
                to: mailbox("c"),
            },
        ),
        (
            "LIST \"\" \"%/*\"",
            Request::List(List {
                kind: ListKind::List,
                selection: ListSelection::All,
                reference: "".into(),
                patterns: vec!["%/*".into()],
                extended: false,
                subscriptions: Subscriptions::Ignored,
                status: Vec::new(),
            }),
        ),
        (
            "LIST (SPECIAL-USE) \"\" \"*\"",
            Request::List(List {
                kind: ListKind::List,
                selection: ListSelection::SpecialUse,
                reference: "".into(),
                patterns: vec!["*".into()],
                extended: true,
                subscriptions: Subscriptions::Ignored,
                status: Vec::new(),
            }),
        ),
        (
            "STATUS INBOX (MESSAGES UIDNEXT)",
            Request::Status(Status {
                mailbox: mailbox("INBOX"),
                items: [StatusItem::Messages, StatusItem::UidNext]
                    .map(StatusAttribute::Base)
                    .into(),
            }),
        ),
        (
            "UID EXPUNGE 1:3,*",
            Request::Expunge(Some(MessageSet::Listed(set("1:3,*")))),
        ),
        (
            "STORE 2:4 +FLAGS.SILENT (\\Seen $work)",
            Request::Store(
                Numbering::Sequence,
                Store {
                    set: MessageSet::Listed(set("2:4")),
                    unchanged_since: None,
                    operation: FlagOperation::Add,
                    reporting: Reporting::Silent,
                    flags: flags(&["\\Seen", "$work"]),
                },
            ),
        ),
        (
            "UID MOVE 4 Trash",
            Request::Move(
                Numbering::Uid,
                MessageSet::Listed(set("4")),
                mailbox("Trash"),
            ),
        ),
        (
            "UID FETCH 1:* (FLAGS BODY.PEEK[HEADER.FIELDS (Date \"X Y\")] BODY[1.2.MIME] BODY[])",
            Request::Fetch(
                Numbering::Uid,
                Fetch {
                    set: MessageSet::Listed(set("1:*")),
                    items: [
                        FetchItem::Flags,
                        section(
                            &[],
                            Some(SectionText::HeaderFields(vec!["Date".into(), "X Y".into()])),
                            Peek::Peek,
                        ),
                        section(&[1, 2], Some(SectionText::Mime), Peek::SetSeen),
                        section(&[], None, Peek::SetSeen),
                    ]
                    .map(Item::Base)
                    .into(),
                    changed_since: None,
                    vanished: false,
                    window: None,
                },
            ),
        ),
        (
            "SEARCH CHARSET UTF-8 OR UNSEEN (KEYWORD $x NOT SENTSINCE 1-Feb-1994) HEADER SUBJECT {2+}\r\nü 2:*",
            Request::Search(
                Numbering::Sequence,
                Search {
                    order: Order::Mailbox,
                    returns: None,
                    program: Some(vec![
                        Key::Or(
                            Box::new(Key::Base(SearchKey::NoFlag(Flag::Seen))),
                            Box::new(Key::And(vec![
                                Key::Base(SearchKey::Flag("$x".parse().expect("a keyword"))),
                                Key::Not(Box::new(Key::Base(SearchKey::Since(
                                    DateField::Sent,
                                    date,
                                )))),
                            ])),
                        ),
                        Key::Base(SearchKey::Header("SUBJECT".into(), "ü".into())),
                        Key::Base(SearchKey::Sequence(set("2:*"))),
                    ]),
                },
            ),
        ),
    ]
}

#[test]
fn known_commands_are_read() {
    for (text, command) in known_commands() {
        assert_eq!(parse(text.as_bytes()).as_ref(), Ok(&command), "{text}");
    }
}

/// Other spellings of the same commands.
#[test]
fn commands_have_more_than_one_spelling() {
    for (spelling, canonical) in [
        ("select {5}\r\nINBOX", "SELECT INBOX"),
        ("SELECT \"Entwürfe\"", "SELECT Entw&APw-rfe"),
        ("SELECT a&b", "SELECT a&-b"),
        ("lIsT \"\" %", "LIST \"\" \"%\""),
        ("LIST \"\" % ", "LIST \"\" \"%\""),
        ("LIST () \"\" % RETURN ()", "LIST () \"\" \"%\""),
        ("LIST \"\" % return (special-use)", "LIST () \"\" \"%\""),
        (
            "LIST (special-use) \"\" % RETURN (SPECIAL-USE)",
            "LIST (SPECIAL-USE) \"\" \"%\"",
        ),
        (
            "FETCH 1 ALL",
            "FETCH 1 (FLAGS INTERNALDATE RFC822.SIZE ENVELOPE)",
        ),
        (
            "FETCH 1 full",
            "FETCH 1 (FLAGS INTERNALDATE RFC822.SIZE ENVELOPE BODY)",
        ),
        ("FETCH 1 BODY", "FETCH 1 (BODY)"),
        (
            "FETCH 1 body.peek[text]<0.10>",
            "FETCH 1 (BODY.PEEK[TEXT]<0.10>)",
        ),
        ("FETCH 1 BODY[1]", "FETCH 1 (BODY[1])"),
        (
            "STORE 1 FLAGS \\Seen \\Deleted",
            "STORE 1 FLAGS (\\Seen \\Deleted)",
        ),
        ("STORE 1 -flags (\\Recent)", "STORE 1 -FLAGS ()"),
        ("SEARCH FROM x", "SEARCH HEADER FROM x"),
        (
            "SEARCH MODSEQ \"/flags/\\\\draft\" all 620162338",
            "SEARCH MODSEQ 620162338",
        ),
        ("SEARCH ON \"1-Feb-1994\"", "SEARCH ON 1-Feb-1994"),
        ("NOOP ", "NOOP"),
    ] {
        let command = parse(spelling.as_bytes()).expect(spelling);
        assert_eq!(parse(canonical.as_bytes()), Ok(command), "{spelling}");
    }
}

#[test]
fn what_is_no_command_is_refused() {
    for bad in [
        "",
        "FOO",
        "NOOP x",
        "LOGIN a",
        "SELECT",
        "SELECT ",
        "FETCH 1",
        "FETCH 0 FLAGS",
        "FETCH 1 ()",
        "FETCH 1 (ALL)",
        "FETCH 1 BODY[MIME]",
        "FETCH 1 BODY[1.]",
        "FETCH 1 BODY[0]",
        "FETCH 1 BODY[HEADER.FIELDS ()]",
        "FETCH 1 BODY[]<0.0>",
        "FETCH 1 RFC822[TEXT]",
        "STORE 1 FLAGS \\Foo",
        "STORE 1 FLAGS",
        "UID NOOP",
        "UID LOGIN a b",
        "SEARCH",
        "SEARCH ()",
        "SEARCH NOT",
        "SEARCH OR SEEN",
        "SEARCH SMALLER x",
        "CREATE a (USE (All))",
        "CREATE a (USE (\\Sent)",
        "LIST (SPECIAL-USE)\"\" %",
        "LIST \"\" % RETURN",
        "LIST \"\" % SPECIAL-USE",
        "LSUB (SPECIAL-USE) \"\" %",
        "LSUB \"\" % RETURN (SPECIAL-USE)",
        "STATUS INBOX ()",
        "COPY 1",
        "ENABLE",
        "ID",
    ] {
        assert!(parse(bad.as_bytes()).is_err(), "{bad:?}");
    }
    let deep = format!("SEARCH {}SEEN{}", "NOT (SEEN ".repeat(200), ")".repeat(200));
    assert_eq!(
        parse(deep.as_bytes()),
        Err(SyntaxError("nested too deeply"))
    );
}

#[test]
fn a_search_in_another_charset_parses_so_that_it_can_be_refused_properly() {
    let search = parse(b"UID SEARCH CHARSET X-UNKNOWN SUBJECT {2}\r\n\xc1\xc2");
    let Ok(Request::Search(Numbering::Uid, search)) = search else {
        panic!("{search:?}");
    };
    assert_eq!(search.program, None);
}

#[test]
fn a_special_use_that_no_mailbox_can_have_parses_so_that_it_can_be_refused_properly() {
    for (uses, expected) in [
        ("", Ok(None)),
        (" (USE ())", Ok(None)),
        (" (USE (\\SENT))", Ok(Some(SpecialUse::Sent))),
        (" (USE (\\All))", Err(UnsupportedUse)),
        (" (USE (\\Sent \\Junk))", Err(UnsupportedUse)),
    ] {
        let create = parse(format!("CREATE a{uses}").as_bytes());
        let Ok(Request::Create(_, uses)) = create else {
            panic!("{create:?}");
        };
        assert_eq!(uses.special_use(), expected, "{uses:?}");
    }
}

#[test]
fn no_password_is_printed() {
    let login = parse(b"LOGIN alice secretive").expect("valid");
    assert!(!format!("{login:?}").contains("secretive"));
    let plain = parse(b"AUTHENTICATE PLAIN AGFsaWNlAHNlY3JldGl2ZQ==").expect("valid");
    assert!(!format!("{plain:?}").contains("AGFs"));
}

fn any_text() -> impl Strategy<Value = Box<str>> {
    "[^\0]{0,12}".prop_map(Into::into)
}

fn any_flag() -> impl Strategy<Value = Flag> {
    prop_oneof![
        (0..5usize).prop_map(|at| Flag::SYSTEM[at].clone()),
        "[$a-z][a-z]{0,5}".prop_map(|k| k.parse().expect("a keyword")),
    ]
}

fn any_date() -> impl Strategy<Value = Date> {
    (-20_000_000_000i64..20_000_000_000).prop_map(Date::from_unix)
}

fn any_field() -> impl Strategy<Value = DateField> {
    prop_oneof![Just(DateField::Internal), Just(DateField::Sent)]
}

pub(crate) fn any_search_key() -> impl Strategy<Value = SearchKey> {
    let leaf = prop_oneof![
        Just(SearchKey::All),
        Just(SearchKey::New),
        Just(SearchKey::Old),
        Just(SearchKey::Recent),
        any_flag().prop_map(SearchKey::Flag),
        any_flag().prop_map(SearchKey::NoFlag),
        any_set().prop_map(SearchKey::Sequence),
        any_set().prop_map(SearchKey::Uid),
        any::<u64>().prop_map(SearchKey::Larger),
        (any_field(), any_date()).prop_map(|(f, d)| SearchKey::Before(f, d)),
        (any_field(), any_date()).prop_map(|(f, d)| SearchKey::On(f, d)),
        (any_field(), any_date()).prop_map(|(f, d)| SearchKey::Since(f, d)),
        ("[A-Z-]{1,8}", any_text()).prop_map(|(n, t)| SearchKey::Header(n.into(), t)),
        any_text().prop_map(SearchKey::Body),
        any_text().prop_map(SearchKey::Text),
        (1u64..u64::MAX).prop_map(|n| SearchKey::ModSeq(ModSeq::new(n).expect("not zero"))),
    ];
    leaf.prop_recursive(4, 16, 3, |inner| {
        prop_oneof![
            inner.clone().prop_map(|key| SearchKey::Not(Box::new(key))),
            (inner.clone(), inner.clone())
                .prop_map(|(a, b)| SearchKey::Or(Box::new(a), Box::new(b))),
            prop::collection::vec(inner, 1..4).prop_map(SearchKey::And),
        ]
    })
}

/// Commands up to an argument, for those that [`known_commands`] lacks.
const BEGINNINGS: &str = "EXAMINE |SELECT a (|DELETE |SUBSCRIBE |LSUB |COPY |UID SEARCH RETURN (|SORT (|\
    THREAD |NOTIFY SET (|COMPRESS |GETQUOTA |SETQUOTA a (|GETMETADATA |SETMETADATA a (|SETACL a |LISTRIGHTS ";

/// A command that is cut after its keyword, or after any later space.
fn any_beginning() -> impl Strategy<Value = &'static str> {
    let mut all = Vec::from_iter(BEGINNINGS.split('|'));
    for (text, _) in known_commands() {
        let cuts = text.match_indices(' ').map(|(at, _)| &text[..=at]);
        all.extend(cuts.filter(|it| *it != "UID "));
    }
    prop::sample::select(all)
}

/// A word of a known command, a number, punctuation, or any bytes.
fn any_token() -> impl Strategy<Value = Vec<u8>> {
    let known = known_commands().into_iter();
    let words = Vec::from_iter(known.flat_map(|(text, _)| text.split([' ', '(', ')'])));
    prop_oneof![
        4 => prop::sample::select(words).prop_map(|word| word.as_bytes().to_vec()),
        2 => "[0-9]{1,21}".prop_map(String::into_bytes),
        2 => r#"[()\[\]{}<>"\\*%$&:,.+-]{1,3}"#.prop_map(String::into_bytes),
        1 => prop::collection::vec(any::<u8>(), 0..8),
    ]
}

proptest! {
    #[test]
    fn no_arguments_panic(
        beginning in any_beginning(),
        tokens in prop::collection::vec(any_token(), 0..6),
    ) {
        let rest = tokens.join(&b' ');
        let _ = parse(&rest);
        let line = [beginning.as_bytes(), &rest[..]].concat();
        prop_assert_ne!(parse(&line).err(), Some(SyntaxError("unknown command")));
    }

    #[test]
    fn no_damaged_command_panics(command: prop::sample::Index, at: prop::sample::Index, byte: u8) {
        let mut bytes = command.get(&known_commands()).0.as_bytes().to_vec();
        let at = at.index(bytes.len());
        bytes[at] = byte;
        let _ = parse(&bytes);
        let _ = parse(&bytes[..at]);
    }
}
