//! Pages of the due index, for the holder of a shard's lease.

use bytes::Bytes;
use postino_proto::store::v1::{DueLetter, ListDueRequest, ListDueResponse};
use postino_store_cluster::shards::broken;
use postino_store_db::{Family, Space};
use postino_store_state::model::{Flow, Rows, spool};
use prost::Message;
use tonic::Status;

use super::letter;

/// The most messages in a page.
const PAGE: u32 = 10_000;
/// The same with hints, for which each message is read.
const DESCRIBED_PAGE: u32 = 1_000;
/// A page with hints also ends after reading this many bytes: a message may have thousands of recipients.
const DESCRIBED_BYTES: usize = 2 << 20;

pub(crate) fn page(
    rows: &impl Rows,
    space: Space,
    request: &ListDueRequest,
) -> Result<ListDueResponse, Status> {
    let most = match request.describe {
        true => DESCRIBED_PAGE,
        false => PAGE,
    };
    let limit = match request.limit {
        0 => most,
        limit => limit.min(most),
    };
    let limit = usize::try_from(limit).unwrap_or(usize::MAX);
    let mut range = spool::dues(space).from(spool::due_at(space, request.from_ms));
    if !request.cursor.is_empty() {
        let (due_ms, id) = spool::parse_due(&request.cursor)
            .map_err(|_| Status::invalid_argument("the cursor is not valid"))?;
        range = range.after(spool::due(space, due_ms, &id));
    }
    let range = range.below(spool::due_at(space, request.until_ms.saturating_add(1)));
    let (mut letters, mut cursor, mut bytes_read) = (Vec::new(), Bytes::new(), 0);
    let found = rows.visit(Family::Spool, &range, &mut |key, _| {
        let (due_ms, id) = spool::parse_due(key)?;
        let mut due = DueLetter {
            queue_id: id.to_string(),
            due_ms,
            ..DueLetter::default()
        };
        // A damaged message is listed without hints. The queue then reads it, and that call reports the damage.
        if request.describe
            && let Ok(Some(letter)) = letter::read(rows, space, &id)
            && let Some(envelope) = &letter.envelope
        {
            let flow = envelope.flow();
            (due.customer, due.sender, due.bulk) = (flow.customer, flow.sender, flow.bulk);
            due.route_key = letter.route_key();
            bytes_read += letter.encoded_len();
        }
        letters.push(due);
        if letters.len() < limit && bytes_read < DESCRIBED_BYTES {
            return Ok(Flow::Continue(()));
        }
        cursor = Bytes::copy_from_slice(key);
        Ok(Flow::Break(()))
    });
    found.map_err(broken)?;
    Ok(ListDueResponse {
        letters,
        next_cursor: cursor,
    })
}

#[cfg(test)]
mod tests {
    use postino_proto::mail::v1::Envelope;
    use postino_store_db::{Db, DbSettings};
    use postino_store_state::model::encode;
    use postino_store_state::model::spool::LetterRow;
    use postino_types::{QueueId, ShardId};

    use super::*;

    #[test]
    fn hints_are_bounded_in_bytes_and_a_damaged_message_has_none() {
        let directory = tempfile::tempdir().unwrap();
        let db = Db::open(directory.path(), &DbSettings::default()).unwrap();
        let shard = ShardId::new(1);
        let space = db.space(shard).unwrap();
        let envelope = Envelope {
            envelope_id: "x".repeat(DESCRIBED_BYTES / 2),
            bulk: true,
            customer: "acme".into(),
            ..Envelope::default()
        };
        let mut batch = db.batch();
        for number in 0..4 {
            let id = QueueId::mint(shard, 1_000 + number, 0).unwrap();
            let row = encode(&LetterRow {
                envelope: match number {
                    1 => Bytes::from_static(b"\xff"),
                    _ => envelope.encode_to_vec().into(),
                },
                ..LetterRow::default()
            });
            batch.put(Family::Spool, spool::letter(space, &id), row);
            batch.put(Family::Spool, spool::due(space, number, &id), b"");
        }
        db.write(batch).unwrap();
        let hints = |page: &ListDueResponse| -> Vec<(u64, bool)> {
            page.letters.iter().map(|it| (it.sender, it.bulk)).collect()
        };
        let mut request = ListDueRequest {
            until_ms: 10,
            ..ListDueRequest::default()
        };
        assert_eq!(hints(&page(&db, space, &request).unwrap()), [(0, false); 4]);
        request.describe = true;
        let known = (envelope.flow().sender, true);
        let first = page(&db, space, &request).unwrap();
        assert_eq!(hints(&first), [known, (0, false), known]);
        assert_eq!(first.letters[0].customer, envelope.flow().customer);
        request.cursor = first.next_cursor;
        let last = page(&db, space, &request).unwrap();
        assert_eq!(hints(&last), [known]);
        assert!(last.next_cursor.is_empty());
    }
}
