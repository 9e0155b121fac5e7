//! Paths that are written like the addresses of a header (RFC 5322 section 3.4): with a display name,
//! comments, stray punctuation, missing quotes, or no domain.

use postino_types::Domain;

/// A character of a path, after quotes, escapes and comments are resolved.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Token {
    /// It may be punctuation.
    Plain(char),
    /// It was quoted or escaped.
    Literal(char),
}

use Token::{Literal, Plain};

impl Token {
    fn is_any(self, punctuation: &str) -> bool {
        matches!(self, Plain(c) if punctuation.contains(c))
    }

    fn char(self) -> char {
        let (Plain(c) | Literal(c)) = self;
        c
    }
}

/// Cuts a path off the text behind `FROM:` or `TO:`. Returns the address in standard form without
/// brackets, empty for the null path, and the rest of the line.
pub(super) fn split<'a>(text: &'a str, hostname: &str) -> Option<(String, &'a str)> {
    let text = text.trim_start();
    if text.is_empty() {
        return None;
    }
    let (tokens, rest) = first_word(text)?;
    Some((address(without_decoration(&tokens)?, hostname)?, rest))
}

/// Reads up to the first blank outside brackets, quotes and comments. `None` if one stays open.
fn first_word(text: &str) -> Option<(Vec<Token>, &str)> {
    let mut tokens = Vec::new();
    let (mut brackets, mut comments, mut quoted) = (0_usize, 0_usize, false);
    let mut chars = text.chars();
    while let Some(c) = chars.next() {
        match c {
            '\\' => {
                let escaped = chars.next()?;
                tokens.extend((comments == 0).then_some(Literal(escaped)));
            }
            '(' if !quoted => comments += 1,
            ')' if !quoted => comments = comments.checked_sub(1)?,
            _ if comments > 0 => {}
            '"' => quoted = !quoted,
            _ if quoted => tokens.push(Literal(c)),
            ' ' | '\t' if brackets == 0 => break,
            _ => {
                brackets += usize::from(c == '<');
                brackets = brackets.saturating_sub(usize::from(c == '>'));
                tokens.push(Plain(c));
            }
        }
    }
    (brackets == 0 && comments == 0 && !quoted).then_some((tokens, chars.as_str()))
}

/// Removes brackets, a display name, a source route and trailing punctuation. `None` for a list.
fn without_decoration(tokens: &[Token]) -> Option<&[Token]> {
    let open = tokens.iter().rposition(|token| *token == Plain('<'));
    let (name, inner) = tokens.split_at(open.map_or(0, |open| open + 1));
    if name.iter().any(|token| token.is_any(">,")) {
        return None;
    }
    let end = inner.iter().rposition(|token| !token.is_any(">,; \t"));
    let inner = trimmed(&inner[..end.map_or(0, |last| last + 1)]);
    let colon = inner.iter().position(|token| *token == Plain(':'));
    Some(match (inner.first(), colon) {
        (Some(Plain('@')), Some(colon)) => &inner[colon + 1..],
        _ => inner,
    })
}

fn address(tokens: &[Token], hostname: &str) -> Option<String> {
    if tokens.is_empty() {
        return Some(String::new());
    }
    // Some clients quote the whole address.
    let last = |at: Token| tokens.iter().rposition(|token| *token == at);
    let (local, domain) = match last(Plain('@')).or_else(|| last(Literal('@'))) {
        Some(at) => {
            let domain = trimmed(&tokens[at + 1..]).iter().map(|token| token.char());
            (trimmed(&tokens[..at]), domain.collect())
        }
        None => (tokens, hostname.to_owned()),
    };
    let domain: Domain = domain.parse().ok()?;
    let mut quoted = String::new();
    for token in local {
        if token.is_any(" \t,>[]") {
            return None;
        }
        if matches!(token.char(), '"' | '\\') {
            quoted.push('\\');
        }
        quoted.push(token.char());
    }
    Some(format!("\"{quoted}\"@{domain}"))
}

fn trimmed(mut tokens: &[Token]) -> &[Token] {
    while let [Plain(' ' | '\t'), rest @ ..] | [rest @ .., Plain(' ' | '\t')] = tokens {
        tokens = rest;
    }
    tokens
}
