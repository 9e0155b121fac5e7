//! GET and HEAD. A collection gives one file with all its objects.

use std::collections::HashSet;
use std::ops::ControlFlow;

use axum::http::StatusCode;
use axum::response::{AppendHeaders, IntoResponse, Response};
use postino_calendar::Component;
use postino_contacts::Version;
use postino_dav::Refusal;
use postino_dav::href::encode;
use postino_proto::store::v1::{CollectionObject, ReadObjectsRequest};
use postino_web_login::memory::Tenure;

use crate::failure::Result;
use crate::folder::Folder;
use crate::property::{last_modified, schedule_tag, text};
use crate::request::Request;
use crate::resource::Resource;
use crate::response::{body, quoted};
use crate::walk::{Visitor, blocking, walk};

const END: &str = "END:VCALENDAR\r\n";

pub(super) async fn get(request: &Request) -> Result<Response> {
    request.reserve_page(Tenure::Short).await?;
    match request.resource().await? {
        Resource::Object(folder, name) => object(request, &folder, &name).await,
        Resource::Folder(folder) => export(request, folder).await,
        _ => Ok("Enter this URL in a CalDAV or CardDAV client.\n".into_response()),
    }
}

/// The 304, if the client has this version.
fn unchanged(request: &Request, etag: &str) -> Result<Option<Response>> {
    request.require_match(etag)?;
    let response = || (StatusCode::NOT_MODIFIED, [("etag", quoted(etag))]).into_response();
    Ok((request.lists("if-none-match", etag) == Some(true)).then(response))
}

async fn object(request: &Request, folder: &Folder, name: &str) -> Result<Response> {
    let object = folder.object(name).await?;
    if let Some(response) = unchanged(request, &object.etag)? {
        return Ok(response);
    }
    let mut headers = vec![("etag", quoted(&object.etag))];
    headers.extend(last_modified(&object).map(|it| ("last-modified", it)));
    headers.extend(schedule_tag(&object).map(|it| ("schedule-tag", it)));
    let text = match request.card_version().filter(|_| folder.has_cards()) {
        None => text(&object, None)?,
        version => blocking(move || Ok(text(&object, version)?)).await?,
    };
    Ok((
        [("content-type", folder.content_type())],
        AppendHeaders(headers),
        text,
    )
        .into_response())
}

async fn export(request: &Request, folder: Folder) -> Result<Response> {
    let (etag, name) = (folder.token().to_string(), folder.display_name());
    if let Some(response) = unchanged(request, &etag)? {
        return Ok(response);
    }
    let (extension, start, visitor, end): (_, _, Box<dyn Visitor>, _) = match folder.has_cards() {
        true => (
            "vcf",
            String::new(),
            Box::new(Cards(request.card_version())),
            "",
        ),
        false => {
            let mut start = postino_calendar::join([], Some(&name)).to_string();
            start.truncate(start.len() - END.len());
            ("ics", start, Box::<Components>::default(), END)
        }
    };
    let file = encode(&name[..name.floor_char_boundary(200)])
        .to_string()
        .replace('@', "%40");
    let headers = [
        ("content-type", folder.content_type().to_owned()),
        (
            "content-disposition",
            format!("attachment; filename*=UTF-8''{file}.{extension}"),
        ),
        ("etag", quoted(etag)),
    ];
    let all = ReadObjectsRequest {
        with_data: true,
        ..Default::default()
    };
    Ok((
        headers,
        body(start, walk(folder, vec![all], visitor), end.to_owned()).await?,
    )
        .into_response())
}

struct Cards(Option<Version>);

impl Visitor for Cards {
    fn object(&mut self, object: &CollectionObject, out: &mut String) -> Result<ControlFlow<()>> {
        out.push_str(text(object, self.0)?.trim());
        out.push_str("\r\n");
        Ok(ControlFlow::Continue(()))
    }
}

/// Writes each time zone once.
#[derive(Default)]
struct Components {
    zones: HashSet<Option<String>>,
}

impl Visitor for Components {
    fn object(&mut self, object: &CollectionObject, out: &mut String) -> Result<ControlFlow<()>> {
        for component in Component::parse(&object.data)
            .map_err(Refusal::from)?
            .components
        {
            if !component.is("VTIMEZONE") || self.zones.insert(component.text("TZID")) {
                out.push_str(&component.to_string());
            }
        }
        Ok(ControlFlow::Continue(()))
    }
}
