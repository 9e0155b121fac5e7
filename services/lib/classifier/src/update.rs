//! The changes that corrections made to a model.

use std::collections::BTreeMap;

use crate::Model;
use crate::format::{FormatError, Kind, Reader, Writer};
use crate::model::{Drifts, read_counters, write_counters};

/// The values that one or more corrections changed. The default changes nothing.
///
/// An update holds new values, not differences, so applying it twice is harmless. It belongs to the
/// model that it was learned on: apply updates in order, and drop them after a new training.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Update {
    pub(crate) weights: BTreeMap<u32, i16>,
    pub(crate) samples: [u32; 2],
    pub(crate) drifts: Drifts,
}

impl Update {
    /// Adds a later update. Applying the result equals applying both in order.
    pub fn merge(&mut self, later: &Self) {
        self.weights.extend(&later.weights);
        self.drifts.extend(&later.drifts);
        self.samples = larger(self.samples, later.samples);
    }

    /// The stored form, about 4 bytes per changed weight.
    pub fn encode(&self) -> Vec<u8> {
        let mut writer = Writer::new(Kind::Update);
        write_counters(&mut writer, self.samples, &self.drifts);
        writer.count(self.weights.len());
        for (slot, weight) in &self.weights {
            writer.slot(*slot);
            writer.weight(*weight);
        }
        writer.finish()
    }

    /// Reads the result of [`encode`](Self::encode). Fails on damage or an unknown version.
    pub fn decode(bytes: &[u8]) -> Result<Self, FormatError> {
        let mut reader = Reader::new(Kind::Update, bytes)?;
        let mut update = Self::default();
        (update.samples, update.drifts) = read_counters(&mut reader)?;
        for _ in 0..reader.count()? {
            update.weights.insert(reader.slot()?, reader.weight()?);
        }
        reader.finish()?;
        Ok(update)
    }
}

impl Model {
    /// Brings a copy of a model to the state that [`learn`](Self::learn) left in the original.
    pub fn apply(&mut self, update: &Update) {
        for (slot, weight) in &update.weights {
            self.weights[*slot as usize] = *weight;
        }
        self.drifts.extend(&update.drifts);
        self.samples = larger(self.samples, update.samples);
    }
}

fn larger(a: [u32; 2], b: [u32; 2]) -> [u32; 2] {
    [a[0].max(b[0]), a[1].max(b[1])]
}
