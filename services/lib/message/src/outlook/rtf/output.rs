//! Collects text that arrives as bytes of several code pages and as UTF-16 units.

use crate::outlook::{UTF_16, decode};

#[derive(Default)]
pub(super) struct Output {
    text: String,
    /// Not yet decoded: a character may take several bytes.
    pending: Vec<u8>,
    code_page: Option<u32>,
}

impl Output {
    pub(super) fn bytes(&mut self, bytes: &[u8], code_page: Option<u32>) {
        if code_page != self.code_page {
            self.text();
            self.code_page = code_page;
        }
        self.pending.extend_from_slice(bytes);
    }

    pub(super) fn unit(&mut self, unit: u16) {
        self.bytes(&unit.to_le_bytes(), Some(UTF_16));
    }

    /// All text so far.
    pub(super) fn text(&mut self) -> &mut String {
        if !self.pending.is_empty() {
            self.text.push_str(&decode(&self.pending, self.code_page));
            self.pending.clear();
        }
        &mut self.text
    }
}
