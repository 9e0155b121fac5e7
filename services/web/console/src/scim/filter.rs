//! Attribute paths, and the filters that provisioning clients send: `eq`, joined by `and`
//! (RFC 7644 section 3.4.2.2).

use serde_json::Value;

use super::http::member;
use super::schema::Kind;

/// The most conditions of one filter.
const CONDITIONS: usize = 8;
/// The most bytes of a compared string. No key is longer.
const LITERAL: usize = 1024;

/// `name[filter].part`. The last two may be empty.
pub(super) struct Path<'a> {
    pub(super) name: &'a str,
    pub(super) filter: Vec<Condition<'a>>,
    pub(super) part: &'a str,
}

/// `path eq value`. The value is null if the path's own filter is the whole condition.
pub(super) struct Condition<'a> {
    pub(super) path: Path<'a>,
    pub(super) value: Value,
}

pub(super) fn parse<'a>(kind: &'a Kind, text: &'a str) -> Option<Vec<Condition<'a>>> {
    let mut parser = Parser {
        kind,
        rest: text,
        in_brackets: false,
    };
    parser
        .conditions()
        .filter(|_| parser.rest.trim().is_empty())
}

pub(super) fn parse_path<'a>(kind: &'a Kind, text: &'a str) -> Option<Path<'a>> {
    let mut parser = Parser {
        kind,
        rest: text,
        in_brackets: false,
    };
    parser.path().filter(|_| parser.rest.trim().is_empty())
}

/// The values of a multi-valued attribute, or else the one value.
pub(super) fn values(value: &Value) -> &[Value] {
    match value {
        Value::Null => &[],
        Value::Array(items) => items,
        _ => std::slice::from_ref(value),
    }
}

pub(super) fn matches(filter: &[Condition<'_>], object: &Value) -> bool {
    filter.iter().all(|Condition { path, value }| {
        let own = object
            .as_object()
            .map_or(&Value::Null, |it| member(it, path.name));
        let mut selected = values(own).iter().filter(|it| matches(&path.filter, it));
        selected.any(|item| {
            let part = if path.part.is_empty() {
                "value"
            } else {
                path.part
            };
            match (item.as_object().map_or(item, |it| member(it, part)), value) {
                (_, Value::Null) => true,
                (Value::String(own), Value::String(wanted)) => {
                    own.to_lowercase() == wanted.to_lowercase()
                }
                (Value::Bool(own), Value::String(wanted)) => {
                    wanted.eq_ignore_ascii_case(&own.to_string())
                }
                (own, wanted) => own == wanted,
            }
        })
    })
}

struct Parser<'a> {
    kind: &'a Kind,
    rest: &'a str,
    in_brackets: bool,
}

impl<'a> Parser<'a> {
    fn take(&mut self, token: &str) -> bool {
        let split = self.rest.trim_start().split_at_checked(token.len());
        let found = split.filter(|(start, _)| start.eq_ignore_ascii_case(token));
        found.inspect(|(_, rest)| self.rest = rest).is_some()
    }

    fn name(&mut self) -> Option<&'a str> {
        let end = self
            .rest
            .find(|c: char| !c.is_ascii_alphanumeric() && !"$-_".contains(c));
        let (name, rest) = self.rest.split_at(end.unwrap_or(self.rest.len()));
        self.rest = rest;
        Some(name).filter(|name| !name.is_empty())
    }

    fn path(&mut self) -> Option<Path<'a>> {
        self.rest = self.kind.relative(self.rest.trim_start());
        let (name, mut filter) = (self.name()?, Vec::new());
        if !self.in_brackets && self.take("[") {
            self.in_brackets = true;
            filter = self.conditions().filter(|_| self.take("]"))?;
            self.in_brackets = false;
        }
        let part = if self.take(".") { self.name()? } else { "" };
        Some(Path { name, filter, part })
    }

    fn literal(&mut self) -> Option<Value> {
        let mut stream = serde_json::Deserializer::from_str(self.rest).into_iter::<Value>();
        let value = stream.next()?.ok()?;
        self.rest = self.rest.get(stream.byte_offset()..)?;
        Some(value).filter(|value| {
            value.as_str().is_some_and(|it| it.len() <= LITERAL) || value.is_boolean()
        })
    }

    fn conditions(&mut self) -> Option<Vec<Condition<'a>>> {
        let mut conditions = Vec::new();
        while conditions.len() < CONDITIONS {
            let path = self.path()?;
            let value = match self.take("eq ") {
                true => self.literal()?,
                false if path.filter.is_empty() => return None,
                false => Value::Null,
            };
            conditions.push(Condition { path, value });
            if !self.take("and ") {
                return Some(conditions);
            }
        }
        None
    }
}
