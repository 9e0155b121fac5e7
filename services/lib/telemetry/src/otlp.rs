//! Recorded spans as OTLP protobuf (`opentelemetry/proto/trace/v1/trace.proto`).
//!
//! Each span is written straight into its batch. Generated messages would allocate for every id, key and value.

use opentelemetry::trace::{SpanContext, SpanId, SpanKind, Status};
use opentelemetry_sdk::Resource;
use opentelemetry_sdk::trace::{IdGenerator, RandomIdGenerator};

use crate::fields::{Fields, Value};
use crate::packed::unix_nanos;
use crate::record::Record;

/// The attribute that names the role of a span.
const ROLE: &str = "postino.role";
/// The child span that carries the links of a root span.
const LINK: &str = "link";
/// The least duration of a span, in nanoseconds. Jaeger counts microseconds, and warns of a "negative duration"
/// unless a span ends after its start. The wall clock may also be set back while a span is open.
const SHORTEST: u64 = 1000;

/// Protobuf's wire types.
const VARINT: u8 = 0;
const FIXED_64: u8 = 1;
const DELIMITED: u8 = 2;
const FIXED_32: u8 = 5;

/// An encoded `Resource`.
pub(crate) fn resource(resource: &Resource) -> Vec<u8> {
    let mut out = Vec::new();
    for (key, value) in resource {
        let value = value.as_str();
        let value = Value::Text(value.as_bytes());
        attribute(&mut out, 1, key.as_str().as_bytes(), value);
    }
    out
}

/// An `ExportTraceServiceRequest`, from the outputs of [`resource`] and [`append`].
pub(crate) fn request(resource: &[u8], spans: &[u8]) -> Vec<u8> {
    let mut out = Vec::with_capacity(resource.len() + spans.len() + 64);
    // ResourceSpans, ScopeSpans and InstrumentationScope.
    message(&mut out, 1, |out| {
        bytes(out, 1, resource);
        message(out, 2, |out| {
            message(out, 1, |out| bytes(out, 1, b"postino"));
            out.extend_from_slice(spans);
        });
    });
    out
}

/// How many spans [`append`] writes for a record.
pub(crate) fn span_count(record: &Record) -> usize {
    1 + usize::from(is_linked_root(record))
}

/// Jaeger takes a link of a root span for a missing parent, and marks the trace "Incomplete". Such links
/// therefore move to a child.
fn is_linked_root(record: &Record) -> bool {
    !record.parent.is_valid() && !record.links.is_empty()
}

/// Appends a record as `ScopeSpans.spans`.
pub(crate) fn append(out: &mut Vec<u8>, record: &Record) {
    let context = &record.context;
    let moves_links = is_linked_root(record);
    let start = unix_nanos(record.start);
    let earliest_end = start.saturating_add(SHORTEST);
    if moves_links {
        message(out, 2, |out| {
            ids(out, context, RandomIdGenerator::default().new_span_id());
            bytes(out, 4, &context.span_id().to_bytes());
            bytes(out, 5, LINK.as_bytes());
            integer(out, 6, kind(&SpanKind::Internal));
            fixed_64(out, 7, start);
            fixed_64(out, 8, earliest_end);
            role(out, record);
            links(out, record);
            flags(out, 16, true, false);
        });
    }
    message(out, 2, |out| {
        ids(out, context, context.span_id());
        if record.parent.is_valid() {
            bytes(out, 4, &record.parent.span_id().to_bytes());
        }
        bytes(out, 5, record.name().as_bytes());
        integer(out, 6, kind(&record.kind()));
        fixed_64(out, 7, start);
        fixed_64(out, 8, unix_nanos(record.end).max(earliest_end));
        attributes(out, 9, &record.fields);
        role(out, record);
        for event in &record.events {
            message(out, 11, |out| {
                fixed_64(out, 1, unix_nanos(event.time));
                bytes(out, 2, event.name.as_bytes());
                attributes(out, 3, &event.fields);
            });
        }
        if !moves_links {
            links(out, record);
        }
        message(out, 15, |out| {
            if let Status::Error { description } = &record.status {
                bytes(out, 2, description.as_bytes());
                // STATUS_CODE_ERROR
                integer(out, 3, 2);
            }
        });
        flags(out, 16, true, record.parent.is_remote());
    });
}

/// The first three fields of a `Span` or a `Link`.
fn ids(out: &mut Vec<u8>, trace: &SpanContext, span: SpanId) {
    bytes(out, 1, &trace.trace_id().to_bytes());
    bytes(out, 2, &span.to_bytes());
    let state = trace.trace_state().header();
    if !state.is_empty() {
        bytes(out, 3, state.as_bytes());
    }
}

fn kind(kind: &SpanKind) -> u64 {
    match kind {
        SpanKind::Internal => 1,
        SpanKind::Server => 2,
        SpanKind::Client => 3,
        SpanKind::Producer => 4,
        SpanKind::Consumer => 5,
    }
}

fn role(out: &mut Vec<u8>, record: &Record) {
    if let Some(role) = record.role {
        let name = Value::Text(role.as_str().as_bytes());
        attribute(out, 9, ROLE.as_bytes(), name);
    }
}

fn links(out: &mut Vec<u8>, record: &Record) {
    for link in &record.links {
        let to = &link.span_context;
        message(out, 13, |out| {
            ids(out, to, to.span_id());
            flags(out, 6, to.is_sampled(), to.is_remote());
        });
    }
}

/// `SpanFlags`: bit 8 says that bit 9 is meaningful.
fn flags(out: &mut Vec<u8>, field: u8, is_sampled: bool, is_remote: bool) {
    let flags = u32::from(is_sampled) | (1 << 8) | (u32::from(is_remote) << 9);
    tag(out, field, FIXED_32);
    out.extend_from_slice(&flags.to_le_bytes());
}

fn attributes(out: &mut Vec<u8>, field: u8, fields: &Fields) {
    for (key, value) in fields.attributes() {
        attribute(out, field, key, value);
    }
}

/// A `KeyValue` with its `AnyValue`.
fn attribute(out: &mut Vec<u8>, field: u8, key: &[u8], value: Value<'_>) {
    message(out, field, |out| {
        bytes(out, 1, key);
        message(out, 2, |out| match value {
            Value::Text(text) => bytes(out, 1, text),
            Value::Unsigned(number) if i64::try_from(number).is_ok() => integer(out, 3, number),
            // OTLP's integers are signed.
            Value::Unsigned(number) => bytes(out, 1, number.to_string().as_bytes()),
            Value::Bool(flag) => integer(out, 2, u64::from(flag)),
            Value::Signed(number) => integer(out, 3, number.cast_unsigned()),
            Value::Float(number) => fixed_64(out, 4, number.to_bits()),
        });
    });
}

/// A length-delimited field with the bytes that `write` appends.
fn message(out: &mut Vec<u8>, field: u8, write: impl FnOnce(&mut Vec<u8>)) {
    tag(out, field, DELIMITED);
    // Most lengths take one byte.
    let at = out.len();
    out.push(0);
    write(out);
    let length = out.len() - at - 1;
    if length < 0x80 {
        out[at] = length as u8;
    } else {
        out.splice(at..=at, varint(length as u64));
    }
}

fn bytes(out: &mut Vec<u8>, field: u8, value: &[u8]) {
    message(out, field, |out| out.extend_from_slice(value));
}

fn integer(out: &mut Vec<u8>, field: u8, value: u64) {
    tag(out, field, VARINT);
    out.extend(varint(value));
}

fn fixed_64(out: &mut Vec<u8>, field: u8, value: u64) {
    tag(out, field, FIXED_64);
    out.extend_from_slice(&value.to_le_bytes());
}

fn tag(out: &mut Vec<u8>, field: u8, wire_type: u8) {
    match field < 16 {
        true => out.push((field << 3) | wire_type),
        false => out.extend(varint((u64::from(field) << 3) | u64::from(wire_type))),
    }
}

fn varint(value: u64) -> impl Iterator<Item = u8> {
    let size = (value | 1).ilog2() / 7 + 1;
    (0..size).map(move |at| {
        let low = ((value >> (7 * at)) & 0x7f) as u8;
        low | (u8::from(at + 1 < size) << 7)
    })
}

#[cfg(test)]
mod tests {
    use std::time::{Duration, SystemTime};

    use opentelemetry::KeyValue;
    use opentelemetry::trace::{TraceFlags, TraceId, TraceState};
    use opentelemetry_proto::tonic::collector::trace::v1::ExportTraceServiceRequest;
    use opentelemetry_proto::tonic::trace::v1::status::StatusCode;
    use opentelemetry_proto::tonic::trace::v1::{Span, span};
    use prost::Message as _;

    use super::*;
    use crate::record::Event;

    fn context(span: u64) -> SpanContext {
        let state = TraceState::from_key_value([("vendor", "value")]).expect("valid");
        let (trace, span) = (TraceId::from(7_u128), SpanId::from(span));
        SpanContext::new(trace, span, TraceFlags::NOT_SAMPLED, true, state)
    }

    #[test]
    fn a_request_has_the_bytes_of_the_generated_code() {
        let named = Resource::builder_empty().with_attribute(KeyValue::new("team", "mail"));
        let named = resource(&named.build());
        // Around each size at which a length takes one more byte.
        for length in (0..140).chain(16_200..16_400) {
            let start = SystemTime::UNIX_EPOCH + Duration::from_nanos(5);
            let mut record = Record::new("name", start, Fields::default());
            record.end = start + Duration::from_nanos(2000);
            (record.context, record.parent) = (context(1), context(2));
            record.fields.set("otel.kind", "consumer");
            record.fields.set("mail.reason", &"x".repeat(length));
            record.link(context(3));
            record.fail("deferred");
            record.add_event(Event {
                name: "slow".to_owned(),
                time: start,
                fields: Fields::default(),
            });
            let mut spans = Vec::new();
            append(&mut spans, &record);
            let encoded = request(&named, &spans);
            let decoded = ExportTraceServiceRequest::decode(encoded.as_slice()).expect("valid");
            assert_eq!(decoded.encode_to_vec(), encoded, "{length}");

            let found = &decoded.resource_spans[0].scope_spans[0].spans[0];
            assert_eq!(found.trace_id, 7_u128.to_be_bytes());
            assert_eq!(found.span_id, 1_u64.to_be_bytes());
            assert_eq!(found.parent_span_id, 2_u64.to_be_bytes());
            assert_eq!(found.trace_state, "vendor=value");
            assert_eq!(found.kind(), span::SpanKind::Consumer);
            assert_eq!(found.start_time_unix_nano, 5);
            assert_eq!(found.end_time_unix_nano, 2005);
            assert_eq!((found.flags, found.links[0].flags), (0x301, 0x300));
            assert_eq!(found.attributes.len(), 1);
            assert_eq!(found.events[0].name, "slow");
            let status = found.status.as_ref().expect("a status");
            assert_eq!(status.code(), StatusCode::Error);
            assert_eq!(status.message, "deferred");
        }
    }

    #[test]
    fn every_span_ends_after_its_start() {
        let start = SystemTime::UNIX_EPOCH + Duration::from_secs(5);
        for end in [start, SystemTime::UNIX_EPOCH] {
            let mut record = Record::new("root", start, Fields::default());
            (record.context, record.end) = (context(1), end);
            record.link(context(3));
            let mut spans = Vec::new();
            append(&mut spans, &record);
            let encoded = request(&[], &spans);
            let decoded = ExportTraceServiceRequest::decode(encoded.as_slice()).expect("valid");
            let spans = &decoded.resource_spans[0].scope_spans[0].spans;
            let length = |it: &Span| it.end_time_unix_nano - it.start_time_unix_nano;
            assert_eq!(Vec::from_iter(spans.iter().map(length)), [1000, 1000]);
        }
    }
}
