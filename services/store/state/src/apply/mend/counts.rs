//! Counts the references to emails, bodies and packs anew. A count that is too low would erase mail later.

use std::collections::BTreeMap;

use bytes::Bytes;
use postino_proto::store::v1::{Pack, PackedBody};
use postino_store_db::{BodyId, Db, DbError, Family, Key};

use super::bodies::body_key;
use super::sorter::{Group, Sorter};
use super::{Findings, Shard};
use crate::model::message::MessageRow;
use crate::model::recovery::KeptRow;
use crate::model::scheduling::PendingRow;
use crate::model::{Flow, Range, RowType, Rows, decode, email, fixed, last_u64, packs};

/// Sorted as 1 beside the references, which are 0: the row that they refer to exists.
const EXISTS: u64 = 1;

/// The email that a row of the family Mailbox holds a reference to. The key is without its space.
pub(super) fn email_of(key: &[u8], value: &[u8]) -> Result<Option<u64>, DbError> {
    let copy = || Bytes::copy_from_slice(value);
    Ok(match RowType::of(Family::Mailbox, key) {
        Some(RowType::Message) => Some(MessageRow::decode(value)?.email),
        Some(RowType::Kept) => Some(decode::<KeptRow>(copy())?.email),
        Some(RowType::PendingItip) => Some(decode::<PendingRow>(copy())?.email),
        _ => None,
    })
}

pub(super) fn recount(shard: &Shard, scratch: &Db, findings: &mut Findings) -> Result<(), DbError> {
    let counts = [email::EMAIL_REFS, email::BODY_REFS, email::BODY_PIECES];
    shard.clear_tags(Family::Email, &counts)?;
    let orphans = emails(shard, scratch)?;
    if orphans > 0 {
        let what = format!("messages whose mailbox rows are lost: {orphans}");
        findings.lost(shard.number(), "", what);
    }
    bodies(shard, scratch)?;
    packs(shard)
}

/// Writes a count, unless it is the default of one. `key` follows the tag.
fn put_count(shard: &Shard, tag: u8, key: &[u8], count: u64) -> Result<(), DbError> {
    if count < 2 {
        return Ok(());
    }
    let (mut batch, key) = (shard.db.batch(), shard.space.key().u8(tag).bytes(key));
    batch.put(Family::Email, key, fixed(&[&count.to_be_bytes()]));
    shard.db.write(batch)
}

fn delete(shard: &Shard, tag: u8, key: &[u8]) -> Result<(), DbError> {
    let mut batch = shard.db.batch();
    batch.delete(Family::Email, shard.space.key().u8(tag).bytes(key));
    shard.db.write(batch)
}

/// Returns how many emails had no reference. They are deleted.
fn emails(shard: &Shard, scratch: &Db) -> Result<u64, DbError> {
    let mut sorter = Sorter::new(scratch);
    let all = Range::prefix(shard.space.key());
    shard.db.visit(Family::Mailbox, &all, &mut |key, value| {
        if let Some(email) = email_of(shard.tail(key), value)? {
            sorter.add(&Key::new().u64(email), 0)?;
        }
        Ok(Flow::Continue(()))
    })?;
    for (tag, value) in [(email::AHEAD, 0), (email::EMAIL, EXISTS)] {
        let range = shard.tagged(tag);
        shard.db.visit(Family::Email, &range, &mut |key, _| {
            sorter.add(&Key::new().u64(last_u64(key)?), value)?;
            Ok(Flow::Continue(()))
        })?;
    }
    let mut orphans = 0;
    sorter.drain(&mut |Group { key, count, max }| match count - max {
        0 => {
            orphans += 1;
            delete(shard, email::EMAIL, &key)
        }
        references => put_count(shard, email::EMAIL_REFS, &key, references),
    })?;
    Ok(orphans)
}

/// Rows with the same first part share one body, and each of its parts is one piece.
fn bodies(shard: &Shard, scratch: &Db) -> Result<(), DbError> {
    let [mut owners, mut parts, mut pieces] = [(); 3].map(|()| Sorter::new(scratch));
    shard.visit_bodies(&mut |_, _, body| {
        let Some(first) = body.first() else {
            return Ok(());
        };
        let owner = body_key(first.index, first.number).u64(first.offset);
        for (position, part) in (0..).zip(body) {
            let piece = body_key(part.index, part.number).bytes(owner.as_slice());
            parts.add(&piece.u32(position), 0)?;
        }
        owners.add(&owner, 0)
    })?;
    owners.drain(&mut |it| put_count(shard, email::BODY_REFS, &it.key, it.count))?;
    let length = body_key(0, 0).as_slice().len();
    parts.drain(&mut |part| pieces.add(&Key::new().bytes(&part.key[..length]), 0))?;
    let packed = shard.tagged(packs::PACKED);
    shard.db.visit(Family::Email, &packed, &mut |key, _| {
        pieces.add(&Key::new().bytes(&key[packed.start.len()..]), EXISTS)?;
        Ok(Flow::Continue(()))
    })?;
    pieces.drain(&mut |Group { key, count, max }| match count - max {
        0 => delete(shard, packs::PACKED, &key),
        pieces => put_count(shard, email::BODY_PIECES, &key, pieces),
    })
}

/// A body whose pack has no row is lost, since that row holds the object's name and key.
fn packs(shard: &Shard) -> Result<(), DbError> {
    let mut live: BTreeMap<u64, (u64, u64)> = BTreeMap::new();
    let packed = shard.tagged(packs::PACKED);
    shard.each(Family::Email, &packed, &mut |commit, key, value| {
        let place: PackedBody = decode(value)?;
        if packs::find(&commit.rows, shard.space, place.pack)?.is_none() {
            commit.rows.delete_raw(Family::Email, key);
            return Ok(());
        }
        let (bodies, bytes) = live.entry(place.pack).or_default();
        *bodies += 1;
        *bytes += u64::from(place.size);
        let index = BodyId::of_key(&key)?.index;
        commit.extension.packed_upto = commit.extension.packed_upto.max(index);
        Ok(())
    })?;
    let all = shard.tagged(packs::PACK);
    shard.each(Family::Email, &all, &mut |commit, _, value| {
        let mut pack: Pack = decode(value)?;
        commit.extension.last_pack = commit.extension.last_pack.max(pack.id);
        let counted = live.remove(&pack.id).unwrap_or_default();
        if counted != (pack.live_bodies, pack.live_bytes) {
            (pack.live_bodies, pack.live_bytes) = counted;
            commit.put_pack(pack);
        }
        Ok(())
    })
}
