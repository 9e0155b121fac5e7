//! What becomes of traces that the ratio leaves out, and what exported spans carry.

use std::sync::Mutex;

use opentelemetry::trace::{SpanContext, SpanId, TraceFlags, TraceId, TraceState};
use opentelemetry_proto::tonic::collector::trace::v1::ExportTraceServiceRequest;
use opentelemetry_proto::tonic::common::v1::KeyValue;
use opentelemetry_proto::tonic::common::v1::any_value::Value;
use opentelemetry_proto::tonic::trace::v1::Span as Exported;
use postino_types::Reply;
use prost::Message as _;
use tracing::Span;
use tracing::subscriber::DefaultGuard;
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::{Layer as _, fmt};

use super::*;
use crate::filter::LogFilter;
use crate::recorder::with_record;
use crate::recording::Recording;
use crate::subscriber::Layers;
use crate::{Controls, LiveSettings, MetricsFormat, mark, propagate};

/// Keeps spans. It refuses a batch that has one named "poison", and is unavailable for one named "outage".
#[derive(Debug, Clone, Default)]
struct Seen(Arc<Mutex<Vec<Exported>>>);

impl Exporter for Seen {
    fn export(&self, request: Bytes) -> Result<(), Failure> {
        let request = ExportTraceServiceRequest::decode(request).expect("valid");
        let scopes = request.resource_spans.into_iter();
        let scopes = scopes.flat_map(|resource| resource.scope_spans);
        let batch: Vec<Exported> = scopes.flat_map(|scope| scope.spans).collect();
        if batch.iter().any(|span| span.name == "poison") {
            return Err(Failure::http(400, None));
        }
        if batch.iter().any(|span| span.name == "outage") {
            return Err(Failure::http(503, None));
        }
        self.0.lock().expect("no panic").extend(batch);
        Ok(())
    }
}

#[derive(Clone, Default)]
struct Log(Arc<Mutex<Vec<u8>>>);

impl std::io::Write for Log {
    fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
        self.0.lock().expect("no panic").extend_from_slice(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> std::io::Result<()> {
        Ok(())
    }
}

/// Records the spans of this thread.
struct Process {
    exporters: Exporters,
    seen: Seen,
    log: Log,
    controls: Controls,
    _subscriber: DefaultGuard,
}

impl Process {
    /// Nothing is exported unless it has to be.
    fn new(held_spans: usize) -> Self {
        Self::of(&[Role::Ingress, Role::Store], held_spans)
    }

    fn of(roles: &[Role], held_spans: usize) -> Self {
        let config = TelemetryConfig {
            sampling: 0.0,
            held_spans,
            ..TelemetryConfig::default()
        };
        Self::with(roles, &config)
    }

    fn with(roles: &[Role], config: &TelemetryConfig) -> Self {
        Self::sampling(
            Share::new(config.sampling, Some(config.sampling)),
            roles,
            config,
        )
    }

    fn sampling(share: Share, roles: &[Role], config: &TelemetryConfig) -> Self {
        let seen = Seen::default();
        let exporter = || Ok::<_, String>(seen.clone());
        let exporters = Exporters::through(exporter, roles, config).expect("threads start");
        let recorder = exporters.recorder(share.clone(), config);
        let (reloadable, filter) = LogFilter::new(&config.log).expect("valid");
        let log = Log::default();
        let writer = log.clone();
        let layer = fmt::layer()
            .without_time()
            .with_level(false)
            .with_target(false)
            .with_ansi(false)
            .with_writer(move || writer.clone())
            .with_filter(reloadable);
        let layers = Layers::new(tracing_subscriber::registry().with(layer), filter.clone());
        let subscriber = Recording::new(recorder, layers);
        Self {
            exporters,
            seen,
            log,
            controls: Controls { filter, share },
            _subscriber: tracing::subscriber::set_default(subscriber),
        }
    }

    fn spans(&self) -> Vec<Exported> {
        for exit in self.exporters.undecided.exits() {
            // A failed export shows as missing spans.
            exit.flush();
        }
        self.seen.0.lock().expect("no panic").clone()
    }

    /// The names of what was exported, in the order of the alphabet.
    fn exported(&self) -> Vec<String> {
        let seen = self.spans();
        assert!(seen.iter().all(|span| span.flags & 1 == 1));
        let mut names: Vec<String> = seen.iter().map(|span| span.name.clone()).collect();
        names.sort_unstable();
        names
    }
}

fn pair(attribute: &KeyValue) -> (&str, Value) {
    let value = attribute.value.clone().and_then(|it| it.value);
    (attribute.key.as_str(), value.expect("a value"))
}

fn text(value: &str) -> Value {
    Value::StringValue(value.to_owned())
}

fn begin(name: &str, parent: &Span) -> Span {
    tracing::info_span!(parent: parent.id(), "test", otel.name = name)
}

fn root(name: &str) -> Span {
    begin(name, &Span::none())
}

/// One span, begun and ended.
fn pass(name: &str, parent: &Span) {
    drop(begin(name, parent));
}

/// One span below a span of another process, begun and ended.
fn pass_below(name: &str, remote: &SpanContext) {
    with_record(&root(name), |_, record| record.parent = remote.clone());
}

/// Ends a span with the status "error".
fn fail(span: Span) {
    tracing::error!(parent: &span, "failed");
}

fn context(span: &Span) -> SpanContext {
    with_record(span, |recorder, record| recorder.context(record).clone()).expect("recorded")
}

fn remote(trace: TraceId, span: SpanId, flags: TraceFlags) -> SpanContext {
    SpanContext::new(trace, span, flags, true, TraceState::default())
}

#[test]
fn a_failure_has_all_of_its_trace_exported_and_nothing_of_others() {
    let process = Process::new(1000);
    let (letter, other) = (root("letter"), root("other"));
    pass("before", &letter);
    pass("of the other", &other);
    assert_eq!(process.exported(), [""; 0]);
    fail(begin("failing", &letter));
    assert_eq!(process.exported(), ["before", "failing"]);
    pass("later", &letter);
    drop((letter, other));
    let expected = ["before", "failing", "later", "letter"];
    assert_eq!(process.exported(), expected);
}

#[test]
fn a_trace_can_be_kept_before_its_failed_span_ends() {
    let process = Process::new(1000);
    let letter = root("letter");
    pass("before", &letter);
    let (undecided, trace) = (&process.exporters.undecided, context(&letter).trace_id());
    assert!(!undecided.is_kept(trace));
    mark::failed(&letter, "deferred");
    assert!(undecided.is_kept(trace));
    assert_eq!(process.exported(), ["before"]);
    // Another process says so by the mark on its call.
    let known = context(&root("answered"));
    let marked = remote(known.trace_id(), known.span_id(), TraceFlags::SAMPLED);
    pass_below("settled", &marked);
    assert_eq!(process.exported(), ["answered", "before", "settled"]);
}

#[test]
fn only_the_outermost_span_says_whether_work_is_for_a_message() {
    let _process = Process::new(1000);
    assert!(!crate::is_in_message());
    for (outermost, expected) in [
        ("smtp.transaction", true),
        ("imap.fetch", false),
        ("Routing/Resolve", false),
    ] {
        let inner = begin("send.emails", &root(outermost));
        assert_eq!(
            inner.in_scope(crate::is_in_message),
            expected,
            "{outermost}"
        );
    }
}

/// A span of another process, which left its trace out.
fn left_out_elsewhere() -> SpanContext {
    let (trace, span) = (TraceId::from(7_u128), SpanId::from(7_u64));
    remote(trace, span, TraceFlags::NOT_SAMPLED)
}

#[test]
fn a_root_that_another_process_left_out_is_told_once_and_never_in_place_of_ones_own() {
    let process = Process::of(&[Role::Queue, Role::Store], 1000);
    let undecided = &process.exporters.undecided;
    let recall = |span: &SpanContext| undecided.recall(span, "spooled", 7, Vec::new);
    let spooled = left_out_elsewhere();
    for attempt in ["at one site", "at another"] {
        recall(&spooled);
        pass_below(attempt, &spooled);
    }
    let open = root("own");
    let own = context(&open);
    recall(&own);
    drop(open);
    assert_eq!(process.exported(), [""; 0]);
    undecided.keep(spooled.trace_id());
    undecided.keep(own.trace_id());
    let expected = ["at another", "at one site", "own", "spooled"];
    assert_eq!(process.exported(), expected);
    let seen = process.spans();
    let root = seen.iter().find(|seen| seen.name == "spooled");
    let root = root.expect("exported");
    assert_eq!(root.span_id, spooled.span_id().to_bytes());
    assert!(root.parent_span_id.is_empty());
}

/// The one that took the letter hears of the failure if it leads the letter's shard: both told its beginning.
#[test]
fn a_process_with_an_ingress_tells_no_beginning_of_anothers_letter() {
    let process = Process::new(1000);
    let spooled = left_out_elsewhere();
    let undecided = &process.exporters.undecided;
    undecided.recall(&spooled, "spooled", 7, Vec::new);
    undecided.keep(spooled.trace_id());
    assert_eq!(process.exported(), [""; 0]);
}

#[test]
fn an_imap_command_waits_for_no_decision_and_is_exported_if_it_fails() {
    let process = Process::new(1000);
    let fine = context(&root("imap.fetch"));
    process.exporters.undecided.keep(fine.trace_id());
    fail(root("imap.select"));
    assert_eq!(process.exported(), ["imap.select"]);
}

#[test]
fn others_are_told_of_a_letter_that_is_left_out_and_not_of_an_imap_command() {
    let _process = Process::new(1000);
    let (traceparent, _) = propagate::span_to_record(&root("smtp.transaction"));
    assert!(traceparent.ends_with("-00"), "{traceparent:?}");
    let command = propagate::span_to_record(&root("imap.fetch"));
    assert_eq!(command, (String::new(), String::new()));
}

#[test]
fn a_client_cannot_have_its_request_or_a_held_trace_exported() {
    let process = Process::new(1000);
    let (held, _) = propagate::span_to_record(&root("held"));
    let request = |traceparent: &str| crate::client::request_span("dav", "PUT", 7, traceparent);
    let unsampled = request("00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01");
    // The store does not hear of it either.
    assert_eq!(propagate::span_to_record(&unsampled).0, "");
    drop(unsampled);
    assert_eq!(process.exported(), [""; 0]);
    mark::failed(&request(&held), "the request failed");
    assert_eq!(process.exported(), ["dav.PUT", "link"]);
}

#[test]
fn a_link_leads_to_a_trace_that_is_exported_too() {
    let process = Process::new(1000);
    let session = root("session");
    pass("login", &session);
    let letter = tracing::info_span!(parent: None, "letter", otel.kind = "server");
    letter.follows_from(&session);
    let (from, to) = (context(&letter), context(&session));
    fail(letter);
    drop(session);
    assert_eq!(process.exported(), ["letter", "link", "login", "session"]);
    // A child carries the link, not the root.
    let spans = process.spans();
    let linking = spans.iter().filter(|span| !span.links.is_empty());
    let links: Vec<_> = linking
        .map(|span| [span.parent_span_id.clone(), span.links[0].span_id.clone()])
        .collect();
    let expected = [from, to].map(|it| it.span_id().to_bytes().to_vec());
    assert_eq!(links, [expected]);
}

#[test]
fn a_read_rate_drops_the_periodic_probe_and_its_session_but_no_other_probe() {
    let whole = ["link", "smtp.session", "smtp.transaction"];
    let periodic: fn(&Span) = mark::periodic_probe;
    for (share, mark, expected) in [
        (Share::new(1.0, Some(0.0)), periodic, &whole[..0]),
        (Share::new(1.0, Some(0.0)), mark::keep, &whole[..]),
        (Share::new(0.0, Some(1.0)), periodic, &whole[..]),
    ] {
        let process = Process::sampling(share, &[Role::Ingress], &TelemetryConfig::default());
        let session = root("smtp.session");
        let message = tracing::info_span!(parent: None, "smtp.transaction", otel.kind = "server");
        message.follows_from(&session);
        mark(&message);
        drop((message, session));
        assert_eq!(process.exported(), expected);
    }
}

#[test]
fn room_is_made_by_the_longest_at_rest_and_never_by_a_trace_that_goes_on() {
    // Each part has room for four, so that one trace of one span and its mark remain beside another.
    let process = Process::new(64);
    let going_on = root("going on");
    pass("its child", &going_on);
    let trace = context(&going_on).trace_id();
    let part = |trace: TraceId| trace.to_bytes()[15] % 16;
    // Traces of the same part, ended without failure.
    let mut ended = Vec::new();
    while ended.len() < 20 {
        let other = context(&root("other")).trace_id();
        if part(other) == part(trace) {
            ended.push(other);
        }
    }
    let undecided = &process.exporters.undecided;
    for other in ended {
        undecided.keep(other);
    }
    assert_eq!(process.exported(), ["other"], "the last one was there yet");
    undecided.keep(trace);
    drop(going_on);
    assert_eq!(process.exported(), ["going on", "its child", "other"]);
}

#[test]
fn replies_and_warnings_have_addresses_only_if_the_setting_is_on() {
    for (addresses, shown) in [(false, "<***@a.test>"), (true, "<bob@a.test>")] {
        let config = TelemetryConfig {
            addresses,
            ..TelemetryConfig::default()
        };
        let process = Process::with(&[Role::Queue], &config);
        let span = tracing::info_span!("attempt", mail.outcome = "open");
        mark::refusal(&span, &Reply::plain(451, "<bob@a.test> is busy"));
        tracing::warn!(parent: &span, to = "<bob@a.test>", "slow");
        drop(span);
        let spans = process.spans();
        let (span, event) = (&spans[0], &spans[0].events[0]);
        let all = span.attributes.iter().chain(event.attributes.last());
        let all: Vec<_> = all.map(pair).collect();
        let expected = [
            ("mail.outcome", text("deferred")),
            ("smtp.reply_code", Value::IntValue(451)),
            ("smtp.reply_text", text(&format!("451 {shown} is busy"))),
            ("to", text(shown)),
        ];
        assert_eq!(all, expected);
        assert_eq!(event.name, "slow");
    }
}

#[test]
fn a_held_span_keeps_the_types_and_last_values_of_its_attributes() {
    let process = Process::new(1000);
    let message = root("message");
    let held = tracing::info_span!(
        parent: &message,
        "held",
        flag = true,
        signed = -7,
        mail.size = 3000_u64,
        huge = u64::MAX,
        spam.score = 0.5,
        mail.outcome = "open",
        shown = %7,
    );
    held.record("mail.outcome", "accepted");
    drop(held);
    mark::failed(&message, "deferred");
    let expected = [
        ("flag", Value::BoolValue(true)),
        ("signed", Value::IntValue(-7)),
        ("mail.size", Value::IntValue(3000)),
        ("huge", text("18446744073709551615")),
        ("spam.score", Value::DoubleValue(0.5)),
        ("mail.outcome", text("accepted")),
        ("shown", text("7")),
    ];
    let spans = process.spans();
    let found: Vec<_> = spans[0].attributes.iter().map(pair).collect();
    assert_eq!(found, expected);
}

#[test]
fn a_call_carries_the_current_span_with_its_trace_state() {
    let _process = Process::new(1000);
    let parent = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-00";
    for state in ["", "vendor=value"] {
        let span = root("called");
        propagate::from_record(parent, state).adopt(&span);
        let mut metadata = tonic::metadata::MetadataMap::new();
        span.in_scope(|| propagate::inject_grpc(&mut metadata));
        let header = |key: &str| metadata.get(key).map(|it| it.to_str().expect("text"));
        let own = parent.replace("b7ad6b7169203331", &context(&span).span_id().to_string());
        assert_eq!(header("traceparent"), Some(own.as_str()));
        assert_eq!(header("tracestate"), (!state.is_empty()).then_some(state));
        assert_eq!(propagate::span_to_record(&span), (own, state.to_owned()));
    }
}

#[test]
fn the_log_filter_changes_the_log_and_not_the_trace() {
    let scope = "session{client=7 user=8}:check:other: ";
    for (filter, expected) in [
        ("info", format!("{scope}slow\noutside\n")),
        (
            "info,[session]=debug",
            format!("{scope}detail\n{scope}slow\noutside\n"),
        ),
        ("error", String::new()),
        ("error,other=info", String::new()),
    ] {
        let config = TelemetryConfig {
            log: filter.to_owned(),
            ..TelemetryConfig::default()
        };
        let process = Process::with(&[Role::Queue], &config);
        {
            let session = tracing::info_span!("session", client = 7, user = tracing::field::Empty);
            let _session = session.enter();
            Span::current().record("user", 8);
            let _call = tracing::info_span!("rpc").entered();
            let _check = tracing::info_span!("check").entered();
            let _other = tracing::info_span!(target: "other", "other").entered();
            tracing::debug!("detail");
            tracing::warn!("slow");
        }
        tracing::info!("outside");
        let log = process.log.0.lock().expect("no panic").clone();
        assert_eq!(String::from_utf8_lossy(&log), expected, "{filter}");
        let spans = process.spans();
        let names: Vec<_> = spans.iter().map(|span| span.name.clone()).collect();
        assert_eq!(names, ["check", "rpc", "session"], "{filter}");
        assert_eq!(spans[0].events[0].name, "slow");
        for child in [0, 1] {
            assert_eq!(spans[child].parent_span_id, spans[child + 1].span_id);
        }
    }
}

#[test]
fn each_of_many_open_spans_keeps_its_record_and_its_parent() {
    let process = Process::with(&[Role::Queue], &TelemetryConfig::default());
    let mut expected = Vec::new();
    // The second round reuses the slots of the first.
    for round in 0..2 {
        let parent = root("parent");
        let names: Vec<_> = (0..500).map(|n| format!("{round}-{n}")).collect();
        let children: Vec<_> = names.iter().map(|name| begin(name, &parent)).collect();
        drop(parent);
        assert_eq!(process.spans().len(), expected.len());
        drop(children);
        expected.extend(names);
        expected.push("parent".to_owned());
    }
    let spans = process.spans();
    let names: Vec<_> = spans.iter().map(|span| span.name.clone()).collect();
    assert_eq!(names, expected);
}

#[test]
fn every_span_is_counted_as_exported_failed_or_dropped() {
    let config = TelemetryConfig {
        export_queue: 1,
        ..TelemetryConfig::default()
    };
    let process = Process::with(&[Role::Queue], &config);
    let registry = Registry::new();
    process.exporters.register(&registry);
    drop(root("poison"));
    assert_eq!(process.exported(), [""; 0]);
    // The exporter is blocked: it takes one span at most, and one waits.
    let blocked = process.seen.0.lock().expect("no panic");
    (0..10).for_each(|_| drop(root("fine")));
    drop(blocked);
    let exported = process.exported().len();
    assert!((1..=2).contains(&exported), "{exported}");
    let text = registry.encode(MetricsFormat::Text);
    for (outcome, count) in [
        ("exported", exported),
        ("failed", 1),
        ("dropped", 10 - exported),
    ] {
        let line = format!("postino_trace_spans_total{{outcome=\"{outcome}\"}} {count}");
        assert!(text.lines().any(|found| found == line), "{line}\n{text}");
    }
}

/// If the retries went on, the shutdown would time out with the spans uncounted.
#[test]
fn a_shutdown_does_not_wait_for_a_receiver_that_is_down() {
    let process = Process::with(&[Role::Queue], &TelemetryConfig::default());
    let registry = Registry::new();
    process.exporters.register(&registry);
    // Several batches.
    (0..1200).for_each(|_| drop(root("outage")));
    process.exporters.shutdown();
    let text = registry.encode(MetricsFormat::Text);
    let line = "postino_trace_spans_total{outcome=\"failed\"} 1200";
    assert!(text.lines().any(|found| found == line), "{text}");
}

#[test]
fn the_filter_and_sampling_change_while_a_span_is_entered() {
    let process = Process::new(16);
    let apply = |log: &str, sampling: f64| {
        process.controls.apply(&LiveSettings {
            log: log.to_owned(),
            sampling,
            read_sampling: Some(sampling),
        })
    };
    let work = |round: u8| {
        tracing::info_span!("work").in_scope(|| tracing::debug!("detail {round}"));
    };
    work(1);
    apply("info,[work]=debug", 1.0).expect("valid");
    work(2);
    tracing::info_span!("session").in_scope(|| apply("info,debug", 0.0).expect("valid"));
    assert!(apply("x=y=z", 1.0).is_err());
    work(3);
    apply("debgu", 0.0).expect("a target");
    work(4);
    tracing::error!("failure");
    tracing::info!(target: "audit", "action");
    tracing::info!(target: crate::SETTINGS, "change");
    let text = process.log.0.lock().expect("no panic").clone();
    assert_eq!(
        String::from_utf8_lossy(&text),
        "work: detail 2\nwork: detail 3\nfailure\naction\nchange\n"
    );
    assert_eq!(process.exported(), ["work"]);
}
