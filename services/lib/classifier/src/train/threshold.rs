//! The threshold, from the scores of ham that a model was not trained on.

use super::regression::Regression;
use super::{Example, shuffle_key};
use crate::Label;

const FOLDS: u64 = 5;
/// No further fold is fitted once this many ham samples have a score.
const ENOUGH_HAM: usize = 4_000;
/// The share of ham that may exceed the threshold.
const FALSE_POSITIVE_RATE: f32 = 0.0005;
/// The share of ham, with the highest scores, that the tail is fitted to.
const TAIL: f32 = 0.02;
/// The limits of the threshold, in log-odds. The upper one keeps mislabelled samples from
/// switching the filter off.
const MIN_THRESHOLD: f32 = 1.0;
const MAX_THRESHOLD: f32 = 5.0;

/// The score that about [`FALSE_POSITIVE_RATE`] of new ham exceeds.
///
/// Few sites have enough ham to observe that rate, and the very highest scores often belong to
/// mislabelled spam. So an exponential tail is fitted to the highest scores and extrapolated.
pub(super) fn estimate(examples: &[Example<'_>]) -> f32 {
    let mut scores = held_out_ham(examples);
    scores.sort_by(|(a, _), (b, _)| b.total_cmp(a));
    let total: f32 = scores.iter().map(|(_, influence)| influence).sum();
    let (mut mass, mut sum) = (0.0, 0.0);
    for (score, influence) in scores {
        if mass >= TAIL * total && mass > 0.0 {
            let mean_excess = sum / mass - score;
            let threshold = score + mean_excess * (mass / total / FALSE_POSITIVE_RATE).ln();
            return threshold.clamp(MIN_THRESHOLD, MAX_THRESHOLD);
        }
        mass += influence;
        sum += influence * score;
    }
    MIN_THRESHOLD
}

/// The cross-validated score and the influence of ham examples.
fn held_out_ham(examples: &[Example<'_>]) -> Vec<(f32, f32)> {
    let mut scores = Vec::new();
    for fold in 0..FOLDS {
        // Copies of a message share a fold, so none is scored by a model that has seen it.
        let (mut held_out, rest): (Vec<_>, Vec<_>) = examples
            .iter()
            .partition(|example| shuffle_key(example.fingerprint, 0) % FOLDS == fold);
        held_out.retain(|example| example.label == Label::Ham);
        let has = |label| rest.iter().any(|example| example.label == label);
        if held_out.is_empty() || !has(Label::Ham) || !has(Label::Spam) {
            continue;
        }
        let fitted = Regression::fit(&rest);
        scores.extend(
            held_out
                .iter()
                .map(|e| (fitted.score(e.features), e.influence)),
        );
        if scores.len() >= ENOUGH_HAM {
            break;
        }
    }
    scores
}
