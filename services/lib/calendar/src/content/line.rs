//! Unfolds and parses content lines.

use std::borrow::Cow;
use std::iter::from_fn;

use super::{Parameter, Property};

fn physical_lines(mut rest: &str) -> impl Iterator<Item = &str> {
    from_fn(move || {
        if rest.is_empty() {
            return None;
        }
        let end = memchr::memchr2(b'\r', b'\n', rest.as_bytes()).unwrap_or(rest.len());
        let (line, tail) = rest.split_at(end);
        rest = tail
            .strip_prefix("\r\n")
            .or(tail.get(1..))
            .unwrap_or_default();
        Some(line)
    })
}

/// The content lines, each with the number of its first physical line.
pub(super) fn unfolded(text: &str) -> impl Iterator<Item = (usize, Cow<'_, str>)> {
    let mut lines = (1..)
        .zip(physical_lines(text.trim_end_matches(['\0', '\x1a'])))
        .peekable();
    from_fn(move || {
        let (number, mut last) = lines.find(|(_, line)| !line.trim().is_empty())?;
        let mut line = Cow::Borrowed(last);
        let mut quoted_printable = None;
        while let Some(&(_, next)) = lines.peek() {
            // RFC 2045 section 6.7: spaces may follow a soft line break.
            let soft_break = last.trim_end().ends_with('=')
                && *quoted_printable.get_or_insert_with(|| is_quoted_printable(&line))
                && !next.trim_end().eq_ignore_ascii_case("END:VCARD");
            if soft_break {
                let kept = line.trim_end().len() - 1;
                line.to_mut().truncate(kept);
                line.to_mut().push_str(next);
            } else if let Some(continued) = next.strip_prefix([' ', '\t']) {
                line.to_mut().push_str(continued);
            } else if !next.is_empty() {
                break;
            }
            last = next;
            lines.next();
        }
        Some((number, line))
    })
}

pub(super) fn is_quoted_printable(line: &str) -> bool {
    const NAME: &str = "QUOTED-PRINTABLE";
    // Spares most lines the parser.
    let mut parts = line.as_bytes().windows(NAME.len());
    parts.any(|part| part.eq_ignore_ascii_case(NAME.as_bytes()))
        && property(line).is_some_and(|property| {
            property.has_parameter("ENCODING", NAME)
                || property.parameters.iter().any(|it| it.name == NAME)
        })
}

pub(super) fn property(line: &str) -> Option<Property> {
    // Joined files have a byte order mark each.
    let line = line.trim_start().trim_start_matches('\u{feff}');
    let (name, mut rest) = line.split_at(line.find([';', ':'])?);
    let (group, name) = name
        .rsplit_once('.')
        .map_or((None, name), |(group, name)| (Some(group), name));
    let name = name.trim_end();
    if name.is_empty() || !name.chars().all(super::write::is_name_character) {
        return None;
    }
    let mut parameters = Vec::new();
    while let Some(tail) = rest.strip_prefix(';') {
        let (name, tail) = tail.split_at(tail.find(['=', ';', ':'])?);
        rest = tail;
        let mut values = Vec::new();
        while let Some(tail) = rest.strip_prefix(['=', ',']) {
            let (value, tail) = parameter_value(tail)?;
            values.push(value);
            rest = tail;
        }
        if !name.trim().is_empty() {
            parameters.push(Parameter {
                name: name.trim().to_ascii_uppercase(),
                values,
            });
        }
    }
    let value = rest.strip_prefix(':')?;
    Some(Property {
        group: group.map(str::to_owned),
        parameters,
        ..Property::new(name, value)
    })
}

/// A parameter's value, and the text from the delimiter after it.
fn parameter_value(text: &str) -> Option<(String, &str)> {
    let (quoted, rest) = match text.strip_prefix('"') {
        Some(inner) => inner.split_once('"')?,
        None => ("", text),
    };
    let (plain, rest) = rest.split_at(rest.find([',', ';', ':'])?);
    let value = [quoted, plain].concat();
    if !value.contains('^') {
        return Some((value, rest));
    }
    // RFC 6868 section 3
    let parts = value
        .split("^^")
        .map(|part| part.replace("^n", "\n").replace("^'", "\""));
    Some((parts.collect::<Vec<_>>().join("^"), rest))
}
