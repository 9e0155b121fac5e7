//! An XML tree with namespaces. The reader takes no DTD, and limits depth and size.

mod read;
#[cfg(test)]
mod tests;
mod write;

use std::borrow::Cow;

pub use read::{MAX_DEPTH, MAX_NODES, XmlError};

/// RFC 4918.
pub const DAV: &str = "DAV:";
/// RFC 4791.
pub const CALDAV: &str = "urn:ietf:params:xml:ns:caldav";
/// RFC 6352.
pub const CARDDAV: &str = "urn:ietf:params:xml:ns:carddav";
/// The namespace of `getctag`.
pub const CALENDARSERVER: &str = "http://calendarserver.org/ns/";
/// The namespace of `calendar-color` and `calendar-order`.
pub const APPLE: &str = "http://apple.com/ns/ical/";
/// The namespace of `xml:lang`.
const XML: &str = "http://www.w3.org/XML/1998/namespace";

/// The namespaces that each written document declares, with their prefixes.
const PREFIXES: [(&str, &str); 5] = [
    (DAV, "D"),
    (CALDAV, "C"),
    (CARDDAV, "CR"),
    (CALENDARSERVER, "CS"),
    (APPLE, "A"),
];

/// A namespace and a local name, such as `(DAV, "href")`.
pub type Name<'a> = (&'a str, &'a str);

type Text = Cow<'static, str>;

/// An element with its content.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Element {
    namespace: Text,
    local: Text,
    attributes: Vec<Attribute>,
    text: String,
    children: Vec<Element>,
    /// The parent's text between this element and the next.
    tail: String,
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct Attribute {
    namespace: Text,
    local: Text,
    value: String,
}

impl Element {
    /// An empty element.
    pub fn new((namespace, local): Name<'static>) -> Self {
        Self {
            namespace: namespace.into(),
            local: local.into(),
            ..Self::default()
        }
    }

    /// An empty element with a name from outside, which may be invalid.
    pub fn named((namespace, local): Name<'_>) -> Result<Self, XmlError> {
        Ok(Self {
            namespace: read::namespace(namespace)?,
            local: read::local(local)?,
            ..Self::default()
        })
    }

    /// An empty element of the same name.
    #[must_use]
    pub fn emptied(&self) -> Self {
        Self {
            namespace: self.namespace.clone(),
            local: self.local.clone(),
            ..Self::default()
        }
    }

    /// Sets the text. Characters that XML cannot carry are written as U+FFFD.
    #[must_use]
    pub fn with_text(mut self, text: impl Into<String>) -> Self {
        self.text = text.into();
        self
    }

    /// Adds an attribute without a namespace.
    #[must_use]
    pub fn with_attribute(mut self, local: &'static str, value: impl Into<String>) -> Self {
        self.attributes.push(Attribute {
            namespace: Text::default(),
            local: local.into(),
            value: value.into(),
        });
        self
    }

    /// Adds a child.
    #[must_use]
    pub fn with(mut self, child: Self) -> Self {
        self.children.push(child);
        self
    }

    /// Adds children.
    #[must_use]
    pub fn with_all(mut self, children: impl IntoIterator<Item = Self>) -> Self {
        self.children.extend(children);
        self
    }

    /// The namespace, which may be empty, and the local name.
    pub fn name(&self) -> Name<'_> {
        (&self.namespace, &self.local)
    }

    /// The text before the first child, with its white space.
    pub fn text(&self) -> &str {
        &self.text
    }

    /// The value of an attribute without a namespace.
    pub fn attribute(&self, local: &str) -> Option<&str> {
        let mut all = self.attributes.iter();
        let found = all.find(|it| it.namespace.is_empty() && it.local == local)?;
        Some(&found.value)
    }

    /// The child elements.
    pub fn children(&self) -> &[Self] {
        &self.children
    }

    /// The number of elements within it.
    pub fn descendants(&self) -> usize {
        self.children.iter().map(|it| 1 + it.descendants()).sum()
    }

    /// The children of this name.
    pub fn all<'a>(&'a self, name: Name<'a>) -> impl Iterator<Item = &'a Self> {
        self.children.iter().filter(move |it| it.name() == name)
    }

    /// The first child of this name.
    pub fn child(&self, name: Name<'_>) -> Option<&Self> {
        self.children.iter().find(|it| it.name() == name)
    }

    /// The first descendant of this name, in document order.
    pub fn find(&self, name: Name<'_>) -> Option<&Self> {
        self.children.iter().find_map(|it| match it.name() == name {
            true => Some(it),
            false => it.find(name),
        })
    }
}
