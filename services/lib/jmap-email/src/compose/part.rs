//! Checks the EmailBodyPart objects of a new email (RFC 8621 section 4.6).

use mail_builder::headers::content_type::ContentType;
use mail_builder::headers::message_id::MessageId;
use mail_builder::headers::raw::Raw;
use postino_jmap::Object;
use postino_message::Limits;
use serde::Deserialize;
use serde_json::Value;

use super::header::{Block, Refusal, bracketed, one_line};
use crate::header::HeaderProperty;

#[derive(Debug)]
pub(super) enum Content<'a> {
    Text(&'a str),
    Blob(&'a str),
    Parts(Vec<NewPart<'a>>),
}

#[derive(Debug)]
pub(super) struct NewPart<'a> {
    /// Without the transfer encoding and a multipart's type, which are chosen when it is written.
    pub(super) header: Block,
    pub(super) media_type: String,
    pub(super) content: Content<'a>,
    /// Whether HTML can refer to it.
    pub(super) is_related: bool,
}

/// The properties that go into header fields.
#[derive(Deserialize)]
struct Described {
    #[serde(rename = "type")]
    media_type: Option<String>,
    charset: Option<String>,
    name: Option<String>,
    disposition: Option<String>,
    cid: Option<String>,
    language: Option<Vec<String>>,
    location: Option<String>,
}

/// The list that a part is given in.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Place {
    Structure,
    Text,
    Html,
    Attachments,
}

impl<'a> NewPart<'a> {
    pub(super) fn multipart(subtype: &str, parts: Vec<Self>) -> Self {
        Self {
            header: Block::default(),
            media_type: format!("multipart/{subtype}"),
            content: Content::Parts(parts),
            is_related: false,
        }
    }

    /// The body of an email that has none.
    pub(super) fn empty() -> Result<Self, Refusal> {
        let mut header = Block::default();
        header.add("Content-Type", &ContentType::new("text/plain"))?;
        Ok(Self {
            header,
            media_type: "text/plain".to_owned(),
            content: Content::Text(""),
            is_related: false,
        })
    }

    /// This part and all within it.
    pub(super) fn flatten(&self) -> Vec<&Self> {
        let mut all = vec![self];
        if let Content::Parts(parts) = &self.content {
            all.extend(parts.iter().flat_map(Self::flatten));
        }
        all
    }

    /// `values` is the email's `bodyValues`.
    pub(super) fn parse(
        part: &'a Value,
        values: &'a Value,
        place: Place,
        depth: usize,
    ) -> Result<Self, Refusal> {
        let object = part.as_object().ok_or("A body part must be an object.")?;
        let mut described = Described::deserialize(part).map_err(|error| error.to_string())?;
        let content = content(part, values, place, depth)?;
        let media_type = media_type(described.media_type.clone(), &content, place)?;
        let is_related = described.cid.is_some()
            && described
                .disposition
                .as_deref()
                .is_none_or(|word| word.eq_ignore_ascii_case("inline"));
        let mut header = own_fields(object)?;
        if matches!(content, Content::Text(_)) {
            described.charset = Some("utf-8".to_owned());
        }
        let is_attachment = place == Place::Attachments || described.name.is_some();
        if is_attachment && described.disposition.is_none() && !header.has("Content-Disposition") {
            let is_inline = is_related || matches!(place, Place::Text | Place::Html);
            described.disposition =
                Some(if is_inline { "inline" } else { "attachment" }.to_owned());
        }
        described.write(&media_type, &mut header)?;
        Ok(Self {
            header,
            media_type,
            content,
            is_related,
        })
    }
}

impl Described {
    fn write(self, media_type: &str, header: &mut Block) -> Result<(), Refusal> {
        let name = self.name.map(one_line).transpose()?;
        if !media_type.starts_with("multipart/") {
            let mut field = ContentType::new(media_type);
            if let Some(charset) = self.charset {
                field = field.attribute("charset", token(charset)?);
            }
            // RFC 6047 section 2.4: without it, an invitation is only a file.
            let given = self.media_type.filter(|_| media_type == "text/calendar");
            if let Some(method) = given.as_deref().and_then(calendar_method) {
                field = field.attribute("method", method);
            }
            if let Some(name) = &name {
                field = field.attribute("name", name.as_str());
            }
            header.add("Content-Type", &field)?;
        }
        if let Some(disposition) = self.disposition {
            let mut field = ContentType::new(token(disposition)?);
            if let Some(name) = name {
                field = field.attribute("filename", name);
            }
            header.add("Content-Disposition", &field)?;
        }
        if let Some(cid) = self.cid {
            header.add("Content-ID", &MessageId::new(bracketed(cid)?))?;
        }
        if let Some(tags) = self.language.filter(|tags| !tags.is_empty()) {
            let tags = tags.into_iter().map(token).collect::<Result<Vec<_>, _>>()?;
            header.add("Content-Language", &Raw::new(tags.join(", ")))?;
        }
        if let Some(location) = self.location {
            header.add("Content-Location", &Raw::new(bracketed(location)?))?;
        }
        Ok(())
    }
}

fn calendar_method(content_type: &str) -> Option<String> {
    // The value may be folded between its parameters.
    let unfolded = Vec::from_iter(content_type.split(';').map(str::trim)).join(";");
    let parsed = postino_message::ContentType::parse(unfolded.as_bytes())?;
    let method = std::str::from_utf8(parsed.parameter("method")?).ok()?;
    token(method.to_owned()).ok()
}

/// The `header:` properties. Refuses unknown properties.
fn own_fields(part: &Object) -> Result<Block, Refusal> {
    let mut header = Block::default();
    for (name, value) in part {
        if value.is_null() || name == "subParts" || crate::part::PROPERTIES.contains(&name.as_str())
        {
            continue;
        }
        let property = HeaderProperty::parse(name);
        header.set(
            &property.ok_or_else(|| format!("{name} cannot be set on a body part."))?,
            value,
        )?;
    }
    match header.has("Content-Type") || header.has("Content-Transfer-Encoding") {
        true => Err("The server writes Content-Type and Content-Transfer-Encoding.".to_owned()),
        false => Ok(header),
    }
}

fn content<'a>(
    part: &'a Value,
    values: &'a Value,
    place: Place,
    depth: usize,
) -> Result<Content<'a>, Refusal> {
    match (&part["partId"], &part["blobId"], &part["subParts"]) {
        (Value::String(id), Value::Null, Value::Null) => {
            if !part["charset"].is_null() || !part["size"].is_null() {
                return Err("A part with a partId has no charset or size.".to_owned());
            }
            let text = values[id]["value"].as_str();
            Ok(Content::Text(text.ok_or_else(|| {
                format!("bodyValues has no value for {id:?}.")
            })?))
        }
        (Value::Null, Value::String(blob), Value::Null) => Ok(Content::Blob(blob)),
        (Value::Null, Value::Null, Value::Array(parts)) if place == Place::Structure => {
            if parts.is_empty() || depth + 1 >= Limits::default().depth {
                return Err("A multipart is empty or nested too deeply.".to_owned());
            }
            let parts = parts
                .iter()
                .map(|part| NewPart::parse(part, values, place, depth + 1));
            Ok(Content::Parts(parts.collect::<Result<_, _>>()?))
        }
        _ => Err("A part needs one of partId, blobId and, in bodyStructure, subParts.".to_owned()),
    }
}

fn media_type(
    given: Option<String>,
    content: &Content<'_>,
    place: Place,
) -> Result<String, Refusal> {
    let default = match (place, content) {
        (Place::Html, _) => "text/html",
        (Place::Text, _) | (_, Content::Text(_)) => "text/plain",
        (_, Content::Blob(_)) => "application/octet-stream",
        (_, Content::Parts(_)) => "multipart/mixed",
    };
    let given = given.filter(|given| !given.is_empty());
    let given = given.as_deref().unwrap_or(default).to_ascii_lowercase();
    // Clients pass on the Content-Type of an upload, which may have parameters.
    let bare = given.split(';').next().unwrap_or_default().trim();
    let (media, subtype) = bare.split_once('/').unwrap_or((bare, ""));
    let is_valid = is_token(media)
        && is_token(subtype)
        && (media == "multipart") == matches!(content, Content::Parts(_))
        && (bare == default || !matches!(place, Place::Text | Place::Html));
    match is_valid {
        true => Ok(bare.to_owned()),
        false => Err(format!("This part cannot have the type {given:?}.")),
    }
}

/// RFC 2045 section 5.1.
fn is_token(text: &str) -> bool {
    let is_allowed = |c: char| c.is_ascii_graphic() && !"()<>@,;:\\\"/[]?=".contains(c);
    (1..=127).contains(&text.len()) && text.chars().all(is_allowed)
}

fn token(text: String) -> Result<String, Refusal> {
    match is_token(&text) {
        true => Ok(text),
        false => Err(format!("{text:?} is not a MIME token.")),
    }
}
