//! The rows that refer to bodies. The match is exhaustive, so that a backup checks each new kind.

use bytes::Bytes;
use postino_store_db::DbError;

use super::RowType;
use crate::model::archive::UndoRow;
use crate::model::decode;
use crate::model::email::EmailRow;
use crate::model::spool::{BodyPart, LetterRow};

impl RowType {
    /// The body parts that a row with this value refers to.
    pub fn body_parts(self, value: &Bytes) -> Result<Vec<BodyPart>, DbError> {
        Ok(match self {
            Self::Letter => decode::<LetterRow>(value.clone())?.body,
            Self::Chunk => vec![decode(value.clone())?],
            Self::Email => decode::<EmailRow>(value.clone())?.body,
            Self::Undo => {
                let letter = decode::<UndoRow>(value.clone())?.letter;
                letter.map(|letter| letter.body).unwrap_or_default()
            }
            // Only the log needs a doomed body, so a backup may drop it.
            Self::DoomedBody | Self::Awaited | Self::Wait => Vec::new(),
            Self::Credential
            | Self::Name
            | Self::Subscription
            | Self::Mailbox
            | Self::Filed
            | Self::Appended
            | Self::AppendedAt
            | Self::Message
            | Self::Deleted
            | Self::Run
            | Self::Changed
            | Self::Expunged
            | Self::Account
            | Self::EmailRefs
            | Self::BodyRefs
            | Self::BodyPieces
            | Self::Ahead
            | Self::Recipient
            | Self::Due
            | Self::Mark
            | Self::Progress
            | Self::Lease
            | Self::Upload
            | Self::Suspensions
            | Self::Shard
            | Self::Doomed
            | Self::Alarm
            | Self::Document
            | Self::DocumentState
            | Self::Entry
            | Self::Link
            | Self::Removals
            | Self::Metadata
            | Self::Sieve
            | Self::Blob
            | Self::BlobChunk
            | Self::PackedBody
            | Self::Pack
            | Self::PackPin
            | Self::AdoptedPacks
            | Self::ShardHistory
            | Self::Kept
            | Self::KeptState
            | Self::KeptByAge
            | Self::KeptBySize
            | Self::ExpiryClock
            | Self::Quarantined
            | Self::QuarantineExpiry
            | Self::PendingEvents
            | Self::Application
            | Self::SentMail
            | Self::Imported
            | Self::Senders
            | Self::Acl
            | Self::CollectionCounters
            | Self::Collection
            | Self::CollectionProperties
            | Self::Object
            | Self::ObjectData
            | Self::ObjectIndex
            | Self::ObjectDeletion
            | Self::PendingItip
            | Self::ItipState
            | Self::ItipByAge
            | Self::LeftAccount
            | Self::Spooled
            | Self::MovedMessage
            | Self::Story => Vec::new(),
        })
    }
}
