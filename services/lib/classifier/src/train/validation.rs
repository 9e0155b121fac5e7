//! Cross-validation: the score of each example under a model that was not trained on it.

use super::regression::Regression;
use super::{Example, shuffle_key};
use crate::Label;

const FOLDS: u64 = 5;

/// A score is absent if the other folds lack a label.
pub(super) fn scores(examples: &[Example<'_>]) -> Vec<Option<f32>> {
    let mut scores = vec![None; examples.len()];
    for fold in 0..FOLDS {
        // Copies of a message share a fold, so none is scored by a model that has seen it.
        let is_held_out =
            |example: &Example<'_>| shuffle_key(example.fingerprint, 0) % FOLDS == fold;
        let rest: Vec<_> = examples.iter().filter(|it| !is_held_out(it)).collect();
        let has = |label| rest.iter().any(|example| example.label == label);
        if rest.len() == examples.len() || !has(Label::Ham) || !has(Label::Spam) {
            continue;
        }
        let fitted = Regression::fit(&rest);
        for (example, score) in examples.iter().zip(&mut scores) {
            if is_held_out(example) {
                *score = Some(fitted.score(example.features));
            }
        }
    }
    scores
}
