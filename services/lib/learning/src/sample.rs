//! A message as a sample for the store.

use postino_classifier::{Features, Label, PREFIX_BYTES};
use postino_message::first_field;
use postino_proto::store::v1::{SampleOrigin, SpamSample};

/// The fields that distinguish messages with the same tokens.
const IDENTITY: [&str; 3] = ["Message-ID", "Date", "Subject"];

/// The operator's sample of the message that starts with `prefix`; `None` if it has no content. For an
/// account's sample, the caller sets `account` and `origin`.
pub fn sample(prefix: &[u8], label: Label) -> Option<SpamSample> {
    let prefix = &prefix[..prefix.len().min(PREFIX_BYTES)];
    let features = Features::of_message(prefix);
    (!features.is_empty()).then(|| SpamSample {
        fingerprint: fingerprint(prefix, &features),
        spam: label == Label::Spam,
        features: features.encode().into(),
        origin: SampleOrigin::Operator.into(),
        ..SpamSample::default()
    })
}

/// Is the same for all copies of a message, whatever their line ends and trace fields.
fn fingerprint(prefix: &[u8], features: &Features) -> u64 {
    let mut hasher = blake3::Hasher::new();
    hasher.update(&features.fingerprint().to_be_bytes());
    for field in IDENTITY.iter().filter_map(|name| first_field(prefix, name)) {
        hasher.update(field.unfolded().trim_ascii());
    }
    let mut hash = [0; 8];
    hasher.finalize_xof().fill(&mut hash);
    u64::from_be_bytes(hash)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn copies_share_a_fingerprint_and_similar_messages_do_not() {
        let of = |text: &str| sample(text.as_bytes(), Label::Spam).unwrap().fingerprint;
        let message = "Message-ID: <1@a.test>\nSubject: Cheap\n pills\n\nOrder now\n";
        let delivered = format!("Delivered-To: b@b.test\nX-Postino-Spam: junk\n{message}");
        assert_eq!(of(message), of(&delivered.replace('\n', "\r\n")));
        assert_ne!(of(message), of(&message.replace("<1@", "<2@")));
        assert_ne!(of(message), of(&message.replace("Order", "Leave")));
        assert_eq!(sample(b"", Label::Ham), None);
    }

    #[test]
    fn the_store_reports_the_classifiers_minimum() {
        let needed = postino_proto::spam::NEEDED_SAMPLES;
        assert_eq!(needed, postino_classifier::MIN_SAMPLES);
    }
}
