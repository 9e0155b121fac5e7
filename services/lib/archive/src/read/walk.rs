//! Finds the mailboxes in a directory tree. Every file is a source, a known auxiliary file, or reported.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use postino_types::MailboxName;

use super::compression::{Budget, Opened};
use super::content::{self, CYRUS, Content, DBOX, MSG, PST};
use super::{names, outlook, single};
use crate::maildir::PARTS;
use crate::roles::is_inbox_name;

pub(super) const OUTSIDE: &str = "a symbolic link that is broken or leads out of the imported directory; \
    import its target separately";
const NESTED: &str = "an archive; if it holds mail, import it separately";
const UNKNOWN: &str = "not recognised: neither a Maildir nor an mbox file nor a message";
/// The deepest directory that is searched.
const MAX_DEPTH: usize = 100;
/// The longest subscription file.
pub(super) const MAX_SUBSCRIPTIONS: u64 = 1 << 20;
const SUBSCRIPTIONS: [&str; 3] = ["subscriptions", ".subscriptions", "courierimapsubscribed"];

/// Indexes and settings of mail programs, by the start or the end of the name. They are not reported.
const AUXILIARY_STARTS: &str = "dovecot .dovecot courier maildirfolder maildirsize subscriptions \
    .subscriptions table_of_contents .DS_Store ._ Thumbs.db .uidvalidity .mbsyncstate .mh_sequences \
    temp_file_attachment";
const AUXILIARY_ENDS: &str =
    ".size .type .msf .plist .lock .emlxpart msgFilterRules.dat popstate.dat desktop.ini";
/// Directories of the same kind.
const AUXILIARY_DIRECTORIES: &str = ".imap .git .notmuch __MACOSX courierimapkeywords courierimaphieracl \
    fts-flatcurve xapian-indexes lucene-indexes";
/// Files with these extensions are not mail unless their content says so.
const NOT_MAIL: &str = ".html .htm .json .xml .js .css .csv .md .log .ini .conf .sieve .svbin .sqlite \
    .ics .vcf .pdf .png .jpg .jpeg .gif .docx .xlsx .pptx .odt .ods";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Maildir,
    Mbox,
    /// A file with one message, or a directory of such files.
    Messages,
}

/// A file or directory with the messages of one mailbox.
#[derive(Debug)]
pub(super) struct Source {
    pub(super) kind: Kind,
    pub(super) path: PathBuf,
    pub(super) mailbox: MailboxName,
    pub(super) is_renamed: bool,
}

#[derive(Debug)]
pub(super) struct Skip {
    pub(super) path: PathBuf,
    pub(super) reason: String,
    pub(super) is_mail: bool,
}

#[derive(Debug, Default)]
pub(super) struct Found {
    /// In the order of their mailboxes, INBOX first.
    pub(super) sources: Vec<Source>,
    pub(super) skipped: Vec<Skip>,
    pub(super) subscriptions: Option<BTreeSet<MailboxName>>,
    /// The size of the sources' files.
    pub(super) size: u64,
    /// The sources that readpst wrote: the index of each, and its levels.
    outlook: Vec<(usize, Vec<String>)>,
    /// PST and MSG files with their mailboxes. They are also among the skipped files.
    pub(super) native: Vec<(PathBuf, MailboxName)>,
    /// The directory of a home that was taken as the top.
    pub(super) home: Option<PathBuf>,
}

/// Searches a file or a directory, whose path is canonical. The mailboxes in `home`, a directory directly below
/// it, are named without that level.
pub(super) fn find(root: &Path, top: &MailboxName, home: Option<&Path>) -> io::Result<Found> {
    let mut walk = Walk {
        root,
        top,
        home,
        found: Found::default(),
    };
    if root.is_file() {
        if walk.file(root, root)? {
            walk.add(Kind::Messages, root, &[]);
        }
        return Ok(walk.found);
    }
    walk.directory(root, root, 0)?;
    walk.name_outlook_folders();
    walk.subscriptions()?;
    walk.found.home = home.map(Path::to_owned);
    // A Maildir goes first among the sources of one mailbox: only an empty mailbox can keep UIDs.
    walk.found.sources.sort_by_cached_key(|source| {
        let (mailbox, path) = (source.mailbox.clone(), source.path.clone());
        (
            !mailbox.is_inbox(),
            mailbox,
            source.kind != Kind::Maildir,
            path,
        )
    });
    walk.found.skipped.sort_by(|a, b| a.path.cmp(&b.path));
    Ok(walk.found)
}

/// The first octets of a file, decompressed.
pub(super) fn head(path: &Path) -> io::Result<Vec<u8>> {
    let budget = Budget::new(0);
    let opened = Opened::new(File::open(path)?, &budget)?;
    Ok(opened.head)
}

pub(super) fn identify(path: &Path) -> io::Result<Content> {
    Ok(content::identify(&head(path)?))
}

/// Whether a path leads to something below `root`. A link that a user made must not import other files
/// that the operator can read.
pub(super) fn is_inside(root: &Path, path: &Path) -> bool {
    fs::canonicalize(path).is_ok_and(|target| target.starts_with(root))
}

struct Walk<'a> {
    root: &'a Path,
    top: &'a MailboxName,
    home: Option<&'a Path>,
    found: Found,
}

impl Walk<'_> {
    /// Mailboxes are named by their paths below `base`.
    fn directory(&mut self, base: &Path, path: &Path, depth: usize) -> io::Result<()> {
        if depth > MAX_DEPTH {
            return Err(io::Error::other("the directory is nested too deeply"));
        }
        if path.join("dbox-Mails").is_dir() || path.join("mailboxes/INBOX/dbox-Mails").is_dir() {
            self.skip(path, DBOX, true);
            return Ok(());
        }
        if ["cyrus.header", "cyrus.index"]
            .iter()
            .any(|name| path.join(name).is_file())
        {
            // A spool has such a directory for each folder of each user.
            if !self.found.skipped.iter().any(|skip| skip.reason == CYRUS) {
                self.skip(self.root, CYRUS, true);
            }
            return Ok(());
        }
        if path.join("prefs.js").is_file()
            && ["Mail", "ImapMail"].iter().any(|d| path.join(d).is_dir())
        {
            return self.profile(path, depth);
        }
        let relative = path.strip_prefix(base).unwrap_or(path);
        let is_maildir = is_maildir(path);
        if is_maildir {
            self.add(Kind::Maildir, path, &names::of_maildir(relative));
            self.found.size += files_size(&path.join("cur")) + files_size(&path.join("new"));
        }
        let mut has_messages = false;
        for entry in fs::read_dir(path)? {
            let entry = entry?;
            let (child, kind) = (entry.path(), entry.file_type()?);
            if is_maildir && PARTS.iter().any(|part| entry.file_name() == *part) {
                continue;
            }
            let searched = if kind.is_symlink() {
                self.link(&child);
                Ok(())
            } else if kind.is_file() {
                self.file(base, &child)
                    .map(|is_message| has_messages |= is_message)
            } else if !kind.is_dir() {
                self.skip(&child, "not a regular file", false);
                Ok(())
            } else if is_auxiliary_directory(&child) {
                Ok(())
            } else if self.home == Some(child.as_path()) {
                self.directory(&child, &child, depth + 1)
            } else {
                self.directory(base, &child, depth + 1)
            };
            if let Err(error) = searched {
                self.skip(&child, &error.to_string(), true);
            }
        }
        if has_messages && outlook::has_messages(path) {
            self.add_outlook(Kind::Messages, path, names::components(relative));
        } else if has_messages {
            self.add(Kind::Messages, path, &names::of_directory(relative));
        }
        Ok(())
    }

    /// A Thunderbird profile has a directory for each account. If several have mail, the account's name
    /// becomes the first level.
    fn profile(&mut self, path: &Path, depth: usize) -> io::Result<()> {
        let mut accounts = Vec::new();
        for parent in ["Mail", "ImapMail"].map(|name| path.join(name)) {
            if parent.is_symlink() {
                self.link(&parent);
            } else if parent.is_dir() {
                for entry in fs::read_dir(&parent)? {
                    let entry = entry?;
                    match entry.file_type()? {
                        kind if kind.is_symlink() => self.link(&entry.path()),
                        kind if kind.is_dir() => accounts.push((parent.clone(), entry.path())),
                        _ => {}
                    }
                }
            }
        }
        let mut with_mail = Vec::new();
        for (parent, account) in accounts {
            let mut trial = Walk {
                found: Found::default(),
                ..*self
            };
            trial.directory(&account, &account, depth + 2)?;
            match trial.found.size {
                0 => self.found.skipped.append(&mut trial.found.skipped),
                _ => with_mail.push((parent, account)),
            }
        }
        for (parent, account) in &with_mail {
            let base = if with_mail.len() == 1 {
                account
            } else {
                parent
            };
            self.directory(base, account, depth + 2)?;
        }
        Ok(())
    }

    /// Returns whether the file holds a single message.
    fn file(&mut self, base: &Path, path: &Path) -> io::Result<bool> {
        let content = identify(path)?;
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        let is_root = path == self.root;
        let is_listed = |list: &str| list.split(' ').any(|end| names::has_extension(path, end));
        let is_auxiliary = !is_root
            && (AUXILIARY_STARTS
                .split(' ')
                .any(|start| name.starts_with(start))
                || AUXILIARY_ENDS.split(' ').any(|end| name.ends_with(end)));
        let is_mailbox_name = is_root
            || !name.contains('.')
            || is_listed(".mbox .mbx")
            || path.with_added_extension("msf").exists();
        match content {
            _ if !is_root && outlook::is_attachment(path) => {
                self.skip(path, outlook::ATTACHMENT, true);
            }
            _ if single::is_message(path, content) => {
                self.found.size += fs::metadata(path)?.len();
                return Ok(true);
            }
            Content::Mbox => self.mbox(base, path)?,
            _ if is_auxiliary && !is_listed(".mbox .eml .msg") => {}
            // macOS writes one of these beside each file that it copies to another file system.
            Content::Unknown if name.starts_with("._") => {}
            Content::Empty if is_root => {
                self.skip(
                    path,
                    "an empty file; if it should hold mail, export it again",
                    false,
                );
                self.mbox(base, path)?;
            }
            Content::Empty if is_mailbox_name => self.mbox(base, path)?,
            Content::Empty => self.skip(path, "an empty file", false),
            Content::Groupware => self.skip(path, "contacts or calendar entries, not mail", false),
            _ if is_listed(".msg") && path.with_extension("eml").is_file() => {
                self.skip(path, "a copy of the .eml file of that name", false);
            }
            _ if !is_root && is_listed(NOT_MAIL) => self.skip(path, "not mail", false),
            Content::Unsupported(PST) if is_root => self.native(base, path, PST),
            Content::Unsupported(MSG) => self.native(base, path, MSG),
            Content::Unsupported(advice) => self.skip(path, advice, true),
            Content::Zip | Content::Tar => self.skip(path, NESTED, true),
            _ if is_listed(".msg") => self.native(base, path, MSG),
            _ => self.skip(path, UNKNOWN, true),
        }
        Ok(false)
    }

    fn mbox(&mut self, base: &Path, path: &Path) -> io::Result<()> {
        self.found.size += fs::metadata(path)?.len();
        let is_bundle = names::is_bundle(&base.to_string_lossy()) && path == base.join("mbox");
        let relative = path.strip_prefix(base).unwrap_or(path);
        if is_bundle {
            self.add(Kind::Mbox, path, &[]);
        } else if let Some(levels) = outlook::of_mbox(path, relative, &head(path)?) {
            self.add_outlook(Kind::Mbox, path, levels);
        } else {
            self.add(Kind::Mbox, path, &names::of_mbox(relative));
        }
        Ok(())
    }

    /// Notes a file that only `postino import` reads.
    fn native(&mut self, base: &Path, path: &Path, advice: &str) {
        let directory = path.strip_prefix(base).ok().and_then(Path::parent);
        let mailbox = match &directory.map(names::of_directory).unwrap_or_default()[..] {
            [] => self.top.clone(),
            levels => names::mailbox(levels).0,
        };
        self.found.native.push((path.to_owned(), mailbox));
        self.skip(path, advice, true);
    }

    /// Adds a source whose name depends on the others.
    fn add_outlook(&mut self, kind: Kind, path: &Path, levels: Vec<String>) {
        self.found.outlook.push((self.found.sources.len(), levels));
        self.add(kind, path, &[]);
    }

    fn name_outlook_folders(&mut self) {
        let (indexes, mut folders): (Vec<_>, Vec<_>) = self.found.outlook.drain(..).unzip();
        if indexes.len() == self.found.sources.len() {
            outlook::unwrap(&mut folders);
        }
        for (index, mut levels) in indexes.into_iter().zip(folders) {
            if let Some(first) = levels.first_mut() {
                if is_inbox_name(first) {
                    "INBOX".clone_into(first);
                }
                let source = &mut self.found.sources[index];
                (source.mailbox, source.is_renamed) = names::mailbox(&levels);
            }
        }
    }

    fn link(&mut self, path: &Path) {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        if name.ends_with(".sieve") {
            self.skip(path, "not mail", false);
        } else if is_inside(self.root, path) {
            self.skip(
                path,
                "a symbolic link; its target is imported under its own name",
                false,
            );
        } else {
            self.skip(path, OUTSIDE, true);
        }
    }

    fn subscriptions(&mut self) -> io::Result<()> {
        let is_list = |path: &PathBuf| {
            let is_source = self.found.sources.iter().any(|source| source.path == *path);
            path.is_file() && !path.is_symlink() && !is_source
        };
        let directories = self.home.into_iter().chain([self.root]);
        let mut lists = directories.flat_map(|it| SUBSCRIPTIONS.map(|name| it.join(name)));
        let Some(path) = lists.find(is_list) else {
            return Ok(());
        };
        let mut text = Vec::new();
        File::open(&path)?
            .take(MAX_SUBSCRIPTIONS)
            .read_to_end(&mut text)?;
        let is_plus_plus = self.found.sources.iter().any(|source| {
            let name = source.path.file_name().unwrap_or_default();
            source.path != self.root
                && source.kind == Kind::Maildir
                && name.as_encoded_bytes().starts_with(b".")
        });
        let separator = if is_plus_plus { '.' } else { '/' };
        let mut subscribed = BTreeSet::new();
        for levels in names::of_subscriptions(&String::from_utf8_lossy(&text), separator) {
            // Courier writes every name below INBOX.
            let is_prefixed = path.ends_with("courierimapsubscribed") && levels.len() > 1;
            subscribed.insert(
                match names::mailbox(&levels[usize::from(is_prefixed)..]).0 {
                    name if name.is_inbox() => self.top.clone(),
                    name => name,
                },
            );
        }
        self.found.subscriptions = Some(subscribed);
        Ok(())
    }

    fn add(&mut self, kind: Kind, path: &Path, levels: &[String]) {
        let (mailbox, is_renamed) = match levels {
            [] => (self.top.clone(), false),
            levels => names::mailbox(levels),
        };
        self.found.sources.push(Source {
            kind,
            path: path.to_owned(),
            mailbox,
            is_renamed,
        });
    }

    fn skip(&mut self, path: &Path, reason: &str, is_mail: bool) {
        self.found.skipped.push(Skip {
            path: path.to_owned(),
            reason: reason.to_owned(),
            is_mail,
        });
    }
}

/// A copy of a Maildir may lack its empty directories. In a tree of mbox files, `cur` and `new` are
/// ordinary names.
pub(super) fn is_maildir(path: &Path) -> bool {
    let mut parts = ["cur", "new"].map(|part| path.join(part)).into_iter();
    if PARTS.iter().all(|part| path.join(part).is_dir()) {
        return true;
    }
    parts.any(|part| {
        let Ok(entries) = fs::read_dir(part) else {
            return false;
        };
        let is_mbox = |file: &Path| {
            let name = file.file_name().unwrap_or_default().to_string_lossy();
            // A Maildir's names have at least three parts.
            name.split('.').count() < 3
                && file.is_file()
                && identify(file)
                    .is_ok_and(|found| found == Content::Mbox && !single::is_message(file, found))
        };
        !entries
            .flatten()
            .take(100)
            .any(|entry| is_mbox(&entry.path()))
    })
}

fn is_auxiliary_directory(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let in_bundle = || {
        path.iter()
            .any(|name| names::is_bundle(&name.to_string_lossy()))
    };
    let is_listed = AUXILIARY_DIRECTORIES
        .split(' ')
        .any(|listed| name == listed)
        || name.ends_with(".mozmsgs")
        || (name == "Attachments" && path.with_file_name("Messages").is_dir() && in_bundle());
    is_listed && !is_maildir(path)
}

fn files_size(directory: &Path) -> u64 {
    let entries = fs::read_dir(directory).into_iter().flatten().flatten();
    entries
        .filter_map(|entry| Some(entry.metadata().ok()?.len()))
        .sum()
}
