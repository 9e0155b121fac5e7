//! Builds components from content lines.

use std::iter::once;

use super::line::{property, unfolded};
use super::{Component, Property};
use crate::Error;

/// The deepest nesting of components.
const MAX_DEPTH: usize = 8;

/// Parses all top-level components. Lines may end in CRLF, LF or CR.
///
/// # Errors
/// The first [`Error::Syntax`].
pub fn parse(text: &str) -> Result<Vec<Component>, Error> {
    components(text).collect()
}

/// As [`parse`], but continues with the next top-level component after an error.
pub fn parse_each(text: &str) -> Vec<Result<Component, Error>> {
    components(text).collect()
}

fn components(text: &str) -> impl Iterator<Item = Result<Component, Error>> {
    let mut tree = Tree::new(&["VCALENDAR", "VCARD"]);
    let mut number = 0;
    unfolded(text)
        .map(Some)
        .chain(once(None))
        .filter_map(move |line| {
            let result = match line {
                Some((at, line)) => {
                    number = at;
                    tree.read(number, &line, property(&line))
                }
                None => tree.abandon().map_or(Ok(None), Err),
            };
            result
                .map_err(|reason| Error::Syntax {
                    line: number,
                    reason,
                })
                .transpose()
        })
}

/// A component or the reason why it is unreadable, with the line of its `BEGIN`.
pub(crate) type Located = (usize, Result<Component, Error>);

/// Parses each child of a calendar by itself, so that an error affects only that child. Returns each
/// top-level component without children, and its children.
pub(crate) fn parse_children(text: &str) -> Result<Vec<(Component, Vec<Located>)>, Error> {
    let mut tree = Tree::new(&["VEVENT", "VTODO", "VJOURNAL", "VTIMEZONE"]);
    let mut calendars: Vec<(Component, Vec<Located>)> = Vec::new();
    let mut lines = unfolded(text).peekable();
    while let Some((number, line)) = lines.next() {
        let error = |reason| Error::Syntax {
            line: number,
            reason,
        };
        let property = property(&line);
        let value = |name| {
            property
                .as_ref()
                .filter(|found| found.is(name))
                .map(|found| found.value.trim())
        };
        let is_calendar = |name: &str| name.eq_ignore_ascii_case("VCALENDAR");
        let begun = value("BEGIN").filter(|name| calendars.is_empty() || is_calendar(name));
        let (begins, ends) = (begun.is_some(), value("END").is_some_and(is_calendar));
        calendars.extend(begun.map(|name| (Component::new(name), Vec::new())));
        let Some((calendar, children)) = calendars.last_mut() else {
            return Err(error("expected BEGIN:VCALENDAR".into()));
        };
        let first_line = if tree.open.is_empty() {
            number
        } else {
            tree.first_line
        };
        let result = match property {
            _ if begins || ends => tree.abandon().map_or(Ok(None), Err),
            Some(own)
                if tree.open.is_empty() && !tree.skipping && !own.is("BEGIN") && !own.is("END") =>
            {
                calendar.push(own);
                Ok(None)
            }
            other => tree.read(number, &line, other),
        };
        children.extend(
            result
                .map_err(error)
                .transpose()
                .map(|child| (first_line, child)),
        );
        if !ends && lines.peek().is_none() {
            children.push((
                number,
                Err(error("the file does not end with END:VCALENDAR".into())),
            ));
        }
    }
    Ok(calendars)
}

/// The components whose `END` has not been read.
struct Tree {
    /// The components that never lie within another.
    roots: &'static [&'static str],
    open: Vec<Component>,
    /// Where the outermost component begins.
    first_line: usize,
    /// After an error, lines are skipped up to the next root.
    skipping: bool,
}

impl Tree {
    fn new(roots: &'static [&'static str]) -> Self {
        Self {
            roots,
            open: Vec::new(),
            first_line: 0,
            skipping: false,
        }
    }

    /// Returns the outermost component if this line completes it.
    fn read(
        &mut self,
        number: usize,
        line: &str,
        property: Option<Property>,
    ) -> Result<Option<Component>, String> {
        if let Some(root) = property.as_ref().and_then(|property| self.root(property)) {
            let unfinished = self.abandon();
            (self.open, self.first_line) = (vec![root], number);
            return unfinished.map_or(Ok(None), Err);
        }
        if self.open.is_empty() {
            self.first_line = number;
        }
        if self.skipping {
            return Ok(None);
        }
        let result = match property {
            Some(property) => self.add(property),
            None => self.continue_base64(line).map(|()| None),
        };
        result.inspect_err(|_| {
            *self = Self {
                skipping: true,
                ..Self::new(self.roots)
            }
        })
    }

    /// The root that the line begins, unless it is the value of vCard 2.1's `AGENT`.
    fn root(&self, line: &Property) -> Option<Component> {
        let begun = line
            .is("BEGIN")
            .then(|| Component::new(line.value.trim()))?;
        let previous = self.open.last().and_then(|open| open.properties.last());
        let agent = previous.is_some_and(|line| line.is("AGENT") && line.value.is_empty());
        (!agent && self.roots.contains(&begun.name.as_str())).then_some(begun)
    }

    fn abandon(&mut self) -> Option<String> {
        self.skipping = false;
        std::mem::take(&mut self.open)
            .pop()
            .map(|open| format!("END:{:.40} is missing", open.name))
    }

    fn add(&mut self, property: Property) -> Result<Option<Component>, String> {
        if property.is("BEGIN") {
            if self.open.len() == MAX_DEPTH {
                return Err(format!("components are nested more than {MAX_DEPTH} deep"));
            }
            self.open.push(Component::new(property.value.trim()));
            return Ok(None);
        }
        let current = self.current()?;
        if !property.is("END") {
            current.push(property);
            return Ok(None);
        }
        if !current.is(property.value.trim()) {
            return self.abandon().map_or(Ok(None), Err);
        }
        let mut ended = self.open.pop();
        if let Some(parent) = self.open.last_mut() {
            parent.components.extend(ended.take());
        }
        Ok(ended)
    }

    fn current(&mut self) -> Result<&mut Component, String> {
        self.open
            .last_mut()
            .ok_or_else(|| format!("expected BEGIN:{}", self.roots.join(" or ")))
    }

    /// vCard 2.1 does not always indent the lines of a base64 value.
    fn continue_base64(&mut self, line: &str) -> Result<(), String> {
        // Only the first parameters count, so that the cost of a line is bounded.
        let is_base64 = |property: &&mut Property| {
            property.parameters.iter().take(8).any(|parameter| {
                parameter
                    .values
                    .first()
                    .unwrap_or(&parameter.name)
                    .eq_ignore_ascii_case("BASE64")
            })
        };
        let previous = self.current()?.properties.last_mut().filter(is_base64);
        previous
            .ok_or("expected NAME:value")?
            .value
            .push_str(line.trim());
        Ok(())
    }
}
