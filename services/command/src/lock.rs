//! The lock file of a data directory.

use std::path::Path;

/// The lock of the process that uses the directory; the system lets go of it when that ends. The
/// process's number is in it.
pub const LOCK: &str = "lock";

/// Whether another process has the directory, ready or not. Does not try the lock: a process that starts
/// at that moment would find it taken.
pub fn is_in_use(path: &Path) -> bool {
    let number = std::fs::read_to_string(path.join(LOCK)).unwrap_or_default();
    let is_number = number.parse::<u32>().is_ok();
    is_number
        && number != std::process::id().to_string()
        && Path::new("/proc").join(number).exists()
}
