//! The attributes of a span, in a form that is cheap to record, to copy and to drop.

use std::fmt::{self, Write as _};

use tracing::field::{Field, Visit};

use crate::packed::{Reader, put_bytes, put_with};

/// Attributes, events and links of one span at most, each (the OpenTelemetry default).
pub(crate) const LIMIT: usize = 128;
/// Bytes that are reserved for the attributes of a span.
const USUAL_BYTES: usize = 384;

const BOOL: u8 = 0;
const SIGNED: u8 = 1;
const UNSIGNED: u8 = 2;
const FLOAT: u8 = 3;
const TEXT: u8 = 4;

/// The value of an attribute.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Value<'a> {
    Bool(bool),
    Signed(i64),
    Unsigned(u64),
    Float(f64),
    /// UTF-8.
    Text(&'a [u8]),
}

/// Keys and values in one buffer. An entry is a type, a key and a value.
#[derive(Debug, Default)]
pub(crate) struct Fields {
    bytes: Vec<u8>,
    count: usize,
}

impl Fields {
    /// With memory for a usual span.
    pub(crate) fn reserved() -> Self {
        Self {
            bytes: Vec::with_capacity(USUAL_BYTES),
            count: 0,
        }
    }

    pub(crate) fn pack(&self, out: &mut Vec<u8>) {
        put_bytes(out, &self.bytes);
    }

    pub(crate) fn unpack(packed: &mut Reader<'_>) -> Option<Self> {
        let bytes = packed.bytes()?;
        Some(Self {
            bytes: bytes.to_vec(),
            count: entries(bytes).count(),
        })
    }

    /// Sets a text value. A later value of the same key replaces it.
    pub(crate) fn set(&mut self, key: &'static str, value: &str) {
        self.push(TEXT, key, value.as_bytes());
    }

    /// Sets a number. A later value of the same key replaces it.
    pub(crate) fn set_number(&mut self, key: &str, number: u64) {
        self.push(UNSIGNED, key, &number.to_ne_bytes());
    }

    /// The text value of a key.
    pub(crate) fn text(&self, key: &str) -> Option<&str> {
        let of_key = entries(&self.bytes).filter(|entry| entry.1 == key.as_bytes());
        match of_key.last()? {
            (TEXT, _, value) => std::str::from_utf8(value).ok(),
            _ => None,
        }
    }

    /// Each key once, with its last value. Keys that begin with `otel.` are not attributes.
    pub(crate) fn attributes(&self) -> Vec<(&[u8], Value<'_>)> {
        let mut attributes: Vec<(&[u8], Value<'_>)> = Vec::with_capacity(self.count);
        for (kind, key, value) in entries(&self.bytes) {
            let Some(value) = value_of(kind, value).filter(|_| !key.starts_with(b"otel.")) else {
                continue;
            };
            match attributes.iter_mut().find(|it| it.0 == key) {
                Some(earlier) => earlier.1 = value,
                None => attributes.push((key, value)),
            }
        }
        attributes
    }

    /// Adds the entries of `other` except `skipped`, with each text changed by `rewrite`.
    pub(crate) fn extend(&mut self, other: &Self, skipped: &str, rewrite: impl Fn(&str) -> String) {
        for (kind, key, value) in entries(&other.bytes).filter(|it| it.1 != skipped.as_bytes()) {
            let key = String::from_utf8_lossy(key);
            match kind {
                TEXT => self.push(
                    kind,
                    &key,
                    rewrite(&String::from_utf8_lossy(value)).as_bytes(),
                ),
                _ => self.push(kind, &key, value),
            }
        }
    }

    fn push(&mut self, kind: u8, key: &str, value: &[u8]) {
        self.push_with(kind, key, |out| out.extend_from_slice(value));
    }

    fn push_with(&mut self, kind: u8, key: &str, value: impl FnOnce(&mut Vec<u8>)) {
        if self.count < LIMIT {
            self.count += 1;
            self.bytes.push(kind);
            put_bytes(&mut self.bytes, key.as_bytes());
            put_with(&mut self.bytes, value);
        }
    }
}

fn entries(bytes: &[u8]) -> impl Iterator<Item = (u8, &[u8], &[u8])> {
    let mut reader = Reader(bytes);
    std::iter::from_fn(move || {
        let [kind] = reader.array::<1>()?;
        Some((kind, reader.bytes()?, reader.bytes()?))
    })
}

fn value_of(kind: u8, value: &[u8]) -> Option<Value<'_>> {
    let number = Reader(value).array::<8>();
    Some(match kind {
        BOOL => Value::Bool(*value.first()? != 0),
        SIGNED => Value::Signed(i64::from_ne_bytes(number?)),
        UNSIGNED => Value::Unsigned(u64::from_ne_bytes(number?)),
        FLOAT => Value::Float(f64::from_ne_bytes(number?)),
        _ => Value::Text(value),
    })
}

/// `io::Write` would panic if a `Debug` implementation fails.
struct Text<'a>(&'a mut Vec<u8>);

impl fmt::Write for Text<'_> {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        self.0.extend_from_slice(text.as_bytes());
        Ok(())
    }
}

impl Visit for Fields {
    fn record_bool(&mut self, field: &Field, value: bool) {
        self.push(BOOL, field.name(), &[u8::from(value)]);
    }

    fn record_i64(&mut self, field: &Field, value: i64) {
        self.push(SIGNED, field.name(), &value.to_ne_bytes());
    }

    fn record_u64(&mut self, field: &Field, value: u64) {
        self.push(UNSIGNED, field.name(), &value.to_ne_bytes());
    }

    fn record_f64(&mut self, field: &Field, value: f64) {
        self.push(FLOAT, field.name(), &value.to_ne_bytes());
    }

    fn record_str(&mut self, field: &Field, value: &str) {
        self.set(field.name(), value);
    }

    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        self.push_with(TEXT, field.name(), |out| {
            // A value that fails is kept as far as it was written.
            let _ = write!(Text(out), "{value:?}");
        });
    }
}
