//! Filters CSS. The output is written anew from tokens, so a browser reads what the filter has seen.

use cssparser::{ParseError, Parser, ToCss as _, Token, serialize_string};

use super::policy::{Policy, Purpose};

/// The deepest nesting of blocks and functions.
const MAX_DEPTH: u8 = 16;

/// Functions that load nothing.
const FUNCTIONS: &str = "rgb rgba hsl hsla hwb lab lch oklab oklch color color-mix light-dark calc min max \
    clamp var rect inset minmax repeat fit-content linear-gradient radial-gradient conic-gradient \
    repeating-linear-gradient repeating-radial-gradient -webkit-linear-gradient translate translatex \
    translatey scale scalex scaley rotate not is where nth-child nth-last-child nth-of-type nth-last-of-type";

/// Properties that have run code in some browser.
const FORBIDDEN: [&str; 4] = ["behavior", "-ms-behavior", "-moz-binding", "-o-link"];

/// The first words of the properties that cannot move content out of its box in the editor.
const EDITOR_PROPERTIES: &str = "color background font text line letter word white vertical border padding \
    margin list width height max direction display table";

/// A component value (CSS Syntax section 5).
enum Item<'i> {
    Token(Token<'i>),
    /// A function or block, by its opening token.
    Nested(Token<'i>, Vec<Item<'i>>),
}

fn parse(css: &str) -> Vec<Item<'_>> {
    let mut parser = Parser::new(css);
    parser.set_nested_block_limit(MAX_DEPTH);
    items(&mut parser)
}

fn items<'i>(parser: &mut Parser<'i>) -> Vec<Item<'i>> {
    let mut found = Vec::new();
    while let Ok(token) = parser.next_including_whitespace_and_comments().cloned() {
        found.push(match token {
            Token::Function(_)
            | Token::ParenthesisBlock
            | Token::SquareBracketBlock
            | Token::CurlyBracketBlock => {
                match parser.parse_nested_block(|inner| Ok::<_, ParseError<()>>(items(inner))) {
                    Ok(inner) => Item::Nested(token, inner),
                    Err(_) => Item::Token(Token::BadString("".into())),
                }
            }
            Token::Comment(_) | Token::WhiteSpace(_) | Token::CDO | Token::CDC => {
                Item::Token(Token::WhiteSpace(" "))
            }
            token => Item::Token(token),
        });
    }
    found
}

fn is_space(item: &Item<'_>) -> bool {
    matches!(item, Item::Token(Token::WhiteSpace(_)))
}

fn trim_start<'a, 'i>(items: &'a [Item<'i>]) -> &'a [Item<'i>] {
    &items[items.iter().take_while(|item| is_space(item)).count()..]
}

/// The safe declarations of a `style` attribute.
pub(super) fn attribute(css: &str, policy: &Policy) -> String {
    declarations(&parse(css), policy)
}

/// The safe style rules and `@media` rules of a style sheet. The result has no `<`.
pub(super) fn sheet(css: &str, policy: &Policy) -> String {
    rules(&parse(css), policy).replace('<', "\\3c ")
}

fn rules(items: &[Item<'_>], policy: &Policy) -> String {
    let ends_rule = |item: &Item<'_>| {
        matches!(
            item,
            Item::Token(Token::Semicolon) | Item::Nested(Token::CurlyBracketBlock, _)
        )
    };
    let rule = |rule: &[Item<'_>]| {
        let [prelude @ .., Item::Nested(Token::CurlyBracketBlock, block)] = trim_start(rule) else {
            return None;
        };
        Some(match prelude {
            [Item::Token(Token::AtKeyword(name)), query @ ..]
                if name.eq_ignore_ascii_case("media") =>
            {
                format!(
                    "@media {}{{{}}}",
                    write(query, policy)?.trim_start(),
                    rules(block, policy)
                )
            }
            selectors => format!(
                "{}{{{}}}",
                write(selectors, policy)?,
                declarations(block, policy)
            ),
        })
    };
    items.split_inclusive(ends_rule).filter_map(rule).collect()
}

fn declarations(items: &[Item<'_>], policy: &Policy) -> String {
    let declaration = |declaration: &[Item<'_>]| {
        let [Item::Token(Token::Ident(name)), rest @ ..] = trim_start(declaration) else {
            return None;
        };
        let [Item::Token(Token::Colon), value @ ..] = trim_start(rest) else {
            return None;
        };
        let lower = name.to_ascii_lowercase();
        let is_plain = name
            .chars()
            .all(|c| c.is_ascii_alphanumeric() || matches!(c, '-' | '_'));
        let is_allowed = match policy.purpose {
            Purpose::Editor => suits_editor(&lower, value),
            Purpose::Frame => !FORBIDDEN.contains(&lower.as_str()),
        };
        if !is_plain || !is_allowed {
            return None;
        }
        Some(format!(
            "{}:{};",
            &**name,
            write(trim_start(value), policy)?
        ))
    };
    let all = items.split(|item| matches!(item, Item::Token(Token::Semicolon)));
    all.filter_map(declaration).collect()
}

/// The editor is part of our page: nothing in it may overlap the rest, or use the page's variables.
fn suits_editor(name: &str, value: &[Item<'_>]) -> bool {
    let is_modest = |item: &Item<'_>| match item {
        Item::Token(Token::Number { value, .. } | Token::Dimension { value, .. }) => *value >= 0.0,
        Item::Token(Token::Percentage { unit_value, .. }) => *unit_value >= 0.0,
        Item::Token(Token::UnquotedUrl(_)) => false,
        Item::Nested(Token::Function(name), _) => ["rgb", "rgba", "hsl", "hsla"]
            .iter()
            .any(|color| name.eq_ignore_ascii_case(color)),
        _ => true,
    };
    let family = name.split('-').next().unwrap_or_default();
    EDITOR_PROPERTIES.split(' ').any(|word| word == family)
        && !name.starts_with("border-image")
        && name != "text-shadow"
        && value.iter().all(is_modest)
}

/// `None` if anything in it is not allowed.
fn write(items: &[Item<'_>], policy: &Policy) -> Option<String> {
    let mut out = String::new();
    for item in items {
        match item {
            Item::Token(Token::UnquotedUrl(url)) => out += &image(url, policy)?,
            Item::Nested(Token::Function(name), inner) if name.eq_ignore_ascii_case("url") => {
                let [Item::Token(Token::QuotedString(url)), ..] = trim_start(inner) else {
                    return None;
                };
                out += &image(url, policy)?;
            }
            Item::Nested(open, inner) => {
                let close = match open {
                    Token::Function(name)
                        if FUNCTIONS
                            .split(' ')
                            .any(|safe| name.eq_ignore_ascii_case(safe)) =>
                    {
                        ')'
                    }
                    Token::ParenthesisBlock => ')',
                    Token::SquareBracketBlock => ']',
                    _ => return None,
                };
                out += &format!("{}{}{close}", open.to_css_string(), write(inner, policy)?);
            }
            Item::Token(Token::AtKeyword(_) | Token::Semicolon | Token::Delim('\\')) => {
                return None;
            }
            Item::Token(token) if token.is_parse_error() => return None,
            Item::Token(token) => token.to_css(&mut out).ok()?,
        }
    }
    Some(out)
}

/// `none` for an image that may not load, so that a `background` keeps its color.
fn image(url: &str, policy: &Policy) -> Option<String> {
    let Some(url) = policy.image(url) else {
        return Some(" none ".to_owned());
    };
    let mut out = " url(".to_owned();
    serialize_string(&url, &mut out).ok()?;
    Some(out + ")")
}
