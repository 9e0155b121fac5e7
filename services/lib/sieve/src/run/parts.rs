//! Loops over MIME parts, and the tests and commands that read a part (RFC 5703).

use std::ops::ControlFlow;

use postino_message::MimeValue;

use super::header::{Header, HeaderField};
use super::{Exit, Result, Run};
use crate::budget::STORED_BYTE;
use crate::matching::Comparison;
use crate::program::{Command, MimeOption, Modifier, Scope};
use crate::template::Variable;

/// Steps for one pass of a loop. The default limit allows 100,000.
const PASS: usize = 5_000;
/// Steps for one part that `:anychild` looks at.
const CHILD: usize = 256;

impl<'a, 'm> Run<'a, 'm> {
    /// Section 3. The outermost loop starts with the message, and an inner one below the current part.
    pub(super) fn for_every_part(&mut self, block: &'a [Command]) -> Result<ControlFlow<Exit>> {
        let outer = self.part;
        let parts = self.body.subtree(outer.unwrap_or(0), self.budget)?;
        let mut flow = ControlFlow::Continue(());
        for part in parts.skip(usize::from(outer.is_some())) {
            self.budget.spend(PASS)?;
            self.part = Some(part);
            flow = self.block(block)?;
            if flow.is_break() {
                break;
            }
        }
        self.part = outer;
        Ok(match flow {
            ControlFlow::Break(Exit::Break(0)) => ControlFlow::Continue(()),
            ControlFlow::Break(Exit::Break(more)) => ControlFlow::Break(Exit::Break(more - 1)),
            other => other,
        })
    }

    /// The headers that a test reads.
    pub(super) fn headers(&self, scope: Scope) -> Result<impl Iterator<Item = &Header<'m>>> {
        let current = self.part.unwrap_or(0);
        let parts = match scope {
            Scope::Message => 0..1,
            Scope::Part => current..current + 1,
            Scope::Subtree => {
                let parts = self.body.subtree(current, self.budget)?;
                self.budget.spend_each(parts.len(), CHILD)?;
                parts
            }
        };
        Ok(parts.filter_map(move |part| match part {
            0 => Some(&*self.actions.header),
            part => self.body.header(part),
        }))
    }

    /// Section 4.1.
    pub(super) fn offer_mime(
        &self,
        field: HeaderField<'_>,
        option: &MimeOption,
        to: &mut Comparison<'_>,
    ) -> Result<()> {
        let field = field.field;
        self.budget
            .spend_each(field.raw.len() + 32, 4 * STORED_BYTE)?;
        let value = MimeValue::parse(&field.unfolded());
        let has_subtype = field.is("Content-Type");
        let has_type = has_subtype || field.is("Content-Disposition");
        match option {
            MimeOption::Parameters(names) => names.iter().try_for_each(|name| {
                let name = self.expand(name)?;
                self.budget.spend_each(value.parameters.len(), 8)?;
                let all = value.parameters.iter();
                let mut named = all.filter(|(known, _)| known.eq_ignore_ascii_case(&name));
                named.try_for_each(|(_, text)| to.offer(text))
            }),
            MimeOption::Subtype if has_subtype => to.offer(&value.subtype),
            MimeOption::ContentType if has_subtype => {
                to.offer(&format!("{}/{}", value.kind, value.subtype))
            }
            MimeOption::Type | MimeOption::ContentType if has_type => to.offer(&value.kind),
            _ => to.offer(""),
        }
    }

    /// Section 7.
    pub(super) fn extract_text(
        &mut self,
        variable: &Variable,
        modifiers: &[Modifier],
        first: usize,
    ) -> Result<()> {
        let text = self.body.text(self.part.unwrap_or(0), self.budget)?;
        let text = &text[..text.floor_char_boundary(self.limits.variable_size)];
        self.assign(variable, modifiers, text.chars().take(first).collect())
    }
}
