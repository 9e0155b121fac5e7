//! The JSON of a new message. Every list is bounded while it is read, so that a parsed request is not much
//! larger than its body.

use std::fmt;
use std::marker::PhantomData;

use base64::Engine as _;
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use postino_proto::application::MAX_RECIPIENTS;
use serde::de::value::{MapAccessDeserializer, StrDeserializer};
use serde::de::{
    self, DeserializeOwned, DeserializeSeed, IgnoredAny, MapAccess, SeqAccess, Visitor,
};
use serde::{Deserialize, Deserializer};

use crate::body::without_lone_surrogates;
use crate::error::ApiError;

const MAX_HEADERS: usize = 100;
/// Bytes of a parser's error, which may quote the request.
const MAX_ERROR: usize = 300;
const BASE64: GeneralPurpose = GeneralPurpose::new(
    &base64::alphabet::STANDARD,
    GeneralPurposeConfig::new().with_decode_padding_mode(DecodePaddingMode::Indifferent),
);
const MAX_BATCH: usize = 100;

type Batch = List<Email, MAX_BATCH>;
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
    #[serde(default, deserialize_with = "named::name")]
    pub(crate) name: Option<String>,
    #[serde(default, deserialize_with = "named::value")]
    pub(crate) value: Option<String>,
    /// Symfony sends this instead of a name and a value.
    #[serde(rename = "X-Tag")]
    pub(crate) symfony: Option<String>,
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
    fields!(name value content filename content_type content_id id email emails);
}

pub(crate) fn parse<T: DeserializeOwned>(body: &[u8]) -> Result<T, ApiError> {
    serde_json::from_slice(&without_lone_surrogates(body)).map_err(|error| {
        let text = error.to_string();
        let text = &text[..text.floor_char_boundary(MAX_ERROR)];
        let unknown = text.split_once("unknown field `");
        match unknown.and_then(|(_, rest)| rest.split_once('`')) {
            Some((field, _)) => ApiError::unsupported(field),
            None => ApiError::invalid(format!("The body is not valid: {text}.")),
        }
    })
}

/// The messages of a batch. An error in a valid JSON array concerns only its item.
pub(crate) fn parse_batch(body: &[u8]) -> Result<Vec<Result<Email, ApiError>>, ApiError> {
    let error = match parse::<Batch>(body) {
        Ok(batch) => return Ok(batch.0.into_iter().map(Ok).collect()),
        Err(error) => error,
    };
    let mut rest = body.trim_ascii_start().strip_prefix(b"[").ok_or(error)?;
    let mut emails = Vec::new();
    for _ in parse::<List<IgnoredAny, MAX_BATCH>>(body)?.0 {
        let mut values = serde_json::Deserializer::from_slice(rest).into_iter::<IgnoredAny>();
        values.next();
        let (item, after) = rest.split_at(values.byte_offset());
        emails.push(parse(item));
        // A comma, or the end of the array.
        rest = after.trim_ascii_start().get(1..).unwrap_or_default();
    }
    Ok(emails)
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
        deserializer.deserialize_any(HeadersVisitor)
    }
}

impl<'de> Visitor<'de> for HeadersVisitor {
    type Value = Headers;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("an object")
    }

    /// PHP writes an empty object as `[]`.
    fn visit_seq<A: SeqAccess<'de>>(self, mut array: A) -> Result<Headers, A::Error> {
        match array.next_element::<IgnoredAny>()? {
            None => Ok(Headers(Vec::new())),
            Some(_) => Err(de::Error::invalid_type(de::Unexpected::Seq, &self)),
        }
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

/// The `content` of an attachment.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Content {
    /// From Base64 or an array of numbers.
    Bytes(Vec<u8>),
    /// A string that is not Base64.
    Text(String),
}

/// A Node.js `Buffer`, as `JSON.stringify` writes it.
#[derive(Deserialize)]
struct NodeBuffer {
    data: Content,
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
        Ok(decoded.map_or_else(|_| Content::Text(text.to_owned()), Content::Bytes))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut array: A) -> Result<Content, A::Error> {
        let mut bytes = array.next_element_seed(FirstBytes)?.unwrap_or_default();
        while let Some(byte) = array.next_element::<u8>()? {
            bytes.push(byte);
        }
        Ok(Content::Bytes(bytes))
    }

    fn visit_map<A: MapAccess<'de>>(self, object: A) -> Result<Content, A::Error> {
        NodeBuffer::deserialize(MapAccessDeserializer::new(object)).map(|it| it.data)
    }
}

/// The first item of an array of bytes: a number, or the Base64 from [`Packer`](crate::body::Packer).
struct FirstBytes;

impl<'de> DeserializeSeed<'de> for FirstBytes {
    type Value = Vec<u8>;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Vec<u8>, D::Error> {
        deserializer.deserialize_any(self)
    }
}

impl Visitor<'_> for FirstBytes {
    type Value = Vec<u8>;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("a byte")
    }

    fn visit_u64<E: de::Error>(self, number: u64) -> Result<Vec<u8>, E> {
        u8::try_from(number).map(|it| vec![it]).map_err(E::custom)
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<Vec<u8>, E> {
        BASE64.decode(text).map_err(E::custom)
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
            assert_eq!(parsed::<Content>(&body), Ok(Content::Bytes(b"hi".to_vec())));
        }
        assert_eq!(
            parsed::<Content>(&json!("a*")),
            Ok(Content::Text("a*".to_owned()))
        );
        for body in [json!([256]), json!({})] {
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
    fn a_bad_item_of_a_batch_spares_the_others() {
        let body = br#" [ {"to": 5} , {"subject": "],\ud83d"},7,{"react": [1]}, {} ] "#;
        let emails = parse_batch(body).expect("a batch").into_iter();
        let subjects = emails.map(|it| it.ok().map(|it| it.subject.unwrap_or_default()));
        let expected = [
            None,
            Some("],\u{fffd}".to_owned()),
            None,
            None,
            Some(String::new()),
        ];
        assert_eq!(Vec::from_iter(subjects), expected);
        for body in ["{}", "[{}, {]", "[7] 7"] {
            assert!(parse_batch(body.as_bytes()).is_err(), "{body}");
        }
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
            (json!({"headers": ["X-A: 1"]}), "`headers`: invalid type"),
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
