//! The parts of a multistatus response (RFC 4918 section 13).

use crate::Refusal;
use crate::xml::{DAV, Element};

/// An `href` with an encoded path or a URI.
pub fn href(target: impl Into<String>) -> Element {
    Element::new((DAV, "href")).with_text(target)
}

/// A `response` that still lacks its status or properties.
pub fn response(target: &str) -> Element {
    Element::new((DAV, "response")).with(href(target))
}

/// The response with the properties that a resource has, and those that it lacks.
pub fn properties(target: &str, found: Vec<Element>, missing: Vec<Element>) -> Element {
    // A response needs at least one propstat.
    let found = (!found.is_empty() || missing.is_empty()).then(|| propstat(200, found));
    let missing = (!missing.is_empty()).then(|| propstat(404, missing));
    response(target).with_all(found).with_all(missing)
}

/// The response for a resource that does not exist.
pub fn missing(target: &str) -> Element {
    response(target).with(status(404))
}

/// The response for a resource that cannot be given.
pub fn refused(target: &str, refusal: &Refusal) -> Element {
    explained(response(target).with(status(refusal.status())), refusal)
}

/// The response that marks a result as incomplete (RFC 6578 section 3.6, RFC 6352 section 8.6.2).
pub fn truncated(target: &str) -> Element {
    let condition = Element::new((DAV, "number-of-matches-within-limits"));
    refused(
        target,
        &Refusal::new(507, "There are more results.").because(condition),
    )
}

/// Properties that have the same status.
pub fn propstat(code: u16, properties: Vec<Element>) -> Element {
    let properties = Element::new((DAV, "prop")).with_all(properties);
    Element::new((DAV, "propstat"))
        .with(properties)
        .with(status(code))
}

/// A property that was not changed.
pub fn refused_property(property: &Element, refusal: &Refusal) -> Element {
    explained(
        propstat(refusal.status(), vec![property.emptied()]),
        refusal,
    )
}

fn explained(parent: Element, refusal: &Refusal) -> Element {
    parent.with_all(refusal.error()).with(refusal.description())
}

fn status(code: u16) -> Element {
    let reason = match code {
        200 => "OK",
        403 => "Forbidden",
        404 => "Not Found",
        409 => "Conflict",
        424 => "Failed Dependency",
        507 => "Insufficient Storage",
        _ => "Error",
    };
    Element::new((DAV, "status")).with_text(format!("HTTP/1.1 {code} {reason}"))
}
