//! The stored formats. A change to a known answer needs a new format version.

use super::{MESSAGE, MODEL, features};
use crate::features::{MAX_TOKENS, SLOTS};
use crate::format::{Kind, Writer};
use crate::{Features, FormatError, Model, Update};

const FEATURES: &[u8] = b"F\x01\x02\x05\xf9\xff\x3f\xbe\xdc\x79\xff";
const UPDATE: &[u8] =
    b"U\x01\xc8\x01\x03\x01\x07\x04\x05\x02\x05\xff\xff\x03\x00\x04\x26\x9e\x8c\x74";
const MODEL_BYTES: &[u8] =
    b"M\x01\xc8\x01\x03\x01\x07\x04\x05\x01\x02\x05\xff\xff\x03\x00\x00\x04\x09\x1c\x60\x8c\x20";

#[test]
fn tokens_and_their_hash_are_stable() {
    let message = format!("Authentication-Results: a; spf=pass\r\n{MESSAGE}");
    let found = features(message);
    assert_eq!(
        (found.checks(), found.content().len(), found.fingerprint()),
        (&[3926][..], 82, 8_744_559_120_461_719_196)
    );
}

#[test]
fn golden_features() {
    let features = Features::of_slots(vec![5, SLOTS as u32 - 1]);
    assert_eq!(features.encode(), FEATURES);
    assert_eq!(Features::decode(FEATURES), Ok(features));
}

#[test]
fn golden_update_and_model() {
    let update = Update {
        weights: [(5, i16::MIN), (6, 2)].into(),
        samples: [200, 3],
        drifts: [(7, [4, 5])].into(),
    };
    let mut model = Model::default();
    model.apply(&update);
    (model.bias, model.prevalence[6]) = (-1, 9);
    assert_eq!(update.encode(), UPDATE);
    assert_eq!(Update::decode(UPDATE), Ok(update));
    assert_eq!(model.encode(), MODEL_BYTES);
    assert_eq!(Model::decode(MODEL_BYTES), Ok(model));
}

#[test]
fn a_trained_model_is_stored_exactly() {
    assert_eq!(Model::decode(&MODEL.encode()).as_ref(), Ok(&*MODEL));
}

fn is_refused(bytes: &[u8]) -> bool {
    Features::decode(bytes).is_err()
        && Update::decode(bytes).is_err()
        && Model::decode(bytes).is_err()
}

#[test]
fn each_truncation_and_each_flipped_bit_is_refused() {
    for bytes in [FEATURES, UPDATE, MODEL_BYTES] {
        for bit in 0..bytes.len() * 8 {
            let mut damaged = bytes.to_vec();
            damaged[bit / 8] ^= 1 << (bit % 8);
            assert!(is_refused(&damaged) && is_refused(&bytes[..bit / 8]));
        }
    }
    assert_eq!(Features::decode(UPDATE), Err(FormatError::Kind));
    assert_eq!(
        Features::decode(b"F\x02\0\0\0\0"),
        Err(FormatError::Version(2))
    );
}

#[test]
fn values_out_of_range_are_refused_despite_a_valid_checksum() {
    let mut too_many = vec![0; MAX_TOKENS + 2];
    too_many[0] = MAX_TOKENS as u64 + 1;
    for (what, kind, values) in [
        ("count", Kind::Features, vec![u64::MAX]),
        ("tokens", Kind::Features, too_many),
        ("slot", Kind::Features, vec![1, SLOTS as u64]),
        ("gap", Kind::Features, vec![2, 1, u32::MAX.into()]),
        ("trailing byte", Kind::Features, vec![0, 0]),
        ("weight", Kind::Update, vec![0, 0, 0, 1, 0, 1 << 16]),
        (
            "prevalence",
            Kind::Model,
            vec![0, 0, 0, 0, 1, 0, 0, 1 << 14],
        ),
    ] {
        let mut writer = Writer::new(kind);
        values.into_iter().for_each(|value| writer.unsigned(value));
        assert!(is_refused(&writer.finish()), "{what}");
    }
}
