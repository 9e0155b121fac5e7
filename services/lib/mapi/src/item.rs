//! The input model, which the readers of PST, MSG and TNEF fill.

use std::collections::BTreeMap;

/// A GUID as files store it: the first three fields are little-endian.
pub type Guid = [u8; 16];

/// Identifies a property. A reader resolves the ids from 0x8000 on, which differ per file.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Key {
    /// A property id below 0x8000, without its type.
    Tag(u16),
    /// A property set and a numeric name (`PidLid…`).
    Id(Guid, u32),
    /// A property set and a string name (`PidName…`).
    Name(Guid, String),
}

/// A property's value. Readers skip the types that have no variant.
#[derive(Clone, Debug, PartialEq)]
pub enum Value {
    /// An integer of any size, or a boolean as 0 or 1.
    Integer(i64),
    /// A floating-point number of either size.
    Float(f64),
    /// A FILETIME: intervals of 100 ns since 1601.
    Time(i64),
    /// `PtypString`.
    Text(String),
    /// `PtypString8`, undecoded.
    Text8(Vec<u8>),
    /// `PtypBinary`.
    Binary(Vec<u8>),
    /// A property with several values.
    List(Vec<Value>),
}

/// The properties of an item, a recipient or an attachment.
pub type Properties = BTreeMap<Key, Value>;

/// A message object: mail, an appointment, a contact and so on.
#[derive(Clone, Debug, Default)]
pub struct Item {
    /// Its own properties.
    pub properties: Properties,
    /// The rows of its recipient table.
    pub recipients: Vec<Properties>,
    /// In the order of the file.
    pub attachments: Vec<Attachment>,
}

/// An attachment object.
#[derive(Clone, Debug, Default)]
pub struct Attachment {
    /// A file's bytes are the binary property 0x3701.
    pub properties: Properties,
    /// An attached item, or a changed occurrence of a series.
    pub item: Option<Item>,
}
