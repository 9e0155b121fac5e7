//! Training, corrections, and the limits on one account.

use super::{MODEL, features, message, samples};
use crate::Label::{Ham, Spam};
use crate::model::WEIGHT_ONE;
use crate::sample::OPERATOR;
use crate::{Label, Model, Sample, Update};

const ACCOUNT: u64 = 7;

fn is_spam(model: &Model, message: &str) -> bool {
    model.classify(&features(message)).is_spam()
}

/// The spam verdicts on 100 new spam messages and on 100 new ham messages.
fn verdicts(model: &Model) -> [usize; 2] {
    [Spam, Ham].map(|label| {
        (9_000..9_100)
            .filter(|number| is_spam(model, &message(label, *number)))
            .count()
    })
}

/// Messages of one kind with the other label.
fn mislabelled(kind: Label, source: u64) -> impl Iterator<Item = Sample> {
    let label = if kind == Spam { Ham } else { Spam };
    (1_000..1_600).map(move |number| Sample::new(features(message(kind, number)), label, source))
}

#[test]
fn new_messages_are_classified() {
    assert_eq!(verdicts(&MODEL), [100, 0]);
    assert!(!is_spam(&MODEL, ""));
    assert!(!is_spam(&MODEL, "Subject: unknown\r\n\r\nwords"));
}

#[test]
fn order_and_empty_samples_do_not_affect_training() {
    let mut samples = samples();
    samples.push(Sample::new(features(""), Spam, ACCOUNT));
    fastrand::Rng::with_seed(1).shuffle(&mut samples);
    assert_eq!(Model::train(&samples), *MODEL);
}

#[test]
fn a_model_with_too_few_samples_finds_no_spam() {
    let samples = samples();
    for count in [0, 1, samples.len() - 1] {
        let model = Model::train(&samples[..count]);
        assert!(!model.is_ready());
        assert_eq!(verdicts(&model), [0, 0]);
    }
}

#[test]
fn a_correction_flips_near_copies_only_and_can_be_reversed() {
    for (kind, other) in [(Spam, Ham), (Ham, Spam)] {
        let (mut model, text) = (MODEL.clone(), message(kind, 500));
        for label in [other, kind] {
            model.learn(&Sample::new(features(&text), label, ACCOUNT));
            assert_eq!(is_spam(&model, &text), label == Spam);
            assert_eq!(is_spam(&model, &format!("{text} again")), label == Spam);
            assert_eq!(verdicts(&model), [100, 0]);
        }
    }
}

#[test]
fn updates_bring_a_copy_to_the_same_state() {
    let [mut original, mut stepwise, mut at_once] = [(); 3].map(|()| MODEL.clone());
    let mut merged = Update::default();
    for sample in mislabelled(Spam, ACCOUNT)
        .take(3)
        .chain(mislabelled(Ham, 8).take(3))
    {
        let update = Update::decode(&original.learn(&sample).encode()).expect("valid");
        stepwise.apply(&update);
        stepwise.apply(&update);
        merged.merge(&update);
    }
    at_once.apply(&merged);
    assert_ne!(original, *MODEL);
    assert_eq!(stepwise, original);
    assert_eq!(at_once, original);
}

#[test]
fn only_the_operators_corrections_can_invert_the_model() {
    let after = |kind, source| {
        let mut model = MODEL.clone();
        for sample in mislabelled(kind, source) {
            model.learn(&sample);
        }
        verdicts(&model)
    };
    assert_eq!(after(Ham, ACCOUNT), [100, 0]);
    assert_eq!(after(Spam, ACCOUNT), [100, 0]);
    assert!(after(Ham, OPERATOR)[1] > 90);
}

#[test]
fn one_account_cannot_outvote_fewer_samples_in_training() {
    let after = |kind, source| {
        let mut samples = samples();
        samples.extend(mislabelled(kind, source));
        verdicts(&Model::train(&samples))
    };
    assert_eq!(after(Ham, ACCOUNT), [100, 0]);
    assert_eq!(after(Spam, ACCOUNT), [100, 0]);
    assert!(after(Spam, OPERATOR)[0] < 10);
}

#[test]
fn a_single_account_can_train_the_filter() {
    let own = |sample: &Sample| Sample::new(sample.features().clone(), sample.label(), ACCOUNT);
    let samples: Vec<_> = samples().iter().map(own).collect();
    assert_eq!(verdicts(&Model::train(&samples)), [100, 0]);
}

#[test]
fn results_of_checks_count_only_if_both_labels_have_some() {
    const FAIL: &str = "Authentication-Results: mx; spf=fail\r\n";
    let effect = |ham_field| {
        let sample = |(field, label), number| {
            Sample::new(
                features(format!("{field}{}", message(label, number))),
                label,
                OPERATOR,
            )
        };
        let pairs = (0..40)
            .flat_map(|number| [(FAIL, Spam), (ham_field, Ham)].map(|it| sample(it, number)));
        let model = Model::train(&pairs.collect::<Vec<_>>());
        model.weights[features(FAIL).checks()[0] as usize]
    };
    assert_eq!(effect(""), 0);
    assert!(effect("Authentication-Results: mx; spf=pass\r\n") > 0);
}

#[test]
fn an_explanation_adds_up_to_the_score() {
    let text = message(Spam, 500);
    let parts = MODEL.explain(text.as_bytes(), usize::MAX);
    let sum = f32::from(MODEL.bias) / WEIGHT_ONE + parts.iter().map(|(_, part)| part).sum::<f32>();
    assert!((sum - MODEL.classify(&features(&text)).score()).abs() < 0.001);
    assert!(parts[0].0.contains(":spam") && parts[0].1 > 0.0);
    assert_eq!(MODEL.explain(text.as_bytes(), 3), parts[..3]);
}
