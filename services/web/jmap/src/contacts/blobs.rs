//! Photos and other media as blobs (RFC 9610 section 3). The vCard holds the content.

use bytes::Bytes;
use postino_contacts::{Card, MAX_SIZE, Media};
use postino_jmap::{MethodError, Object, SetError, id};
use serde_json::Value;

use crate::blob::{self, Content};
use crate::call::Call;
use crate::collections::blocking;

/// A blob id is this with the card's number, a hyphen and a hash of the content.
pub(crate) const MEDIA: id::Kind = id::Kind('F');

fn entries(object: &mut Object) -> Vec<&mut Object> {
    let media = object.get_mut("media").and_then(Value::as_object_mut);
    media
        .into_iter()
        .flat_map(|it| it.values_mut().filter_map(Value::as_object_mut))
        .collect()
}

/// Replaces `data:` URIs with blob ids. Returns the content by blob id.
pub(super) fn detach(object: &mut Object, card: u64) -> Vec<(String, Media)> {
    let detach = |entry: &mut Object| {
        let media = Media::from_uri(entry.get("uri")?.as_str()?)?;
        let blob = format!(
            "{}-{}",
            MEDIA.format(card),
            &blake3::hash(&media.data).to_hex()[..16]
        );
        entry.remove("uri");
        entry.insert("blobId".to_owned(), blob.as_str().into());
        entry.insert("mediaType".to_owned(), media.media_type.as_str().into());
        Some((blob, media))
    };
    entries(object).into_iter().filter_map(detach).collect()
}

/// Replaces blob ids with `data:` URIs.
pub(super) async fn attach(call: &Call, object: &mut Object) -> Result<(), SetError> {
    const MAX_ENTRIES: usize = 16;
    let mut left = MAX_SIZE / 4 * 3;
    let entries = entries(object);
    if entries.len() > MAX_ENTRIES {
        return Err(SetError::invalid(
            "media",
            format!("A card can have {MAX_ENTRIES} media."),
        ));
    }
    for entry in entries {
        let Some(Value::String(id)) = entry.remove("blobId") else {
            continue;
        };
        let data = blob::read(call, &id, left as u64).await?;
        left -= data.len();
        let given = entry.remove("mediaType").unwrap_or_default();
        let media = Media::new(data.into(), given.as_str().unwrap_or_default());
        // RFC 9610 section 3.5. A photo that a card has already stays, whatever its format.
        if entry.get("kind").is_some_and(|it| it == "photo")
            && !media.is_image()
            && !id.starts_with(MEDIA.0)
        {
            return Err(SetError::invalid(
                "media",
                "A photo must be a JPEG, PNG, GIF or WebP image.",
            ));
        }
        entry.insert("uri".to_owned(), media.to_uri().into());
    }
    Ok(())
}

pub(crate) async fn open(call: &Call, blob: &str) -> Result<Option<Content>, MethodError> {
    let Some(id) = blob.split('-').next().and_then(|it| MEDIA.parse(it)) else {
        return Ok(None);
    };
    let stored = super::card(&call.home().await?, id).await?;
    let all = blocking(move || {
        Some(detach(
            &mut Card::parse(&stored?.data).ok()?.to_jscontact(),
            id,
        ))
    })
    .await?;
    let found = all.into_iter().flatten().find(|it| it.0 == blob);
    Ok(found.map(|(_, media)| Bytes::from(media.data).into()))
}
