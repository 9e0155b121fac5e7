//! The writer. No name or value can start a line of its own.

use std::fmt::{Display, Formatter, Result};

use super::line::is_quoted_printable;
use super::{Component, Parameter, Property};

/// Octets in a line, without CRLF (RFC 5545 section 3.1).
const WIDTH: usize = 75;

impl Display for Component {
    fn fmt(&self, out: &mut Formatter<'_>) -> Result {
        Property::new("BEGIN", &self.name).fmt(out)?;
        self.properties
            .iter()
            .try_for_each(|property| property.fmt(out))?;
        self.components
            .iter()
            .try_for_each(|child| child.fmt(out))?;
        Property::new("END", &self.name).fmt(out)
    }
}

impl Display for Property {
    fn fmt(&self, out: &mut Formatter<'_>) -> Result {
        let mut line = String::with_capacity(self.value.len() + WIDTH);
        if let Some(group) = &self.group {
            push_name(&mut line, group);
            line.push('.');
        }
        push_name(&mut line, &self.name);
        for parameter in &self.parameters {
            push_parameter(&mut line, parameter);
        }
        line.push(':');
        line.retain(is_written);
        // The reader sees the parameters without the characters that were left out.
        let is_encoded = is_quoted_printable(&line);
        line.push_str(&self.value.replace('\n', "\\n"));
        line.retain(is_written);
        if is_encoded {
            // A line that ends in "=" would be read as a soft line break.
            return write!(
                out,
                "{}\r\n",
                line.trim_end_matches(|last: char| last == '=' || last.is_whitespace())
            );
        }
        let (mut rest, mut width) = (line.as_str(), WIDTH);
        while rest.len() > width {
            let (head, tail) = rest.split_at(rest.floor_char_boundary(width));
            write!(out, "{head}\r\n ")?;
            (rest, width) = (tail, WIDTH - 1);
        }
        write!(out, "{rest}\r\n")
    }
}

fn is_written(character: char) -> bool {
    character == '\t' || !character.is_ascii_control()
}

/// Wider than the grammar, as some exports have names such as `X-messaging/aim_All`.
pub(super) fn is_name_character(character: char) -> bool {
    character.is_alphanumeric() || matches!(character, '-' | '_' | '/')
}

fn push_name(line: &mut String, name: &str) {
    line.extend(
        name.chars()
            .filter(|&character| is_name_character(character)),
    );
}

fn push_parameter(line: &mut String, parameter: &Parameter) {
    line.push(';');
    push_name(line, &parameter.name);
    for (index, value) in parameter.values.iter().enumerate() {
        let quote = if value.contains([',', ';', ':']) {
            "\""
        } else {
            ""
        };
        // RFC 6868 section 3
        let value = value
            .replace('^', "^^")
            .replace('\n', "^n")
            .replace('"', "^'");
        line.extend([if index == 0 { "=" } else { "," }, quote, &value, quote]);
    }
}
