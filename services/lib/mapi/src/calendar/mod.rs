//! Appointments, meeting messages and tasks as iCalendar (MS-OXOCAL, MS-OXCICAL, MS-OXOTASK).

mod details;
mod event;
mod global_id;
mod pattern;
mod people;
mod rule;
mod series;
mod task;
mod zone;

pub(crate) use details::description;
pub(crate) use event::{event, scheduling_message};
pub(crate) use series::is_exception;
pub(crate) use task::task;
pub(crate) use zone::nearest_midnight;
