//! The full-text index.

use postino_proto::MAX_NEEDLES;
use postino_proto::store::v1::search_index_client::SearchIndexClient;
use postino_proto::store::v1::{FindTextRequest, FindTextResponse};

use super::{Place, StoreClient, timed};
use crate::CallError;
use crate::retry::Method;

/// Calls for one part of the needles; each waits up to 2 s while a mailbox is being indexed.
const MAX_CALLS: usize = 5;

impl StoreClient {
    /// The messages of a mailbox that may contain each needle. Waits up to 10 s for a mailbox that is
    /// being indexed.
    #[postino_boxed::boxed]
    pub async fn find_text(
        &self,
        mut request: FindTextRequest,
    ) -> Result<FindTextResponse, CallError> {
        let needles = std::mem::take(&mut request.needles);
        let mut parts = needles.chunks(MAX_NEEDLES);
        request.needles = parts.next().unwrap_or_default().to_vec();
        let mut all = self.find_indexed(&request).await?;
        for part in parts {
            request.needles = part.to_vec();
            let next = self.find_indexed(&request).await?;
            // The matches in small mailboxes are numbers, which hold for one state of their index.
            if next.small_mailboxes != all.small_mailboxes {
                let text = "the index changed during the search".to_owned();
                return Err(CallError::Unavailable(text));
            }
            all.matches.extend(next.matches);
            all.indexing = next.indexing;
        }
        Ok(all)
    }

    async fn find_indexed(&self, request: &FindTextRequest) -> Result<FindTextResponse, CallError> {
        for _ in 1..MAX_CALLS {
            let response = self.find_text_once(request.clone()).await?;
            if !response.indexing {
                return Ok(response);
            }
        }
        self.find_text_once(request.clone()).await
    }

    async fn find_text_once(
        &self,
        request: FindTextRequest,
    ) -> Result<FindTextResponse, CallError> {
        let max = self.max_message();
        let place = Place::Account(|r: &mut FindTextRequest| &mut r.account);
        self.placed(request, place, |request, shard| async move {
            self.call(
                shard,
                Method::of(&SearchIndexClient::CALLS.find_text),
                self.quick(),
                |channel, limit| {
                    let request = timed(request.clone(), limit);
                    async move {
                        let mut stub = SearchIndexClient::new(channel)
                            .max_decoding_message_size(max)
                            .max_encoding_message_size(max);
                        stub.find_text(request)
                            .await
                            .map(tonic::Response::into_inner)
                    }
                },
            )
            .await
        })
        .await
    }
}
