//! free-busy-query (RFC 4791 section 7.10).

use axum::response::{IntoResponse, Response};
use postino_calendar::{Busy, Component, Period};
use postino_dav::time_range;
use postino_dav::xml::{CALDAV, Element};

use crate::failure::{Failure, Result};
use crate::folder::Folder;

pub(super) async fn report(folder: &Folder, body: &Element) -> Result<Response> {
    let range = body.child((CALDAV, "time-range"));
    let range = range.filter(|it| it.attribute("start").and(it.attribute("end")).is_some());
    let period =
        time_range(range.ok_or_else(|| Failure::new(400, "The query needs a start and an end."))?)?;
    let busy = folder
        .home
        .busy(&folder.collection, period.start, period.end)
        .await?;
    Ok((
        [("content-type", folder.content_type())],
        calendar(period, &busy).to_string(),
    )
        .into_response())
}

/// An iCalendar object whose only component is a VFREEBUSY.
pub(crate) fn calendar(period: Period, busy: &[Busy]) -> Component {
    let now = (postino_clock::now_ms() / 1000).cast_signed();
    let mut calendar = Component::calendar();
    calendar
        .components
        .push(postino_calendar::free_busy(period, busy, now));
    calendar
}
