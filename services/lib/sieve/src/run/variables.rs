//! Variables (RFC 5229), and the flag lists that they hold (RFC 5232).

use std::borrow::Cow;

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use postino_types::Flag;

use super::{Result, Run};
use crate::budget::{OPERATION, STORED_BYTE};
use crate::program::{FlagChange, Modifier};
use crate::template::{Piece, Template, Variable};

/// Flags in one list.
const MAX_FLAGS: usize = 64;
/// All but the unreserved characters of RFC 3986 section 2.3.
const URL_ENCODED: &AsciiSet = &NON_ALPHANUMERIC
    .remove(b'-')
    .remove(b'.')
    .remove(b'_')
    .remove(b'~');

impl Run<'_, '_> {
    pub(super) fn expand<'t>(&self, template: &'t Template) -> Result<Cow<'t, str>> {
        let pieces = match template {
            Template::Constant(text) => {
                self.budget.spend(text.len() + 8)?;
                return Ok(text.into());
            }
            Template::Pieces(pieces) => pieces,
        };
        let mut text = String::new();
        for piece in pieces {
            let value = match piece {
                Piece::Text(text) => text.as_str(),
                Piece::Variable(variable) => self.read(variable)?,
                Piece::Capture(index) => self.frame.captures.get(*index).map_or("", String::as_str),
            };
            self.budget.spend_each(value.len(), STORED_BYTE)?;
            text.push_str(value);
            if text.len() > self.limits.script_size {
                let limit = self.limits.script_size;
                return Err(format!("a string expands to more than {limit} bytes").into());
            }
        }
        Ok(text.into())
    }

    pub(super) fn expand_optional(&self, template: Option<&Template>) -> Result<Option<String>> {
        let text = template.map(|template| self.expand(template)).transpose()?;
        Ok(text.map(Cow::into_owned))
    }

    pub(super) fn read(&self, variable: &Variable) -> Result<&str> {
        let value = match variable {
            Variable::Local(index) => self.frame.variables.get(*index),
            Variable::Global(name) => {
                self.budget.spend_each(name.len(), 1)?;
                self.globals.get(name)
            }
            Variable::Flags => Some(&self.actions.flags),
        };
        Ok(value.map_or("", String::as_str))
    }

    fn write(&mut self, variable: &Variable, mut value: String) -> Result<()> {
        self.budget.spend_each(value.len(), STORED_BYTE)?;
        self.truncate(&mut value);
        match variable {
            Variable::Local(index) => self.frame.variables[*index] = value,
            Variable::Global(name) => {
                self.budget.spend_each(name.len(), STORED_BYTE)?;
                self.globals.insert(name.clone(), value);
            }
            Variable::Flags => self.actions.flags = value,
        }
        Ok(())
    }

    /// RFC 5229 section 6.
    pub(super) fn truncate(&self, value: &mut String) {
        if value.len() > self.limits.variable_size {
            value.truncate(value.floor_char_boundary(self.limits.variable_size));
            value.shrink_to_fit();
        }
    }

    pub(super) fn set(
        &mut self,
        variable: &Variable,
        modifiers: &[Modifier],
        value: &Template,
    ) -> Result<()> {
        self.assign(variable, modifiers, self.expand(value)?.into_owned())
    }

    pub(super) fn assign(
        &mut self,
        variable: &Variable,
        modifiers: &[Modifier],
        mut value: String,
    ) -> Result<()> {
        for modifier in modifiers {
            self.budget.spend_each(value.len(), STORED_BYTE)?;
            modify(&mut value, *modifier);
        }
        self.write(variable, value)
    }

    /// Adds the flags in `text` that are valid and new. Others are ignored (RFC 5232 section 2).
    pub(super) fn add_flags(&self, text: &str, flags: &mut Vec<Flag>) -> Result<()> {
        self.budget.spend_each(text.len(), STORED_BYTE)?;
        for word in text.split_ascii_whitespace() {
            self.budget.spend_each(flags.len(), OPERATION)?;
            let flag = word.parse::<Flag>().ok();
            if let Some(flag) = flag.filter(|flag| !flags.contains(flag)) {
                flags.push(flag);
            }
            if flags.len() > MAX_FLAGS {
                return Err(format!("more than {MAX_FLAGS} flags").into());
            }
        }
        Ok(())
    }

    fn add_listed_flags(&self, list: &[Template], flags: &mut Vec<Flag>) -> Result<()> {
        list.iter()
            .try_for_each(|template| self.add_flags(&self.expand(template)?, flags))
    }

    /// The flags of a keep or fileinto, given its `:flags`.
    pub(super) fn action_flags(&self, list: Option<&[Template]>) -> Result<Vec<String>> {
        let mut flags = Vec::new();
        match list {
            Some(list) => self.add_listed_flags(list, &mut flags)?,
            None => self.add_flags(&self.actions.flags, &mut flags)?,
        }
        Ok(flags.iter().map(Flag::to_string).collect())
    }

    pub(super) fn change_flags(
        &mut self,
        change: FlagChange,
        variable: &Variable,
        list: &[Template],
    ) -> Result<()> {
        let mut flags = Vec::new();
        if !matches!(change, FlagChange::Set) {
            self.add_flags(self.read(variable)?, &mut flags)?;
        }
        if matches!(change, FlagChange::Remove) {
            let mut unwanted = Vec::new();
            self.add_listed_flags(list, &mut unwanted)?;
            flags.retain(|flag| !unwanted.contains(flag));
        } else {
            self.add_listed_flags(list, &mut flags)?;
        }
        let names: Vec<&str> = flags.iter().map(Flag::as_str).collect();
        self.write(variable, names.join(" "))
    }
}

/// Case changes apply to ASCII only (RFC 5229 section 4.1.3).
fn modify(value: &mut String, modifier: Modifier) {
    match modifier {
        Modifier::Lower => value.make_ascii_lowercase(),
        Modifier::Upper => value.make_ascii_uppercase(),
        Modifier::LowerFirst => first(value).make_ascii_lowercase(),
        Modifier::UpperFirst => first(value).make_ascii_uppercase(),
        Modifier::QuoteWildcard => *value = escape(value, "*?\\"),
        Modifier::QuoteRegex => *value = escape(value, "\\^$.|?*+()[]{}"),
        Modifier::EncodeUrl => *value = utf8_percent_encode(value, URL_ENCODED).to_string(),
        Modifier::Length => *value = value.chars().count().to_string(),
    }
}

fn first(value: &mut str) -> &mut str {
    let length = value.chars().next().map_or(0, char::len_utf8);
    &mut value[..length]
}

fn escape(value: &str, special: &str) -> String {
    let escaped = |c: char| special.contains(c).then_some('\\').into_iter().chain([c]);
    value.chars().flat_map(escaped).collect()
}
