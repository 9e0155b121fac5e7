//! The influence of each sample on training.

use std::collections::BTreeMap;

use super::Example;
use crate::sample::OPERATOR;
use crate::{Label, Sample};

/// An account always counts for this many samples per label, if it has that many.
const BASE_CAP: f32 = 50.0;
/// On a larger site, an account counts for up to this share of a label.
const SHARE_CAP: f32 = 0.05;
/// The most influence of one sample. The average is 1 where nothing is capped.
const MAX_INFLUENCE: f32 = 8.0;
/// An account's samples that contradict the other samples can have this much influence per label.
const BASE_DISSENT: f32 = 1.0;
/// They can also have this share of the influence of the account's remaining samples.
const SHARE_DISSENT: f32 = 0.05;

/// The influence of each sample. Accounts are capped, and both labels get the same total.
///
/// The cap is relative: on a site with one account, or a few equal ones, no influence is lost.
pub(super) fn of_samples(samples: &[&Sample]) -> Vec<f32> {
    let mut counts: [BTreeMap<u64, f32>; 2] = Default::default();
    for sample in samples {
        *counts[sample.label().index()]
            .entry(sample.source())
            .or_default() += 1.0;
    }
    let shares = counts.each_ref().map(shares);
    let size = |label: Label| counts[label.index()].values().sum::<f32>().max(1.0);
    let largest = shares
        .iter()
        .flat_map(BTreeMap::values)
        .copied()
        .fold(0.0, f32::max);
    let total = (size(Label::Spam) * size(Label::Ham))
        .sqrt()
        .min(MAX_INFLUENCE / largest);
    let influence = |sample: &&Sample| total * shares[sample.label().index()][&sample.source()];
    samples.iter().map(influence).collect()
}

/// For each source, the share of the label that one of its samples has.
fn shares(counts: &BTreeMap<u64, f32>) -> BTreeMap<u64, f32> {
    let capped = |source: u64, count: f32, cap: f32| match source {
        OPERATOR => count,
        _ => count.min(cap),
    };
    let total = |cap| {
        counts
            .iter()
            .map(|(source, count)| capped(*source, *count, cap))
            .sum::<f32>()
    };
    // The site's size is measured under the base cap, so no account can raise its own cap.
    let cap = BASE_CAP.max(SHARE_CAP * total(BASE_CAP));
    let total = total(cap);
    let share = |(&source, &count)| (source, capped(source, count, cap) / count / total);
    counts.iter().map(share).collect()
}

/// Caps each account's samples whose cross-validated `scores` contradict their label. Returns
/// whether any influence changed.
///
/// Otherwise an account that labels much spam as ham lowers the scores of all spam, and also raises
/// the threshold. A true correction needs little influence, because no other sample opposes it.
pub(super) fn cap_dissent(examples: &mut [Example<'_>], scores: &[Option<f32>]) -> bool {
    let mut scored: Vec<_> = examples
        .iter_mut()
        .zip(scores)
        .filter(|(example, _)| example.source != OPERATOR)
        .collect();
    let mut has_changed = false;
    for account in scored.chunk_by_mut(|(a, _), (b, _)| (a.label, a.source) == (b.label, b.source))
    {
        let total: f32 = account.iter().map(|(example, _)| example.influence).sum();
        let dissenting: Vec<_> = account
            .iter_mut()
            .filter(|(example, score)| score.is_some_and(|it| it * example.label.sign() < 0.0))
            .map(|(example, _)| &mut example.influence)
            .collect();
        let dissent: f32 = dissenting.iter().map(|influence| **influence).sum();
        let cap = BASE_DISSENT.max(SHARE_DISSENT * (total - dissent));
        if dissent > cap {
            for influence in dissenting {
                *influence *= cap / dissent;
            }
            has_changed = true;
        }
    }
    has_changed
}
