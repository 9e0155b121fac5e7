//! The input format of all fuzz targets: two control octets, then the data.

/// One input of a fuzz target.
#[derive(Clone, Copy)]
pub struct Input<'a> {
    chunk_sizes: u8,
    limit: u8,
    /// The octets for the parser.
    pub data: &'a [u8],
}

impl<'a> Input<'a> {
    /// Splits off the control octets; `None` if they are missing.
    pub fn new(raw: &'a [u8]) -> Option<Self> {
        let (&[chunk_sizes, limit], data) = raw.split_first_chunk()?;
        Some(Self {
            chunk_sizes,
            limit,
            data,
        })
    }

    /// A number from which the target derives limits that short inputs reach; `None` for the
    /// default limits.
    pub fn small_limit(self) -> Option<usize> {
        (self.limit > 0).then_some(usize::from(self.limit))
    }

    /// Cuts `octets` into chunks of two alternating sizes, from 1 to 16 and from 1 to 226.
    pub fn cut(self, mut octets: &[u8]) -> Vec<&[u8]> {
        let (low, high) = (self.chunk_sizes % 16, self.chunk_sizes / 16);
        let sizes = [1 + low, 1 + high * high].into_iter().cycle();
        let chunks = sizes.map_while(|size| {
            let (chunk, rest) = octets.split_at(octets.len().min(size.into()));
            octets = rest;
            (!chunk.is_empty()).then_some(chunk)
        });
        chunks.collect()
    }

    /// Returns the result of `run` on the data. Panics if cutting the data into chunks changes it.
    pub fn same_in_chunks<T: PartialEq + std::fmt::Debug>(self, run: impl Fn(&[&[u8]]) -> T) -> T {
        let whole = run(&[self.data]);
        let chunked = run(&self.cut(self.data));
        assert_eq!(whole, chunked, "the result depends on the chunks");
        whole
    }
}

/// Whether the text has a CR that no LF follows.
pub fn has_bare_cr(text: &[u8]) -> bool {
    (0..text.len()).any(|at| text[at] == b'\r' && text.get(at + 1) != Some(&b'\n'))
}

/// Whether the text has an LF that no CR precedes.
pub fn has_bare_lf(text: &[u8]) -> bool {
    (0..text.len()).any(|at| text[at] == b'\n' && !text[..at].ends_with(b"\r"))
}

/// Whether the text consists of whole lines that end with CRLF, and has no other CR or LF.
pub fn is_crlf_lines(text: &[u8]) -> bool {
    (text.is_empty() || text.ends_with(b"\r\n")) && !has_bare_cr(text) && !has_bare_lf(text)
}

/// The lines of the text with their line ends.
pub fn lines(text: &[u8]) -> impl Iterator<Item = &[u8]> {
    text.split_inclusive(|&octet| octet == b'\n')
}
