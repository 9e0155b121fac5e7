//! The attributes of a span, in a form that is cheap to record, to copy and to drop.

use std::fmt::{self, Write as _};

use opentelemetry::{Key, KeyValue, Value};
use tracing::field::{Field, Visit};

use crate::packed::{Reader, put_bytes, put_with};
use crate::span::KEYS;

/// Attributes, events and links of one span at most, each (the OpenTelemetry default).
pub(crate) const LIMIT: usize = 128;
/// Bytes that are reserved for the attributes of a span.
const USUAL_BYTES: usize = 384;

const BOOL: u8 = 0;
const SIGNED: u8 = 1;
const UNSIGNED: u8 = 2;
const FLOAT: u8 = 3;
const TEXT: u8 = 4;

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

    /// The text value of a key.
    pub(crate) fn text(&self, key: &str) -> Option<&str> {
        let of_key = entries(&self.bytes).filter(|entry| entry.1 == key.as_bytes());
        match of_key.last()? {
            (TEXT, _, value) => std::str::from_utf8(value).ok(),
            _ => None,
        }
    }

    /// Each key once, with its last value. Keys that begin with `otel.` are not attributes.
    pub(crate) fn attributes(&self) -> Vec<KeyValue> {
        let mut attributes: Vec<KeyValue> = Vec::with_capacity(self.count + 1);
        for (kind, key, value) in entries(&self.bytes) {
            if key.starts_with(b"otel.") {
                continue;
            }
            let Some(value) = value_of(kind, value) else {
                continue;
            };
            let key = key_of(key);
            match attributes.iter_mut().find(|it| it.key == key) {
                Some(earlier) => earlier.value = value,
                None => attributes.push(KeyValue::new(key, value)),
            }
        }
        attributes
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

/// A listed key needs no allocation.
fn key_of(key: &[u8]) -> Key {
    match KEYS.iter().find(|listed| listed.as_bytes() == key) {
        Some(listed) => Key::from(*listed),
        None => Key::from(String::from_utf8_lossy(key).into_owned()),
    }
}

fn value_of(kind: u8, value: &[u8]) -> Option<Value> {
    let number = Reader(value).array::<8>();
    Some(match kind {
        BOOL => Value::from(*value.first()? != 0),
        SIGNED => Value::from(i64::from_ne_bytes(number?)),
        // OTLP has no unsigned integers.
        UNSIGNED => Value::from(u64::from_ne_bytes(number?).to_string()),
        FLOAT => Value::from(f64::from_ne_bytes(number?)),
        _ => Value::from(std::str::from_utf8(value).ok()?.to_owned()),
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
