//! The file of a shard in formats 1 and 2: a line that names the format, then parts, each behind its length.
//!
//! | octets | what                                              |
//! |--------|---------------------------------------------------|
//! | 16     | `postino shard 1` and LF                          |
//! | 4      | the length of a part, big-endian                  |
//! | …      | `postino.admin.v1.ShardPart`: head, rows …, end   |

use std::fs::File;
use std::io::{BufReader, Read};
use std::path::{Path, PathBuf};

use postino_proto::admin::v1::ShardPart;
use prost::Message;

use super::BackupError;

/// What a file starts with.
pub const MAGIC: &[u8] = b"postino shard 1\n";

/// The largest part: far above what a node sends, so that a damaged length takes no memory.
const LARGEST: usize = 256 << 20;

const BUFFER: usize = 1 << 20;

/// What a file has become.
pub(super) struct Written {
    pub(super) bytes: u64,
    pub(super) blake3: String,
}

/// Reads a file.
pub struct Reader {
    path: PathBuf,
    file: BufReader<File>,
    hasher: blake3::Hasher,
    bytes: u64,
}

impl Reader {
    /// Opens a shard's file.
    pub fn open(path: &Path) -> Result<Self, BackupError> {
        let file = File::open(path).map_err(BackupError::io(path))?;
        let mut reader = Self {
            path: path.to_owned(),
            file: BufReader::with_capacity(BUFFER, file),
            hasher: blake3::Hasher::new(),
            bytes: 0,
        };
        let mut magic = [0; MAGIC.len()];
        reader.fill(&mut magic)?;
        match magic == MAGIC {
            true => Ok(reader),
            false => Err(reader.damaged("it is not a shard file")),
        }
    }

    /// The next part; `None` at the end of the file.
    #[expect(clippy::should_implement_trait, reason = "reading can fail")]
    pub fn next(&mut self) -> Result<Option<ShardPart>, BackupError> {
        use std::io::BufRead;
        let rest = self.file.fill_buf().map_err(BackupError::io(&self.path))?;
        if rest.is_empty() {
            return Ok(None);
        }
        let mut length = [0; 4];
        self.fill(&mut length)?;
        let length = usize::try_from(u32::from_be_bytes(length)).unwrap_or(usize::MAX);
        if length > LARGEST {
            return Err(self.damaged("a part is too long"));
        }
        let mut part = vec![0; length];
        self.fill(&mut part)?;
        match ShardPart::decode(bytes::Bytes::from(part)) {
            Ok(part) => Ok(Some(part)),
            Err(error) => Err(self.damaged(error)),
        }
    }

    fn fill(&mut self, buffer: &mut [u8]) -> Result<(), BackupError> {
        let read = self.file.read_exact(buffer);
        read.map_err(|error| match error.kind() {
            std::io::ErrorKind::UnexpectedEof => self.damaged("it is truncated"),
            _ => BackupError::io(&self.path)(error),
        })?;
        self.hasher.update(buffer);
        self.bytes += buffer.len() as u64;
        Ok(())
    }

    /// What was read so far.
    pub(super) fn read(&self) -> Written {
        Written {
            bytes: self.bytes,
            blake3: self.hasher.finalize().to_hex().to_string(),
        }
    }

    /// That the file is not what it should be.
    pub(super) fn damaged(&self, what: impl std::fmt::Display) -> BackupError {
        BackupError::damaged(&self.path, what)
    }
}
