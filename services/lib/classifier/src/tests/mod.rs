//! Seeded messages, and one model that the tests share.

mod content;
mod fields;
mod formats;
mod learning;

use std::sync::LazyLock;

use fastrand::Rng;

use crate::extract::{self, Tokens};
use crate::sample::OPERATOR;
use crate::{Features, Label, MIN_SAMPLES, Model, Sample};

/// A message with tokens of every kind.
const MESSAGE: &str = "Received: from relay.far.test ([192.0.2.7])\r\n\
    \tby out.far.test with ESMTP id 4F2A; Mon, 3 Mar 2025 10:00:01 +0100\r\n\
    From: \"Ann\" <ann@far.test>\r\n\
    To: bob@example.org\r\n\
    Subject: Cheap pills!\r\n\
    Date: Mon, 3 Mar 2025 10:00:00 +0100\r\n\
    Message-ID: <1.a@far.test>\r\n\
    Content-Type: multipart/mixed; boundary=\"=_b\"\r\n\
    \r\n\
    --=_b\r\n\
    Content-Type: text/html; charset=utf-8\r\n\
    \r\n\
    <a href=\"https://www.shop.test/x\">Order</a> for $25 &amp; Скидка 免费\r\n\
    From us\r\n\
    --=_b\r\n\
    Content-Type: application/zip; name=\"offer.zip\"\r\n\
    \r\n\
    binary\r\n\
    --=_b--\r\n";

static MODEL: LazyLock<Model> = LazyLock::new(|| Model::train(&samples()));

fn features(message: impl AsRef<[u8]>) -> Features {
    Features::of_message(message.as_ref())
}

/// The text of the message's tokens in one place.
fn tokens(message: impl AsRef<[u8]>, place: &str) -> Vec<String> {
    let all = features(&message);
    let mut tokens = Tokens::named([all.checks(), all.content()].concat());
    extract::message(message.as_ref(), &mut tokens);
    let named = tokens.into_named();
    let texts = named
        .iter()
        .filter_map(|(_, name)| name.strip_prefix(place)?.strip_prefix(':'));
    texts.map(str::to_owned).collect()
}

/// A message with words of its label, words of both labels, and words of its own.
fn message(label: Label, number: u32) -> String {
    let mut random = Rng::with_seed(u64::from(number) * 2 + label.index() as u64);
    let mut text = |count| {
        let words = (0..count).map(|_| {
            let own: String = (0..8).map(|_| random.lowercase()).collect();
            format!(
                "{label:?}{} both{} {own} ",
                random.lowercase(),
                random.lowercase()
            )
        });
        words.collect::<String>()
    };
    format!("Subject: {}\r\n\r\n{}\r\n", text(2), text(10))
}

/// Just enough samples for a model to be ready.
fn samples() -> Vec<Sample> {
    let sample = |label, number| Sample::new(features(message(label, number)), label, OPERATOR);
    (0..MIN_SAMPLES)
        .flat_map(|number| [sample(Label::Spam, number), sample(Label::Ham, number)])
        .collect()
}
