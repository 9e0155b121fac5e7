//! DESCRIPTION is plain text (RFC 5545 section 3.8.1.5), but Google Calendar and others write HTML into it.

use postino_message::text::markup::{Scanner, Token};

/// With `br`, the tags that tell HTML from a text that mentions a tag. Web mail has the same list.
const END_TAGS: &str = "/a /b /i /u /p /div /span /font /strong /em /ol /ul /li /h1 /h2 /h3 /h4 /h5 /h6 \
    /table /blockquote /html /html-blob";
const BLOCKS: &str = "blockquote div h1 h2 h3 h4 h5 h6 hr li ol p pre table tr ul";
const HIDDEN: [&str; 3] = ["script", "style", "title"];
const SCHEMES: [&str; 2] = ["https://", "http://"];

/// The description without markup. It keeps its lines and the addresses of its links.
pub(crate) fn plain(description: String) -> String {
    let mut is_html = false;
    scan(&description, |token, _| {
        is_html |= matches!(token, Token::Tag(name) if name == "br" || has(END_TAGS, name));
    });
    if !is_html {
        return description;
    }
    let mut writer = Writer::default();
    scan(&description, |token, source| writer.push(token, source));
    writer.text.trim().to_owned()
}

/// Gives each token with its source.
fn scan(mut html: &str, mut each: impl FnMut(Token<'_>, &str)) {
    let mut scanner = Scanner::new(&HIDDEN);
    loop {
        let before = html;
        match scanner.read(&mut html) {
            Some(token) => each(token, &before[..before.len() - html.len()]),
            None => {
                if let Some(token) = scanner.finish() {
                    each(token, before);
                }
                return;
            }
        }
    }
}

#[derive(Default)]
struct Writer {
    text: String,
    /// The address of the open link, and where its text starts.
    link: Option<(String, usize)>,
    /// White space after a block or a line break only lays out the source.
    is_after_break: bool,
}

impl Writer {
    fn push(&mut self, token: Token<'_>, source: &str) {
        match token {
            // In "<https://…>" and "<pat@…>", the brackets are text.
            Token::Tag(name) if name.contains('@') || is_url(source.trim_start_matches('<')) => {
                self.write(source);
            }
            Token::Tag(name) => self.tag(name, source),
            other => self.write(&text_of(other)),
        }
    }

    fn write(&mut self, text: &str) {
        let text = match self.is_after_break {
            true => text.trim_start(),
            false => text,
        };
        self.is_after_break &= text.is_empty();
        self.text.push_str(text);
    }

    fn tag(&mut self, name: &str, source: &str) {
        let is_block = has(BLOCKS, name.trim_start_matches('/'));
        if name == "br" || (is_block && !self.is_after_break && !self.text.ends_with('\n')) {
            self.text.push('\n');
        }
        self.is_after_break |= is_block || name == "br";
        match name {
            "li" => self.text.push_str("- "),
            "/td" | "/th" => self.write(" "),
            "a" => self.link = href(source).map(|it| (it, self.text.len())),
            "/a" => {
                if let Some((url, start)) = self.link.take()
                    && self.text[start..].trim() != url
                {
                    self.write(&format!(" <{url}>"));
                }
            }
            _ => {}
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

/// The web address in the start tag of a link.
fn href(tag: &str) -> Option<String> {
    let start = tag.to_ascii_lowercase().find("href=")? + "href=".len();
    let mut values = tag[start..].split(['"', '>', ' ', '\n']);
    let value = values.find(|it| !it.is_empty())?.trim_matches('\'');
    let mut url = String::new();
    // Only with its semicolon is "&copy" a reference here: it may start a parameter.
    scan(value, |token, source| match source.ends_with(';') {
        true => url.push_str(&text_of(token)),
        false => url.push_str(source),
    });
    is_url(&url).then_some(url)
}

fn is_url(text: &str) -> bool {
    let starts = |it: &&str| {
        text.get(..it.len())
            .is_some_and(|start| start.eq_ignore_ascii_case(it))
    };
    SCHEMES.iter().any(starts)
}

fn has(names: &str, name: &str) -> bool {
    names.split(' ').any(|it| it == name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn html_keeps_its_lines_and_links() {
        for (html, text) in [
            ("Use <b> if a < b &amp;\n c", "Use <b> if a < b &amp;\n c"),
            (
                "<b>Agenda</b><br>R&amp;D<BR/><br>Caff&egrave;",
                "Agenda\nR&D\n\nCaffè",
            ),
            (
                "<p>Plan</p>\n<ul>\n <li><p>One</p></li>\n <li>Two</li></ul>",
                "Plan\n- One\n- Two",
            ),
            ("<style>p {}</style><!-- x --><i>a</i>\nb &", "a\nb &"),
            (
                "<a href=\"https://far.test/?a=1&amp;b=2&copy=3\">Join</a>",
                "Join <https://far.test/?a=1&b=2&copy=3>",
            ),
            (
                "<a href='http://far.test'>http://far.test</a>",
                "http://far.test",
            ),
            ("<a href=\"javascript:x\">Join</a>", "Join"),
            (
                "Call<br>Pat <pat@far.test>, <https://far.test/j>",
                "Call\nPat <pat@far.test>, <https://far.test/j>",
            ),
        ] {
            assert_eq!(plain(html.to_owned()), text);
        }
    }
}
