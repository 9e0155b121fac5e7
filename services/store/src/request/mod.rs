//! The request handling that the services of the store share.

pub(crate) mod accounts;
pub(crate) mod body;
pub(crate) mod convert;
pub(crate) mod intake;
pub(crate) mod leadership;
pub(crate) mod lookup;
pub(crate) mod names;
pub(crate) mod pages;
pub(crate) mod propose;
pub(crate) mod records;
pub(crate) mod router;
pub(crate) mod same_cluster;
pub(crate) mod uploads;
pub(crate) mod work;

use tonic::Status;

/// A part of a request that protobuf lets be missing.
pub(crate) fn required<T>(part: Option<T>, what: &'static str) -> Result<T, Status> {
    part.ok_or_else(|| Status::invalid_argument(format!("{what} is missing")))
}
