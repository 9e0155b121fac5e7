//! The learning spam filter: logistic regression over hashed tokens, without I/O or a clock.
//!
//! [`Features::of_message`] reduces the start of a message to a set of hashed tokens. A [`Sample`]
//! adds a label and the account that gave it. [`Model::train`] builds a model from all samples, and
//! [`Model::classify`] gives a [`Verdict`]. Between two trainings, [`Model::learn`] takes single
//! corrections and returns each as an [`Update`] for the other copies of the model.
//!
//! ```
//! use postino_classifier::{Features, Label, Model, Sample};
//!
//! let spam = Features::of_message(b"Subject: Cheap pills\r\n\r\nOrder now");
//! let ham = Features::of_message(b"Subject: Minutes\r\n\r\nSee you at the meeting");
//! let mut samples = vec![Sample::new(spam.clone(), Label::Spam, 0); 200];
//! samples.extend(vec![Sample::new(ham.clone(), Label::Ham, 0); 200]);
//! let model = Model::train(&samples);
//! assert!(model.classify(&spam).is_spam());
//! assert!(!model.classify(&ham).is_spam());
//! ```
//!
//! The methods are those of Goodman and Yih, "Online Discriminative Spam Filter Training" (2006),
//! and Weinberger et al., "Feature Hashing for Large Scale Multitask Learning" (2009).
//!
//! Stored samples hold hashes only. A change to the hash or to the meaning of a token makes them
//! useless, so it needs a new version of all three formats.

mod extract;
mod features;
mod format;
mod learn;
mod model;
mod sample;
mod section;
#[cfg(test)]
mod tests;
mod train;
mod update;

pub use extract::PREFIX_BYTES;
pub use features::Features;
pub use format::FormatError;
pub use model::{MIN_SAMPLES, Model, Verdict};
pub use sample::{Label, Sample};
pub use update::Update;
