//! The visible text and the markup of an HTML part, in one pass and without a tree.
//!
//! Stored samples and models depend on which tags separate words and on how entities are folded, so
//! both differ from the text that a search sees.

use postino_message::text::markup::{Scanner, Token};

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

/// The content of these elements is not text.
const CODE: [&str; 2] = ["script", "style"];

/// These tags do not separate words.
const INLINE: [&str; 9] = [
    "b", "i", "u", "em", "strong", "span", "font", "small", "big",
];

/// Returns the text that a reader sees, and adds the tokens of the markup.
pub(super) fn visible_text(tokens: &mut Tokens, html: &str) -> String {
    let mut text = String::with_capacity(html.len().min(MAX_TEXT_BYTES));
    let (mut scanner, mut tags) = (Scanner::new(&CODE), 0);
    let mut rest = html;
    loop {
        let start = rest;
        let token = match scanner.read(&mut rest) {
            None => scanner.finish(),
            token => token,
        };
        match token {
            None => return text,
            Some(Token::Text(run)) => {
                let trimmed = run.trim_ascii_start();
                if trimmed.len() < run.len() {
                    separate(&mut text);
                }
                text.push_str(trimmed);
                // The markup that ends a run counts even beyond the limit.
                continue;
            }
            Some(Token::Character(character)) => text.push(character),
            Some(Token::Entity { name, rest, .. }) => {
                push_entity(name, &mut text);
                text.push_str(rest);
            }
            Some(Token::Tag(tag)) => {
                let name = element(tag);
                if !tag.starts_with('/') && tags < MAX_TAGS {
                    tags += 1;
                    tokens.at_most(MAX_TAG_TOKENS, |tokens| {
                        tokens.add(TAG, name.as_bytes());
                        link::add_all(tokens, &start.as_bytes()[..start.len() - rest.len()]);
                    });
                }
                if !INLINE.contains(&name) {
                    separate(&mut text);
                }
            }
            Some(Token::Comment) => {}
        }
        if text.len() >= MAX_TEXT_BYTES {
            return text;
        }
    }
}

fn separate(text: &mut String) {
    if !text.ends_with(' ') {
        text.push(' ');
    }
}

/// The leading letters and digits of a start or end tag's name.
fn element(tag: &str) -> &str {
    let name = tag.strip_prefix('/').unwrap_or(tag);
    &name[..name.bytes().take_while(u8::is_ascii_alphanumeric).count()]
}

/// An accented letter gives its base letter, an invisible character nothing, and any other entity a space.
fn push_entity(name: &str, text: &mut String) {
    const ACCENTS: [&str; 8] = [
        "acute", "grave", "circ", "uml", "tilde", "cedil", "ring", "slash",
    ];
    match name.split_at_checked(1) {
        Some((letter, accent)) if ACCENTS.contains(&accent) => text.push_str(letter),
        _ if matches!(name, "shy" | "zwnj" | "zwj") => {}
        _ => separate(text),
    }
}
