//! Splits HTML into text, character references and tags, without a tree.
//!
//! The search index stores text that this scanner found. See [`super::VERSION`] before changing a rule.

use std::collections::HashMap;
use std::sync::LazyLock;

use memchr::{memchr, memchr2};

/// Bytes that are kept of a tag name or character reference; the longest entity has 32.
const MAX_NAME: usize = 40;

/// Entities without their `&`; some also exist without the `;`.
static ENTITIES: LazyLock<HashMap<&str, &str>> = LazyLock::new(|| {
    let all = entities::ENTITIES.iter();
    all.map(|entity| (&entity.entity[1..], entity.characters))
        .collect()
});

/// A piece of an HTML document.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Token<'a> {
    /// Text without markup. The end of a chunk may split it.
    Text(&'a str),
    /// A numeric character reference, or a `<` that starts no tag.
    Character(char),
    /// A named character reference, or a `&` that starts none.
    Entity {
        /// The name without `&` and `;`; empty if the `&` stands for itself.
        name: &'a str,
        /// The decoded reference.
        characters: &'static str,
        /// Text that follows it, such as the `1` of `&copy1`.
        rest: &'a str,
    },
    /// A tag or declaration, by its name in lower case. The name of an end tag starts with `/`.
    Tag(&'a str),
    /// A comment.
    Comment,
}

/// Reads HTML in chunks of any size, in linear time and constant memory.
pub struct Scanner {
    skipped: &'static [&'static str],
    state: State,
    /// The tag name or character reference that is being read.
    name: String,
}

#[derive(Clone, Copy)]
enum State {
    Text,
    Reference,
    TagName,
    /// Before an attribute's name.
    Attributes,
    AttributeName,
    /// After the `=` of an attribute.
    Value,
    Quoted(u8),
    Unquoted,
    /// In markup such as `<!DOCTYPE`, which has no attributes and ends at the first `>`.
    Declaration,
    /// With the number of dashes just read.
    Comment(u8),
    /// In a skipped element, with the length of its end tag that was read.
    Skipped(&'static str, usize),
}

impl Scanner {
    /// A scanner at the start of a document. The content of the `skipped` elements gives no tokens.
    pub fn new(skipped: &'static [&'static str]) -> Self {
        Self {
            skipped,
            state: State::Text,
            name: String::new(),
        }
    }

    /// Removes the next token from the start of `html`. Returns `None` once `html` is empty; the next
    /// chunk continues an incomplete token.
    pub fn read<'a, 'h: 'a>(&'a mut self, html: &mut &'h str) -> Option<Token<'a>> {
        loop {
            let (run, rest) = html.split_at(self.run_length(html.as_bytes()));
            *html = rest;
            match self.state {
                State::Text if !run.is_empty() => return Some(Token::Text(run)),
                State::TagName => {
                    let room = MAX_NAME.saturating_sub(self.name.len());
                    self.name.push_str(&run[..run.len().min(room)]);
                }
                _ => {}
            }
            let c = html.chars().next()?;
            if self.ends_before(c) {
                return self.finish();
            }
            *html = &html[c.len_utf8()..];
            let before = self.state;
            self.state = self.step(c);
            match (before, self.state) {
                (State::Reference, State::Text) => return Some(reference(&self.name)),
                (State::Comment(_), State::Text) => return Some(Token::Comment),
                (State::Skipped(..), _) => {}
                (_, State::Text | State::Skipped(..)) => return Some(Token::Tag(&self.name)),
                _ => {}
            }
        }
    }

    /// The incomplete token at the end of the document, if there is one.
    pub fn finish(&mut self) -> Option<Token<'_>> {
        match std::mem::replace(&mut self.state, State::Text) {
            State::Text | State::Comment(_) | State::Skipped(..) => None,
            State::Reference => Some(reference(&self.name)),
            State::TagName if self.name.is_empty() => Some(Token::Character('<')),
            _ => Some(Token::Tag(&self.name)),
        }
    }

    /// The number of leading bytes that cannot change the state.
    fn run_length(&self, html: &[u8]) -> usize {
        let found = match self.state {
            State::Text => memchr2(b'<', b'&', html),
            State::TagName => html.iter().position(|byte| !byte.is_ascii_lowercase()),
            State::AttributeName => end_of_name(html),
            State::Declaration => memchr(b'>', html),
            State::Quoted(quote) => memchr(quote, html),
            State::Comment(0) => memchr(b'-', html),
            State::Skipped(_, 0) => memchr(b'<', html),
            _ => Some(0),
        };
        found.unwrap_or(html.len())
    }

    /// Whether the current token is complete without `c`.
    fn ends_before(&self, c: char) -> bool {
        let is_first = self.name.is_empty();
        match self.state {
            State::TagName => is_first && !c.is_ascii_alphabetic() && !matches!(c, '/' | '!' | '?'),
            State::Reference => {
                let continues = c.is_ascii_alphanumeric() || (c == '#' && is_first);
                c != ';' && (!continues || self.name.len() >= MAX_NAME)
            }
            _ => false,
        }
    }

    /// The state after `c`, which follows a run of [`Self::run_length`] bytes.
    fn step(&mut self, c: char) -> State {
        match (self.state, c) {
            (State::Text, _) => {
                self.name.clear();
                match c {
                    '<' => State::TagName,
                    _ => State::Reference,
                }
            }
            (State::Reference, _) => {
                self.name.push(c);
                match c {
                    ';' => State::Text,
                    _ => State::Reference,
                }
            }
            (State::Quoted(_), _) => State::Attributes,
            (
                State::TagName
                | State::Attributes
                | State::AttributeName
                | State::Value
                | State::Unquoted
                | State::Declaration,
                '>',
            ) => {
                let skipped = self.skipped.iter().find(|element| **element == self.name);
                skipped.map_or(State::Text, |element| State::Skipped(element, 0))
            }
            (State::TagName, _) => self.tag_name(c),
            (State::Declaration, _) => State::Declaration,
            // HTML section 13.2.5.32 and the following: only a quote at the start of a value hides a `>`.
            (State::Attributes | State::Unquoted, _) if c.is_ascii_whitespace() => {
                State::Attributes
            }
            (State::Attributes | State::AttributeName, '/') => State::Attributes,
            (State::AttributeName, '=') => State::Value,
            (State::Attributes | State::AttributeName, _) => State::AttributeName,
            (State::Value, '"') => State::Quoted(b'"'),
            (State::Value, '\'') => State::Quoted(b'\''),
            (State::Value, _) if c.is_ascii_whitespace() => State::Value,
            (State::Value | State::Unquoted, _) => State::Unquoted,
            (State::Comment(2), '>') => State::Text,
            (State::Comment(dashes), '-') => State::Comment((dashes + 1).min(2)),
            (State::Comment(_), _) => State::Comment(0),
            (State::Skipped(element, _), '<') => State::Skipped(element, 1),
            (State::Skipped(element, read), _) => {
                let expected = "</".chars().chain(element.chars()).nth(read);
                match expected == Some(c.to_ascii_lowercase()) {
                    true if read == element.len() + 1 => {
                        self.name.insert(0, '/');
                        State::Attributes
                    }
                    true => State::Skipped(element, read + 1),
                    false => State::Skipped(element, 0),
                }
            }
        }
    }

    fn tag_name(&mut self, c: char) -> State {
        if c.is_ascii_whitespace() || (c == '/' && !self.name.is_empty()) {
            let element = self.name.strip_prefix('/').unwrap_or(&self.name);
            return match element.starts_with(|c: char| c.is_ascii_alphabetic()) {
                true => State::Attributes,
                false => State::Declaration,
            };
        }
        if self.name.len() < MAX_NAME {
            self.name.push(c.to_ascii_lowercase());
        }
        match self.name.as_str() {
            // `<!-->` is a whole comment.
            "!--" => State::Comment(2),
            _ => State::TagName,
        }
    }
}

/// The position of the first `=`, `/` or `>`, not counting values of the usual form `="…" next`.
fn end_of_name(html: &[u8]) -> Option<usize> {
    let mut at = 0;
    loop {
        at += html[at..]
            .iter()
            .position(|byte| matches!(byte, b'=' | b'/' | b'>'))?;
        let value = html[at..].strip_prefix(b"=\"");
        let rest = value.and_then(|value| Some(&value[memchr(b'"', value)? + 1..]));
        match rest {
            Some(rest @ [b' ', b'a'..=b'z', ..]) => at = html.len() - rest.len(),
            _ => return Some(at),
        }
    }
}

/// Decodes the text after a `&`. An unknown reference stands for itself.
fn reference(text: &str) -> Token<'_> {
    if let Some(character) = numeric(text) {
        return Token::Character(character);
    }
    let entity = |length: usize| Some((length, *ENTITIES.get(&text[..length])?));
    let longest = (2..=text.len()).rev().find_map(entity);
    let (length, characters) = longest.unwrap_or((0, "&"));
    Token::Entity {
        name: text[..length].trim_end_matches(';'),
        characters,
        rest: &text[length..],
    }
}

/// `#233;` or `#xE9;`. As in browsers, numbers below 256 are Windows-1252.
fn numeric(name: &str) -> Option<char> {
    let digits = name.strip_prefix('#')?.trim_end_matches(';');
    let number = match digits.strip_prefix(['x', 'X']) {
        Some(digits) => u32::from_str_radix(digits, 16).ok()?,
        None => digits.parse().ok()?,
    };
    match u8::try_from(number) {
        Ok(octet) => {
            let octets = [octet];
            let (text, _) = encoding_rs::WINDOWS_1252.decode_without_bom_handling(&octets);
            text.chars().next()
        }
        Err(_) => char::from_u32(number),
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::text::HtmlText;

    #[test]
    fn only_a_quoted_value_hides_the_end_of_a_tag() {
        for tag in [
            "<!x a='>",
            "<?x a='>",
            "</ a='>",
            r#"<a href=http://x?y="z>"#,
            r#"<a ="x>"#,
            r#"<a b="c"="x>"#,
            r#"<a b/="x>"#,
            r#"<a b = "x>y" c='>' d=e>"#,
            r#"<a b="x>y" c="z" d ="y>">"#,
        ] {
            let html = format!("{tag}shown");
            let (mut scanner, mut rest) = (Scanner::new(&[]), html.as_str());
            assert!(
                matches!(scanner.read(&mut rest), Some(Token::Tag(_))),
                "{tag}"
            );
            assert_eq!(rest, "shown", "{tag}");
        }
    }

    #[test]
    fn each_token_consumes_its_own_source() {
        let entity = |name, characters, rest| Token::Entity {
            name,
            characters,
            rest,
        };
        let expected = [
            ("a b", Token::Text("a b")),
            ("<A href='>'>", Token::Tag("a")),
            ("<!-- <p> -->", Token::Comment),
            ("&#x80;", Token::Character('€')),
            ("&eacute;", entity("eacute", "é", "")),
            ("&copy1", entity("copy", "©", "1")),
            ("&T", entity("", "&", "T")),
            ("<", Token::Character('<')),
            ("<style>", Token::Tag("style")),
            ("</p></STYLE >", Token::Tag("/style")),
        ];
        let document = expected.map(|(source, _)| source).concat() + "<p class=";
        let (mut scanner, mut html) = (Scanner::new(&["style"]), document.as_str());
        for (source, token) in expected {
            let rest = html.strip_prefix(source);
            assert_eq!(scanner.read(&mut html), Some(token));
            assert_eq!(Some(html), rest);
        }
        assert_eq!(scanner.read(&mut html), None);
        assert_eq!(scanner.finish(), Some(Token::Tag("p")));
        assert_eq!(scanner.finish(), None);
    }

    fn visible<'a>(chunks: impl Iterator<Item = &'a str>) -> String {
        let (mut html, mut text) = (HtmlText::new(), String::new());
        chunks.for_each(|chunk| html.feed(chunk, &mut text));
        html.finish(&mut text);
        text
    }

    proptest! {
        #[test]
        fn chunks_do_not_change_the_text(
            html in "(<|>|</|<!--|-->|<style>|</style|<p |=|'|\"|&|&amp|#|233|;| |a|é){0,30}",
        ) {
            let characters = html.split_inclusive(|_| true);
            prop_assert_eq!(visible(characters), visible([html.as_str()].into_iter()));
        }
    }
}
