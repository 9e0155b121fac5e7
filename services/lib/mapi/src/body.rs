//! An item's body, from its text, HTML and RTF properties.

use postino_message::outlook::rtf::{self, Format};
use postino_message::text::HtmlText;

use crate::source::View;
use crate::{decode, keys};

pub(crate) struct Body {
    pub(crate) text: Option<String>,
    pub(crate) html: Option<String>,
    /// The RTF, if it has pictures or formatting that the other forms lack.
    pub(crate) rich: Option<Vec<u8>>,
    pub(crate) has_pictures: bool,
}

impl Body {
    pub(crate) fn read(view: &View<'_>, omissions: &mut Vec<String>) -> Self {
        let mut body = Self {
            text: view.text(keys::TEXT),
            html: html(view),
            rich: None,
            has_pictures: false,
        };
        // An empty body may be only the header of 16 bytes.
        let stored = view.binary(keys::RTF).filter(|it| it.len() > 16);
        let Some(stored) = stored.filter(|_| body.html.is_none()) else {
            return body;
        };
        let Some(document) = rtf::decompress(stored) else {
            omissions.push("the RTF body: it is damaged or over 16 MiB".to_owned());
            return body;
        };
        let read = rtf::read(&document);
        let content = Some(read.text).filter(|it| !it.trim().is_empty());
        match read.format {
            Format::Html => body.html = content,
            Format::Text | Format::Rtf => body.text = body.text.or(content),
        }
        body.has_pictures = read.has_pictures;
        body.rich = (read.has_pictures || read.is_formatted).then_some(document);
        body
    }

    /// The text, or else the visible text of the HTML.
    pub(crate) fn plain(&self) -> Option<String> {
        let text = self.text.clone().or_else(|| {
            let (mut reader, mut text) = (HtmlText::new(), String::new());
            reader.feed(self.html.as_ref()?, &mut text);
            reader.finish(&mut text);
            Some(text)
        })?;
        Some(text.trim_end().to_owned()).filter(|it| !it.is_empty())
    }
}

fn html(view: &View<'_>) -> Option<String> {
    let Some(bytes) = view.binary(keys::HTML) else {
        return view.text(keys::HTML);
    };
    let page = view
        .integer(keys::INTERNET_CODE_PAGE)
        .and_then(|it| it.try_into().ok());
    Some(decode(bytes, page.or(view.code_page))).filter(|it| !it.trim().is_empty())
}
