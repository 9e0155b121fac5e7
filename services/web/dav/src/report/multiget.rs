//! calendar-multiget (RFC 4791 section 7.9) and addressbook-multiget (RFC 6352 section 8.7).

use std::collections::BTreeMap;
use std::ops::ControlFlow;

use axum::response::Response;
use postino_dav::href::segments;
use postino_dav::multistatus;
use postino_dav::xml::{DAV, Element};
use postino_proto::collections::MAX_KEYS;
use postino_proto::store::v1::CollectionObject;

use crate::failure::Result;
use crate::folder::by_names;
use crate::property::ObjectWriter;
use crate::response::{Chunks, long_multistatus};
use crate::walk::{Visitor, blocking, walk};

pub(super) async fn report(writer: ObjectWriter, body: Element) -> Result<Response> {
    long_multistatus(None, blocking(move || Ok(responses(writer, &body))).await?).await
}

fn responses(writer: ObjectWriter, body: &Element) -> Chunks {
    let folder = writer.folder.clone();
    let base = segments(&folder.href).unwrap_or_default();
    let (mut names, mut wanted, mut outside) = (Vec::new(), BTreeMap::new(), Vec::new());
    for href in body
        .all((DAV, "href"))
        .map(|it| it.text().trim().to_owned())
    {
        let mut path = segments(&href).unwrap_or_default();
        let Some(name) = path.pop().filter(|_| path == base || !href.contains('/')) else {
            outside.push(href);
            continue;
        };
        if wanted.insert(name.clone(), href).is_none() {
            names.push(name);
        }
    }
    let reads = names
        .chunks(MAX_KEYS)
        .map(|names| writer.read(Some(by_names(names))))
        .collect();
    walk(
        folder,
        reads,
        Box::new(Multiget {
            writer,
            wanted,
            outside,
        }),
    )
}

struct Multiget {
    writer: ObjectWriter,
    /// By name, the hrefs as the client wrote them: some compare them as text.
    wanted: BTreeMap<String, String>,
    outside: Vec<String>,
}

impl Visitor for Multiget {
    fn object(&mut self, object: &CollectionObject, out: &mut String) -> Result<ControlFlow<()>> {
        if let Some(href) = self.wanted.remove(&object.name) {
            self.writer.response(&href, object).write(out);
        }
        Ok(ControlFlow::Continue(()))
    }

    fn finish(&mut self, out: &mut String) {
        for href in self.wanted.values().chain(&self.outside) {
            multistatus::missing(href).write(out);
        }
    }
}
