//! Reads a store's files as someone with access to its volume would.

use std::collections::BTreeMap;
use std::fs;
use std::io::Read;
use std::path::{Path, PathBuf};

use anyhow::Result;
use memchr::memmem;

const ZSTD: &[u8] = b"\x28\xb5\x2f\xfd";
const GZIP: &[u8] = b"\x1f\x8b";

/// All files below a directory, with their content. It fails if one is deleted meanwhile.
pub(crate) fn files(directory: &Path) -> Result<BTreeMap<PathBuf, Vec<u8>>> {
    let mut all = BTreeMap::new();
    for entry in fs::read_dir(directory)? {
        let path = entry?.path();
        match path.is_dir() {
            true => all.extend(files(&path)?),
            false => drop(all.insert(path.clone(), fs::read(path)?)),
        }
    }
    Ok(all)
}

/// A file, and all in it that can be decompressed. That includes RocksDB's zstd blocks with old versions of rows.
/// LZ4 leaves a first occurrence as it is.
pub(crate) fn readable(file: Vec<u8>) -> Result<Vec<Vec<u8>>> {
    let mut all = Vec::new();
    for start in memmem::find_iter(&file, ZSTD) {
        let frame = zstd::Decoder::with_buffer(&file[start..])?.single_frame();
        all.push(decompressed(frame));
    }
    if file.starts_with(GZIP) {
        all.push(decompressed(flate2::read::GzDecoder::new(&file[..])));
    }
    all.push(file);
    Ok(all)
}

/// As much as can be decompressed: in ciphertext, a magic number occurs by chance.
fn decompressed(mut reader: impl Read) -> Vec<u8> {
    let mut bytes = Vec::new();
    let _ = reader.read_to_end(&mut bytes);
    bytes
}
