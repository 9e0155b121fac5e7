//! PROPFIND (RFC 4918 section 9.1).

use axum::body::Body;
use axum::response::Response;
use postino_dav::Selection;
use postino_dav::xml::DAV;
use postino_web_login::memory::Tenure;

use crate::failure::{Failure, Result};
use crate::property::{self, ObjectWriter};
use crate::request::{Request, expected, read_xml};
use crate::resource::{Path, Resource};
use crate::response::{long_multistatus, multistatus};
use crate::walk::{blocking, walk};

pub(super) async fn propfind(request: &Request, body: Body) -> Result<Response> {
    let selection = match read_xml(request, body).await? {
        None => Selection::default(),
        Some(root) if root.name() == (DAV, "propfind") => Selection::parse(&root)?,
        Some(_) => return Err(expected("propfind")),
    };
    let with_members = with_members(request)?;
    let resource = request.resource().await?;
    let response = |resource: &Resource| property::response(&request.user, resource, &selection);
    match &resource {
        Resource::Object(folder, name) => {
            request.reserve_page(Tenure::Short).await?;
            let (href, object) = (resource.href(), folder.object(name).await?);
            let writer = ObjectWriter::new(request, folder, selection)?;
            blocking(move || Ok(multistatus(vec![writer.response(&href, &object)]))).await
        }
        _ if !with_members => Ok(multistatus(vec![response(&resource)])),
        Resource::Folder(folder) => {
            request.reserve_page(Tenure::Short).await?;
            let own = response(&resource);
            let writer = ObjectWriter::new(request, folder, selection)?;
            let objects = walk(folder.clone(), vec![writer.read(None)], Box::new(writer));
            long_multistatus(Some(own), objects).await
        }
        _ => {
            let members = resource.members(&request.user).await?;
            Ok(multistatus(
                [&resource]
                    .into_iter()
                    .chain(&members)
                    .map(response)
                    .collect(),
            ))
        }
    }
}

/// Clients that leave out the depth expect the members, not an error.
fn with_members(request: &Request) -> Result<bool> {
    match request.header("depth") {
        Some("0") => Ok(false),
        None | Some("1") => Ok(true),
        Some(depth) if depth.eq_ignore_ascii_case("infinity") => match request.path {
            Path::Collection(..) | Path::Object(..) | Path::Principal(_) => Ok(true),
            _ => Err(Failure::failed(
                (DAV, "propfind-finite-depth"),
                "Use the depth 0 or 1 here.",
            )),
        },
        Some(_) => Err(Failure::new(400, "The depth must be 0, 1 or infinity.")),
    }
}
