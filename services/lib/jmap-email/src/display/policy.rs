//! The elements, attributes and URLs that displayed HTML may have.

use std::borrow::Cow;
use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use ammonia::{Builder, Url};
use percent_encoding::percent_decode_str;

use super::css;
use super::location::Locations;
use crate::is_raster_image;

pub(super) const ELEMENTS: &str = "a abbr address article aside b bdi bdo big blockquote br caption center cite \
    code col colgroup dd del details dfn div dl dt em figcaption figure font footer h1 h2 h3 h4 h5 h6 header hr \
    i img ins kbd li main mark nav ol p pre q s samp section small span strike strong sub summary sup table \
    tbody td tfoot th thead time tr tt u ul var wbr";

const ATTRIBUTES: &str = "align alt background bgcolor border bordercolor cellpadding cellspacing class clear \
    color colspan dir face height hidden hspace id lang nowrap open reversed rowspan size span start style \
    title type valign value vspace width";

/// Whether images load from other servers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RemoteImages {
    /// Their URLs are removed.
    Block,
    /// Their URLs stay.
    Load,
}

/// Where the HTML is shown.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Purpose {
    /// As a document of its own.
    Frame,
    /// Within our page.
    Editor,
}

pub(super) struct Policy {
    pub(super) purpose: Purpose,
    pub(super) remote_images: RemoteImages,
    /// The URL for each Content-ID of an image.
    pub(super) inline_images: HashMap<String, String>,
    pub(super) locations: Option<Locations>,
    /// Set when a remote image is met.
    pub(super) has_remote_images: AtomicBool,
}

impl Policy {
    /// The URL to load an image from. A relative URL would be a request to our server, so it is refused.
    pub(super) fn image(&self, url: &str) -> Option<String> {
        let url = url.trim();
        let located = self.locations.as_ref().and_then(|all| all.find(url));
        let url = located.unwrap_or(url);
        let url = match url.starts_with("//") {
            true => Url::parse(&format!("https:{url}")).ok()?,
            false => Url::parse(url).ok()?,
        };
        let is_allowed = match url.scheme() {
            "cid" => {
                let id = percent_decode_str(&url.as_str()["cid:".len()..]).decode_utf8_lossy();
                let download = self.inline_images.get(&*id)?;
                if self.purpose != Purpose::Editor {
                    return Some(download.clone());
                }
                true
            }
            "data" => is_raster_image(&url.path().split([';', ',']).next()?.to_ascii_lowercase()),
            "http" | "https" => {
                self.has_remote_images.store(true, Ordering::Relaxed);
                self.remote_images == RemoteImages::Load
            }
            _ => false,
        };
        is_allowed.then(|| url.into())
    }

    fn attribute<'a>(&self, name: &str, value: &'a str) -> Option<Cow<'a, str>> {
        match name {
            "class" | "id" | "name" | "background" if self.purpose == Purpose::Editor => None,
            "src" | "background" => self.image(value).map(Cow::Owned),
            "href" if value.starts_with('#') && self.purpose != Purpose::Editor => {
                Some(Cow::Borrowed(value))
            }
            "href" => {
                let url = Url::parse(value).ok()?;
                matches!(url.scheme(), "http" | "https" | "mailto" | "tel")
                    .then(|| Cow::Owned(url.into()))
            }
            "style" => Some(css::attribute(value, self))
                .filter(|css| !css.is_empty())
                .map(Cow::Owned),
            _ => Some(Cow::Borrowed(value)),
        }
    }

    /// Sanitises an HTML fragment.
    pub(super) fn clean(self: &Arc<Self>, html: &str) -> String {
        let policy = Arc::clone(self);
        let own = [
            ("a", HashSet::from(["href", "name"])),
            ("img", HashSet::from(["src"])),
        ];
        Builder::new()
            .tags(ELEMENTS.split(' ').collect())
            .generic_attributes(ATTRIBUTES.split(' ').collect())
            .tag_attributes(own.into())
            .url_schemes(["http", "https", "mailto", "tel", "cid", "data"].into())
            .link_rel(Some("noopener noreferrer nofollow"))
            .set_tag_attribute_value("a", "target", "_blank")
            .attribute_filter(move |_, name, value| policy.attribute(name, value))
            .clean(html)
            .to_string()
    }
}
