//! Writes large files without touching fresh memory.
//!
//! The kernel clears each page that a new buffer or the page cache takes, and that costs more than encrypting it.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt as _;
use std::sync::{Mutex, PoisonError};

use bytes::Bytes;

/// What direct I/O needs of an address, an offset and a length.
const PAGE: usize = 4096;
/// A smaller file gains nothing.
const LARGE: usize = 256 << 10;

/// The memory of the last file, for the next one. A small file frees it.
#[derive(Default)]
pub(super) struct Spare(Mutex<Vec<u8>>);

impl Spare {
    /// A buffer that ends at a page boundary, and takes `length` more bytes without moving.
    pub(super) fn take(&self, length: usize) -> Vec<u8> {
        let spare = std::mem::take(&mut *self.0.lock().unwrap_or_else(PoisonError::into_inner));
        let mut buffer = match length >= LARGE && spare.capacity() >= length + PAGE {
            true => spare,
            false => Vec::with_capacity((length + PAGE).next_power_of_two()),
        };
        let address = buffer.as_ptr().addr();
        buffer.resize(address.next_multiple_of(PAGE) - address, 0);
        buffer
    }

    /// Keeps the memory of a file, if nothing else refers to it.
    pub(super) fn keep(&self, mut file: Bytes) {
        if file.len() >= LARGE {
            // The conversion moves what is left to the front. An empty `Bytes` would free the memory.
            file.truncate(1);
            *self.0.lock().unwrap_or_else(PoisonError::into_inner) = file.into();
        }
    }
}

/// Fills an empty file. Large content that starts at a page boundary bypasses the page cache.
pub(super) fn fill(file: &File, content: &[u8]) -> io::Result<()> {
    let mut written = 0;
    if content.len() >= LARGE && content.as_ptr().addr().is_multiple_of(PAGE) {
        written = write_pages(file, &content[..content.len() - content.len() % PAGE])?;
    }
    file.write_all_at(&content[written..], written as u64)
}

/// Returns how many bytes are written: none if the file system has no direct I/O.
#[cfg(target_os = "linux")]
fn write_pages(file: &File, pages: &[u8]) -> io::Result<usize> {
    use rustix::fs::{OFlags, fcntl_getfl, fcntl_setfl};

    let flags = fcntl_getfl(file)?;
    if fcntl_setfl(file, flags | OFlags::DIRECT).is_err() {
        return Ok(0);
    }
    let written = file.write_all_at(pages, 0);
    fcntl_setfl(file, flags)?;
    match written {
        Err(error) if error.kind() == io::ErrorKind::InvalidInput => Ok(0),
        written => written.map(|()| pages.len()),
    }
}

#[cfg(not(target_os = "linux"))]
fn write_pages(_file: &File, _pages: &[u8]) -> io::Result<usize> {
    Ok(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_of_any_length_are_written_whole_from_one_buffer() {
        let (directory, spare) = (tempfile::tempdir().unwrap(), Spare::default());
        let mut addresses = Vec::new();
        for length in [2 * LARGE + 1, LARGE, LARGE + PAGE - 1, 5, 0] {
            let content: Vec<u8> = (0..length).map(|at| (at % 251) as u8).collect();
            let mut buffer = spare.take(length);
            let start = buffer.len();
            buffer.extend_from_slice(&content);
            addresses.push(buffer[start..].as_ptr().addr());
            let file = Bytes::from(buffer).slice(start..);
            let path = directory.path().join(length.to_string());
            fill(&File::create(&path).unwrap(), &file).unwrap();
            assert!(std::fs::read(path).unwrap() == content, "{length}");
            spare.keep(file);
        }
        assert!(addresses.iter().all(|it| it.is_multiple_of(PAGE)));
        assert_eq!(addresses[1..3], [addresses[0]; 2]);
        assert_eq!(spare.0.lock().unwrap().capacity(), 0);
    }
}
