//! L2-regularized logistic regression, solved by coordinate ascent on its dual.
//!
//! The method needs no learning rate. Each token is scaled by how unevenly it occurs in the two
//! labels, which regularizes uninformative tokens more strongly.

use super::Example;
use crate::Features;
use crate::features::SLOTS;
use crate::model::logistic;

/// The inverse strength of regularization.
const COST: f32 = 30.0;
/// The count that is added to each token's count in each label.
const SMOOTHING: f32 = 1.0;
/// The scale of a token that is equally frequent in both labels, squared.
const BASE_SCALE: f32 = 0.1;
/// The value of the constant feature, squared.
const BIAS_SCALE: f32 = 0.1;
/// Passes over the examples. Larger sets need fewer.
const MIN_PASSES: usize = 4;
const MAX_PASSES: usize = 12;
/// The number of example visits that decides between those limits.
const VISITS: usize = 100_000;

/// A fitted linear function of the content's tokens.
pub(super) struct Regression {
    slots: Vec<Slot>,
    pub(super) bias: f32,
}

#[derive(Clone, Copy)]
struct Slot {
    weight: f32,
    /// The square of the token's scale.
    scale: f32,
}

impl Regression {
    pub(super) fn fit(examples: &[&Example<'_>]) -> Self {
        let mut fitted = Self {
            slots: scaled_slots(examples),
            bias: 0.0,
        };
        let mut duals = vec![0.0; examples.len()];
        let mut order: Vec<usize> = (0..examples.len()).collect();
        for pass in 0..(VISITS / examples.len().max(1)).clamp(MIN_PASSES, MAX_PASSES) {
            order.sort_by_cached_key(|index| super::shuffle_key(*index as u64, pass as u64));
            for index in &order {
                fitted.step(examples[*index], &mut duals[*index]);
            }
        }
        fitted
    }

    pub(super) fn weights(&self) -> impl Iterator<Item = f32> {
        self.slots.iter().map(|slot| slot.weight)
    }

    pub(super) fn score(&self, features: &Features) -> f32 {
        self.score_and_norm(features).0
    }

    /// The score, and the squared length of the scaled vector.
    fn score_and_norm(&self, features: &Features) -> (f32, f32) {
        let (mut sum, mut norm) = (0.0, 0.0);
        for slot in features.content() {
            let slot = self.slots[*slot as usize];
            sum += slot.weight;
            norm += slot.scale;
        }
        let value = features.token_value();
        (self.bias + sum * value, BIAS_SCALE + norm * value * value)
    }

    /// Optimizes one example's dual variable, which is between 0 and 1.
    fn step(&mut self, example: &Example<'_>, dual: &mut f32) {
        let (sign, cost) = (example.label.sign(), COST * example.influence);
        let (score, norm) = self.score_and_norm(example.features);
        // At the optimum, the variable equals the probability of the wrong label after the step.
        let (mut low, mut high) = (-20.0, 20.0);
        for _ in 0..16 {
            let middle: f32 = (low + high) / 2.0;
            if middle + sign * score + cost * norm * (logistic(middle) - *dual) > 0.0 {
                high = middle;
            } else {
                low = middle;
            }
        }
        let optimum = logistic(low);
        let change = sign * cost * (optimum - *dual);
        if change.abs() < 1e-3 {
            return;
        }
        *dual = optimum;
        self.bias += change * BIAS_SCALE;
        let change = change * example.features.token_value();
        for slot in example.features.content() {
            let slot = &mut self.slots[*slot as usize];
            slot.weight += change * slot.scale;
        }
    }
}

/// Slots without weight, scaled by the log-ratio of their counts in the two labels.
fn scaled_slots(examples: &[&Example<'_>]) -> Vec<Slot> {
    let mut counts = vec![[0.0_f32; 2]; SLOTS];
    for example in examples {
        for slot in example.features.content() {
            counts[*slot as usize][example.label.index()] += example.influence;
        }
    }
    let slot = |[spam, ham]: [f32; 2]| {
        let ratio = if spam == ham {
            0.0
        } else {
            ((spam + SMOOTHING) / (ham + SMOOTHING)).ln()
        };
        Slot {
            weight: 0.0,
            scale: BASE_SCALE + ratio.abs().powf(POWER),
        }
    };
    counts.into_iter().map(slot).collect()
}
const POWER: f32 = 1.0;
