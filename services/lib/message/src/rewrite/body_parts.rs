//! Finds the parts that a reader sees as the message's text.

use crate::{Kind, Parameter, ScannedPart, Structure};

/// Alternatives that get a footer.
const MAX_PARTS: usize = 4;

/// The main body of a message or part.
pub(super) enum Body {
    /// The indexes of its plain text and HTML alternatives, ascending.
    Text(Vec<usize>),
    /// Signed, encrypted, or meant for a program: any change would break it.
    Protected,
    /// Only attachments.
    Missing,
}

/// Recursion is bounded by `Limits::depth`.
pub(super) fn find(structure: &Structure, index: usize) -> Body {
    let part = &structure.parts[index];
    let kind = &part.fields.content_type;
    match (kind.media.as_str(), kind.subtype.as_str()) {
        ("multipart", "signed" | "encrypted")
        | ("application", "pkcs7-mime" | "x-pkcs7-mime" | "pgp" | "pgp-encrypted")
        | ("message", "partial")
        | ("text", "calendar") => Body::Protected,
        _ if is_attached(part) => Body::Missing,
        // A delimiter without a line end leaves no place for a part.
        _ if index > 0 && part.header.start == structure.size => Body::Missing,
        ("text", "plain" | "html") => Body::Text(vec![index]),
        ("multipart", subtype) if part.kind == Kind::Multipart => within(structure, part, subtype),
        _ => Body::Missing,
    }
}

fn within(structure: &Structure, multipart: &ScannedPart, subtype: &str) -> Body {
    let fields = |child: usize| &structure.parts[child].fields;
    let mut children = multipart.children.as_slice();
    // Exchange turns multipart/encrypted into multipart/mixed, with an empty text first.
    let is_pgp = |it: &usize| fields(*it).content_type.is("application", "pgp-encrypted");
    if children.len() == 3 && is_pgp(&children[1]) && structure.parts[children[0]].body.len() <= 2 {
        return Body::Protected;
    }
    if subtype == "related" && !children.is_empty() {
        // RFC 2387 section 3.2.
        let start = multipart.fields.content_type.parameter("start");
        let is_root = |it: &usize| start.is_some() && fields(*it).id.as_deref() == start;
        let root = children.iter().position(is_root).unwrap_or(0);
        children = &children[root..=root];
    }
    // RFC 6522 section 3 fixes the order of a report's parts.
    let (mut texts, mut is_protected) = (Vec::new(), subtype == "report");
    for &child in children {
        match find(structure, child) {
            // Apple Mail continues the text after each inline picture.
            Body::Text(found) if subtype == "mixed" => texts = found,
            Body::Text(found) if subtype != "alternative" => return Body::Text(found),
            Body::Text(found) => texts.extend(found),
            Body::Protected => is_protected = true,
            Body::Missing => {}
        }
    }
    // The last alternatives are the preferred ones.
    texts.drain(..texts.len().saturating_sub(MAX_PARTS));
    match (texts.is_empty(), is_protected) {
        (false, _) => Body::Text(texts),
        (true, true) => Body::Protected,
        (true, false) => Body::Missing,
    }
}

/// Text with a file name is a file, even if it is shown inline.
fn is_attached(part: &ScannedPart) -> bool {
    let is_name = |(name, _): &Parameter| matches!(name.trim_end_matches('*'), "name" | "filename");
    let disposition = part.fields.disposition.as_ref();
    disposition.is_some_and(|it| it.kind == "attachment" || it.parameters.iter().any(is_name))
        || part.fields.content_type.parameters.iter().any(is_name)
}
