//! Plain text as HTML, with its web addresses as links.

use super::policy::Purpose;
use super::push_escaped;

/// Chinese and Japanese text has no space after a URL, only punctuation.
fn ends_url(c: char) -> bool {
    let is_wide = matches!(c, '\u{3000}'..='\u{303f}' | '\u{ff00}'..='\u{ff65}');
    c.is_whitespace() || "<>\"“”«»…".contains(c) || (is_wide && !c.is_alphanumeric())
}

/// Splits after each character that ends a URL, and where CJK text directly follows an ASCII word.
fn words(text: &str) -> impl Iterator<Item = &str> {
    let is_cjk = |c: char| matches!(c, '\u{3040}'..='\u{9fff}' | '\u{ac00}'..='\u{d7af}');
    let mut rest = text;
    std::iter::from_fn(move || {
        let mut pairs = rest.chars().zip(rest.char_indices().skip(1));
        let end = pairs
            .find(|&(c, (_, next))| ends_url(c) || (c.is_ascii_alphanumeric() && is_cjk(next)));
        let word;
        (word, rest) = rest.split_at(end.map_or(rest.len(), |(_, (at, _))| at));
        Some(word).filter(|word| !word.is_empty())
    })
}

fn push_linked(text: &str, html: &mut String) {
    for word in words(text) {
        let start = ["https://", "http://"]
            .iter()
            .filter_map(|scheme| word.find(scheme))
            .min();
        let (before, rest) = word.split_at(start.unwrap_or(word.len()));
        push_escaped(before, html);
        let is_balanced = rest.matches('(').count() >= rest.matches(')').count();
        let url = rest.trim_end_matches(|c: char| {
            ends_url(c) || ".,;:!?']".contains(c) || (c == ')' && !is_balanced)
        });
        if !url.is_empty() {
            let mut escaped = String::new();
            push_escaped(url, &mut escaped);
            html.push_str(&format!("<a href=\"{escaped}\">{escaped}</a>"));
        }
        push_escaped(&rest[url.len()..], html);
    }
}

pub(super) fn to_html(text: &str, purpose: Purpose) -> String {
    let mut html = String::new();
    for line in text.split_inclusive('\n') {
        match line.contains("://") {
            true => push_linked(line, &mut html),
            false => push_escaped(line, &mut html),
        }
    }
    match purpose {
        Purpose::Frame => {
            format!("<div dir=\"auto\" style=\"white-space:pre-wrap\">{html}</div>")
        }
        Purpose::Editor => format!(
            "<div>{}</div>",
            html.replace('\n', "<br>").replace("  ", " &nbsp;")
        ),
    }
}
