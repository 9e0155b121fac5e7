//! Edits of the message's header (RFC 5293).

use std::rc::Rc;

use super::header::HeaderField;
use super::{Result, Run};
use crate::budget::STORED_BYTE;
use crate::program::{DeleteHeader, Index};
use crate::reply::{MAX_LINE, encoded_words};
use crate::template::Template;
use crate::value;

/// Bytes of a header that can be edited, before and after the edit.
const MAX_EDITED: usize = 256 << 10;
/// Steps for copying a byte of the header, and finding its fields again.
const EDITED_BYTE: usize = 8;
/// Bytes of a line after which a field is folded (RFC 5322 section 2.1.1).
const FOLD: usize = 78;

/// Section 6 requires the first two. The others record the delivery, and stop loops.
const UNDELETABLE: [&str; 5] = [
    "Received",
    "Auto-Submitted",
    "Delivered-To",
    "X-Original-To",
    "X-Postino-Loop",
];

/// Fields that can be neither added nor deleted: the envelope sender, and the description of a body
/// that stays as it is.
fn is_fixed(name: &str) -> bool {
    name.eq_ignore_ascii_case("Return-Path")
        || name
            .get(..8)
            .is_some_and(|start| start.eq_ignore_ascii_case("Content-"))
}

impl Run<'_, '_> {
    /// Section 4. An edit that is not permitted is ignored (section 6).
    pub(super) fn add_header(
        &mut self,
        name: &Template,
        text: &Template,
        last: bool,
    ) -> Result<()> {
        let name = self.expand(name)?;
        if is_fixed(value::field_name(&name)?) {
            return Ok(());
        }
        let text = self.expand(text)?;
        self.budget.spend_each(text.len(), 4 * STORED_BYTE)?;
        let field = field(&name, &text);
        let (fields, end) = split(self.actions.header.block());
        let is_open = fields.last().is_some_and(|byte| *byte != b'\n');
        let block = match last {
            true if is_open => [fields, b"\r\n", field.as_bytes(), end].concat(),
            true => [fields, field.as_bytes(), end].concat(),
            false => [field.as_bytes(), fields, end].concat(),
        };
        self.replace_header(fields.len() + end.len(), block)
    }

    /// Section 5.
    pub(super) fn delete_header(&mut self, command: &DeleteHeader) -> Result<()> {
        let name = self.expand(&command.name)?;
        let is_it = |other: &str| other.eq_ignore_ascii_case(&name);
        if is_fixed(value::field_name(&name)?) || UNDELETABLE.into_iter().any(is_it) {
            return Ok(());
        }
        let (header, budget) = (Rc::clone(&self.actions.header), self.budget);
        let mut named = header.named(&name, budget)?.collect::<Vec<_>>().into_iter();
        let candidates: Vec<HeaderField<'_>> = match command.index {
            Some(Index::FromFirst(index)) => Vec::from_iter(named.nth(index)),
            Some(Index::FromLast(index)) => Vec::from_iter(named.nth_back(index)),
            None => named.collect(),
        };
        if candidates.is_empty() {
            return Ok(());
        }
        let (fields, end) = split(header.block());
        budget.spend_each(fields.len(), 1)?;
        let (mut block, mut done) = (Vec::new(), 0);
        for candidate in candidates {
            let matches = match &command.patterns {
                Some(test) => self.compare_with(test, |_, to| to.offer(candidate.text(budget)?))?,
                None => true,
            };
            if matches {
                let range = candidate.field.range;
                block.extend_from_slice(&fields[done..range.start as usize]);
                done = range.end as usize;
            }
        }
        if done == 0 {
            return Ok(());
        }
        block.extend_from_slice(&fields[done..]);
        block.extend_from_slice(end);
        self.replace_header(fields.len() + end.len(), block)
    }

    fn replace_header(&mut self, old_size: usize, block: Vec<u8>) -> Result<()> {
        let size = old_size.max(block.len());
        if size > MAX_EDITED {
            return Err(
                format!("a header of more than {MAX_EDITED} bytes cannot be edited").into(),
            );
        }
        self.budget.spend_each(size, EDITED_BYTE)?;
        let actions = &mut self.actions;
        actions.size = (actions.size + block.len() as u64).saturating_sub(old_size as u64);
        actions.header = Rc::new(actions.header.replaced_by(block));
        Ok(())
    }
}

/// The lines of a header, and the empty line that ends them.
fn split(block: &[u8]) -> (&[u8], &[u8]) {
    match postino_message::header_end(block) {
        Some(line) => (&block[..line.start], &block[line]),
        None => (block, &[]),
    }
}

/// A folded field with its line end. The text cannot start another field. Encoded words in it are
/// kept, and runs of words that need encoding get it (RFC 2047), so that addresses stay readable.
fn field(name: &str, text: &str) -> String {
    let text = text.replace("\r\n", "\n").replace("\n ", " ");
    let text = text.replace(|c: char| c.is_control() && c != '\t', " ");
    let longest = MAX_LINE - name.len() - 2;
    let is_plain = |word: &str| word.is_ascii() && word.len() <= longest;
    let words: Vec<&str> = text.trim_matches([' ', '\t']).split(' ').collect();
    let mut out = format!("{name}:");
    let mut rest = words.as_slice();
    while let Some(&first) = rest.first() {
        // Spaces between encoded words are not text, so one run takes them in.
        let run = rest
            .iter()
            .take_while(|word| word.is_empty() || !is_plain(word));
        let count = if is_plain(first) { 1 } else { run.count() };
        let piece = match is_plain(first) {
            true => first.to_owned(),
            false => encoded_words(&rest[..count].join(" ")),
        };
        rest = &rest[count..];
        let line = out.rsplit('\n').next().unwrap_or_default();
        let is_blank = piece.trim_ascii().is_empty();
        let width = line.len() + 1 + piece.lines().next().map_or(0, str::len);
        if is_blank && width > FOLD {
            // A line must not be only white space.
            continue;
        }
        if width > FOLD && out.len() > name.len() + 1 {
            out += "\r\n";
        }
        out.push(' ');
        out += &piece;
    }
    out + "\r\n"
}
