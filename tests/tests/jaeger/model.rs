//! Spans for Jaeger's own gRPC input (`jaeger.api_v2`), since Jaeger 1.31 has no OTLP receiver.

use postino_tests::otlp;
use prost::Message;

const CHILD_OF: i32 = 0;
const FOLLOWS_FROM: i32 = 1;
const NANOSECONDS: u64 = 1_000_000_000;

#[derive(Clone, PartialEq, Message)]
pub(crate) struct PostSpansRequest {
    #[prost(message, optional, tag = "1")]
    batch: Option<Batch>,
}

#[derive(Clone, PartialEq, Message)]
struct Batch {
    #[prost(message, repeated, tag = "1")]
    spans: Vec<Span>,
}

#[derive(Clone, PartialEq, Message)]
struct Span {
    #[prost(bytes = "vec", tag = "1")]
    trace_id: Vec<u8>,
    #[prost(bytes = "vec", tag = "2")]
    span_id: Vec<u8>,
    #[prost(string, tag = "3")]
    operation_name: String,
    #[prost(message, repeated, tag = "4")]
    references: Vec<Reference>,
    #[prost(message, optional, tag = "6")]
    start_time: Option<Time>,
    #[prost(message, optional, tag = "7")]
    duration: Option<Time>,
    #[prost(message, repeated, tag = "8")]
    tags: Vec<Tag>,
    #[prost(message, optional, tag = "10")]
    process: Option<Process>,
}

#[derive(Clone, PartialEq, Message)]
struct Reference {
    #[prost(bytes = "vec", tag = "1")]
    trace_id: Vec<u8>,
    #[prost(bytes = "vec", tag = "2")]
    span_id: Vec<u8>,
    #[prost(int32, tag = "3")]
    kind: i32,
}

/// A timestamp or a duration.
#[derive(Clone, PartialEq, Message)]
struct Time {
    #[prost(uint64, tag = "1")]
    seconds: u64,
    #[prost(uint64, tag = "2")]
    nanos: u64,
}

/// A tag whose value is text.
#[derive(Clone, PartialEq, Message)]
struct Tag {
    #[prost(string, tag = "1")]
    key: String,
    #[prost(string, tag = "3")]
    value: String,
}

#[derive(Clone, PartialEq, Message)]
struct Process {
    #[prost(string, tag = "1")]
    service_name: String,
}

/// Converts spans as Jaeger's OTLP receiver does: the parent and the links become references.
pub(crate) fn request(spans: &[otlp::Span]) -> PostSpansRequest {
    let spans = spans.iter().map(span).collect();
    let batch = Some(Batch { spans });
    PostSpansRequest { batch }
}

fn span(span: &otlp::Span) -> Span {
    let reference = |trace: &[u8], span: &[u8], kind| Reference {
        trace_id: trace.to_vec(),
        span_id: span.to_vec(),
        kind,
    };
    let parent = (!span.parent.is_empty()).then(|| reference(&span.trace, &span.parent, CHILD_OF));
    let links = span.links.iter();
    let links = links.map(|link| reference(&link.trace, &link.span, FOLLOWS_FROM));
    let time = |nanos: u64| Time {
        seconds: nanos / NANOSECONDS,
        nanos: nanos % NANOSECONDS,
    };
    let tags = span.attributes.iter().cloned();
    Span {
        trace_id: span.trace.clone(),
        span_id: span.id.clone(),
        operation_name: span.name.clone(),
        references: parent.into_iter().chain(links).collect(),
        start_time: Some(time(span.start)),
        duration: Some(time(span.end.saturating_sub(span.start))),
        tags: tags.map(|(key, value)| Tag { key, value }).collect(),
        process: Some(Process {
            service_name: span.service.clone(),
        }),
    }
}
