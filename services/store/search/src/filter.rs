//! A Bloom filter of the trigrams in a message's long words, at two bits per octet of text.

/// A filter that lets every word pass.
pub(super) const PASS_ALL: [u8; 1] = [u8::MAX];

/// The filter of a non-empty text.
pub(super) fn new(text: &[u8]) -> Vec<u8> {
    let mut filter = vec![0; text.len().div_ceil(4)];
    for (octet, mask) in bits(text, filter.len()) {
        filter[octet] |= mask;
    }
    filter
}

/// False only if the filter's text does not contain the word.
pub(super) fn may_contain(filter: &[u8], word: &[u8]) -> bool {
    filter.is_empty() || bits(word, filter.len()).all(|(octet, mask)| filter[octet] & mask != 0)
}

/// The octet and mask of each trigram in a filter of `length` octets.
fn bits(text: &[u8], length: usize) -> impl Iterator<Item = (usize, u8)> {
    text.windows(3).map(move |gram| {
        let gram = u64::from(u32::from_le_bytes([gram[0], gram[1], gram[2], 0]));
        let hash = gram.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 32;
        let bit = (hash * length as u64) >> 29;
        ((bit / 8) as usize, 1 << (bit % 8))
    })
}
