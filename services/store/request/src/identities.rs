//! The properties of a JMAP identity (RFC 8621 section 6) that mail clients add to new messages.

use serde_json::{Map, Value};

/// An address list of an identity.
#[derive(Debug, Clone, Copy)]
pub struct AddressField {
    /// The header field, such as `Reply-To`.
    pub name: &'static str,
    property: &'static str,
}

/// The lists that can divert mail.
pub const ADDRESS_FIELDS: [AddressField; 2] = [
    AddressField {
        name: "Reply-To",
        property: "replyTo",
    },
    AddressField {
        name: "Bcc",
        property: "bcc",
    },
];

/// An identity's document. Properties that the store does not know are preserved.
#[derive(Debug)]
pub struct Identity(Map<String, Value>);

impl Identity {
    /// A tombstone or a malformed document has no properties.
    pub fn parse(document: &[u8]) -> Self {
        Self(serde_json::from_slice(document).unwrap_or_default())
    }

    /// The addresses in one list.
    pub fn addresses(&self, field: AddressField) -> Vec<String> {
        let list = self.0.get(field.property).and_then(Value::as_array);
        let entries = list.into_iter().flatten();
        let addresses = entries.filter_map(|it| it["email"].as_str());
        addresses.map(str::to_owned).collect()
    }

    /// The text and the HTML signature.
    pub fn signatures(&self) -> [&str; 2] {
        let text = |name: &str| self.0.get(name).and_then(Value::as_str);
        ["textSignature", "htmlSignature"].map(|name| text(name).unwrap_or_default())
    }

    /// Whether the server creates and deletes it, to follow the account's addresses.
    pub fn is_default(&self) -> bool {
        self.0.get("mayDelete").and_then(Value::as_bool) == Some(false)
    }

    /// The document without Reply-To and Bcc.
    pub fn without_addresses(mut self) -> Vec<u8> {
        for field in ADDRESS_FIELDS {
            self.0.insert(field.property.to_owned(), Value::Null);
        }
        Value::Object(self.0).to_string().into_bytes()
    }
}
