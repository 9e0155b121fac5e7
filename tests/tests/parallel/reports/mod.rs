//! DMARC and TLS aggregate reports. Python writes the received ones, and reads those that we send.

mod received;
mod sent;

use anyhow::Result;
use postino_tests::Postino;
use serde_json::Value;

/// The output of `postino reports --json`.
async fn reports(postino: &Postino, more: &[&str]) -> Result<Value> {
    let arguments = [&["reports", "--json"], more].concat();
    Ok(serde_json::from_str(&postino.done(&arguments).await?)?)
}
