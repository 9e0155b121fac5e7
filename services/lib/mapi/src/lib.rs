//! MAPI properties as MIME, iCalendar and vCard, without I/O.
//!
//! The same input always gives the same bytes, so that a second import finds its duplicates.
#![doc(hidden)]

mod directory;
mod item;

pub use directory::Directory;
pub use item::{Attachment, Guid, Item, Key, Properties, Value};

/// How deep attached items may nest. Deeper ones are reported as omitted.
pub const MAX_DEPTH: usize = 16;

/// What a reader knows beyond one item.
#[derive(Debug, Default)]
pub struct Context {
    /// Resolves X.500 addresses.
    pub directory: Directory,
    /// Of 8-bit strings in items that name no code page.
    pub code_page: Option<u32>,
}

/// The result of a conversion.
#[derive(Debug)]
pub struct Converted {
    /// The converted item.
    pub object: Object,
    /// The item's subject or name, for a report.
    pub title: String,
    /// Each names a part of the item that `object` lacks, and why.
    pub omissions: Vec<String>,
}

/// An item in a standard format.
#[derive(Debug)]
pub enum Object {
    /// Also meeting requests, reports, notes and posts.
    Mail(Mail),
    /// A VCALENDAR with the VEVENTs of one UID.
    Event(Document),
    /// A VCALENDAR with a VTODO.
    Task(Document),
    /// The vCard of a contact or a contact group.
    Card(Document),
    /// Not converted, for this reason.
    Unsupported(String),
}

/// A message with its state in the mailbox.
#[derive(Debug)]
pub struct Mail {
    /// RFC 5322, with CRLF.
    pub bytes: Vec<u8>,
    /// In Unix seconds. `None` if the item has no time at all.
    pub arrival: Option<i64>,
    /// IMAP flags and keywords, such as `\Seen` and `$Forwarded`.
    pub flags: Vec<String>,
}

/// An iCalendar object or a vCard.
#[derive(Debug)]
pub struct Document {
    /// The value of its UID property.
    pub uid: String,
    /// With CRLF.
    pub text: String,
}

/// Converts an item according to its message class.
pub fn convert(item: &Item, context: &Context) -> Converted {
    let _ = (item, context);
    Converted {
        object: Object::Unsupported("its class is not supported".to_owned()),
        title: String::new(),
        omissions: Vec::new(),
    }
}

/// Decodes an 8-bit string, such as a folder's name.
pub fn decode(bytes: &[u8], code_page: Option<u32>) -> String {
    let _ = code_page;
    String::from_utf8_lossy(bytes).into_owned()
}
