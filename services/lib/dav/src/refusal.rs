//! Error responses, with their preconditions (RFC 4918 section 16).

use crate::xml::{DAV, Element, Name, XmlError};

/// Why a request, or a part of it, failed. Only the status 503 is temporary.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct Refusal {
    status: u16,
    condition: Option<Box<Element>>,
    message: String,
}

impl Refusal {
    /// An HTTP status, with a text for the user.
    pub fn new(status: u16, message: impl Into<String>) -> Self {
        Self {
            status,
            condition: None,
            message: message.into(),
        }
    }

    /// A 403 for a failed precondition.
    pub fn failed(condition: Name<'static>, message: impl Into<String>) -> Self {
        Self::new(403, message).because(Element::new(condition))
    }

    /// Sets the precondition.
    #[must_use]
    pub fn because(mut self, condition: Element) -> Self {
        self.condition = Some(Box::new(condition));
        self
    }

    /// The HTTP status.
    pub fn status(&self) -> u16 {
        self.status
    }

    /// The body of a response to the whole request.
    pub fn to_document(&self) -> String {
        let error = self.error().unwrap_or_else(|| Element::new((DAV, "error")));
        error.with(self.description()).to_document()
    }

    pub(crate) fn error(&self) -> Option<Element> {
        Some(Element::new((DAV, "error")).with(*self.condition.clone()?))
    }

    pub(crate) fn description(&self) -> Element {
        Element::new((DAV, "responsedescription")).with_text(&self.message)
    }
}

impl From<XmlError> for Refusal {
    fn from(error: XmlError) -> Self {
        Self::new(400, error.to_string())
    }
}
