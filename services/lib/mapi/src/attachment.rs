//! Attachments as files. An attached item is converted first.

use std::borrow::Cow;

use crate::source::Source;
use crate::{Attachment, MAX_DEPTH, Object, keys, object};

pub(crate) const MESSAGE: &str = "message/rfc822";
const UNKNOWN: &str = "application/octet-stream";

pub(crate) struct File<'a> {
    pub(crate) name: Option<String>,
    /// A valid `type/subtype` in lower case, never a multipart.
    pub(crate) media_type: String,
    pub(crate) content_id: Option<String>,
    pub(crate) location: Option<String>,
    pub(crate) data: Cow<'a, [u8]>,
}

impl<'a> File<'a> {
    fn new(name: String, media_type: &str, data: Vec<u8>) -> Self {
        Self {
            name: Some(name),
            media_type: media_type.to_owned(),
            content_id: None,
            location: None,
            data: data.into(),
        }
    }

    pub(crate) fn rtf_body(document: Vec<u8>) -> Self {
        Self::new("message.rtf".to_owned(), "application/rtf", document)
    }

    /// `None` if it has no content, which is then reported.
    pub(crate) fn read(
        source: &Source<'a>,
        attachment: &'a Attachment,
        omissions: &mut Vec<String>,
    ) -> Option<Self> {
        let view = source.of(&attachment.properties);
        let names = [keys::LONG_NAME, keys::SHORT_NAME, keys::DISPLAY_NAME];
        let name = names.into_iter().find_map(|key| view.line(key));
        let label = label(name.as_deref());
        let data = view.binary(keys::DATA);
        // MS-OXCMSG section 2.2.2.9
        let reason = match (&attachment.item, view.integer(keys::METHOD), data) {
            (Some(item), ..) if source.depth < MAX_DEPTH => {
                return Self::of_item(&source.attached(item), &label, omissions);
            }
            (Some(_), ..) | (_, Some(5), _) if source.depth >= MAX_DEPTH => {
                "it is nested too deeply".to_owned()
            }
            (_, Some(2..=4 | 7), None | Some([])) => {
                let path = view.line(keys::LONG_PATH).unwrap_or_default();
                // A file in OneDrive or SharePoint, of which Outlook, too, has only the URL.
                if path.starts_with("https://") {
                    let name = format!("{:.200}.url", name.as_deref().unwrap_or("link"));
                    let shortcut = format!("[InternetShortcut]\r\nURL={path}\r\n");
                    return Some(Self::new(name, "text/plain", shortcut.into_bytes()));
                }
                format!("it is only a link to a file {path:.300}")
                    .trim_end()
                    .to_owned()
            }
            (_, Some(6), _) => "it is an OLE object".to_owned(),
            (_, Some(5), _) | (.., None) => "its content is missing".to_owned(),
            (.., Some(data)) => {
                return Some(Self {
                    media_type: media_type(view.line(keys::MEDIA_TYPE), name.as_deref()),
                    name,
                    content_id: view.line(keys::CONTENT_ID),
                    location: view.line(keys::CONTENT_LOCATION),
                    data: data.into(),
                });
            }
        };
        omissions.push(format!("{label}: {reason}"));
        None
    }

    fn of_item(source: &Source<'_>, label: &str, omissions: &mut Vec<String>) -> Option<Self> {
        let mut inner = Vec::new();
        let converted = object(source, &mut inner);
        omissions.extend(inner.iter().map(|it| format!("in {label}, {it}")));
        let (extension, media_type, data) = match converted {
            Object::Mail(mail) => ("eml", MESSAGE, mail.bytes),
            Object::Event(it) | Object::Task(it) => ("ics", "text/calendar", it.text.into_bytes()),
            Object::Card(it) => ("vcf", "text/vcard", it.text.into_bytes()),
            Object::Unsupported(reason) => {
                omissions.push(format!("{label}: {reason}"));
                return None;
            }
        };
        let title = source.title().replace(['/', '\\'], "_");
        let title = if title.is_empty() { "item" } else { &title };
        Some(Self::new(
            format!("{title:.100}.{extension}"),
            media_type,
            data,
        ))
    }
}

/// Names an attachment in a report.
pub(crate) fn label(name: Option<&str>) -> String {
    name.map_or_else(
        || "an attachment".to_owned(),
        |it| format!("the attachment \"{it:.100}\""),
    )
}

fn media_type(stated: Option<String>, name: Option<&str>) -> String {
    let is_token = |it: &str| {
        let is_plain = |c: char| c.is_ascii_alphanumeric() || "+-._".contains(c);
        (1..128).contains(&it.len()) && it.chars().all(is_plain)
    };
    let stated = stated.unwrap_or_default().to_ascii_lowercase();
    let stated = stated.split(';').next().unwrap_or_default().trim();
    if let Some((main, sub)) = stated.split_once('/')
        && is_token(main)
        && is_token(sub)
        && main != "multipart"
        && stated != UNKNOWN
    {
        return stated.to_owned();
    }
    let known = name.and_then(postino_message::media_type_of);
    known.unwrap_or(UNKNOWN).to_owned()
}
