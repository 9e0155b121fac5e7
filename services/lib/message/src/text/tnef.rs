//! The text of `winmail.dat`.

use super::{HtmlText, push_casemap};
use crate::decode::{Encoding, TransferDecoder};
use crate::outlook::tnef::Searched;

/// Bytes of the body that a search sees. Compressed RTF can be many times the size of its part.
const MAX_BODY: usize = 1 << 20;

/// What a passage shows of the stream.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Shown {
    Body,
    /// One line `name: …` per file. JMAP's search relies on that word in the header text of a message
    /// with file names.
    FileNames,
}

pub(super) struct TnefText {
    shown: Shown,
    transfer: TransferDecoder,
    octets: Vec<u8>,
    stream: Searched,
}

impl TnefText {
    pub(super) fn new(encoding: Encoding, shown: Shown) -> Self {
        Self {
            shown,
            transfer: TransferDecoder::new(encoding),
            octets: Vec::new(),
            stream: Searched::default(),
        }
    }

    pub(super) fn feed(&mut self, octets: &[u8]) {
        for chunk in octets.chunks(64 << 10) {
            self.transfer.feed(chunk, &mut self.octets);
            self.stream.feed(&self.octets);
            self.octets.clear();
        }
    }

    pub(super) fn finish(mut self, out: &mut String) {
        self.transfer.finish(&mut self.octets);
        self.stream.feed(&self.octets);
        let mut contents = self.stream.contents();
        if self.shown == Shown::FileNames {
            for file in &contents.files {
                let name = file.name.replace(char::is_control, "");
                push_casemap(&format!("name: {name}"), out);
                out.push('\n');
            }
            return;
        }
        let text = &mut contents.text;
        if !contents.html.is_empty() {
            text.clear();
            let mut html = HtmlText::new();
            html.feed(&contents.html, text);
            html.finish(text);
        }
        push_casemap(&text[..text.floor_char_boundary(MAX_BODY)], out);
    }
}

/// The names in the text of [`Shown::FileNames`].
pub(super) fn file_names(text: &str) -> impl Iterator<Item = &str> {
    text.lines()
        .filter_map(|line| Some(line.split_once(": ")?.1))
}
