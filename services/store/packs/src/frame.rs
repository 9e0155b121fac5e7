//! The format of a pack: frames without anything between them, one per body.
//!
//! | bytes | content                                                        |
//! |-------|----------------------------------------------------------------|
//! | 8, 4  | the body's log index and number, big-endian                    |
//! | 4     | the size of the frame                                          |
//! | 1, …  | sealed: the codec (0: none, 1: zstd), and the body             |
//! | 16    | the tag                                                        |
//!
//! The cipher's context is `pack 1`, its nonce is the frame's offset, and the header is associated data. So
//! the tag proves that a frame is intact and holds the wanted body.

use std::cell::RefCell;

use bytes::Bytes;
use postino_proto::store::v1::{Pack, PackedBody};
use postino_seal::{Cipher, DataKey, TAG};
use postino_store_db::BodyId;
pub(crate) use postino_store_state::model::packs::{directory, fingerprint, object_name as name};

const CONTEXT: &[u8] = b"pack 1";
const HEADER: usize = 16;
const PLAIN: u8 = 0;
const ZSTD: u8 = 1;
/// Higher levels gain little on attachments, and decompress more slowly.
const LEVEL: i32 = 1;

/// A frame is not what was written.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Damaged;

/// The id of the pack that an object is named after.
pub(crate) fn id_in(name: &str) -> Option<u64> {
    let (id, fingerprint) = name.rsplit('/').next()?.split_once('-')?;
    let is_ours = id.len() >= 10 && fingerprint.len() == 16;
    u64::from_str_radix(fingerprint, 16).ok()?;
    id.parse().ok().filter(|_| is_ours)
}

/// A pack that is being written.
pub(crate) struct Builder {
    key: DataKey,
    cipher: Cipher,
    content: Vec<u8>,
}

impl Builder {
    /// The key must be used for no other pack.
    pub(crate) fn new(key: DataKey) -> Self {
        Self {
            cipher: key.cipher(CONTEXT),
            key,
            content: Vec::new(),
        }
    }

    /// Adds a body, and returns its place without the pack's id. `None` if it has 4 GiB.
    pub(crate) fn add(&mut self, id: BodyId, body: &[u8]) -> Option<PackedBody> {
        let compressed = zstd::bulk::compress(body, LEVEL).ok();
        let (codec, data) = match &compressed {
            Some(compressed) if compressed.len() < body.len() => (ZSTD, &compressed[..]),
            _ => (PLAIN, body),
        };
        let place = PackedBody {
            pack: 0,
            offset: self.content.len() as u64,
            size: u32::try_from(HEADER + 1 + data.len() + TAG).ok()?,
            length: u32::try_from(body.len()).ok()?,
        };
        let header = header(id, place.size);
        self.content.extend_from_slice(&header);
        let start = self.content.len();
        self.content.push(codec);
        self.content.extend_from_slice(data);
        self.cipher
            .seal(place.offset, &header, &mut self.content, start);
        Some(place)
    }

    /// The object, and a row with its key, size and checksum.
    pub(crate) fn finish(self) -> (Bytes, Pack) {
        let pack = Pack {
            key: Bytes::copy_from_slice(self.key.expose()),
            size: self.content.len() as u64,
            checksum: Bytes::copy_from_slice(blake3::hash(&self.content).as_bytes()),
            ..Pack::default()
        };
        (self.content.into(), pack)
    }
}

fn header(id: BodyId, size: u32) -> [u8; HEADER] {
    let mut header = [0; HEADER];
    header[..8].copy_from_slice(&id.index.to_be_bytes());
    header[8..12].copy_from_slice(&id.number.to_be_bytes());
    header[12..].copy_from_slice(&size.to_be_bytes());
    header
}

/// The cipher of a pack's frames.
pub(crate) fn cipher(pack: &Pack) -> Result<Cipher, Damaged> {
    let key = DataKey::from_bytes(&pack.key).map_err(|_| Damaged)?;
    Ok(key.cipher(CONTEXT))
}

/// The body in a frame.
pub(crate) fn open(
    cipher: &Cipher,
    id: BodyId,
    place: PackedBody,
    mut frame: Vec<u8>,
) -> Result<Bytes, Damaged> {
    let (found, sealed) = frame.split_at_mut_checked(HEADER).ok_or(Damaged)?;
    let expected = header(id, place.size);
    if *found != expected {
        return Err(Damaged);
    }
    let text = cipher.open(place.offset, &expected, sealed);
    let length = place.length as usize;
    let body = match text.map_err(|_| Damaged)?.split_first() {
        Some((&ZSTD, data)) => decompress(data, length)?,
        Some((&PLAIN, data)) => data.to_vec(),
        _ => return Err(Damaged),
    };
    match body.len() == length {
        true => Ok(body.into()),
        false => Err(Damaged),
    }
}

fn decompress(data: &[u8], length: usize) -> Result<Vec<u8>, Damaged> {
    thread_local! {
        /// Creating one takes longer than a small body does.
        static CONTEXT: RefCell<zstd::bulk::Decompressor<'static>> = RefCell::default();
    }
    let body = CONTEXT.with_borrow_mut(|context| context.decompress(data, length));
    body.map_err(|_| Damaged)
}

/// The bodies in a pack, in order, by the headers of its frames.
pub(crate) fn ids(mut content: &[u8]) -> Result<Vec<BodyId>, Damaged> {
    let mut ids = Vec::new();
    while !content.is_empty() {
        let header: &[u8; HEADER] = content.first_chunk().ok_or(Damaged)?;
        ids.push(BodyId::of_key(&header[..12]).map_err(|_| Damaged)?);
        let size = u32::from_be_bytes([header[12], header[13], header[14], header[15]]) as usize;
        content = content.get(size.max(HEADER)..).ok_or(Damaged)?;
    }
    Ok(ids)
}

#[cfg(test)]
mod tests {
    use super::*;

    const IDS: [BodyId; 3] = [BodyId::new(258, 7), BodyId::new(3, 0), BodyId::new(9, 1)];

    fn built(bodies: &[Vec<u8>]) -> (Bytes, Pack, Vec<PackedBody>) {
        let mut builder = Builder::new(DataKey::from_bytes(&[7; 32]).unwrap());
        let add = |(id, body): (BodyId, &Vec<u8>)| builder.add(id, body).unwrap();
        let places = IDS.into_iter().zip(bodies).map(add).collect();
        let (content, pack) = builder.finish();
        (content, pack, places)
    }

    fn frame(content: &[u8], place: PackedBody) -> Vec<u8> {
        content[place.offset as usize..][..place.size as usize].to_vec()
    }

    /// The frames were sealed with Python's cryptography package; the second is compressed.
    #[test]
    fn frames_and_names_are_golden() {
        let bytes =
            |hex: &str| -> Vec<u8> { data_encoding::HEXLOWER.decode(hex.as_bytes()).unwrap() };
        let (content, mut pack, _) = built(&[b"mail".to_vec()]);
        assert_eq!(
            content,
            bytes(
                "0000000000000102000000070000002568ce0412c0bab07a958726c84e0e3692\
                 61445a0374"
            )
        );
        let compressed = bytes(
            "0000000000000003000000000000003215b87dabd8d23bfeadb489a489c9c842\
                 2ba9e03b537a4439fa45c0433b0cdab8452e",
        );
        let place = PackedBody {
            pack: 0,
            offset: 37,
            size: compressed.len() as u32,
            length: 100,
        };
        let body = open(&cipher(&pack).unwrap(), IDS[1], place, compressed);
        assert_eq!(body.unwrap(), &[b'x'; 100][..]);
        (pack.cluster, pack.shard, pack.id) = ("ab".into(), 3, 12);
        pack.checksum = Bytes::from_static(&[1; 32]);
        assert_eq!(name(&pack), "ab/0003/0000000012-0101010101010101");
        assert_eq!(id_in(&name(&pack)), Some(12));
        for other in ["ab/0003/notes.txt", "ab/0003/2026-01-01", "12-ab"] {
            assert_eq!(id_in(other), None);
        }
    }

    #[test]
    fn every_body_comes_back_and_text_is_compressed() {
        let mut random = fastrand::Rng::with_seed(1);
        let noise = std::iter::repeat_with(|| random.u8(..)).take(5000);
        let bodies = [b"text ".repeat(1000), noise.collect(), Vec::new()];
        let (content, pack, places) = built(&bodies);
        assert!(places[0].size < 100 && places[1].size == 5033);
        assert_eq!(ids(&content).unwrap(), IDS);
        let cipher = cipher(&pack).unwrap();
        for ((id, place), body) in IDS.into_iter().zip(places).zip(bodies) {
            let opened = open(&cipher, id, place, frame(&content, place));
            assert_eq!(opened.unwrap(), body);
        }
    }

    #[test]
    fn a_changed_short_or_misplaced_frame_is_never_a_body() {
        let (content, pack, places) = built(&[b"first".to_vec(), b"other".to_vec()]);
        let cipher = cipher(&pack).unwrap();
        let read = |frame| open(&cipher, IDS[0], places[0], frame);
        let whole = frame(&content, places[0]);
        for at in 0..whole.len() {
            let mut changed = whole.clone();
            changed[at] ^= 1;
            assert_eq!(read(changed), Err(Damaged));
            assert_eq!(read(whole[..at].to_vec()), Err(Damaged));
        }
        assert_eq!(read(frame(&content, places[1])), Err(Damaged));
        assert_eq!(ids(&content[..content.len() - 1]), Err(Damaged));
    }
}
