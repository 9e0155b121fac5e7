//! A sorted list of files that takes 32 octets of memory for each: the names are in a temporary file.

use std::ffi::OsString;
use std::io::{self, BufWriter, Read, Seek, SeekFrom, Write};
use std::os::unix::ffi::{OsStrExt, OsStringExt};
use std::path::{Path, PathBuf};

use tempfile::SpooledTempFile;

use crate::temporary;

/// The order of a file: by UID, then by time, then by the numbers in its name.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Entry {
    /// `u32::MAX` if it has none.
    uid: u32,
    time_ms: i64,
    serial: u64,
    offset: u64,
    length: u32,
}

pub(super) struct Listing {
    names: BufWriter<temporary::Writer<SpooledTempFile>>,
    end: u64,
    entries: Vec<Entry>,
}

impl Listing {
    pub(super) fn new() -> Self {
        Self {
            names: BufWriter::new(temporary::Writer(SpooledTempFile::new(512 << 10))),
            end: 0,
            entries: Vec::new(),
        }
    }

    pub(super) fn push(&mut self, path: &Path, uid: Option<u32>, time_ms: i64) -> io::Result<()> {
        let name = path.as_os_str().as_bytes();
        self.names.write_all(name)?;
        self.entries.push(Entry {
            uid: uid.unwrap_or(u32::MAX),
            time_ms,
            serial: serial(&path.file_name().unwrap_or_default().to_string_lossy()),
            offset: self.end,
            length: u32::try_from(name.len()).map_err(io::Error::other)?,
        });
        self.end += name.len() as u64;
        Ok(())
    }

    /// The paths in order, with their UIDs.
    pub(super) fn sorted(
        mut self,
    ) -> io::Result<impl Iterator<Item = io::Result<(PathBuf, Option<u32>)>>> {
        let names = self.names.into_inner();
        let mut names = names.map_err(io::IntoInnerError::into_error)?.0;
        self.entries.sort_unstable();
        Ok(self.entries.into_iter().map(move |entry| {
            let mut name = vec![0; entry.length as usize];
            names.seek(SeekFrom::Start(entry.offset))?;
            names.read_exact(&mut name)?;
            let uid = Some(entry.uid).filter(|uid| *uid != u32::MAX);
            Ok((PathBuf::from(OsString::from_vec(name)), uid))
        }))
    }
}

/// Combines the first three numbers of a name, such as seconds, microseconds and a counter. The first is
/// truncated, which only matters between files of the same time.
fn serial(name: &str) -> u64 {
    let numbers = name.split(|c: char| !c.is_ascii_digit());
    let mut numbers = numbers.filter_map(|digits| digits.parse::<u64>().ok());
    let mut next = |bits: u32| numbers.next().unwrap_or(0) & ((1 << bits) - 1);
    (next(20) << 44) | (next(20) << 24) | next(24)
}
