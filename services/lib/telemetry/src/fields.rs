//! The attributes of a span, in a form that is cheap to record and to drop.

use std::fmt::{self, Write as _};
use std::ops::Range;

use opentelemetry::{KeyValue, Value};
use tracing::field::{Field, Visit};

/// Attributes, events and links of one span at most, each (the OpenTelemetry default).
pub(crate) const LIMIT: usize = 128;
/// Bytes that are reserved for the text values of a span.
const TEXT: usize = 192;

/// Keys and values. All text shares one buffer, so a span needs two allocations.
#[derive(Debug, Default)]
pub(crate) struct Fields {
    entries: Vec<(&'static str, Slot)>,
    text: String,
}

#[derive(Debug)]
enum Slot {
    Bool(bool),
    Signed(i64),
    Unsigned(u64),
    Float(f64),
    Text(Range<usize>),
}

impl Fields {
    pub(crate) fn with_capacity(entries: usize) -> Self {
        Self {
            entries: Vec::with_capacity(entries),
            text: String::with_capacity(TEXT),
        }
    }

    /// Sets a text value. A later value of the same key replaces it.
    pub(crate) fn set(&mut self, key: &'static str, value: &str) {
        let start = self.text.len();
        self.text.push_str(value);
        self.push(key, Slot::Text(start..self.text.len()));
    }

    /// The text value of a key.
    pub(crate) fn text(&self, key: &str) -> Option<&str> {
        match self.entries.iter().rfind(|entry| entry.0 == key)? {
            (_, Slot::Text(range)) => self.text.get(range.clone()),
            _ => None,
        }
    }

    /// Each key once, with its last value. Keys that begin with `otel.` are not attributes.
    pub(crate) fn attributes(&self) -> Vec<KeyValue> {
        let mut attributes: Vec<KeyValue> = Vec::with_capacity(self.entries.len() + 1);
        for (key, slot) in &self.entries {
            if key.starts_with("otel.") {
                continue;
            }
            let value = match slot {
                Slot::Bool(value) => Value::from(*value),
                Slot::Signed(value) => Value::from(*value),
                // OTLP has no unsigned integers.
                Slot::Unsigned(value) => Value::from(value.to_string()),
                Slot::Float(value) => Value::from(*value),
                Slot::Text(range) => Value::from(self.text[range.clone()].to_owned()),
            };
            match attributes.iter_mut().find(|it| it.key.as_str() == *key) {
                Some(earlier) => earlier.value = value,
                None => attributes.push(KeyValue::new(*key, value)),
            }
        }
        attributes
    }

    fn push(&mut self, key: &'static str, slot: Slot) {
        if self.entries.len() < LIMIT {
            self.entries.push((key, slot));
        } else if let Slot::Text(range) = slot {
            self.text.truncate(range.start);
        }
    }
}

impl Visit for Fields {
    fn record_bool(&mut self, field: &Field, value: bool) {
        self.push(field.name(), Slot::Bool(value));
    }

    fn record_i64(&mut self, field: &Field, value: i64) {
        self.push(field.name(), Slot::Signed(value));
    }

    fn record_u64(&mut self, field: &Field, value: u64) {
        self.push(field.name(), Slot::Unsigned(value));
    }

    fn record_f64(&mut self, field: &Field, value: f64) {
        self.push(field.name(), Slot::Float(value));
    }

    fn record_str(&mut self, field: &Field, value: &str) {
        self.set(field.name(), value);
    }

    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        let start = self.text.len();
        // Writing to a String does not fail.
        let _ = write!(self.text, "{value:?}");
        self.push(field.name(), Slot::Text(start..self.text.len()));
    }
}
