//! Deserializes a TOML value with the caller's error type. The `toml` crate reduces every error to
//! text, which loses the difference between an unknown key and a bad value.

use std::marker::PhantomData;

use serde::de::value::{MapAccessDeserializer, MapDeserializer, SeqDeserializer};
use serde::de::{self, DeserializeOwned, Deserializer, IntoDeserializer, Visitor};
use toml::{Table, Value};

/// Reads `table` as a `T`.
pub fn read<T: DeserializeOwned, E: de::Error>(table: Table) -> Result<T, E> {
    T::deserialize(Reader::new(Value::Table(table)))
}

/// The first key in `table` that `T` rejects as unknown, without its sections.
pub(crate) fn unknown_key<T: DeserializeOwned>(table: Table) -> Option<String> {
    match read::<T, Failure>(table) {
        Err(Failure::UnknownKey(key)) => Some(key),
        Ok(_) | Err(Failure::Other) => None,
    }
}

#[derive(Debug, thiserror::Error)]
enum Failure {
    #[error("unknown key {0}")]
    UnknownKey(String),
    #[error("invalid value")]
    Other,
}

impl de::Error for Failure {
    fn custom<T: std::fmt::Display>(_: T) -> Self {
        Self::Other
    }

    fn unknown_field(field: &str, _: &'static [&'static str]) -> Self {
        Self::UnknownKey(field.to_owned())
    }
}

struct Reader<E>(Value, PhantomData<E>);

impl<E> Reader<E> {
    fn new(value: Value) -> Self {
        Self(value, PhantomData)
    }

    fn entries(table: Table) -> impl Iterator<Item = (Self, Self)> {
        let entry = |(key, value)| (Self::new(Value::String(key)), Self::new(value));
        table.into_iter().map(entry)
    }
}

impl<E: de::Error> IntoDeserializer<'_, E> for Reader<E> {
    type Deserializer = Self;

    fn into_deserializer(self) -> Self {
        self
    }
}

impl<'de, E: de::Error> Deserializer<'de> for Reader<E> {
    type Error = E;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, E> {
        match self.0 {
            Value::String(text) => visitor.visit_string(text),
            Value::Integer(number) => visitor.visit_i64(number),
            Value::Float(number) => visitor.visit_f64(number),
            Value::Boolean(value) => visitor.visit_bool(value),
            Value::Datetime(time) => visitor.visit_string(time.to_string()),
            Value::Array(items) => {
                SeqDeserializer::new(items.into_iter().map(Self::new)).deserialize_any(visitor)
            }
            Value::Table(table) => {
                MapDeserializer::new(Self::entries(table)).deserialize_any(visitor)
            }
        }
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, E> {
        visitor.visit_some(self)
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        visitor: V,
    ) -> Result<V::Value, E> {
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _: &'static str,
        _: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, E> {
        match self.0 {
            Value::String(variant) => visitor.visit_enum(variant.into_deserializer()),
            Value::Table(table) if table.len() == 1 => {
                let entries = MapDeserializer::new(Self::entries(table));
                visitor.visit_enum(MapAccessDeserializer::new(entries))
            }
            other => Self::new(other).deserialize_any(visitor),
        }
    }

    serde::forward_to_deserialize_any! {
        bool i8 i16 i32 i64 u8 u16 u32 u64 f32 f64 char str string bytes byte_buf unit unit_struct
        seq tuple tuple_struct map struct identifier ignored_any
    }
}
