//! The visible text and the markup of an HTML part, in one pass and without a tree.

use memchr::{memchr, memchr2, memmem};

use super::link;
use super::token::{Place, Tokens};
use crate::section::Section;

const TAG: Place = Place::new(Section::Body, "html");
/// The tags whose name and links become tokens.
const MAX_TAGS: usize = 150;
/// The most tokens of one tag.
const MAX_TAG_TOKENS: usize = 5;
/// The bytes of visible text that are collected, not counting leading white space.
const MAX_TEXT_BYTES: usize = 6 << 10;
/// The most bytes of a character reference.
const MAX_REFERENCE: usize = 10;

/// These tags do not separate words.
const INLINE: [&str; 9] = [
    "b", "i", "u", "em", "strong", "span", "font", "small", "big",
];

/// Returns the text that a reader sees, and adds the tokens of the markup.
pub(super) fn visible_text(tokens: &mut Tokens, html: &str) -> String {
    let mut text = String::with_capacity(html.len().min(MAX_TEXT_BYTES));
    let mut tags = 0;
    let mut rest = html;
    while !rest.is_empty() && text.len() < MAX_TEXT_BYTES {
        let length = memchr2(b'<', b'&', rest.as_bytes()).unwrap_or(rest.len());
        let (run, markup) = rest.split_at(length);
        let trimmed = run.trim_ascii_start();
        if trimmed.len() < run.len() {
            separate(&mut text);
        }
        text.push_str(trimmed);
        rest = match markup.as_bytes() {
            [] => markup,
            [b'&', ..] => reference(&markup[1..], &mut text),
            [b'<', b'!', b'-', b'-', ..] => after(&markup[2..], "-->"),
            [b'<', b'a'..=b'z' | b'A'..=b'Z' | b'/' | b'!' | b'?', ..] => {
                let rest = after(markup, ">");
                let tag = &markup.as_bytes()[1..markup.len() - rest.len()];
                let name = name(tag);
                if !tag.starts_with(b"/") && tags < MAX_TAGS {
                    tags += 1;
                    tokens.at_most(MAX_TAG_TOKENS, |tokens| {
                        tokens.add(TAG, name);
                        link::add_all(tokens, tag);
                    });
                }
                if !INLINE.iter().any(|inline| is(name, inline)) {
                    separate(&mut text);
                }
                let is_code = !tag.starts_with(b"/") && (is(name, "style") || is(name, "script"));
                if is_code {
                    after(after(rest, "</"), ">")
                } else {
                    rest
                }
            }
            _ => {
                separate(&mut text);
                &markup[1..]
            }
        };
    }
    text
}

fn separate(text: &mut String) {
    if !text.ends_with(' ') {
        text.push(' ');
    }
}

/// The name of an opening or closing tag, given without its `<`.
fn name(tag: &[u8]) -> &[u8] {
    let tag = tag.strip_prefix(b"/").unwrap_or(tag);
    &tag[..tag
        .iter()
        .take_while(|byte| byte.is_ascii_alphanumeric())
        .count()]
}

fn is(name: &[u8], known: &str) -> bool {
    name.eq_ignore_ascii_case(known.as_bytes())
}

/// The text after the first `end`, or nothing.
fn after<'a>(text: &'a str, end: &str) -> &'a str {
    let found = match end.as_bytes() {
        [byte] => memchr(*byte, text.as_bytes()),
        end => memmem::find(text.as_bytes(), end),
    };
    found.map_or("", |at| &text[at + end.len()..])
}

/// Appends the character of the reference that follows an `&`, and returns the rest.
///
/// Numeric references are decoded. A named accented letter gives its base letter, and any other
/// name gives a space.
fn reference<'a>(rest: &'a str, text: &mut String) -> &'a str {
    let Some(length) = rest
        .bytes()
        .take(MAX_REFERENCE)
        .take_while(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'#' | b';'))
        .position(|byte| byte == b';')
    else {
        separate(text);
        return rest;
    };
    let name = &rest[..length];
    let code = match name.as_bytes() {
        [b'#', b'x' | b'X', ..] => u32::from_str_radix(&name[2..], 16).ok(),
        [b'#', ..] => name[1..].parse().ok(),
        b"shy" | b"zwnj" | b"zwj" => return &rest[length + 1..],
        [letter, accent @ ..] => {
            let accents = [
                "acute", "grave", "circ", "uml", "tilde", "cedil", "ring", "slash",
            ];
            accents
                .iter()
                .any(|known| is(accent, known))
                .then_some(u32::from(*letter))
        }
        [] => None,
    };
    match code.and_then(char::from_u32) {
        Some(character) => text.push(character),
        None => separate(text),
    }
    &rest[length + 1..]
}
