//! The attributes of users and groups, and the check of values against them.

use postino_proto::store::v1::ExternalKind;
use serde_json::Value;

use super::http::{Error, Object, member};

/// A resource type.
pub(super) struct Kind {
    pub(super) name: &'static str,
    pub(super) schema: &'static str,
    pub(super) stored: ExternalKind,
    /// The one required attribute, from which the address is made.
    pub(super) key: &'static str,
    pub(super) attributes: &'static [Attribute],
}

/// A name and its type.
pub(super) type Attribute = (&'static str, Shape);

#[derive(Clone, Copy)]
pub(super) enum Shape {
    Text,
    Flag,
    Complex(&'static [Attribute]),
    List(&'static [Attribute]),
}

use Shape::{Complex, Flag, List, Text};

const NAME: &[Attribute] = &[
    ("formatted", Text),
    ("familyName", Text),
    ("givenName", Text),
    ("middleName", Text),
    ("honorificPrefix", Text),
    ("honorificSuffix", Text),
];
const CONTACT: &[Attribute] = &[
    ("value", Text),
    ("display", Text),
    ("type", Text),
    ("primary", Flag),
];
const ADDRESS: &[Attribute] = &[
    ("formatted", Text),
    ("streetAddress", Text),
    ("locality", Text),
    ("region", Text),
    ("postalCode", Text),
    ("country", Text),
    ("type", Text),
    ("primary", Flag),
];

pub(super) const USER: &Kind = &Kind {
    name: "User",
    schema: "urn:ietf:params:scim:schemas:core:2.0:User",
    stored: ExternalKind::User,
    key: "userName",
    attributes: &[
        ("externalId", Text),
        ("userName", Text),
        ("name", Complex(NAME)),
        ("displayName", Text),
        ("nickName", Text),
        ("title", Text),
        ("userType", Text),
        ("preferredLanguage", Text),
        ("locale", Text),
        ("timezone", Text),
        ("active", Flag),
        ("password", Text),
        ("emails", List(CONTACT)),
        ("phoneNumbers", List(CONTACT)),
        ("addresses", List(ADDRESS)),
    ],
};

pub(super) const GROUP: &Kind = &Kind {
    name: "Group",
    schema: "urn:ietf:params:scim:schemas:core:2.0:Group",
    stored: ExternalKind::Group,
    key: "displayName",
    attributes: &[
        ("externalId", Text),
        ("displayName", Text),
        (
            "members",
            List(&[("value", Text), ("$ref", Text), ("type", Text)]),
        ),
    ],
};

pub(super) const KINDS: [&Kind; 2] = [USER, GROUP];

impl Kind {
    pub(super) fn is_group(&self) -> bool {
        self.stored == ExternalKind::Group
    }

    /// A path without this type's schema in front (RFC 7644 section 3.10).
    pub(super) fn relative<'a>(&self, path: &'a str) -> &'a str {
        match path.split_at_checked(self.schema.len()) {
            Some((schema, rest)) if schema.eq_ignore_ascii_case(self.schema) => {
                rest.trim_start_matches(':')
            }
            _ => path,
        }
    }

    pub(super) fn location(&self, base: &str, id: u64) -> String {
        format!("{base}/{}s/{id}", self.name)
    }
}

pub(super) fn find(attributes: &[Attribute], name: &str) -> Option<Attribute> {
    attributes
        .iter()
        .copied()
        .find(|(own, _)| own.eq_ignore_ascii_case(name))
}

/// The known and assigned attributes of an object, in the schema's spelling.
pub(super) fn normal_object(attributes: &[Attribute], given: &Object) -> Result<Value, Error> {
    let mut object = Object::new();
    for &attribute in attributes {
        let value = normal(attribute, member(given, attribute.0))?;
        if !value.is_null() {
            object.insert(attribute.0.to_owned(), value);
        }
    }
    Ok(if object.is_empty() {
        Value::Null
    } else {
        object.into()
    })
}

/// The checked value of an attribute; null if it is unassigned.
pub(super) fn normal((name, shape): Attribute, given: &Value) -> Result<Value, Error> {
    match (shape, given) {
        (_, Value::Null) | (Text, Value::String(_)) | (Flag, Value::Bool(_)) => Ok(given.clone()),
        // Entra ID sends "True" and "False".
        (Flag, Value::String(text)) if text.eq_ignore_ascii_case("true") => Ok(true.into()),
        (Flag, Value::String(text)) if text.eq_ignore_ascii_case("false") => Ok(false.into()),
        (Complex(parts), Value::Object(object)) => normal_object(parts, object),
        (List(parts), _) => {
            let items = given
                .as_array()
                .map_or(std::slice::from_ref(given), Vec::as_slice);
            let items = items
                .iter()
                .map(|item| normal((name, Complex(parts)), item));
            let mut items = items.collect::<Result<Vec<_>, _>>()?;
            items.retain(|item| !item.is_null());
            Ok(if items.is_empty() {
                Value::Null
            } else {
                items.into()
            })
        }
        _ => Err(Error::invalid(
            "invalidValue",
            format!("{name} has a value of the wrong type."),
        )),
    }
}
