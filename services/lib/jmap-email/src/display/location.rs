//! Images that HTML names by their `Content-Location` (RFC 2557 section 8.2).

use std::collections::HashMap;

use ammonia::Url;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

use super::image_type;
use crate::part::Node;

/// The base of relative URLs in a message that names none (RFC 2557 section 5).
const DEFAULT_BASE: &str = "thismessage:/";
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'@').remove(b'.').remove(b'-');

/// A part's Content-ID. An image with only a location gets one, so that a reply can refer to it.
pub(crate) fn content_id(node: &Node<'_>) -> Option<String> {
    node.cid().or_else(|| {
        let (id, _) = node.leaf?;
        let is_located = image_type(node).is_some() && node.fields.location.is_some();
        is_located.then(|| format!("part-{id}@location.invalid"))
    })
}

pub(super) struct Locations {
    base: Url,
    /// The `cid:` URL for each location.
    images: HashMap<Url, String>,
}

impl Locations {
    /// `None` if no image has a location.
    pub(super) fn of(root: &Node<'_>) -> Option<Self> {
        let leaves = root.leaves();
        let outer = base_within(Url::parse(DEFAULT_BASE).ok()?, root);
        let base = match leaves.iter().find(|node| node.media_type == "text/html") {
            Some(page) => base_within(outer.clone(), page),
            None => outer.clone(),
        };
        let mut images = HashMap::new();
        for node in leaves.iter().filter(|node| image_type(node).is_some()) {
            let Some((location, id)) = node.location().zip(content_id(node)) else {
                continue;
            };
            let cid = format!("cid:{}", utf8_percent_encode(&id, ESCAPED));
            // A location that equals the URL in the HTML matches whatever the page's base is.
            for url in [outer.join(&location), base.join(&location)] {
                images.extend(url.ok().map(|url| (url, cid.clone())));
            }
        }
        (!images.is_empty()).then_some(Self { base, images })
    }

    /// The `cid:` URL of the image that this URL names.
    pub(super) fn find(&self, url: &str) -> Option<&str> {
        let found = self.images.get(&self.base.join(url).ok()?)?;
        Some(found.as_str())
    }
}

/// The base of the URLs in a part. Each URL copies it, so a long one is ignored.
fn base_within(outer: Url, node: &Node<'_>) -> Url {
    let own = node.location().and_then(|url| outer.join(&url).ok());
    own.filter(|url| !url.cannot_be_a_base() && url.as_str().len() <= 1000)
        .unwrap_or(outer)
}
