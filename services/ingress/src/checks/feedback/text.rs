//! Reads the bounces that qmail and Exim write as text.

use postino_proto::application::MAX_RECIPIENTS;
use postino_types::EmailAddress;

/// Words of a notice's introduction, in lower case. A delay warning has none of the first, or one of the second.
const PERMANENT: &[&str] = &["permanent error", "unable to deliver your message"];
const DELAYED: &[&str] = &[
    "warning",
    "not yet",
    "will continue",
    "keep trying",
    "delayed",
];
/// Words of an explanation: the server has given up after temporary failures.
const EXPIRED: &[&str] = &[
    "in the queue too long",
    "retry timeout exceeded",
    "for a long time",
];
/// Words of an explanation: the reply is about the sender, even if it reads as if it were about a recipient.
const OF_SENDER: &[&str] = &["sender was rejected", "mail from:"];

/// An address that has failed.
pub(super) struct Failure {
    pub(super) recipient: String,
    /// The address that has led to it, or empty.
    pub(super) original: String,
    /// An enhanced status that the reporting server has chosen.
    pub(super) status: Option<String>,
    /// The remote server's reply, or else the whole explanation.
    pub(super) diagnostic: String,
}

/// The notice, and the returned message, which follows lines that start with dashes.
pub(super) fn split(text: &str) -> (&str, &str) {
    let (notice, mut rest) = text.split_at(text.find("\n---").unwrap_or(text.len()));
    while rest.trim_start().starts_with("---") {
        rest = rest.trim_start().split_once('\n').map_or("", |it| it.1);
    }
    (notice, rest.trim_start())
}

/// Empty unless the notice reports permanent failures.
pub(super) fn failures(notice: &str) -> Vec<Failure> {
    let (mut introduction, mut entries) = (Vec::new(), Vec::<(&str, Vec<&str>)>::new());
    let mut is_open = false;
    for line in notice.lines() {
        match (heading(line), entries.last_mut()) {
            // qmail has an empty line before each address.
            (Some(address), _) if !is_open || line.starts_with(' ') => {
                entries.push((address, Vec::new()));
                is_open = true;
            }
            (_, None) => introduction.extend(line.split_whitespace()),
            _ if line.trim().is_empty() => is_open = false,
            (_, Some((_, words))) if is_open => words.extend(line.split_whitespace()),
            _ => {}
        }
    }
    let introduction = introduction.join(" ");
    if !has_any(&introduction, PERMANENT) || has_any(&introduction, DELAYED) {
        return Vec::new();
    }
    entries.retain(|(address, _)| address.parse::<EmailAddress>().is_ok());
    let entries = entries.into_iter().take(MAX_RECIPIENTS);
    entries
        .map(|(address, words)| failure(address, &words))
        .collect()
}

fn has_any(text: &str, phrases: &[&str]) -> bool {
    let text = text.to_ascii_lowercase();
    phrases.iter().any(|it| text.contains(it))
}

/// What a line names if it starts an entry: qmail's `<address>:`, or Exim's line with two spaces in front.
/// That can also name a file, a pipe or an undisclosed address.
fn heading(line: &str) -> Option<&str> {
    let line = line.trim_end();
    match line.strip_prefix("  ") {
        Some(rest) => (!rest.starts_with(' ')).then(|| rest.trim_end_matches(':')),
        None => line.strip_prefix('<')?.strip_suffix(">:"),
    }
}

fn failure(address: &str, words: &[&str]) -> Failure {
    let (original, words) = match words {
        ["(generated", "from", original, rest @ ..]
        | ["(ultimately", "generated", "from", original, rest @ ..] => {
            (original.trim_end_matches(')'), rest)
        }
        _ => ("", words),
    };
    let explanation = words.join(" ");
    let stated = || {
        words
            .iter()
            .find_map(|it| it.strip_prefix("(#")?.strip_suffix(')'))
    };
    let status = has_any(&explanation, EXPIRED)
        .then_some("4.4.7")
        .or_else(stated);
    // A reply starts the explanation, or follows a colon.
    let is_reply =
        |at: &usize| code(words[*at]).is_some() && (*at == 0 || words[at - 1].ends_with(':'));
    let diagnostic = match (0..words.len()).find(is_reply) {
        Some(at) if has_any(&words[..at].join(" "), OF_SENDER) => {
            format!("{} The sender was refused: {explanation}", &words[at][..3])
        }
        Some(at) => {
            let rest = code(words[at]).unwrap_or_default();
            format!("{} {rest} {}", &words[at][..3], words[at + 1..].join(" "))
        }
        None => explanation,
    };
    Failure {
        recipient: address.to_owned(),
        original: original.to_owned(),
        status: status.map(str::to_owned),
        diagnostic,
    }
}

/// If a word starts with the code of a failure, as `550` and `550-5.1.1` do, the rest after its separator.
fn code(word: &str) -> Option<&str> {
    let (code, rest) = word.split_once(['-', ':']).unwrap_or((word, ""));
    let is_failure =
        code.len() == 3 && code.parse::<u16>().is_ok_and(|it| (400..600).contains(&it));
    is_failure.then_some(rest)
}
