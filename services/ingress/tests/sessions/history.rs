//! What the envelope and the history say of a slow or failing store.

use std::time::Duration;

use postino_config::{ByteSize, PlaintextPolicy};
use postino_ingress::IngressConfig;
use postino_proto::mail::v1::{Delay, DelayStep};
use postino_proto::store::v1::TrackingKind;
use postino_proto::{Fault, FaultKind};
use tonic::Status;

use crate::support::{Act, Ingress, Talk};

const MESSAGE: &str = "From: carol@example.com\r\nMessage-ID: <1@example.com>\r\n\r\nHello.\r\n";
const TEMPORARY: &str = "451 4.3.0 Temporary failure, please try again later";

/// Sends a message to a local recipient, and returns the reply. Routing takes 200 ms for `slow@example.org`.
async fn send(ingress: &Ingress, to: &str, message: &str) -> String {
    ingress.node.local(to, 7, 3);
    let mut talk = Talk::with(ingress.smtp).await;
    talk.hello().await;
    talk.envelope("carol@example.com", &[to]).await;
    talk.letter(message).await
}

fn lost() -> Act {
    Act::ReadThenRefuse(Fault::new(FaultKind::Unknown, "lost").into())
}

/// The delay in the latest envelope that the store has got.
fn latest_delay(ingress: &Ingress) -> Delay {
    let letter = ingress.node.letters().pop().expect("a message");
    let delay = letter.finish.envelope.and_then(|it| it.delay);
    delay.expect("a delay")
}

#[tokio::test]
async fn the_envelope_has_the_time_before_a_slow_commit_and_an_event_has_the_rest() {
    let ingress = Ingress::start().await;
    let commit = Act::Commit(Duration::from_millis(100));
    ingress.node.accepts([commit]);
    let reply = send(&ingress, "slow@example.org", MESSAGE).await;
    assert!(reply.starts_with("250 2.0.0 "), "{reply}");
    let before = latest_delay(&ingress);
    assert!(before.step_ms(DelayStep::Checks) >= 190, "{before}");
    let event = ingress.node.event(TrackingKind::SlowCommit).await;
    assert!(reply.ends_with(&event.queue_id));
    let after = event.record().delay.expect("a delay");
    let [earlier, later] = [&before, &after].map(|it| it.step_ms(DelayStep::Store));
    assert!(later >= earlier + 90, "{before}, then {after}");
}

#[tokio::test]
async fn a_repeated_envelope_has_the_time_of_the_failed_attempts() {
    let ingress = Ingress::start().await;
    // The call ends in doubt, so ingress makes another after a pause of 500 ms.
    let broken = Act::Refuse(Status::internal("broken"));
    ingress.node.accepts([lost(), broken]);
    let reply = send(&ingress, "alice@example.org", MESSAGE).await;
    assert!(reply.starts_with("250 2.0.0 "), "{reply}");
    let delay = latest_delay(&ingress);
    assert!(delay.step_ms(DelayStep::Failover) >= 490, "{delay}");
}

#[tokio::test]
async fn only_the_history_has_the_cause_of_a_temporary_error() {
    let broken = || Act::Refuse(Status::internal("broken"));
    for (acts, label) in [
        (vec![broken()], "cause"),
        (vec![lost(), broken()], "outcome unknown: shard 3"),
    ] {
        let config = IngressConfig {
            hand_over_timeout: postino_config::Duration::default(),
            ..IngressConfig::default()
        };
        let ingress = Ingress::with(config, PlaintextPolicy::Never).await;
        ingress.node.accepts(acts);
        ingress.node.fail_next_resolve();
        let reply = send(&ingress, "alice@example.org", MESSAGE).await;
        assert_eq!(reply, TEMPORARY);
        let event = ingress.node.event(TrackingKind::Refused).await;
        assert_eq!(event.reason, format!("{TEMPORARY}; {label}: broken"));
        assert_eq!(event.message_id, "<1@example.com>");
        let id = ingress.node.letters().pop().map(|it| it.queue_id);
        assert_eq!(event.is_outcome_unknown(), id.is_some());
        assert_eq!(event.queue_id, id.unwrap_or_default());
    }
}

/// The client was told 451, and sent a message again that the store had.
#[tokio::test]
async fn a_repetition_that_breaks_among_its_chunks_asks_for_the_first_copy() {
    let config = IngressConfig {
        chunk: ByteSize::kib(1),
        ..IngressConfig::default()
    };
    let ingress = Ingress::with(config, PlaintextPolicy::Never).await;
    let full = Act::Refuse(Status::internal("full"));
    ingress.node.accepts([lost(), full]);
    ingress.node.fail_next_resolve();
    // Ingress keeps a header, so it can repeat this message, which is too large for one call.
    let padding = format!("X-Padding: {}\r\n", "x".repeat(900)).repeat(500);
    let message = format!("From: carol@example.com\r\n{padding}\r\nHello.\r\n");
    let reply = send(&ingress, "alice@example.org", &message).await;
    assert!(reply.starts_with("250 2.0.0 "), "{reply}");
    let letters = ingress.node.letters();
    assert!(letters.iter().all(|it| reply.ends_with(&it.queue_id)));
}
