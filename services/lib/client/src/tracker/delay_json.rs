//! A delay as commands, the webhook and the admin API show it.

use std::fmt;

use postino_proto::delay::Seconds;
use postino_proto::mail::v1::Delay;
use serde::Serialize;
use utoipa::ToSchema;

/// The time from MAIL to an outcome.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = Delay)]
pub struct DelayJson {
    /// The sum of the parts.
    total_ms: u64,
    parts: Vec<PartJson>,
}

#[derive(Debug, Serialize, ToSchema)]
#[schema(as = DelayPart)]
struct PartJson {
    /// acceptance, waiting, dns, connection or transfer.
    phase: &'static str,
    /// A step of the phase, such as `site_limit` or `greeting`.
    step: &'static str,
    ms: u64,
    /// Which limit, filter or kind of hold took most of the time. Left out if empty.
    #[serde(skip_serializing_if = "String::is_empty")]
    detail: String,
}

impl From<&Delay> for DelayJson {
    fn from(delay: &Delay) -> Self {
        let parts = delay.parts.iter().map(|part| PartJson {
            phase: part.step().phase(),
            step: part.step().name(),
            ms: part.ms,
            detail: part.detail.clone(),
        });
        Self {
            total_ms: delay.total_ms(),
            parts: parts.collect(),
        }
    }
}

/// For people, such as `delay 21 s: site_limit=18 (connections) greeting=3`.
impl fmt::Display for DelayJson {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "delay {} s", Seconds(self.total_ms))?;
        for (index, part) in self.parts.iter().enumerate() {
            let colon = if index == 0 { ":" } else { "" };
            write!(f, "{colon} {}={}", part.step, Seconds(part.ms))?;
            if !part.detail.is_empty() {
                write!(f, " ({})", part.detail)?;
            }
        }
        Ok(())
    }
}
