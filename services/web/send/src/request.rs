//! The JSON of a new message. Every list is bounded while it is read, so that a parsed request is not much
//! larger than its body.

use std::fmt;
use std::marker::PhantomData;

use base64::Engine as _;
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use postino_proto::application::MAX_RECIPIENTS;
use serde::de::value::{MapAccessDeserializer, StrDeserializer};
use serde::de::{self, DeserializeOwned, IgnoredAny, MapAccess, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer};

use crate::error::ApiError;

const MAX_HEADERS: usize = 100;
/// Bytes of a parser's error, which may quote the request.
const MAX_ERROR: usize = 300;
const BASE64: GeneralPurpose = GeneralPurpose::new(
    &base64::alphabet::STANDARD,
    GeneralPurposeConfig::new().with_decode_padding_mode(DecodePaddingMode::Indifferent),
);

pub(crate) type Batch = List<Email, 100>;
pub(crate) type Addresses = List<String, MAX_RECIPIENTS>;

#[derive(Deserialize)]
#[serde(deny_unknown_fields, expecting = "an object")]
pub(crate) struct Email {
    #[serde(default, deserialize_with = "named::from")]
    pub(crate) from: Option<String>,
    #[serde(default, deserialize_with = "named::to")]
    pub(crate) to: Option<Addresses>,
    #[serde(default, deserialize_with = "named::cc")]
    pub(crate) cc: Option<Addresses>,
    #[serde(default, deserialize_with = "named::bcc")]
    pub(crate) bcc: Option<Addresses>,
    #[serde(default, deserialize_with = "named::reply_to")]
    pub(crate) reply_to: Option<Addresses>,
    #[serde(default, deserialize_with = "named::subject")]
    pub(crate) subject: Option<String>,
    #[serde(default, deserialize_with = "named::text")]
    pub(crate) text: Option<String>,
    #[serde(default, deserialize_with = "named::html")]
    pub(crate) html: Option<String>,
    #[serde(default, deserialize_with = "named::headers")]
    pub(crate) headers: Option<Headers>,
    #[serde(default, deserialize_with = "named::tags")]
    pub(crate) tags: Option<List<Tag, 50>>,
    #[serde(default, deserialize_with = "named::attachments")]
    pub(crate) attachments: Option<List<Attachment, 100>>,
    #[serde(default, deserialize_with = "named::scheduled_at")]
    pub(crate) scheduled_at: Option<String>,
    /// Not supported, but may be null.
    pub(crate) template: Option<IgnoredAny>,
    /// Not supported, but may be null.
    pub(crate) topic_id: Option<IgnoredAny>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields, expecting = "an object")]
pub(crate) struct Tag {
    #[serde(deserialize_with = "named::name")]
    pub(crate) name: String,
    #[serde(deserialize_with = "named::value")]
    pub(crate) value: String,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields, expecting = "an object")]
pub(crate) struct Attachment {
    #[serde(default, deserialize_with = "named::content")]
    pub(crate) content: Option<Content>,
    #[serde(default, deserialize_with = "named::filename")]
    pub(crate) filename: Option<String>,
    #[serde(default, deserialize_with = "named::content_type")]
    pub(crate) content_type: Option<String>,
    /// The Python SDK has both names.
    #[serde(alias = "inline_content_id")]
    #[serde(default, deserialize_with = "named::content_id")]
    pub(crate) content_id: Option<String>,
    /// Not supported, but may be null.
    pub(crate) path: Option<IgnoredAny>,
}

/// For `deserialize_with`: functions that add their field's name to an error.
pub(crate) mod named {
    use serde::{Deserialize, Deserializer, de};

    macro_rules! fields {
        ($($field:ident)*) => {$(
            pub(crate) fn $field<'de, D: Deserializer<'de>, T: Deserialize<'de>>(
                deserializer: D,
            ) -> Result<T, D::Error> {
                T::deserialize(deserializer).map_err(|error| {
                    <D::Error as de::Error>::custom(format!("`{}`: {error}", stringify!($field)))
                })
            }
        )*};
    }

    fields!(from to cc bcc reply_to subject text html headers tags attachments scheduled_at);
    fields!(name value content filename content_type content_id id);
}

pub(crate) fn parse<T: DeserializeOwned>(body: &[u8]) -> Result<T, ApiError> {
    serde_json::from_slice(body).map_err(|error| {
        let text = error.to_string();
        let text = &text[..text.floor_char_boundary(MAX_ERROR)];
        let unknown = text.split_once("unknown field `");
        match unknown.and_then(|(_, rest)| rest.split_once('`')) {
            Some((field, _)) => ApiError::unsupported(field),
            None => ApiError::invalid(format!("The body is not valid: {text}.")),
        }
    })
}

/// An array of at most `MAX` items. A string counts as an array with that string.
pub(crate) struct List<T, const MAX: usize>(pub(crate) Vec<T>);

/// The items of a list that may be absent.
pub(crate) fn items<T, const MAX: usize>(list: Option<List<T, MAX>>) -> Vec<T> {
    list.map(|it| it.0).unwrap_or_default()
}

struct ListVisitor<T, const MAX: usize>(PhantomData<T>);

impl<'de, T: Deserialize<'de>, const MAX: usize> Deserialize<'de> for List<T, MAX> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(ListVisitor::<T, MAX>(PhantomData))
    }
}

impl<'de, T: Deserialize<'de>, const MAX: usize> Visitor<'de> for ListVisitor<T, MAX> {
    type Value = List<T, MAX>;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("an array")
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<Self::Value, E> {
        T::deserialize(StrDeserializer::<E>::new(text)).map(|item| List(vec![item]))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut array: A) -> Result<Self::Value, A::Error> {
        let mut items = Vec::new();
        while let Some(item) = array.next_element::<T>()? {
            if items.len() == MAX {
                return Err(de::Error::custom(format!(
                    "an array has more than {MAX} items"
                )));
            }
            items.push(item);
        }
        Ok(List(items))
    }
}

/// Custom header fields: names and values.
pub(crate) struct Headers(pub(crate) Vec<(String, String)>);

struct HeadersVisitor;

impl<'de> Deserialize<'de> for Headers {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(HeadersVisitor)
    }
}

impl<'de> Visitor<'de> for HeadersVisitor {
    type Value = Headers;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut object: A) -> Result<Headers, A::Error> {
        let mut fields = Vec::new();
        while let Some((name, value)) = object.next_entry::<String, Option<String>>()? {
            if fields.len() == MAX_HEADERS {
                let text = format!("an object has more than {MAX_HEADERS} fields");
                return Err(de::Error::custom(text));
            }
            fields.extend(value.map(|value| (name, value)));
        }
        Ok(Headers(fields))
    }
}

/// The bytes of an attachment, from Base64 or an array of numbers.
pub(crate) struct Content(pub(crate) Vec<u8>);

/// A Node.js `Buffer`, as `JSON.stringify` writes it.
#[derive(Deserialize)]
struct NodeBuffer {
    data: Vec<u8>,
}

struct ContentVisitor;

impl<'de> Deserialize<'de> for Content {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(ContentVisitor)
    }
}

impl<'de> Visitor<'de> for ContentVisitor {
    type Value = Content;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("Base64 or an array of bytes")
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<Content, E> {
        let decoded = match text.contains('\n') {
            true => BASE64.decode(text.replace(['\r', '\n'], "")),
            false => BASE64.decode(text),
        };
        let invalid = |_| E::custom("the text is not Base64");
        decoded.map(Content).map_err(invalid)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut array: A) -> Result<Content, A::Error> {
        let mut bytes = Vec::new();
        while let Some(byte) = array.next_element::<u8>()? {
            bytes.push(byte);
        }
        Ok(Content(bytes))
    }

    fn visit_map<A: MapAccess<'de>>(self, object: A) -> Result<Content, A::Error> {
        NodeBuffer::deserialize(MapAccessDeserializer::new(object)).map(|it| Content(it.data))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn parsed<T: DeserializeOwned>(body: &Value) -> Result<T, String> {
        parse(body.to_string().as_bytes()).map_err(|error| error.message)
    }

    #[test]
    fn content_is_base64_or_bytes() {
        for body in [
            json!("aGk="),
            json!("aGk"),
            json!("aG\r\nk=\n"),
            json!([104, 105]),
            json!({"type": "Buffer", "data": [104, 105]}),
        ] {
            assert_eq!(parsed::<Content>(&body).expect("content").0, b"hi");
        }
        for body in [json!("a*"), json!([256]), json!({})] {
            assert!(parsed::<Content>(&body).is_err(), "{body}");
        }
    }

    #[test]
    fn a_list_is_a_string_or_a_bounded_array() {
        assert_eq!(parsed::<Addresses>(&json!("a")).expect("a list").0, ["a"]);
        assert!(parsed::<Addresses>(&Value::from(vec!["a"; 50])).is_ok());
        let error = parsed::<Addresses>(&Value::from(vec!["a"; 51])).err();
        assert!(error.expect("an error").contains("more than 50"));
        assert!(parsed::<Batch>(&Value::from(vec![json!({}); 100])).is_ok());
        assert!(parsed::<Batch>(&Value::from(vec![json!({}); 101])).is_err());
    }

    #[test]
    fn a_content_id_has_two_names() {
        for body in [
            json!({"content_id": "a"}),
            json!({"inline_content_id": "a"}),
        ] {
            let attachment = parsed::<Attachment>(&body).expect("an attachment");
            assert_eq!(attachment.content_id.as_deref(), Some("a"));
        }
    }

    #[test]
    fn a_value_of_the_wrong_type_names_its_field() {
        for (body, expected) in [
            (json!({"to": 5}), "`to`: invalid type"),
            (json!({"subject": []}), "`subject`: invalid type"),
            (json!({"headers": {"X-A": 5}}), "`headers`: invalid type"),
            (
                json!({"tags": [{"value": 5}]}),
                "`tags`: `value`: invalid type",
            ),
        ] {
            let error = parsed::<Email>(&body).err().expect(expected);
            assert!(error.contains(expected), "{error}");
        }
    }

    #[test]
    fn an_unknown_field_is_named() {
        for body in [json!({"react": 1}), json!({"attachments": [{"react": 1}]})] {
            let error = parsed::<Email>(&body).err();
            assert_eq!(error.as_deref(), Some("`react` is not supported."));
        }
    }
}
