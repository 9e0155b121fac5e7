//! Dovecot's `dovecot-acl` files in Maildirs.

use std::fs;
use std::io;
use std::path::Path;

use postino_types::MailboxName;

use super::Plan;
use super::walk::{Kind, is_inside};

/// The largest file that is read, in bytes.
const MAX_SIZE: u64 = 1 << 20;

impl Plan {
    /// The text of each Maildir folder's `dovecot-acl`; `None` if the folder has none.
    pub fn dovecot_acls(&self) -> impl Iterator<Item = (&MailboxName, Option<io::Result<String>>)> {
        let folders = self
            .found
            .sources
            .iter()
            .filter(|it| it.kind == Kind::Maildir);
        folders.map(|source| {
            let file = source.path.join("dovecot-acl");
            let exists = file.symlink_metadata().is_ok();
            (&source.mailbox, exists.then(|| self.read_acl(&file)))
        })
    }

    fn read_acl(&self, file: &Path) -> io::Result<String> {
        if !file.is_file() || !is_inside(self.root(), file) {
            return Err(io::Error::other("not a regular file inside the source"));
        }
        if file.metadata()?.len() > MAX_SIZE {
            return Err(io::Error::other("the file is larger than 1 MiB"));
        }
        fs::read_to_string(file)
    }
}
