//! The plain text alternative of an HTML body. It keeps paragraphs, list items and the addresses of links.

use postino_message::text::markup::{Scanner, Token};

/// Elements whose content is not shown.
const SKIPPED: [&str; 3] = ["script", "style", "title"];
const PARAGRAPHS: &str = "blockquote dl h1 h2 h3 h4 h5 h6 hr ol p pre table ul";
const LINES: &str = "address article caption center dd div dt footer header li section tr";
/// Elements that end only with an end tag. Only these can hide their content.
const CONTAINERS: [&str; 4] = ["a", "div", "span", "table"];
const SCHEMES: [&str; 4] = ["https://", "http://", "mailto:", "tel:"];

/// Empty if the HTML shows no text.
pub(crate) fn derive(html: &str) -> String {
    let mut writer = Writer::default();
    scan(html, |token, source| writer.push(token, source));
    writer.text
}

/// Gives each token with its source.
fn scan(mut html: &str, mut each: impl FnMut(Token<'_>, &str)) {
    let mut scanner = Scanner::new(&SKIPPED);
    loop {
        let before = html;
        let Some(token) = scanner.read(&mut html) else {
            if let Some(token) = scanner.finish() {
                each(token, before);
            }
            return;
        };
        each(token, &before[..before.len() - html.len()]);
    }
}

#[derive(Default)]
struct Writer {
    text: String,
    /// Line breaks before the next word.
    breaks: usize,
    needs_space: bool,
    needs_bullet: bool,
    is_preformatted: bool,
    /// The address of the open link, and where its text starts.
    link: Option<(String, usize)>,
    /// The name of a hidden element, such as a preview line, and how many of that name are open.
    hidden: Option<(&'static str, usize)>,
}

impl Writer {
    fn push(&mut self, token: Token<'_>, source: &str) {
        match (token, &mut self.hidden) {
            (Token::Tag(name), Some((hidden, open))) => {
                *open += usize::from(name == *hidden);
                *open -= usize::from(name.strip_prefix('/') == Some(*hidden));
                self.hidden.take_if(|(_, open)| *open == 0);
            }
            (_, Some(_)) => {}
            (Token::Tag(name), None) => self.tag(name, source),
            (other, None) => self.write(&text_of(other)),
        }
    }

    fn write(&mut self, text: &str) {
        for character in text.chars() {
            match character {
                '\n' if self.is_preformatted => self.breaks += 1,
                ' ' | '\t' if self.is_preformatted => self.show(character),
                // Templates pad buttons with these.
                '\u{200b}' | '\u{feff}' => {}
                _ if character.is_whitespace() => self.needs_space = true,
                _ if character.is_control() => {}
                _ => self.show(character),
            }
        }
    }

    fn show(&mut self, character: char) {
        let breaks = std::mem::take(&mut self.breaks);
        let needs_space = std::mem::take(&mut self.needs_space);
        match breaks {
            _ if self.text.is_empty() => {}
            0 if needs_space => self.text.push(' '),
            _ => self.text.extend(std::iter::repeat_n('\n', breaks)),
        }
        if std::mem::take(&mut self.needs_bullet) {
            self.text.push_str("- ");
        }
        self.text.push(character);
    }

    fn tag(&mut self, name: &str, source: &str) {
        if let Some(container) = CONTAINERS.into_iter().find(|it| *it == name)
            && is_hidden(source)
        {
            self.hidden = Some((container, 1));
            return;
        }
        let element = name.trim_start_matches('/');
        let is_in = |names: &str| names.split(' ').any(|it| it == element);
        if is_in(PARAGRAPHS) {
            self.breaks = self.breaks.max(2);
        } else if is_in(LINES) {
            self.breaks = self.breaks.max(1);
        }
        match name {
            "br" => self.breaks += 1,
            "td" | "th" => self.needs_space = true,
            "li" | "/li" => self.needs_bullet = name == "li",
            "pre" | "/pre" => self.is_preformatted = name == "pre",
            "img" => self.write(&format!(" {} ", attribute(source, "alt"))),
            "a" | "/a" => {
                self.end_link();
                self.link = address(source).map(|it| (it, self.text.len()));
            }
            _ => {}
        }
    }

    fn end_link(&mut self) {
        let Some((url, start)) = self.link.take() else {
            return;
        };
        let shown = self.text[start..].trim();
        if shown != url && Some(shown) != url.strip_prefix("mailto:") {
            // RFC 3986 appendix C.
            self.write(&format!(" <{url}>"));
        }
    }
}

fn text_of(token: Token<'_>) -> String {
    match token {
        Token::Text(text) => text.to_owned(),
        Token::Character(character) => character.to_string(),
        Token::Entity {
            characters, rest, ..
        } => format!("{characters}{rest}"),
        Token::Tag(_) | Token::Comment => String::new(),
    }
}

fn is_hidden(tag: &str) -> bool {
    let style = attribute(tag, "style").to_ascii_lowercase();
    style.replace(' ', "").contains("display:none") || attribute(tag, "data-skip-in-text") == "true"
}

fn address(tag: &str) -> Option<String> {
    let url = attribute(tag, "href");
    let url = url.trim().replace(['\r', '\n', '\t'], "");
    let lower = url.to_ascii_lowercase();
    let is_usable = SCHEMES.iter().any(|it| lower.starts_with(it));
    is_usable.then(|| url.replace(' ', "%20"))
}

/// The decoded value of a tag's attribute; empty if there is none.
fn attribute(tag: &str, wanted: &str) -> String {
    let is_space = |it: char| it.is_ascii_whitespace();
    let mut rest = tag.strip_suffix('>').unwrap_or(tag);
    while let Some((before, after)) = rest.split_once('=') {
        let after = after.trim_start_matches(is_space);
        let split = match after.chars().next() {
            Some(quote @ ('"' | '\'')) => after[1..].split_once(quote),
            _ => after.split_once(is_space),
        };
        let value;
        (value, rest) = split.unwrap_or((after, ""));
        let name = before.split_ascii_whitespace().next_back();
        if name.is_some_and(|it| it.eq_ignore_ascii_case(wanted)) {
            let mut decoded = String::new();
            // Without its semicolon, "&copy" may start a parameter of a URL.
            scan(value, |token, source| match source.ends_with(';') {
                true => decoded.push_str(&text_of(token)),
                false => decoded.push_str(source),
            });
            return decoded;
        }
    }
    String::new()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_text_has_the_layout_and_the_links() {
        for (html, text) in [
            (
                "<h1>Order\n  17</h1>\n<p>R&amp;D<BR/>Caff&egrave;</p><p>&nbsp;</p><div>Bye</div>",
                "Order 17\n\nR&D\nCaffè\n\nBye",
            ),
            ("<ul><li><p>One</p><li>Two</ul>", "- One\n\n- Two"),
            ("<tr><td>Tea</td><td>2</td></tr><tr><td>Jam", "Tea 2\nJam"),
            ("<pre>a\n  b</pre>c  d", "a\n  b\n\nc d"),
            (
                "<a data-href=x title='href=y' HREF = \"https://b.test/?a=1&amp;b=2&copy=3\">Pay</a>.",
                "Pay <https://b.test/?a=1&b=2&copy=3>.",
            ),
            ("<a href=http://b.test>http://b.test</a>", "http://b.test"),
            ("<a href='mailto:a@b.test'>a@b.test</a>", "a@b.test"),
            (
                "<a href='https://b.test'><img src=x alt='Shop'></a>",
                "Shop <https://b.test>",
            ),
            (
                "<a href='#top'>Up</a> <a href=javascript:x>Run</a>",
                "Up Run",
            ),
            ("<title>T</title><style>p {}</style><img src=x>", ""),
        ] {
            assert_eq!(derive(html), text, "{html}");
        }
    }

    #[test]
    fn react_email_loses_its_preview_and_padding() {
        let html = r#"<!DOCTYPE html><html><head><meta content="a"/></head><body><!--$-->
            <div style="display:none;overflow:hidden">Preview<div>&nbsp;&zwnj;</div></div>
            <table><tbody><tr><td><p>Hi <!-- -->Ada<!-- -->,</p>
            <a href="https://b.test/r" style="display:inline-block"><span><!--[if mso]><i hidden>&#8202;</i>
            <![endif]--></span><span>Reset</span><span>&#8203;</span></a></td></tr></tbody></table></body></html>"#;
        assert_eq!(derive(html), "Hi Ada,\n\nReset <https://b.test/r>");
    }
}
