//! Replacing the body of a message at the end of data.

use postino_message::{Limits, Scanner, Structure, WinmailFiles};
use postino_proto::mail::v1::Recipient as Target;
use postino_types::Reply;

use super::Session;
use super::data::Letter;

impl Session {
    /// Gives the message another body, and returns its structure under the edited `header`.
    ///
    /// If a part of the old body has gone to the store, that upload is abandoned, and the message
    /// gets a new queue ID.
    pub(super) async fn replace_body(
        &self,
        letter: &mut Letter,
        targets: &[Target],
        header: &[u8],
        body: &[u8],
    ) -> Result<(Structure, WinmailFiles), Reply> {
        let store = &self.server.clients.store;
        let size = (header.len() + 2 + body.len()) as u64;
        if letter.sent > 0 {
            let shard = letter.upload.queue_id().shard();
            let id = store.mint_queue_id(Some(shard)).await.map_err(|error| {
                tracing::warn!(%error, "a replaced body cannot be stored");
                self.fail(error)
            })?;
            (letter.upload, letter.sent) = (self.begin_upload(id, size, targets), 0);
        }
        let mut scanner = Scanner::new(Limits::default()).reading_winmail();
        scanner.feed(header);
        letter.pending.clear();
        let chunk = self.server.config.chunk.as_usize();
        let is_streamed = size > store.config().replay_limit.get();
        for piece in [&b"\r\n"[..]].into_iter().chain(body.chunks(chunk)) {
            scanner.feed(piece);
            letter.pending.extend_from_slice(piece);
            let flushed = match letter
                .memory
                .grow_to(scanner.memory() + letter.pending.len())
            {
                false => Err(self.no_memory()),
                true if is_streamed => letter.flush(chunk, 1).await,
                true => Ok(()),
            };
            flushed.map_err(|error| self.fail_upload(&error))?;
        }
        let winmail = scanner.take_winmail();
        Ok((scanner.finish(), winmail))
    }
}
