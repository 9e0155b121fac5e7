//! Writing a document, whole or in parts.

use super::{Element, PREFIXES, XML};

const DECLARATION: &str = "<?xml version=\"1.0\" encoding=\"utf-8\"?>\n";
/// The prefix of an element whose namespace has none in [`PREFIXES`].
const OTHER: &str = "X";

impl Element {
    /// The document with this root.
    pub fn to_document(&self) -> String {
        let mut out = self.start_document();
        self.write_content(&mut out);
        self.write_end(&mut out);
        out
    }

    /// The document up to the start tag of this root. [`Self::write`] adds children to it.
    pub fn start_document(&self) -> String {
        let mut out = DECLARATION.to_owned();
        self.write_start(&mut out);
        for (namespace, prefix) in PREFIXES {
            write_attribute(&mut out, "xmlns", prefix, namespace);
        }
        out.push('>');
        out
    }

    /// Adds the element to a document that [`Self::start_document`] began.
    pub fn write(&self, out: &mut String) {
        self.write_start(out);
        if self.text.is_empty() && self.children.is_empty() {
            return out.push_str("/>");
        }
        out.push('>');
        self.write_content(out);
        self.write_end(out);
    }

    /// Adds the end tag.
    pub fn write_end(&self, out: &mut String) {
        out.push_str("</");
        write_name(out, prefix(&self.namespace).unwrap_or(OTHER), &self.local);
        out.push('>');
    }

    fn write_start(&self, out: &mut String) {
        let known = prefix(&self.namespace);
        out.push('<');
        write_name(out, known.unwrap_or(OTHER), &self.local);
        if known.is_none() {
            write_attribute(out, "xmlns", OTHER, &self.namespace);
        }
        for (index, it) in self.attributes.iter().enumerate() {
            if let Some(prefix) = prefix(&it.namespace) {
                write_attribute(out, prefix, &it.local, &it.value);
            } else {
                let prefix = format!("{OTHER}{index}");
                write_attribute(out, "xmlns", &prefix, &it.namespace);
                write_attribute(out, &prefix, &it.local, &it.value);
            }
        }
    }

    fn write_content(&self, out: &mut String) {
        escape(out, &self.text, Place::Content);
        for child in &self.children {
            child.write(out);
            escape(out, &child.tail, Place::Content);
        }
    }
}

fn prefix(namespace: &str) -> Option<&'static str> {
    let mut all = PREFIXES.iter().chain(&[("", ""), (XML, "xml")]);
    all.find_map(|(known, prefix)| (*known == namespace).then_some(*prefix))
}

fn write_name(out: &mut String, prefix: &str, local: &str) {
    if !prefix.is_empty() {
        out.push_str(prefix);
        out.push(':');
    }
    out.push_str(local);
}

fn write_attribute(out: &mut String, prefix: &str, local: &str, value: &str) {
    out.push(' ');
    write_name(out, prefix, local);
    out.push_str("=\"");
    escape(out, value, Place::Attribute);
    out.push('"');
}

#[derive(Clone, Copy)]
enum Place {
    Content,
    Attribute,
}

/// XML 1.0 section 2.2.
pub(super) fn is_allowed(character: char) -> bool {
    matches!(character, '\t' | '\n' | '\r' | ' '..='\u{fffd}' | '\u{10000}'..)
}

/// A reader would drop a literal CR, and an object must match its ETag.
fn escape(out: &mut String, text: &str, place: Place) {
    let mut written = 0;
    for (index, character) in text.char_indices() {
        let replacement = match (character, place) {
            ('&', _) => "&amp;",
            ('<', _) => "&lt;",
            ('>', _) => "&gt;",
            ('\r', _) => "&#13;",
            ('"', Place::Attribute) => "&quot;",
            ('\n', Place::Attribute) => "&#10;",
            ('\t', Place::Attribute) => "&#9;",
            _ if is_allowed(character) => continue,
            _ => "\u{fffd}",
        };
        out.push_str(&text[written..index]);
        out.push_str(replacement);
        written = index + character.len_utf8();
    }
    out.push_str(&text[written..]);
}
