//! Connects a message's trace with that of the application that sent it (W3C Trace Context).

use postino_message::first_field;
use postino_telemetry::{client, exports};
use tracing::Span;

use super::Session;
use crate::server::Port;

impl Session {
    /// Links a transaction's span to the `traceparent` of a user or relay client. Other clients' fields are ignored.
    pub(super) fn link_client_trace(&self, span: &Span, header: &[u8]) {
        let is_trusted = self.user.is_some() || self.port == Port::Relay;
        if !is_trusted || !exports() {
            return;
        }
        match &self.delegation {
            Some(it) if !it.traceparent.is_empty() => client::link(span, &it.traceparent),
            _ => {
                if let Some(field) = first_field(header, "traceparent") {
                    client::link(span, &String::from_utf8_lossy(&field.unfolded()));
                }
            }
        }
    }
}
