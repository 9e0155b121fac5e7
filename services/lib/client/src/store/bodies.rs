//! Reads of message bodies. [`crate::download`] decides which ranges to request, and when.

use std::sync::Arc;

use futures::future::BoxFuture;
use futures::{StreamExt, TryStreamExt};
use postino_proto::body::{EMAIL, LENGTH};
use postino_proto::store::v1::mail_store_client::MailStoreClient;
use postino_proto::store::v1::recovery_client::RecoveryClient;
use postino_proto::store::v1::shard_quarantine_client::ShardQuarantineClient;
use postino_proto::store::v1::spool_client::SpoolClient;
use postino_proto::store::v1::{
    BodyChunk, ReadKeptRequest, ReadLetterBodyRequest, ReadMessageRequest,
};
use tonic::{Response, Streaming};

use super::{Place, Source, StoreClient, leader_call, shard_of, untimed};
use crate::download::{self, Open, Opened, Range};
use crate::{CallError, Items};

type Opening = BoxFuture<'static, Result<Opened, CallError>>;

/// For each call, a method that requests one range of the body that `request` names. `$ranged` puts the
/// range into the request.
macro_rules! ranges {
    ($($open:ident = $stub:ident::$name:ident($request:ty), $place:expr, $ranged:expr;)*) => {
        impl StoreClient {
            $(
                #[postino_boxed::boxed]
                async fn $open(&self, request: $request, range: Range) -> Result<Opened, CallError> {
                    let ranged: fn($request, Range) -> $request = $ranged;
                    leader_call!(self, $stub::$name, quick, untimed, ranged(request, range), $place)
                        .map(|(shard, response)| {
                            self.opened(response, self.source($stub::CALLS.$name.path, shard))
                        })
                }
            )*
        }
    };
}

ranges! {
    open_message = MailStoreClient::read_message(ReadMessageRequest),
        Place::Account(|r| &mut r.account), message_range;
    open_kept = RecoveryClient::read_kept(ReadKeptRequest),
        Place::Account(|r| &mut r.account), kept_range;
    open_body = SpoolClient::read_body(ReadLetterBodyRequest),
        Place::Shard(|r| shard_of(&r.queue_id)), queued_range;
    open_queued_body = ShardQuarantineClient::read_queued_body(ReadLetterBodyRequest),
        Place::Shard(|r| shard_of(&r.queue_id)), queued_range;
}

/// The caller's `email` is ignored: a download starts from a message in the account's mailbox.
fn message_range(request: ReadMessageRequest, range: Range) -> ReadMessageRequest {
    let starts_several = range.is_first && range.length != request.length;
    ReadMessageRequest {
        offset: range.offset,
        length: range.length,
        email: range.email,
        download_length: starts_several.then_some(request.length),
        ..request
    }
}

fn kept_range(request: ReadKeptRequest, range: Range) -> ReadKeptRequest {
    ReadKeptRequest {
        offset: range.offset,
        length: range.length,
        ..request
    }
}

fn queued_range(request: ReadLetterBodyRequest, range: Range) -> ReadLetterBodyRequest {
    ReadLetterBodyRequest {
        offset: range.offset,
        length: range.length,
        ..request
    }
}

impl StoreClient {
    /// Octets of one message. The download continues if the message is moved.
    #[postino_boxed::boxed]
    pub async fn read_message(
        &self,
        request: ReadMessageRequest,
    ) -> Result<Items<BodyChunk>, CallError> {
        let (client, offset, length) = (self.clone(), request.offset, request.length);
        let open = move |range: Range| -> Opening {
            let client = client.clone();
            Box::pin(async move { client.open_message(request, range).await })
        };
        self.download(Arc::new(open), offset, length).await
    }

    /// The bytes of one kept message. For stores only.
    #[postino_boxed::boxed]
    pub async fn read_kept(&self, request: ReadKeptRequest) -> Result<Items<BodyChunk>, CallError> {
        let (client, offset, length) = (self.clone(), request.offset, request.length);
        let open = move |range: Range| -> Opening {
            let client = client.clone();
            Box::pin(async move { client.open_kept(request, range).await })
        };
        self.download(Arc::new(open), offset, length).await
    }

    /// A letter's accepted message, in chunks.
    #[postino_boxed::boxed]
    pub async fn read_body(
        &self,
        request: ReadLetterBodyRequest,
    ) -> Result<Items<BodyChunk>, CallError> {
        let (client, offset, length) = (self.clone(), request.offset, request.length);
        let open = move |range: Range| -> Opening {
            let (client, request) = (client.clone(), request.clone());
            Box::pin(async move { client.open_body(request, range).await })
        };
        self.download(Arc::new(open), offset, length).await
    }

    /// A queued message, in chunks. For stores only.
    #[postino_boxed::boxed]
    pub async fn read_queued_body(
        &self,
        request: ReadLetterBodyRequest,
    ) -> Result<Items<BodyChunk>, CallError> {
        let (client, offset, length) = (self.clone(), request.offset, request.length);
        let open = move |range: Range| -> Opening {
            let (client, request) = (client.clone(), request.clone());
            Box::pin(async move { client.open_queued_body(request, range).await })
        };
        self.download(Arc::new(open), offset, length).await
    }

    async fn download(
        &self,
        open: Open,
        offset: u64,
        length: u64,
    ) -> Result<Items<BodyChunk>, CallError> {
        let pool = self.channels().downloads().clone();
        let pieces = download::start(pool, open, offset, length).await?;
        Ok(Items::paced(
            pieces.map_ok(|data| BodyChunk { data }).boxed(),
        ))
    }

    fn opened(&self, response: Response<Streaming<BodyChunk>>, source: Option<Source>) -> Opened {
        let (metadata, chunks, _) = response.into_parts();
        let number = |key: &str| -> Option<u64> { metadata.get(key)?.to_str().ok()?.parse().ok() };
        let chunks = Items::from_source(chunks, self.config().read_timeout.get(), source);
        Opened {
            chunks: chunks.map_ok(|chunk| chunk.data).boxed(),
            length: number(LENGTH),
            email: number(EMAIL),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The admin service forwards requests, and audits them by account.
    #[test]
    fn a_download_cannot_start_from_an_email_id() {
        let request = ReadMessageRequest {
            email: 7,
            ..ReadMessageRequest::default()
        };
        let first = Range {
            offset: 0,
            length: 100,
            email: 0,
            is_first: true,
        };
        let sent = message_range(request, first);
        assert_eq!((sent.email, sent.download_length), (0, Some(0)));
    }
}
