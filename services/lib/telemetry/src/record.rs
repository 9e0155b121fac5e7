//! A span as it is recorded. It is encoded as OTLP only if it is exported.

use std::borrow::Cow;
use std::time::SystemTime;

use opentelemetry::trace::{Link, SpanContext, SpanKind, Status, TraceState};

use crate::fields::{Fields, LIMIT};
use crate::packed::{Reader, put_bytes, put_context, put_time, put_with};
use crate::role::Role;

/// A warning or an error that was logged in a span.
#[derive(Debug)]
pub(crate) struct Event {
    pub(crate) name: String,
    pub(crate) time: SystemTime,
    pub(crate) fields: Fields,
}

/// A recorded span.
#[derive(Debug)]
pub(crate) struct Record {
    /// Not valid until the span has its ids.
    pub(crate) context: SpanContext,
    /// Not valid for a root span.
    pub(crate) parent: SpanContext,
    pub(crate) role: Option<Role>,
    name: Cow<'static, str>,
    pub(crate) start: SystemTime,
    pub(crate) end: SystemTime,
    pub(crate) fields: Fields,
    pub(crate) links: Vec<Link>,
    pub(crate) events: Vec<Event>,
    pub(crate) status: Status,
    /// See [`crate::mark::discard`].
    pub(crate) is_discarded: bool,
    /// See [`crate::mark::periodic_probe`].
    pub(crate) is_periodic: bool,
    /// See [`crate::mark::past`].
    pub(crate) is_past: bool,
    /// See [`crate::mark::delayed`].
    pub(crate) is_failover: bool,
}

impl Record {
    /// A root span without ids and without duration.
    pub(crate) fn new(name: &'static str, start: SystemTime, fields: Fields) -> Self {
        Self {
            context: SpanContext::NONE,
            parent: SpanContext::NONE,
            role: None,
            name: Cow::Borrowed(name),
            start,
            end: start,
            fields,
            links: Vec::new(),
            events: Vec::new(),
            status: Status::Unset,
            is_discarded: false,
            is_periodic: false,
            is_past: false,
            is_failover: false,
        }
    }

    /// The field `otel.name`, or else the name in the macro.
    pub(crate) fn name(&self) -> &str {
        self.fields.text("otel.name").unwrap_or(&self.name)
    }

    /// From the field `otel.kind`.
    pub(crate) fn kind(&self) -> SpanKind {
        match self.fields.text("otel.kind") {
            Some("server") => SpanKind::Server,
            Some("client") => SpanKind::Client,
            Some("producer") => SpanKind::Producer,
            Some("consumer") => SpanKind::Consumer,
            _ => SpanKind::Internal,
        }
    }

    pub(crate) fn link(&mut self, to: SpanContext) {
        if to.is_valid() && self.links.len() < LIMIT {
            self.links.push(Link::with_context(to));
        }
    }

    pub(crate) fn add_event(&mut self, event: Event) {
        if self.events.len() < LIMIT {
            self.events.push(event);
        }
    }

    /// Sets the status to "error". An empty description does not replace another.
    pub(crate) fn fail(&mut self, why: &'static str) {
        if !self.has_failed() || !why.is_empty() {
            self.status = Status::error(why);
        }
    }

    pub(crate) fn has_failed(&self) -> bool {
        matches!(self.status, Status::Error { .. })
    }

    /// Whether [`Self::pack`] loses nothing.
    pub(crate) fn can_be_packed(&self) -> bool {
        let links = self.links.iter().map(|link| &link.span_context);
        let mut contexts = links.chain([&self.context, &self.parent]);
        self.events.is_empty()
            && !self.has_failed()
            && contexts.all(|context| *context.trace_state() == TraceState::default())
    }

    /// Appends the span without its events, status and trace states.
    pub(crate) fn pack(&self, out: &mut Vec<u8>) {
        put_context(out, &self.context);
        put_context(out, &self.parent);
        out.push(self.role.map_or(u8::MAX, |role| role as u8));
        put_bytes(out, self.name.as_bytes());
        put_time(out, self.start);
        put_time(out, self.end);
        self.fields.pack(out);
        put_with(out, |out| {
            for link in &self.links {
                put_context(out, &link.span_context);
            }
        });
    }

    /// Reads the next span that [`Self::pack`] wrote.
    pub(crate) fn unpack(packed: &mut Reader<'_>) -> Option<Self> {
        let (context, parent) = (packed.context()?, packed.context()?);
        let [role] = packed.array::<1>()?;
        let name = String::from_utf8_lossy(packed.bytes()?).into_owned();
        let (start, end) = (packed.time()?, packed.time()?);
        let fields = Fields::unpack(packed)?;
        let mut links = Reader(packed.bytes()?);
        let links = std::iter::from_fn(move || links.context());
        Some(Self {
            context,
            parent,
            role: Role::ALL.into_iter().find(|known| *known as u8 == role),
            name: Cow::Owned(name),
            start,
            end,
            fields,
            links: links.map(Link::with_context).collect(),
            events: Vec::new(),
            status: Status::Unset,
            is_discarded: false,
            is_periodic: false,
            is_past: false,
            is_failover: false,
        })
    }
}
