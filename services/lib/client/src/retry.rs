//! The rules of repeating a call: what a failed attempt proves, and how long to wait.

use std::error::Error;
use std::sync::Arc;
use std::time::Duration;

use postino_proto::calls::Call;
pub(crate) use postino_proto::calls::Repeat;
use postino_proto::{Fault, FaultKind};
use postino_telemetry::Role;
use postino_telemetry::outage::authority;
use postino_types::Backoff;
use tonic::{Code, ConnectError, Status, TimeoutExpired};

use crate::CallError;

/// A gRPC method, and when its call may be repeated.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Method {
    pub(crate) path: &'static str,
    pub(crate) repeat: Repeat,
}

impl Method {
    /// With the rule of its `.proto` file.
    pub(crate) fn of(call: &Call) -> Self {
        let (path, repeat) = (call.path, call.repeat);
        Self { path, repeat }
    }
}

/// What a failed attempt proves.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Verdict {
    /// Nothing was submitted; the leader is elsewhere, perhaps here.
    Elsewhere(Option<String>),
    /// Nothing was submitted; this node cannot serve at all.
    NodeDown(String),
    /// Nothing was submitted; too much to do at the moment.
    Busy(Fault),
    /// Nothing was submitted; the account is closed for a moment, while it moves.
    Moving(Fault),
    /// It may have been done.
    Lost(String),
    /// The answer.
    Final(CallError),
}

/// Reads a failed attempt.
pub(crate) fn judge(status: &Status) -> Verdict {
    if let Some(fault) = Fault::of(status) {
        return match fault.kind {
            FaultKind::NotLeader => Verdict::Elsewhere(fault.leader),
            FaultKind::Uninitialised | FaultKind::WrongCluster => Verdict::NodeDown(fault.message),
            FaultKind::Overloaded => Verdict::Busy(fault),
            FaultKind::Moving => Verdict::Moving(fault),
            FaultKind::Unknown => Verdict::Lost(fault.message),
            _ => Verdict::Final(fault.into()),
        };
    }
    // A connection that never came up carried nothing.
    if has_source::<ConnectError>(status) {
        return Verdict::NodeDown(status.message().to_owned());
    }
    let lost = match status.code() {
        // Our servers say Unavailable with a fault; without one it comes from the transport, as do
        // Unknown (an answer without a status), and what ran into a deadline.
        Code::Unavailable | Code::Unknown | Code::Cancelled | Code::DeadlineExceeded => true,
        _ => is_broken_stream(status),
    };
    match lost {
        true => Verdict::Lost(status.message().to_owned()),
        false => Verdict::Final(CallError::Refused {
            code: status.code(),
            text: status.message().to_owned(),
        }),
    }
}

/// As [`judge`], for a call to the process of `role` at `endpoint`. The transport's own texts, such as "http2 error",
/// say neither which process has failed nor how.
pub(crate) fn judge_call(role: Role, endpoint: &str, status: &Status) -> Verdict {
    match judge(status) {
        verdict if status.source().is_none() => verdict,
        Verdict::NodeDown(text) => {
            let at = authority(endpoint);
            Verdict::NodeDown(format!(
                "no connection to the {role} process at {at}: {text}"
            ))
        }
        Verdict::Lost(_) => Verdict::Lost(unanswered(role, endpoint)),
        verdict => verdict,
    }
}

/// The error text for a process that has a call, and is silent or gone.
pub(crate) fn unanswered(role: Role, endpoint: &str) -> String {
    format!(
        "the {role} process at {} did not answer",
        authority(endpoint)
    )
}

/// The status of an attempt that this process has stopped waiting for.
pub(crate) fn timed_out(text: &str) -> Status {
    let mut status = Status::deadline_exceeded(text);
    status.set_source(Arc::new(TimeoutExpired(())));
    status
}

/// Whether the process that was called has failed. One that only passes on the failure of its own call has not: its
/// status has no source.
pub(crate) fn is_down(status: &Status) -> bool {
    match judge(status) {
        Verdict::NodeDown(_) => true,
        Verdict::Lost(_) => status.source().is_some(),
        _ => false,
    }
}

/// Whether the status comes from a broken HTTP/2 stream, whatever its code.
///
/// In this process, it then has a source. A store that returns the status of its own call to another store
/// sends no source, so only tonic's text remains.
pub fn is_broken_stream(status: &Status) -> bool {
    status.source().is_some() || status.message().starts_with("h2 protocol error: ")
}

fn has_source<E: Error + 'static>(status: &Status) -> bool {
    let mut source = status.source();
    while let Some(error) = source {
        if error.is::<E>() {
            return true;
        }
        source = error.source();
    }
    false
}

/// The waits between attempts.
pub(crate) const BACKOFF: Backoff =
    Backoff::new(Duration::from_millis(20), Duration::from_millis(200));

/// Counts a call's redirects to a named leader.
#[derive(Debug, Default)]
pub(crate) struct Redirects(u32);

impl Redirects {
    /// Redirects that are followed at once.
    const FREE: u32 = 3;

    /// Whether the next one is followed at once.
    pub(crate) fn is_next_free(&self) -> bool {
        self.0 < Self::FREE
    }

    /// The wait before following a hint; `random` is in 0.0..1.0.
    pub(crate) fn wait(&mut self, backoff: &mut Backoff, random: f64) -> Duration {
        self.0 += 1;
        match self.0 <= Self::FREE {
            true => Duration::ZERO,
            false => backoff.advance_with_jitter(random),
        }
    }
}

#[cfg(test)]
mod tests {
    use postino_config::GrpcConfig;
    use postino_proto::store::v1::ReadIndexRequest;
    use postino_proto::store::v1::shards_client::ShardsClient;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::{TcpListener, TcpStream};

    use super::*;
    use crate::Channels;

    #[test]
    fn faults_say_what_they_prove() {
        let judge = |fault: Fault| judge(&Status::from(fault));
        let hint = Some("http://b:1".to_owned());
        assert_eq!(
            judge(Fault::not_leader(hint.clone())),
            Verdict::Elsewhere(hint)
        );
        assert_eq!(judge(Fault::not_leader(None)), Verdict::Elsewhere(None));
        let kinds = [
            (FaultKind::Unknown, "lost"),
            (FaultKind::Overloaded, "busy"),
            (FaultKind::Uninitialised, "down"),
            (FaultKind::LeaseLost, "final"),
            (FaultKind::InUse, "final"),
            (FaultKind::OverQuota, "final"),
            (FaultKind::TooBig, "final"),
            (FaultKind::Limit, "final"),
            (FaultKind::UploadLost, "final"),
            (FaultKind::WrongCluster, "down"),
            (FaultKind::Moving, "moving"),
            (FaultKind::Moved, "final"),
        ];
        for (kind, expected) in kinds {
            let found = match judge(Fault::new(kind, "x")) {
                Verdict::Lost(_) => "lost",
                Verdict::Busy(_) => "busy",
                Verdict::Moving(_) => "moving",
                Verdict::NodeDown(_) => "down",
                Verdict::Final(_) => "final",
                Verdict::Elsewhere(_) => "elsewhere",
            };
            assert_eq!(found, expected, "{kind:?}");
        }
    }

    #[test]
    fn an_answer_is_final_and_silence_is_not() {
        assert!(matches!(judge(&Status::not_found("x")), Verdict::Final(_)));
        assert!(matches!(judge(&Status::internal("x")), Verdict::Final(_)));
        assert!(matches!(judge(&Status::unavailable("x")), Verdict::Lost(_)));
        assert!(matches!(judge(&Status::cancelled("x")), Verdict::Lost(_)));
        assert!(matches!(
            judge(&Status::deadline_exceeded("x")),
            Verdict::Lost(_)
        ));
        assert_eq!(judge(&timed_out("x")), Verdict::Lost("x".to_owned()));
        assert!(is_down(&timed_out("x")));
    }

    /// Resets the stream of the first request with this HTTP/2 error code.
    async fn reset(listener: &TcpListener, code: u8) -> TcpStream {
        const HEADERS: u8 = 1;
        const RST_STREAM: u8 = 3;
        const SETTINGS: u8 = 4;
        let (mut stream, _) = listener.accept().await.unwrap();
        let mut preface = [0; 24];
        stream.read_exact(&mut preface).await.unwrap();
        let mut head = [0, 0, 0, SETTINGS, 0, 0, 0, 0, 0];
        stream.write_all(&head).await.unwrap();
        while head[3] != HEADERS {
            stream.read_exact(&mut head).await.unwrap();
            let mut payload = vec![0; u16::from_be_bytes([head[1], head[2]]).into()];
            stream.read_exact(&mut payload).await.unwrap();
        }
        let frame = [0, 0, 4, RST_STREAM, 0, 0, 0, 0, 1, 0, 0, 0, code];
        stream.write_all(&frame).await.unwrap();
        stream
    }

    #[tokio::test]
    async fn a_broken_stream_leaves_the_outcome_unknown_also_after_forwarding() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let endpoint = format!("http://{}", listener.local_addr().unwrap());
        // All error codes of RFC 9113, section 7.
        for code in 0..=13 {
            let channels = Channels::new(GrpcConfig::default());
            let mut store = ShardsClient::new(channels.get(&endpoint, Role::Store).unwrap());
            let call = store.read_index(ReadIndexRequest::default());
            let (answer, _open) = tokio::join!(call, reset(&listener, code));
            let status = answer.unwrap_err();
            let response = status.clone().into_http::<()>();
            let forwarded = Status::from_header_map(response.headers()).unwrap();
            assert!(is_down(&status) && !is_down(&forwarded), "{code}");
            // Only the transport's error shows that the store which was called has failed.
            let named = |status: &Status| judge_call(Role::Store, "http://a:1", status);
            let text = "the store process at a:1 did not answer".to_owned();
            assert_eq!(named(&status), Verdict::Lost(text));
            assert_eq!(named(&forwarded), judge(&forwarded));
            for status in [status, forwarded] {
                let verdict = judge(&status);
                assert!(matches!(verdict, Verdict::Lost(_)), "{code}: {verdict:?}");
            }
        }
    }

    #[test]
    fn waits_grow_to_a_limit_and_redirects_are_free_at_first() {
        let (mut backoff, mut redirects) = (BACKOFF, Redirects::default());
        assert_eq!(redirects.wait(&mut backoff, 1.0), Duration::ZERO);
        assert_eq!(backoff.advance_with_jitter(1.0), Duration::from_millis(20));
        assert_eq!(backoff.advance_with_jitter(0.0), Duration::from_millis(20));
        for _ in 0..10 {
            assert!(backoff.advance_with_jitter(1.0) <= Duration::from_millis(200));
        }
        assert_eq!(redirects.wait(&mut backoff, 1.0), Duration::ZERO);
        assert_eq!(redirects.wait(&mut backoff, 1.0), Duration::ZERO);
        assert_eq!(
            redirects.wait(&mut backoff, 1.0),
            Duration::from_millis(200)
        );
    }
}
