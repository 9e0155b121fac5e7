//! Twenty accounts move from Dovecot's files, and their clients notice nothing.

use std::collections::BTreeSet;
use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use futures::{StreamExt, TryStreamExt, stream};
use postino_tests::imap::Imap;
use postino_tests::letter::{fresh_id, letter};
use postino_tests::program::run;
use postino_tests::{ALICE, Postino};

use crate::migration::dovecot::{self, Dovecot};
use crate::migration::uids::{flagged_uids, uid_state, uidls};

const ACCOUNTS: usize = 20;
const SCHEMES: [&str; 7] = [
    "SHA512-CRYPT",
    "SHA256-CRYPT",
    "BLF-CRYPT",
    "MD5-CRYPT",
    "SSHA",
    "SSHA512",
    "PBKDF2",
];
const FOLDERS: [&str; 3] = ["INBOX", "Sent", "\"VAT 20%\""];
/// Messages that remain in each folder.
const MESSAGES: usize = 3;

pub(super) struct User {
    pub(super) address: String,
    pub(super) password: String,
    /// mbsync's directory.
    pub(super) home: PathBuf,
}

/// Everything that a user's clients see of a server.
#[derive(Debug, PartialEq)]
struct View {
    folders: Vec<([u64; 3], Vec<String>)>,
    uidls: Vec<String>,
    local_files: BTreeSet<PathBuf>,
}

impl User {
    /// Fills the folders, with gaps in the UIDs and before UIDNEXT.
    async fn fill(&self, server: SocketAddr) -> Result<()> {
        let mut client = Imap::login(server, &self.address, &self.password).await?;
        for folder in FOLDERS {
            if folder != "INBOX" {
                client.ok(&format!("CREATE {folder}")).await?;
            }
            for number in 0..MESSAGES + 3 {
                let message = letter(&fresh_id(), ALICE, &self.address, 500 + 300 * number);
                client.append(folder, &message).await?;
            }
            client.ok(&format!("SELECT {folder}")).await?;
            client.ok("STORE 2 +FLAGS (\\Seen \\Answered Work)").await?;
            client.ok("STORE 1,4,6 +FLAGS (\\Deleted)").await?;
            client.ok("CLOSE").await?;
        }
        Ok(())
    }

    /// Runs mbsync, and returns its IMAP conversation.
    pub(super) async fn mbsync(&self, server: SocketAddr) -> Result<String> {
        let Self {
            address,
            password,
            home,
        } = self;
        let (dir, host, port) = (home.display(), server.ip(), server.port());
        let configuration = format!(
            "FSync no\n\nIMAPAccount a\nHost {host}\nPort {port}\nUser {address}\nPass {password}\n\
             SSLType None\nAuthMechs PLAIN\n\nIMAPStore far\nAccount a\n\nMaildirStore near\n\
             Path {dir}/mail/\nInbox {dir}/mail/INBOX\nSubFolders Verbatim\n\nChannel c\nFar :far:\n\
             Near :near:\nPatterns *\nCreate Both\nExpunge Both\nSyncState *\n"
        );
        fs::create_dir_all(home.join("mail"))?;
        let rc = home.join("rc");
        fs::write(&rc, configuration)?;
        let arguments = ["-Dn", "-c", &rc.to_string_lossy(), "-a"];
        run("mbsync", &arguments).await?.success()
    }

    async fn view(&self, imap: SocketAddr, pop3: SocketAddr) -> Result<View> {
        let mut client = Imap::login(imap, &self.address, &self.password).await?;
        let mut folders = Vec::new();
        for folder in FOLDERS {
            let state = uid_state(&mut client, folder).await?;
            folders.push((state, flagged_uids(&mut client, folder).await?));
        }
        Ok(View {
            folders,
            uidls: uidls(pop3, &self.address, &self.password).await?,
            local_files: local_files(&self.home.join("mail"))?,
        })
    }

    async fn migrate(&self, dovecot: &Dovecot, postino: &Postino) -> Result<()> {
        self.fill(dovecot.imap).await?;
        let downloads = self.mbsync(dovecot.imap).await?;
        ensure!(downloads.contains("BODY.PEEK"), "{downloads}");
        let before = self.view(dovecot.imap, dovecot.pop3).await?;
        assert_eq!(before.local_files.len(), FOLDERS.len() * MESSAGES);
        assert_eq!(before.uidls.len(), MESSAGES);

        let maildir = dovecot.maildir(&self.address);
        let import = ["import", &self.address, &maildir.to_string_lossy()];
        let report = postino.done(&import).await?;

        let conversation = self.mbsync(postino.imap()).await?;
        ensure!(conversation.contains("UID FETCH"), "{conversation}");
        for transfer in ["BODY.PEEK", " APPEND ", "UID STORE"] {
            ensure!(!conversation.contains(transfer), "{report}{conversation}");
        }
        let after = self.view(postino.imap(), postino.address("pop3")).await?;
        assert_eq!(after, before, "{report}");
        Ok(())
    }
}

/// The message files of mbsync's Maildirs; their names hold UIDs and flags.
pub(super) fn local_files(mail: &Path) -> Result<BTreeSet<PathBuf>> {
    let mut files = BTreeSet::new();
    for folder in fs::read_dir(mail)? {
        let folder = folder?.path();
        for part in ["cur", "new"] {
            for file in fs::read_dir(folder.join(part))? {
                files.insert(file?.path());
            }
        }
    }
    Ok(files)
}

#[tokio::test]
async fn users_keep_their_passwords_and_download_nothing_again() -> Result<()> {
    let homes = tempfile::tempdir()?;
    let (mut users, mut passwd) = (Vec::new(), String::new());
    for (number, scheme) in (0..ACCOUNTS).zip(SCHEMES.iter().cycle()) {
        let user = User {
            address: format!("user{number}@example.org"),
            password: format!("old-password-{number}"),
            home: homes.path().join(number.to_string()),
        };
        let hash = dovecot::hash(scheme, &user.password).await?;
        passwd += &format!("{}:{hash}::::::\n", user.address);
        users.push(user);
    }
    let (mut dovecot, postino) = tokio::try_join!(Dovecot::start(&passwd, ""), Postino::start())?;
    postino.until_risen().await?;
    let passwd = dovecot.passwd();
    let import = ["account", "import", &passwd.to_string_lossy()];
    postino.done(&import).await?;

    let migrate = async |user: &User| {
        let migrated = user.migrate(&dovecot, &postino).await;
        migrated.with_context(|| user.address.clone())
    };
    let migrations = stream::iter(&users).map(migrate);
    migrations.buffer_unordered(4).try_collect::<()>().await?;
    dovecot.stop().await
}
