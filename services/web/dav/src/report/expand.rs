//! expand-property (RFC 3253 section 3.8).

use axum::response::Response;
use futures::future::BoxFuture;
use postino_dav::xml::{DAV, Element};
use postino_dav::{Refusal, Selection, multistatus};
use postino_groupware::User;

use crate::failure::Result;
use crate::resource::{Path, Resource};
use crate::{property, response};

pub(super) async fn report(user: &User, resource: &Resource, body: &Element) -> Result<Response> {
    // This also limits the resources, since no property names more than one.
    Selection::check_count(body.descendants())?;
    if let Resource::Object(folder, name) = resource {
        folder.object(name).await?;
    }
    Ok(response::multistatus(vec![
        expand(user, resource, body).await?,
    ]))
}

fn expand<'a>(
    user: &'a User,
    resource: &'a Resource,
    parent: &'a Element,
) -> BoxFuture<'a, Result<Element>> {
    Box::pin(async move {
        let (mut found, mut missing) = (Vec::new(), Vec::new());
        for wanted in parent.children() {
            let Some(local) = wanted.attribute("name") else {
                continue;
            };
            let name = (wanted.attribute("namespace").unwrap_or(DAV), local);
            let empty = Element::named(name).map_err(Refusal::from)?;
            match property::fill(user, resource, empty.clone()) {
                Some(value) => found.push(follow(user, value, wanted).await?),
                None => missing.push(empty),
            }
        }
        Ok(multistatus::properties(&resource.href(), found, missing))
    })
}

/// Replaces the first href that names a resource here with its response.
async fn follow(user: &User, value: Element, wanted: &Element) -> Result<Element> {
    let mut children = value.children().to_vec();
    let link = children.iter_mut().find_map(|it| {
        let path = Path::parse(it.text()).filter(|_| it.name() == (DAV, "href"))?;
        Some((it, path))
    });
    let Some((href, path)) = link.filter(|_| !wanted.children().is_empty()) else {
        return Ok(value);
    };
    *href = match path.resolve(user).await {
        Ok(resource) => expand(user, &resource, wanted).await?,
        Err(failure) if failure.is_not_found() => multistatus::missing(href.text()),
        Err(failure) => return Err(failure),
    };
    Ok(value.emptied().with_all(children))
}
