//! The responses of a multistatus (RFC 4918 section 13).

use postino_dav::xml::{DAV, Element, Name};

use super::url::Url;

/// The most XML elements in one response: enough to list the largest collection.
const MAX_NODES: usize = 6_000_000;

pub(super) struct Resource {
    pub(super) url: Url,
    /// Those with the status 200.
    properties: Vec<Element>,
}

impl Resource {
    /// Fails for a truncated answer, whose missing members would count as deleted.
    pub(super) fn all(base: &Url, body: &[u8]) -> Result<Vec<Self>, String> {
        let root = Element::parse_up_to(body, MAX_NODES).map_err(|it| it.to_string())?;
        if root.name() != (DAV, "multistatus") {
            return Err("the response is no multistatus".to_owned());
        }
        let resource = |response: &Element| {
            if has_status(response, "507") {
                return Err("the source has truncated its response".to_owned());
            }
            let url = response
                .child((DAV, "href"))
                .and_then(|it| base.join(it.text()));
            let found = response
                .all((DAV, "propstat"))
                .filter(|it| has_status(it, "200"));
            Ok(Self {
                url: url.ok_or("the response has an invalid URL")?,
                properties: found
                    .flat_map(|it| it.all((DAV, "prop")))
                    .flat_map(Element::children)
                    .cloned()
                    .collect(),
            })
        };
        root.all((DAV, "response")).map(resource).collect()
    }

    /// The elements within a property.
    pub(super) fn children(&self, name: Name<'_>) -> &[Element] {
        self.property(name).map_or(&[], Element::children)
    }

    /// Empty if the property is missing.
    pub(super) fn text(&self, name: Name<'_>) -> &str {
        self.property(name).map_or("", |it| it.text().trim())
    }

    pub(super) fn urls(&self, name: Name<'_>) -> Vec<Url> {
        let hrefs = self
            .children(name)
            .iter()
            .filter(|it| it.name() == (DAV, "href"));
        hrefs.filter_map(|it| self.url.join(it.text())).collect()
    }

    /// Whether it has this resource type.
    pub(super) fn is(&self, kind: Name<'_>) -> bool {
        self.children((DAV, "resourcetype"))
            .iter()
            .any(|it| it.name() == kind)
    }

    fn property(&self, name: Name<'_>) -> Option<&Element> {
        self.properties.iter().find(|it| it.name() == name)
    }
}

fn has_status(element: &Element, code: &str) -> bool {
    element
        .child((DAV, "status"))
        .is_some_and(|it| it.text().split_whitespace().nth(1) == Some(code))
}
