//! Random scripts. Each rule files into its own mailbox, whose name shows the variables.
//!
//! The scripts avoid the cases in which Dovecot 2.3 departs from the RFCs. The known answers in
//! postino-sieve cover them:
//!
//! - `string` defaults to i;octet.
//! - i;ascii-casemap orders by lower case, which misplaces `_` and `[`.
//! - `:matches` accepts "42" for `?0*`.
//! - `date` ignores an `:index` that comes before its zone.
//! - `:count` can miss the field that `:index` selects.
//! - A flag command gives wrong results if it reads the variable that it changes.
//!
//! They also avoid a wildcard on a lone non-ASCII character: Dovecot's `:regex` reads bytes, and
//! half a character in a match variable is U+FFFD here.

use fastrand::Rng;

use super::pick;

pub(super) const REQUIRE: &str = r#"require ["fileinto", "envelope", "encoded-character", "body", "variables",
    "relational", "comparator-i;ascii-numeric", "subaddress", "copy", "imap4flags", "mailbox",
    "special-use", "date", "index", "regex", "duplicate", "include", "reject",
    "vacation", "vacation-seconds"];
global "g";
"#;
const WORDS: &[&str] = &[
    "",
    "ann",
    "Ann",
    "bob",
    "dev",
    "report",
    "REPORT",
    "weekly report",
    "example.net",
    "e",
    "42",
    "7",
    "2024",
    "00",
    "café",
    "ann@example.net",
    "${a}",
    "${hex:52 65}",
    "f${unicode:e9}",
];
const GLOBS: &[&str] = &[
    "*", "*@*", "*e*", "*.*.*", "(*) *", "re: *", "*report*", "*REPORT", "a\\\\*b*", "*-*-*",
    "bob*", "*r*t", "*${a}*", "??", "?*", "*.???",
];
const REGEXES: &[&str] = &[
    "^(re: )+",
    "([a-z]+)@([a-z.]+)",
    "[0-9]{2,}",
    "^.$",
    "(week|dai)ly",
    "[[:digit:]]+$",
    "^[^e]*$",
    "\\\\.(net|org)$",
    "[]*?[]",
    "^(a)?(.*)t$",
    "\\\\bdev\\\\b",
];
const FLAGS: &[&str] = &[
    r#""\\Seen""#,
    r#""\\flagged $Work""#,
    r#"["a", "B  c"]"#,
    r#""b A""#,
    r#""${f}""#,
];
const DATE_PARTS: &[&str] = &[
    "year", "month", "day", "date", "julian", "hour", "minute", "second", "time", "iso8601",
    "std11", "zone", "weekday",
];

pub(super) fn script(rng: &mut Rng) -> String {
    let mut text = rules(rng, "m");
    if rng.bool() {
        text += pick(
            rng,
            &[
                "include \"included\";\n",
                "include :once :personal \"included\";\n",
            ],
        );
    }
    text += &rules(rng, "n");
    for _ in 0..rng.usize(..3) {
        text += &format!("if {} {{ {} }}\n", test(rng, 1), action(rng));
    }
    if rng.u8(..8) == 0 {
        // A missing word usually makes the script invalid.
        let mut words: Vec<&str> = text.split(' ').collect();
        let index = rng.usize(..words.len());
        if !words[index].contains('"') {
            words.remove(index);
        }
        text = words.join(" ");
    }
    if rng.u8(..12) == 0 {
        text = format!("if {} {{ reject \"no\"; stop; }}\n{text}", test(rng, 0));
    }
    format!("{REQUIRE}{text}")
}

pub(super) fn included(rng: &mut Rng) -> String {
    let exit = pick(rng, &["return;", "stop;", ""]);
    format!("{REQUIRE}{}{exit} set \"g\" \"${{g}}i\";", rules(rng, "i"))
}

fn rules(rng: &mut Rng, prefix: &str) -> String {
    let mut text = String::new();
    for number in 0..rng.usize(1..6) {
        if rng.u8(..3) == 0 {
            text += &assignment(rng);
        }
        let file = |branch| {
            format!(
                "{{ fileinto :copy \"{prefix}{number}{branch}|${{1}}|${{2}}|${{a}}|${{g}}|\"; }}\n"
            )
        };
        text += &format!("if {} {}", test(rng, 2), file("a"));
        if rng.u8(..4) == 0 {
            text += &format!("elsif {} {}else {}", test(rng, 1), file("b"), file("c"));
        }
    }
    text
}

fn assignment(rng: &mut Rng) -> String {
    if rng.bool() {
        let command = pick(rng, &["setflag", "addflag", "addflag", "removeflag"]);
        let flags = pick(rng, FLAGS);
        if rng.bool() && !flags.contains("${f}") {
            return format!("{command} \"f\" {flags};\n");
        }
        return format!("{command} {flags};\n");
    }
    format!(
        "set {} {} {} \"{}\" \"{}{}\";\n",
        pick(rng, &["", ":lower", ":upper"]),
        pick(rng, &["", "", ":lowerfirst", ":upperfirst"]),
        pick(rng, &["", "", ":length", ":quotewildcard"]),
        pick(rng, &["a", "A", "g", "global.g"]),
        pick(rng, WORDS),
        pick(rng, &["", "", "${1}", "${0}", " ${}", "*"]),
    )
}

fn action(rng: &mut Rng) -> String {
    match rng.u8(..9) {
        0 => "keep;".to_owned(),
        1 => format!("keep :flags {};", pick(rng, FLAGS)),
        2 => "discard;".to_owned(),
        3 => "stop;".to_owned(),
        4 => format!("fileinto :create :flags {} \"Work\";", pick(rng, FLAGS)),
        5 => "redirect \"Carol <carol@example.net>\";".to_owned(),
        6 => "redirect :copy \"dave@example.net\";".to_owned(),
        7 => "vacation :seconds 60 :subject \"Away\" text:\n..\n.\n;".to_owned(),
        _ => pick(
            rng,
            &["reject \"no\";", "redirect \"${a}\";", "fileinto \"Work\";"],
        )
        .to_owned(),
    }
}

pub(super) fn test(rng: &mut Rng, depth: usize) -> String {
    let part = pick(
        rng,
        &["", ":all", ":localpart", ":domain", ":user", ":detail"],
    );
    let index = pick(rng, &["", "", "", ":index 1", ":index 2", ":index 1 :last"]);
    let zone = pick(
        rng,
        &["", ":originalzone", ":zone \"+0100\"", ":zone \"-0930\""],
    );
    let (method, keys) = comparison(rng);
    let index = if method.contains(":count") { "" } else { index };
    let comparator = match method.contains(":comparator") {
        true => "",
        false => ":comparator \"i;ascii-casemap\"",
    };
    match rng.u8(..if depth == 0 { 11 } else { 14 }) {
        0..=2 => format!(
            "header {index} {method} {} {keys}",
            list(rng, &["subject", "X-TAG"])
        ),
        3 | 4 => format!(
            "address {index} {part} {method} {} {keys}",
            list(rng, &["from", "To", "cc"])
        ),
        5 => format!(
            "envelope {method} {part} {} {keys}",
            list(rng, &["from", "TO"])
        ),
        6 => format!("string {comparator} {method} {} {keys}", list(rng, WORDS)),
        7 => {
            let (field, part) = (pick(rng, &["date", "received"]), pick(rng, DATE_PARTS));
            format!("date {zone} {index} {method} \"{field}\" \"{part}\" {keys}")
        }
        8 => {
            let transforms = [
                "",
                ":text",
                ":raw",
                ":content \"text/plain\"",
                ":content [\"application\", \"text\"]",
            ];
            format!(
                "body {} :contains {}",
                pick(rng, &transforms),
                list(rng, WORDS)
            )
        }
        9 => format!(
            "hasflag {} {} {}",
            pick(rng, &["", ":contains"]),
            pick(rng, &["", "\"f\""]),
            pick(rng, FLAGS)
        ),
        10 => match rng.u8(..6) {
            0 => format!(
                "size {} {}",
                pick(rng, &[":over", ":under"]),
                pick(rng, &["400", "1K"])
            ),
            1 => format!("mailboxexists {}", list(rng, &["INBOX", "Missing"])),
            2 => pick(
                rng,
                &[
                    "true",
                    "false",
                    "duplicate",
                    "currentdate :value \"gt\" \"year\" \"2000\"",
                ],
            )
            .to_owned(),
            _ => format!(
                "exists {}",
                list(rng, &["subject", "X-Tag", "cc", "x-none"])
            ),
        },
        11 => format!("not {}", test(rng, depth - 1)),
        _ => {
            let tests: Vec<_> = (0..rng.usize(1..4)).map(|_| test(rng, depth - 1)).collect();
            format!("{} ({})", pick(rng, &["allof", "anyof"]), tests.join(", "))
        }
    }
}

/// The comparator and match type, and keys for them.
pub(super) fn comparison(rng: &mut Rng) -> (String, String) {
    let text = pick(
        rng,
        &[
            "",
            "",
            ":comparator \"i;octet\"",
            ":comparator \"i;ascii-casemap\"",
        ],
    );
    let numeric = ":comparator \"i;ascii-numeric\"";
    let relation = pick(rng, &["gt", "ge", "lt", "le", "eq", "ne"]);
    let (method, keys) = match rng.u8(..9) {
        0 => (format!("{text} {}", pick(rng, &["", ":is"])), WORDS),
        1 | 2 => (format!(":contains {text}"), WORDS),
        3 | 4 => (format!("{text} :matches"), GLOBS),
        5 => (format!("{text} :regex"), REGEXES),
        6 => (format!("{text} :value \"{relation}\""), WORDS),
        7 => (format!("{numeric} :value \"{relation}\""), WORDS),
        _ => (
            format!("{numeric} :count \"{relation}\""),
            &["0", "1", "2", "3"][..],
        ),
    };
    (method, list(rng, keys))
}

pub(super) fn list(rng: &mut Rng, choices: &[&str]) -> String {
    match rng.u8(..3) {
        0 => format!("[\"{}\",\"{}\"]", pick(rng, choices), pick(rng, choices)),
        _ => format!("\"{}\"", pick(rng, choices)),
    }
}
