//! calendar-query (RFC 4791 section 7.8) and addressbook-query (RFC 6352 section 8.6).

use std::ops::ControlFlow;

use axum::response::Response;
use postino_calendar::{Component, Period, Zone};
use postino_dav::xml::{CALDAV, Element};
use postino_dav::{Filter, multistatus};
use postino_proto::collections::MAX_PROPERTIES_SIZE;
use postino_proto::store::v1::read_objects_request::Select;
use postino_proto::store::v1::{CollectionObject, ObjectPeriod};

use crate::failure::{Failure, Result};
use crate::folder::by_names;
use crate::property::ObjectWriter;
use crate::response::long_multistatus;
use crate::walk::{Visitor, walk};

/// `only` is the object that the request's URL names.
pub(super) async fn report(
    mut writer: ObjectWriter,
    only: Option<&str>,
    body: &Element,
) -> Result<Response> {
    let filter = Filter::parse(body)?;
    if let Some(zone) = body.child((CALDAV, "timezone")) {
        let text = Some(zone.text().trim()).filter(|it| it.len() <= MAX_PROPERTIES_SIZE);
        let invalid = || {
            Failure::failed(
                (CALDAV, "valid-calendar-data"),
                "The time zone is not valid.",
            )
        };
        writer.zone = text.and_then(Zone::from_calendar).ok_or_else(invalid)?;
    }
    let mut read = writer.read(match only {
        Some(name) => Some(by_names(&[name.to_owned()])),
        None => filter
            .period()
            .map(|Period { start, end, .. }| Select::Period(ObjectPeriod { start, end })),
    });
    read.with_data |= filter.needs_content();
    let (folder, left) = (writer.folder.clone(), super::limit(body)?);
    long_multistatus(
        None,
        walk(
            folder,
            vec![read],
            Box::new(Query {
                writer,
                filter,
                left,
            }),
        ),
    )
    .await
}

struct Query {
    writer: ObjectWriter,
    filter: Filter,
    left: usize,
}

impl Query {
    fn matches(&self, object: &CollectionObject) -> bool {
        let component = object.summary.as_ref().map(|it| it.component.as_str());
        if self
            .filter
            .component()
            .is_some_and(|wanted| Some(wanted) != component)
        {
            return false;
        }
        !self.filter.needs_content()
            || Component::parse(&object.data)
                .is_ok_and(|it| self.filter.matches(&it, &self.writer.zone))
    }
}

impl Visitor for Query {
    fn object(&mut self, object: &CollectionObject, out: &mut String) -> Result<ControlFlow<()>> {
        if self.matches(object) {
            if self.left == 0 {
                multistatus::truncated(&self.writer.folder.href).write(out);
                return Ok(ControlFlow::Break(()));
            }
            self.left -= 1;
            self.writer.write(object, out);
        }
        Ok(ControlFlow::Continue(()))
    }
}
