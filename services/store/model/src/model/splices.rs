//! Bodies that consist of a command's own bytes and ranges of another body.

use postino_proto::store::v1::BodySource;

use super::email::BodyPart;

/// The range of a body from `offset`, `length` octets at most.
pub fn slice(body: &[BodyPart], offset: u64, length: u64) -> Vec<BodyPart> {
    let end = offset.saturating_add(length);
    let mut found = Vec::new();
    let mut at = 0_u64;
    for part in body {
        let part_end = at + part.length;
        let (from, to) = (offset.max(at), end.min(part_end));
        if from < to {
            found.push(BodyPart {
                offset: part.offset + (from - at),
                length: to - from,
                ..*part
            });
        }
        at = part_end;
    }
    found
}

/// Whether the splices use all of the source's own bytes, and ascending ranges of a body of `size` bytes.
/// References are counted by a body's first part, so that must be one of its own.
pub fn are_valid(source: &BodySource, size: u64) -> bool {
    let (mut literals, mut end) = (0_u64, 0);
    for splice in &source.splices {
        literals = literals.saturating_add(splice.literal);
        if splice.length > 0 {
            if splice.offset < end {
                return false;
            }
            end = splice.offset.saturating_add(splice.length);
        }
    }
    let starts_with_own = source.splices.first().is_some_and(|it| it.literal > 0);
    starts_with_own && literals == source.length && end <= size && source.upload_id.is_empty()
}
