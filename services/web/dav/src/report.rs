//! REPORT (RFC 3253 section 3.6).

mod expand;
pub(crate) mod free_busy;
mod multiget;
mod principals;
mod query;
mod sync;

use axum::body::Body;
use axum::response::Response;
use postino_dav::Selection;
use postino_dav::xml::{CALDAV, CARDDAV, DAV, Element, Name};
use postino_proto::store::v1::CollectionKind;
use postino_web_login::memory::Tenure;

use crate::failure::{Failure, Result};
use crate::folder::View;
use crate::property::ObjectWriter;
use crate::request::{Request, expected, read_xml};
use crate::resource::Resource;

const EXPAND: Name<'_> = (DAV, "expand-property");
const SEARCH: Name<'_> = (DAV, "principal-property-search");
const SEARCHABLE: Name<'_> = (DAV, "principal-search-property-set");
const SYNC: Name<'_> = (DAV, "sync-collection");
const FREE_BUSY: Name<'_> = (CALDAV, "free-busy-query");
const CALENDAR_QUERY: Name<'_> = (CALDAV, "calendar-query");
const CALENDAR_MULTIGET: Name<'_> = (CALDAV, "calendar-multiget");
const CARD_QUERY: Name<'_> = (CARDDAV, "addressbook-query");
const CARD_MULTIGET: Name<'_> = (CARDDAV, "addressbook-multiget");

pub(crate) fn supported(resource: &Resource) -> Vec<Name<'static>> {
    let mut reports = vec![EXPAND, SEARCH, SEARCHABLE];
    if let Resource::Folder(folder) | Resource::Object(folder, _) = resource {
        reports.extend(match folder.has_cards() {
            true => [CARD_QUERY, CARD_MULTIGET],
            false => [CALENDAR_QUERY, CALENDAR_MULTIGET],
        });
    }
    if let Resource::Folder(folder) = resource {
        reports.extend((folder.view != View::Directory).then_some(SYNC));
        reports.extend((folder.collection.kind() == CollectionKind::Calendar).then_some(FREE_BUSY));
    }
    reports
}

/// Clients are careless with the depth of reports, so it is ignored.
pub(crate) async fn report(request: &Request, body: Body) -> Result<Response> {
    let body = read_xml(request, body)
        .await?
        .ok_or_else(|| expected("report"))?;
    request.reserve_page(Tenure::Short).await?;
    let resource = request.resource().await?;
    let name = supported(&resource)
        .into_iter()
        .find(|it| *it == body.name());
    let writer = |folder| ObjectWriter::new(request, folder, Selection::parse(&body)?);
    match (name, &resource) {
        (Some(EXPAND), _) => expand::report(&request.user, &resource, &body).await,
        (Some(SEARCH), _) => principals::search(&request.user, &body).await,
        (Some(SEARCHABLE), _) => Ok(principals::searchable()),
        (Some(SYNC), Resource::Folder(folder)) => sync::report(writer(folder)?, &body).await,
        (Some(FREE_BUSY), Resource::Folder(folder)) => free_busy::report(folder, &body).await,
        (Some(CALENDAR_QUERY | CARD_QUERY), Resource::Folder(folder)) => {
            query::report(writer(folder)?, None, &body).await
        }
        (Some(CALENDAR_QUERY | CARD_QUERY), Resource::Object(folder, name)) => {
            folder.object(name).await?;
            query::report(writer(folder)?, Some(name), &body).await
        }
        (
            Some(CALENDAR_MULTIGET | CARD_MULTIGET),
            Resource::Folder(folder) | Resource::Object(folder, _),
        ) => multiget::report(writer(folder)?, body).await,
        _ => Err(Failure::failed(
            (DAV, "supported-report"),
            "This resource does not have the report.",
        )),
    }
}

/// The most results that the client takes. The elements exist in three namespaces.
fn limit(report: &Element) -> Result<usize> {
    let Some(limit) = report.children().iter().find(|it| it.name().1 == "limit") else {
        return Ok(usize::MAX);
    };
    let number = limit
        .children()
        .first()
        .and_then(|it| it.text().trim().parse().ok());
    number
        .filter(|it| *it > 0)
        .ok_or_else(|| Failure::new(400, "The limit must be a positive number."))
}
