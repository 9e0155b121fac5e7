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
    /// The text of each Maildir folder's `dovecot-acl`; empty if the folder has none.
    pub fn dovecot_acls(&self) -> impl Iterator<Item = (&MailboxName, io::Result<String>)> {
        let folders = self
            .found
            .sources
            .iter()
            .filter(|it| it.kind == Kind::Maildir);
        folders.map(|source| (&source.mailbox, self.acl_in(&source.path)))
    }

    fn acl_in(&self, folder: &Path) -> io::Result<String> {
        let file = folder.join("dovecot-acl");
        if !file.is_file() || !is_inside(self.root(), &file) {
            return Ok(String::new());
        }
        if file.metadata()?.len() > MAX_SIZE {
            return Err(io::Error::other("the file is larger than 1 MiB"));
        }
        fs::read_to_string(file)
    }
}
