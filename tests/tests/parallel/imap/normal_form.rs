//! IMAP responses without what a server may choose: order, quoting, human-readable text, `\Recent`, and the
//! values of UIDVALIDITY and mod-sequences.

use std::collections::BTreeSet;

use postino_tests::imap::{Line, Response};

/// A response as sorted lines. Equivalent responses give the same lines.
pub(crate) fn normal_form(response: &Response) -> Vec<String> {
    let mut lines = vec![completion(&response.tagged)];
    let mut expunged = BTreeSet::new();
    let mut vanished = BTreeSet::new();
    for line in &response.untagged {
        let text = line.text.trim_start_matches("* ");
        if text.starts_with("OK ") {
            lines.extend(code(text));
            continue;
        }
        let values = parse(&mut text.chars());
        let words: Vec<String> = values.iter().map(Value::sorted).collect();
        let words: Vec<&str> = words.iter().map(String::as_str).collect();
        match (words.as_slice(), values.last()) {
            (["FLAGS", ..] | [_, "RECENT"], _) => {}
            ([number, "EXPUNGE"], _) => {
                // The number that the message had before the command.
                let mut remaining = (1..).filter(|n| !expunged.contains(n));
                let number: usize = number.parse().expect("a sequence number");
                let original: Option<u32> = remaining.nth(number - 1);
                expunged.extend(original);
            }
            (["VANISHED", when @ .., set], _) => {
                vanished.extend(expand(set).into_iter().map(|uid| (when.concat(), uid)));
            }
            ([first, second, _], Some(Value::List(items)))
                if *second == "FETCH" || *first == "STATUS" =>
            {
                let literals = line.literals.iter().map(|l| String::from_utf8_lossy(l));
                let literals: Vec<_> = literals.collect();
                lines.push(format!("{first} {second} {} {literals:?}", pairs(items)));
            }
            (["ESEARCH", _tag, "UID", ..], _) => {
                lines.push(format!("ESEARCH UID {}", pairs(&values[3..])));
            }
            (["SEARCH", found @ .., last], _) if last.contains("MODSEQ") => {
                lines.push(format!("SEARCH {} MODSEQ", found.join(" ")));
            }
            _ => lines.push(words.join(" ")),
        }
    }
    lines.extend(expunged.iter().map(|number| format!("EXPUNGE {number}")));
    lines.extend(vanished.iter().map(|uid| format!("VANISHED {uid:?}")));
    lines.sort();
    lines
}

/// The status of a tagged response, with its code if that carries a result.
pub(crate) fn completion(tagged: &str) -> String {
    let status = tagged.split(' ').next().unwrap_or_default();
    format!("{status} {}", code(tagged).unwrap_or_default())
}

fn code(text: &str) -> Option<String> {
    let (code, _) = text.split_once(" [")?.1.split_once(']')?;
    match code.split(' ').collect::<Vec<_>>().as_slice() {
        [name @ ("APPENDUID" | "COPYUID"), _, sets @ ..]
        | [name @ ("MODIFIED" | "UIDNEXT"), sets @ ..] => {
            let sets: Vec<_> = sets.iter().map(|set| expand(set)).collect();
            Some(format!("{name} {sets:?}"))
        }
        [name @ ("CLOSED" | "TRYCREATE" | "ALREADYEXISTS" | "READ-ONLY")] => Some((*name).into()),
        _ => None,
    }
}

fn expand(set: &str) -> Vec<u32> {
    let range = |range: &str| {
        let (first, last) = range.split_once(':').unwrap_or((range, range));
        first.parse().expect("a number")..=last.parse().expect("a number")
    };
    set.split(',').flat_map(range).collect()
}

/// Names with their values, sorted.
fn pairs(items: &[Value]) -> String {
    let pair = |pair: &[Value]| match (pair[0].sorted(), &pair[1]) {
        (name, _) if name.ends_with("MODSEQ") => name,
        (name, set) if name == "ALL" => format!("ALL {:?}", expand(&set.sorted())),
        (name, value) => format!("{name} {}", value.sorted()),
    };
    let pairs: BTreeSet<String> = items.chunks(2).map(pair).collect();
    Vec::from_iter(pairs).join(" ")
}

enum Value {
    Word(String),
    List(Vec<Value>),
}

impl Value {
    fn sorted(&self) -> String {
        match self {
            Self::Word(word) => word.clone(),
            Self::List(values) => {
                let mut words: Vec<String> = values.iter().map(Self::sorted).collect();
                words.retain(|word| !["\\Recent", "\\Marked", "\\UnMarked"].contains(&&**word));
                words.sort();
                format!("({})", words.join(" "))
            }
        }
    }
}

/// Reads values up to the end of the list or the line. Quoted strings must not contain spaces or parentheses.
fn parse(text: &mut std::str::Chars<'_>) -> Vec<Value> {
    let mut values = Vec::new();
    let mut word = String::new();
    loop {
        let next = text.next();
        if matches!(next, None | Some(' ' | ')')) && !word.is_empty() {
            values.push(Value::Word(std::mem::take(&mut word)));
        }
        match next {
            None | Some(')') => return values,
            Some('(') => values.push(Value::List(parse(text))),
            Some(' ' | '"') => {}
            Some(other) => word.push(other),
        }
    }
}

#[test]
fn only_equivalent_responses_have_the_same_form() {
    let form = |lines: &str| {
        let line = |text| Line {
            text: format!("* {text}"),
            literals: Vec::new(),
        };
        normal_form(&Response {
            untagged: lines.split(';').map(line).collect(),
            tagged: "OK done".to_owned(),
        })
    };
    for [original, equivalent, different] in [
        [
            "2 EXPUNGE;2 EXPUNGE",
            "3 EXPUNGE;2 EXPUNGE",
            "2 EXPUNGE;3 EXPUNGE",
        ],
        [
            "VANISHED 2:4",
            "VANISHED 2,3;VANISHED 4",
            "VANISHED (EARLIER) 2:4",
        ],
        [
            "1 FETCH (UID 2 MODSEQ (7) FLAGS (a b))",
            "1 FETCH (FLAGS (b \\Recent a) UID 2 MODSEQ (9))",
            "1 FETCH (UID 2 FLAGS (a b))",
        ],
        ["SORT 2 1", "SORT 2 1;0 RECENT", "SORT 1 2"],
        ["OK [UIDNEXT 5] a", "OK [UIDNEXT 5] b", "OK [UIDNEXT 6] a"],
    ] {
        assert_eq!(form(original), form(equivalent));
        assert_ne!(form(original), form(different));
    }
}
