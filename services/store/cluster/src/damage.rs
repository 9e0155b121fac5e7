//! What a node does when its disk does not give back what was written: RocksDB finds a checksum that
//! does not fit. Nothing of it is served, and nothing on this disk can be trusted to heal it: what
//! was written to another node can. So the process ends, and the next start puts the database aside
//! and comes back as a new node that takes this one's place, if it has been told whom to ask
//! (`store.join`), and the others do without it.
//!
//! What was put aside is kept until the cluster has another node in the place of the one that it was, so
//! that it can be looked at, and needed, if others fail meanwhile. A disk that has no room for a second
//! database beside it is for the operator: the new node could not get its replicas.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use postino_store_db::identity;
use tokio::sync::watch;

use crate::Cluster;

/// Says in the database's directory that it is damaged, and how.
const MARK: &str = "damaged";
/// What the names of directories begin with that hold a damaged database.
const ASIDE: &str = "damaged-";
/// How often it is looked whether they can go.
const LOOK: Duration = Duration::from_secs(5);

/// Waits for damage of the database in a directory, and writes it down. Returns whether there is
/// any: when the database is closed there will be none.
pub async fn found(mut damage: watch::Receiver<Option<String>>, database: &Path) -> bool {
    let found = damage.wait_for(Option::is_some).await;
    let Ok(Some(what)) = found.map(|found| found.clone()) else {
        return false;
    };
    tracing::error!(what, "the disk is damaged");
    if let Err(error) = mark(database, &what) {
        tracing::error!(%error, "the disk damage could not be recorded");
    }
    true
}

fn mark(database: &Path, what: &str) -> io::Result<()> {
    fs::write(database.join(MARK), format!("{what}\n"))?;
    File::open(database.join(MARK))?.sync_all()?;
    File::open(database)?.sync_all()
}

/// What was found to be damaged when the node last ran.
pub fn known(database: &Path) -> io::Result<Option<String>> {
    match fs::read_to_string(database.join(MARK)) {
        Ok(text) => Ok(Some(text.trim_end().to_owned())),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(error),
    }
}

/// Octets that the disk lacks to hold as much again as a damaged database.
pub fn lacking_room(database: &Path) -> io::Result<u64> {
    let disk = rustix::fs::statvfs(database).map_err(io::Error::from)?;
    lacking(database, disk.f_bavail.saturating_mul(disk.f_frsize))
}

fn lacking(database: &Path, free: u64) -> io::Result<u64> {
    let mut size = 0_u64;
    for entry in fs::read_dir(database)? {
        size = size.saturating_add(entry?.metadata()?.len());
    }
    Ok(size.saturating_sub(free))
}

/// Puts the database and the node's identity aside. The directory is as if the node had never been.
pub fn set_aside(directory: &Path, database: &Path) -> io::Result<()> {
    let now = SystemTime::now().duration_since(UNIX_EPOCH);
    let seconds = now.unwrap_or_default().as_secs();
    let aside = directory.join(format!("{ASIDE}{seconds}"));
    fs::create_dir(&aside)?;
    // The database, and with it the mark, goes last: until then the next start does this again.
    identity::set_aside(directory, &aside)?;
    fs::rename(database, aside.join("db"))?;
    File::open(directory)?.sync_all()?;
    tracing::warn!(aside = %aside.display(), "the damaged database was set aside");
    Ok(())
}

/// Directories with what was put aside.
pub fn all_aside(directory: &Path) -> io::Result<Vec<PathBuf>> {
    let mut all = Vec::new();
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        if entry.file_name().to_string_lossy().starts_with(ASIDE) {
            all.push(entry.path());
        }
    }
    Ok(all)
}

fn delete_aside(directory: &Path) -> io::Result<()> {
    for aside in all_aside(directory)? {
        fs::remove_dir_all(&aside)?;
        let aside = aside.display();
        tracing::info!(%aside, "deleting a damaged database that the cluster no longer needs");
    }
    Ok(())
}

/// Deletes what was put aside once the cluster has removed the nodes that it was, which it does when
/// others hold all that they held.
#[postino_boxed::boxed]
pub async fn clear(cluster: Cluster, directory: PathBuf, endpoint: String, others: Vec<String>) {
    while all_aside(&directory).is_ok_and(|all| !all.is_empty()) {
        if !crate::has_taken_over(&cluster, &endpoint, &others).await {
            tokio::time::sleep(LOOK).await;
            continue;
        }
        let deleted = postino_task::blocking(move || delete_aside(&directory)).await;
        if let Ok(Err(error)) = deleted {
            tracing::error!(%error, "a damaged database stays on the disk");
        }
        return;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use postino_store_db::identity::Identity;
    use postino_store_db::{Db, DbSettings};

    #[test]
    fn what_is_put_aside_is_kept_and_its_place_is_empty() {
        let directory = tempfile::tempdir().unwrap();
        let (directory, path) = (directory.path(), directory.path().join("db"));
        let open = || Db::open(&path, &DbSettings::default()).unwrap();
        let identity = Identity::first(4).unwrap();
        identity.store(&open(), directory).unwrap();
        assert_eq!(known(&path).unwrap(), None);
        mark(&path, "a block does not fit").unwrap();
        assert_eq!(
            known(&path).unwrap().as_deref(),
            Some("a block does not fit")
        );

        set_aside(directory, &path).unwrap();
        assert_eq!(known(&path).unwrap(), None);
        assert_eq!(Identity::load(&open(), directory).unwrap(), None);
        let aside = all_aside(directory).unwrap().pop().unwrap();
        let kept = Db::open(&aside.join("db"), &DbSettings::default()).unwrap();
        assert_eq!(Identity::load(&kept, &aside).unwrap(), Some(identity));
    }

    #[test]
    fn a_disk_without_room_for_another_database_says_how_much_it_lacks() {
        let directory = tempfile::tempdir().unwrap();
        for (name, octets) in [("1.sst", 300), ("2.sst", 200)] {
            fs::write(directory.path().join(name), vec![b'x'; octets]).unwrap();
        }
        let lacking = |free| lacking(directory.path(), free).unwrap();
        assert_eq!(lacking(500), 0);
        assert_eq!(lacking(120), 380);
        assert_eq!(lacking_room(directory.path()).unwrap(), 0);
    }

    #[test]
    fn all_that_was_put_aside_goes_and_nothing_else() {
        let directory = tempfile::tempdir().unwrap();
        for name in ["damaged-1/db", "damaged-2/db", "db"] {
            fs::create_dir_all(directory.path().join(name)).unwrap();
        }
        delete_aside(directory.path()).unwrap();
        assert!(all_aside(directory.path()).unwrap().is_empty());
        assert!(directory.path().join("db").exists());
    }
}
