//! Creates, reads, changes and deletes one user or group (RFC 7644 sections 3.3 to 3.6).

use std::ops::Range;

use axum::Extension;
use axum::http::{StatusCode, header};
use axum::response::IntoResponse as _;
use postino_clock::now_ms;
use postino_proto::console::v1::find_resources_request::Key;
use postino_proto::console::v1::{FindResourcesRequest, PutResourceRequest, Resource, ResourceId};
use serde_json::Value;
use tonic::Code;

use super::departure;
use super::document::{self, Members};
use super::http::{Body, Call, Error, Object, Reply, member, respond};
use super::patch;
use super::schema::{Kind, USER};
use super::search::Projection;
use crate::extract::Named;

/// How often a change is repeated after another request has changed the resource.
const RETRIES: usize = 16;

type Of = Extension<&'static Kind>;
type Edit = fn(&Kind, &Object, &mut Value) -> Result<Members, Error>;

fn parse_id(text: &str) -> Result<u64, Error> {
    text.parse().map_err(|_| Error::not_found())
}

/// Members are read only if `shown` has them.
async fn find(
    call: &Call,
    kind: &Kind,
    id: u64,
    shown: Option<&Projection>,
) -> Result<Resource, Error> {
    let request = FindResourcesRequest {
        kind: kind.stored.into(),
        key: Some(Key::Id(id)),
        skip: 0,
        count: 1,
        with_members: shown.is_some_and(Projection::has_members),
    };
    let mut page = call.store.find_resources(request).await?;
    page.resources.pop().ok_or_else(Error::not_found)
}

async fn show(call: &Call, kind: &Kind, id: u64) -> Reply {
    let shown = Projection::new(kind, &call.query);
    let resource = find(call, kind, id, Some(&shown)).await?;
    Ok(respond(
        &shown.apply(document::render(kind, &call.base, resource)),
    ))
}

/// The edit of POST and PUT. A group without `members` keeps its members (RFC 7644 section 3.5.1).
fn overwrite(kind: &Kind, body: &Object, document: &mut Value) -> Result<Members, Error> {
    let (given, mut members) = (member(body, "members"), Members::default());
    if kind.is_group() && !given.is_null() {
        members.replace(given)?;
    }
    *document = body.clone().into();
    Ok(members)
}

/// False if another request has changed the resource since it was read, and a retry is left.
async fn put(
    call: &Call,
    request: PutResourceRequest,
    retries: &mut Range<usize>,
) -> Result<bool, Error> {
    match call.store.put_resource(request).await {
        Err(error) if error.code() == Some(Code::Aborted) && retries.next().is_some() => Ok(false),
        outcome => Ok(outcome.map(|_| true)?),
    }
}

async fn deactivate(call: &Call, id: u64) -> Result<(), Error> {
    let mut retries = 0..RETRIES;
    loop {
        let previous = find(call, USER, id, None).await?.entry.unwrap_or_default();
        if previous.disabled || put(call, departure::request(previous)?, &mut retries).await? {
            return Ok(());
        }
    }
}

/// A refused request changes nothing, except that it still ends a leaver's access.
async fn update(call: &Call, kind: &Kind, id: u64, body: &Object, edit: Edit) -> Result<(), Error> {
    let mut retries = 0..RETRIES;
    loop {
        let previous = find(call, kind, id, None).await?.entry.unwrap_or_default();
        let mut document = document::of(kind, &previous);
        let members = edit(kind, body, &mut document);
        let mut leaves = !kind.is_group() && departure::is_asked_for(&document);
        let request =
            members.and_then(|it| document::request(kind, Some(previous.clone()), &document, it));
        let outcome = match request {
            Ok(mut request) => match kind.is_group() || departure::admits(&mut request, now_ms()) {
                true => put(call, request, &mut retries).await,
                false => {
                    leaves = true;
                    Err(departure::successor(&previous))
                }
            },
            Err(error) => Err(error),
        };
        match outcome {
            Ok(false) => {}
            Err(error) if leaves => return deactivate(call, id).await.and(Err(error)),
            outcome => return outcome.map(drop),
        }
    }
}

pub(super) async fn create(call: Call, Extension(kind): Of, Body(body): Body) -> Reply {
    let mut document = Value::Null;
    let members = overwrite(kind, &body, &mut document)?;
    let request = document::request(kind, None, &document, members)?;
    let id = call.store.put_resource(request).await?.id;
    let location = [(header::LOCATION, kind.location(&call.base, id))];
    Ok((StatusCode::CREATED, location, show(&call, kind, id).await?).into_response())
}

pub(super) async fn read(call: Call, Extension(kind): Of, Named(id): Named) -> Reply {
    show(&call, kind, parse_id(&id)?).await
}

pub(super) async fn replace(
    call: Call,
    Extension(kind): Of,
    Named(id): Named,
    Body(body): Body,
) -> Reply {
    let id = parse_id(&id)?;
    update(&call, kind, id, &body, overwrite).await?;
    show(&call, kind, id).await
}

pub(super) async fn modify(
    call: Call,
    Extension(kind): Of,
    Named(id): Named,
    Body(body): Body,
) -> Reply {
    let id = parse_id(&id)?;
    update(&call, kind, id, &body, patch::apply).await?;
    match kind.is_group() && member(&call.query, "attributes").is_null() {
        true => Ok(StatusCode::NO_CONTENT.into_response()),
        false => show(&call, kind, id).await,
    }
}

pub(super) async fn delete(call: Call, Extension(kind): Of, Named(id): Named) -> Reply {
    let (kind, id) = (kind.stored.into(), parse_id(&id)?);
    call.store.delete_resource(ResourceId { kind, id }).await?;
    Ok(StatusCode::NO_CONTENT.into_response())
}
