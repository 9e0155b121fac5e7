//! Creating collections (RFC 4791 section 5.3.1, RFC 5689), and PROPPATCH.

use axum::body::Body;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use postino_dav::xml::{CALDAV, CARDDAV, DAV, Element, Name};
use postino_dav::{Refusal, multistatus};
use postino_groupware::Error;
use postino_proto::sharing::Rights;
use postino_proto::store::v1::{CollectionKind, CollectionProperties};

use crate::failure::{Failure, Result};
use crate::folder::Folder;
use crate::property::{Patch, Stage, patch_preferences, patch_subscription};
use crate::request::{Request, expected, read_xml};
use crate::resource::{Path, Resource};
use crate::response;

/// Each write of an object also changes the collection's version.
const ATTEMPTS: usize = 20;

/// The root elements of a request and of its response.
pub(super) struct Creation(Name<'static>, Name<'static>);

pub(super) const MKCOL: Creation = Creation((DAV, "mkcol"), (DAV, "mkcol-response"));
pub(super) const MKCALENDAR: Creation =
    Creation((CALDAV, "mkcalendar"), (CALDAV, "mkcalendar-response"));

pub(super) async fn create(
    request: &Request,
    body: Body,
    Creation(root, answer): Creation,
) -> Result<Response> {
    let body = read_xml(request, body)
        .await?
        .unwrap_or_else(|| Element::new(root));
    if body.name() != root {
        return Err(expected(root.1));
    }
    let (path, name) = match &request.path {
        Path::Collection(path, name) if path.has_calendars() || root == MKCOL.0 => (path, name),
        Path::Object(path, ..) if !path.has_calendars() && root == MKCOL.0 => {
            return Err(misplaced((CARDDAV, "addressbook-collection-location-ok")));
        }
        Path::Collection(..) | Path::Object(..) => {
            return Err(misplaced((CALDAV, "calendar-collection-location-ok")));
        }
        _ => {
            return Err(request
                .resource()
                .await
                .map_or_else(Failure::without_parent, |_| exists()));
        }
    };
    let patch = Patch::parse(&body)?;
    let properties = match patch.apply(CollectionProperties::default(), Stage::Creation(path.kind))
    {
        Ok(properties) => properties,
        Err(propstats) => {
            let answer = Element::new(answer).with_all(propstats);
            return Ok(response::xml(StatusCode::FORBIDDEN, answer.to_document()));
        }
    };
    let home = request.user.home_at(&path.address).await?;
    match home.create_collection(path.kind, name, properties).await {
        Ok(_) => Ok(StatusCode::CREATED.into_response()),
        Err(Error::Exists) => Err(exists()),
        Err(error) => Err(error.into()),
    }
}

fn misplaced(condition: Name<'static>) -> Failure {
    Failure::failed(
        condition,
        "A collection must be directly in the home for its kind.",
    )
}

fn exists() -> Failure {
    let condition = Element::new((DAV, "resource-must-be-null"));
    Refusal::new(405, "The collection exists already.")
        .because(condition)
        .into()
}

pub(super) async fn proppatch(request: &Request, body: Body) -> Result<Response> {
    let body = read_xml(request, body)
        .await?
        .filter(|it| it.name() == (DAV, "propertyupdate"));
    let body = body.ok_or_else(|| expected("propertyupdate"))?;
    let patch = Patch::parse(&body)?;
    for _ in 0..ATTEMPTS {
        let resource = request.resource().await?;
        if let Resource::Object(folder, name) = &resource {
            folder.object(name).await?;
        }
        let propstats = match &resource {
            Resource::Home(_, home, _) if home.is_own() => {
                patch_preferences(&resource, home, &patch).await?
            }
            Resource::Folder(folder) if folder.collection.kind() == CollectionKind::Inbox => {
                request.require_match(&folder.token().to_string())?;
                patch_preferences(&resource, &folder.home, &patch).await?
            }
            Resource::Folder(folder) if folder.is_subscription() => {
                request.require_match(&folder.token().to_string())?;
                Some(patch_subscription(folder, &patch).await?)
            }
            Resource::Folder(folder) if folder.rights().contains(Rights::ADMINISTER) => {
                request.require_match(&folder.token().to_string())?;
                update(folder, &patch).await?
            }
            // Apple's clients try this unasked, and show an error unless the status is 207.
            _ => Some(patch.refused(&Refusal::new(
                403,
                "You cannot change the properties of this resource.",
            ))),
        };
        if let Some(propstats) = propstats {
            let own = multistatus::response(&resource.href()).with_all(propstats);
            return Ok(response::multistatus(vec![own]));
        }
    }
    Err(Error::Contended.into())
}

/// The propstats; `None` if the collection has changed meanwhile.
async fn update(folder: &Folder, patch: &Patch<'_>) -> Result<Option<Vec<Element>>> {
    let properties = match patch.apply(folder.properties().clone(), Stage::Update) {
        Ok(properties) if properties == *folder.properties() => return Ok(Some(patch.accepted())),
        Ok(properties) => properties,
        Err(propstats) => return Ok(Some(propstats)),
    };
    let (id, version) = (folder.collection.id, folder.collection.version);
    match folder
        .home
        .update_collection(id, properties, Some(version))
        .await
    {
        Ok(_) => Ok(Some(patch.accepted())),
        Err(Error::Precondition) => Ok(None),
        Err(error @ Error::Store(_)) => Err(error.into()),
        Err(error) => Ok(Some(patch.refused(&Failure::from(error).0))),
    }
}
