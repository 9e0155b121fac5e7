//! The server and the client of these tests.

use anyhow::Result;
use postino_tests::Postino;
pub(crate) use postino_tests::jmap::{Jmap, Reply, basic, http, open, text};

/// `postino dev` at the newest feature level. Its listener `web` serves JMAP.
pub(crate) async fn start() -> Result<Postino> {
    let builder = Postino::builder().arguments(["--web", "127.0.0.1:0"]);
    let postino = builder.start().await?;
    postino.until_risen().await?;
    Ok(postino)
}
