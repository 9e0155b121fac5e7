//! Whether the writes of flushes and compactions can bypass the page cache. All reads still use it.
//!
//! The kernel clears each page that the page cache takes. For large mail, that is most of the cost of a flush.

use std::io;
use std::path::Path;

/// Whether the file system of `directory` takes direct writes. Creates the directory if it is missing.
pub(super) fn is_supported(directory: &Path) -> bool {
    write_page(directory)
        .inspect_err(|error| tracing::debug!(%error, "table files are written without direct I/O"))
        .is_ok()
}

/// Some file systems open a file for direct I/O and refuse only the write. RocksDB would then stop at its
/// first flush. The file has no name, so a crash leaves nothing behind.
#[cfg(target_os = "linux")]
fn write_page(directory: &Path) -> io::Result<()> {
    use std::io::Write as _;

    use rustix::fs::{Mode, OFlags};

    const PAGE: usize = 4096;

    std::fs::create_dir_all(directory)?;
    let flags = OFlags::TMPFILE | OFlags::WRONLY | OFlags::DIRECT | OFlags::CLOEXEC;
    let mut file = std::fs::File::from(rustix::fs::open(directory, flags, Mode::WUSR)?);
    let buffer = [0_u8; 2 * PAGE];
    let address = buffer.as_ptr().addr();
    let start = address.next_multiple_of(PAGE) - address;
    file.write_all(&buffer[start..start + PAGE])
}

#[cfg(not(target_os = "linux"))]
fn write_page(_directory: &Path) -> io::Result<()> {
    Err(io::ErrorKind::Unsupported.into())
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;
    use crate::tests::noise;
    use crate::{Db, DbSettings, Family, Read};

    #[test]
    fn tables_are_written_directly_where_the_file_system_allows_it() {
        let top = tempfile::tempdir().unwrap();
        let directory = top.path().join("db");
        let is_direct = is_supported(&directory);
        assert_eq!(fs::read_dir(&directory).into_iter().flatten().count(), 0);

        let open = || Db::open(&directory, &DbSettings::default()).unwrap();
        // Longer than RocksDB's write buffer, and no multiple of a page.
        let body = noise((1 << 20) + 4097);
        let db = open();
        let mut batch = db.batch();
        batch.put(Family::Log, b"key", &body);
        db.write(batch).unwrap();
        db.flush().unwrap();
        drop(db);
        assert!(open().get(Family::Log, b"key").unwrap().unwrap() == body);

        let option = format!("use_direct_io_for_flush_and_compaction={is_direct}");
        let mut files = fs::read_dir(&directory).unwrap().map(Result::unwrap);
        let options = files.find(|it| it.file_name().to_string_lossy().starts_with("OPTIONS-"));
        let options = fs::read_to_string(options.unwrap().path()).unwrap();
        assert!(options.contains(&option));
    }

    #[test]
    fn a_failed_probe_turns_direct_writes_off() {
        let file = tempfile::NamedTempFile::new().unwrap();
        assert!(!is_supported(file.path()));
    }
}
