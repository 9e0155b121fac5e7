//! An operator's way from the chart to real mail.

mod beside_production;
pub(crate) mod certificates;
mod names;
mod provision;
pub(crate) mod settings;
pub(crate) mod telemetry;
mod way_out;
