//! The text of an RTF document, or the HTML or text that it encapsulates (MS-OXRTFEX).

mod compressed;
mod output;
#[cfg(test)]
mod tests;
mod tokens;

use std::collections::HashMap;
use std::mem::take;

pub use compressed::decompress;

use self::output::Output;
use self::tokens::{Token, Tokens};

/// The text of deeper groups is read in the state of this level.
const MAX_DEPTH: usize = 256;
/// The formatting that may carry meaning. The parameter 0 turns each off.
const STYLES: [&[u8]; 6] = [b"ul", b"b", b"i", b"strike", b"cf", b"highlight"];

/// The format in which a body was written.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Format {
    /// RTF itself. The text lacks its formatting.
    #[default]
    Rtf,
    /// Plain text.
    Text,
    /// HTML.
    Html,
}

/// What a document says.
#[derive(Debug, Default)]
pub struct Body {
    /// The original format.
    pub format: Format,
    /// HTML for [`Format::Html`], else plain text.
    pub text: String,
    /// Whether the document has pictures, which the text lacks.
    pub has_pictures: bool,
    /// Whether some text is bold, italic, underlined, struck out, coloured or in a table.
    pub is_formatted: bool,
    /// The document's default code page.
    pub code_page: Option<u32>,
}

/// Reads any bytes, in linear time.
pub fn read(document: &[u8]) -> Body {
    let mut reader = Interpreter::default();
    for token in Tokens(document) {
        reader.token(token);
        if matches!(token, Token::Close) && reader.outer.is_empty() {
            break;
        }
    }
    reader.body.text = take(reader.output.text());
    reader.body
}

/// Where the text of a group goes.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Destination {
    #[default]
    Text,
    HtmlTag,
    Fonts,
    /// A field's instruction, such as a link's target.
    Instruction,
    Hidden,
}

#[derive(Clone, Copy, Default)]
struct Group {
    destination: Destination,
    /// `\htmlrtf`: the text is not part of the encapsulated HTML.
    is_suppressed: bool,
    is_field: bool,
    font: Option<i32>,
    /// A bit for each of [`STYLES`] that is on.
    styles: u8,
    /// `\uc`: how many tokens after `\u` repeat its character for old readers.
    fallback: Option<i32>,
}

#[derive(Default)]
struct Interpreter {
    body: Body,
    output: Output,
    instruction: Output,
    group: Group,
    outer: Vec<Group>,
    /// Open groups beyond `MAX_DEPTH`.
    excess: usize,
    /// The code page of each font.
    fonts: HashMap<i32, u32>,
    default_font: Option<i32>,
    to_skip: i32,
    /// After `\*`, an unknown word hides its group.
    is_optional: bool,
}

impl Interpreter {
    fn token(&mut self, token: Token<'_>) {
        let is_optional = take(&mut self.is_optional);
        match token {
            Token::Open => self.open(),
            Token::Close => self.close(),
            _ if self.to_skip > 0 => self.to_skip -= 1,
            _ if self.group.destination == Destination::Hidden => {}
            Token::Word(b"htmltag", _) if self.body.format == Format::Html => {
                self.group.destination = Destination::HtmlTag;
                self.group.is_suppressed = false;
            }
            Token::Word(b"fldinst", _) => self.group.destination = Destination::Instruction,
            Token::Word(b"pict" | b"shppict", _) => {
                self.body.has_pictures |= self.body.format == Format::Rtf;
                self.group.destination = Destination::Hidden;
            }
            Token::Word(..) if is_optional => self.group.destination = Destination::Hidden,
            Token::Word(name, number) => self.word(name, number),
            Token::Symbol(b'*') => self.is_optional = true,
            Token::Symbol(b'~') => self.push("\u{a0}"),
            Token::Symbol(b'_') => self.push("\u{2011}"),
            Token::Symbol(_) => {}
            Token::Byte(byte) => {
                let code_page = self.code_page();
                if !byte.is_ascii_whitespace() {
                    self.note_style();
                }
                if let Some(output) = self.target() {
                    output.bytes(&[byte], code_page);
                }
            }
        }
    }

    fn open(&mut self) {
        self.to_skip = 0;
        match self.outer.len() < MAX_DEPTH {
            true => self.outer.push(self.group),
            false => self.excess += 1,
        }
        self.group.is_field = false;
    }

    fn close(&mut self) {
        self.to_skip = 0;
        if self.group.is_field {
            self.end_field();
        }
        match self.excess {
            0 => self.group = self.outer.pop().unwrap_or_default(),
            _ => self.excess -= 1,
        }
    }

    /// Writes a link's target after its text.
    fn end_field(&mut self) {
        let instruction = take(self.instruction.text());
        let link = instruction.trim().strip_prefix("HYPERLINK");
        let target = link.and_then(|it| it.trim().split('"').find(|it| !it.is_empty()));
        if let Some(target) = target.filter(|it| it.contains(':'))
            && self.body.format == Format::Rtf
            && !self
                .output
                .text()
                .ends_with(target.trim_start_matches("mailto:"))
        {
            self.push(&format!(" <{target}>"));
        }
    }

    fn word(&mut self, name: &[u8], number: Option<i32>) {
        let code_page = number.and_then(|it| u32::try_from(it).ok());
        match name {
            b"fromhtml" if self.outer.len() == 1 => self.body.format = Format::Html,
            b"fromtext" if self.outer.len() == 1 => self.body.format = Format::Text,
            b"ansicpg" => self.body.code_page = code_page,
            b"deff" => self.default_font = number,
            b"f" => self.group.font = number,
            b"plain" => (self.group.font, self.group.styles) = (None, 0),
            b"ulnone" => self.group.styles &= !1,
            b"trowd" => self.body.is_formatted |= self.body.format == Format::Rtf,
            // A list item's bullet, which the HTML makes itself.
            b"pntext" if self.body.format == Format::Html => {
                self.group.destination = Destination::Hidden;
            }
            b"fcharset" => self.define_font(number.and_then(font_code_page)),
            b"cpg" => self.define_font(code_page),
            b"htmlrtf" => self.group.is_suppressed = number != Some(0),
            b"field" => self.group.is_field = true,
            b"uc" => self.group.fallback = number,
            b"u" => {
                self.note_style();
                if let (Some(output), Some(unit)) = (self.target(), number) {
                    // Units from 0x8000 on are written as negative numbers.
                    output.unit(unit as u16);
                }
                self.to_skip = self.group.fallback.unwrap_or(1);
            }
            b"fonttbl" => self.group.destination = Destination::Fonts,
            b"colortbl" | b"stylesheet" | b"info" | b"header" | b"footer" | b"listtable"
            | b"revtbl" | b"nonshppict" => self.group.destination = Destination::Hidden,
            b"par" | b"line" | b"row" | b"sect" | b"page" => self.push("\r\n"),
            b"tab" | b"cell" | b"nestcell" => self.push("\t"),
            b"emspace" | b"enspace" => self.push(" "),
            b"emdash" => self.push("—"),
            b"endash" => self.push("–"),
            b"bullet" => self.push("•"),
            b"lquote" => self.push("‘"),
            b"rquote" => self.push("’"),
            b"ldblquote" => self.push("“"),
            b"rdblquote" => self.push("”"),
            _ => {
                if let Some(bit) = STYLES.iter().position(|it| *it == name) {
                    self.group.styles &= !(1 << bit);
                    self.group.styles |= u8::from(number != Some(0)) << bit;
                }
            }
        }
    }

    fn note_style(&mut self) {
        self.body.is_formatted |= self.group.styles != 0
            && self.group.destination == Destination::Text
            && self.body.format == Format::Rtf;
    }

    fn define_font(&mut self, code_page: Option<u32>) {
        if self.group.destination == Destination::Fonts {
            self.fonts.extend(self.group.font.zip(code_page));
        }
    }

    fn code_page(&self) -> Option<u32> {
        let font = self.group.font.or(self.default_font);
        let font = font.filter(|_| self.group.destination != Destination::HtmlTag);
        let own = font.and_then(|font| self.fonts.get(&font).copied());
        own.or(self.body.code_page)
    }

    fn target(&mut self) -> Option<&mut Output> {
        match self.group.destination {
            _ if self.group.is_suppressed => None,
            Destination::Text | Destination::HtmlTag => Some(&mut self.output),
            Destination::Instruction => Some(&mut self.instruction),
            Destination::Fonts | Destination::Hidden => None,
        }
    }

    fn push(&mut self, text: &str) {
        if let Some(output) = self.target() {
            output.text().push_str(text);
        }
    }
}

/// The code page of a `\fcharset`.
fn font_code_page(charset: i32) -> Option<u32> {
    Some(match charset {
        0 | 2 => 1252,
        77 => 10000,
        128 => 932,
        129 => 949,
        134 => 936,
        136 => 950,
        161 => 1253,
        162 => 1254,
        163 => 1258,
        177 => 1255,
        178 => 1256,
        186 => 1257,
        204 => 1251,
        222 => 874,
        238 => 1250,
        _ => return None,
    })
}
