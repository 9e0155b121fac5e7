//! Messages that wait for a server. Every user can add a file to the directory, and root sends them.
//!
//! A file is the line `postino-spool 1`, the envelope with one `LETTER VALUE` per line, an empty line
//! and the message. The letters are `S` for the sender, `T` for a recipient, and the DSN flags.

use std::fs::{self, File, OpenOptions};
use std::io::{self, ErrorKind, Read as _, Write};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};

use postino_types::ReversePath;
use rustix::fs::{Mode, OFlags};

use crate::envelope::{Dsn, Envelope};
use crate::error::Error;
use crate::input::MAX_SIZE;
use crate::relay;
use crate::settings::Settings;

const FORMAT: &str = "postino-spool 1";
const WAITING: &str = "waiting";
/// The server refused the message. It stays until an operator deletes it, or renames it to try again.
const REFUSED: &str = "refused";

/// Writes a waiting message, and syncs it.
pub(crate) fn store(spool: &Path, id: &str, envelope: &Envelope, text: &[u8]) -> io::Result<()> {
    write(&spool.join(format!("{id}.{WAITING}")), envelope, text)
}

fn write(path: &Path, envelope: &Envelope, text: &[u8]) -> io::Result<()> {
    let mut head = format!("{FORMAT}\nS {}\n", envelope.sender);
    head.extend(envelope.recipients.iter().map(|to| format!("T {to}\n")));
    let flags = envelope.dsn.flags().iter();
    head.extend(flags.map(|(flag, value)| format!("{flag} {value}\n")));
    head.push('\n');
    let partial = path.with_extension(format!("partial{}", std::process::id()));
    let mut options = OpenOptions::new();
    let mut file = options
        .write(true)
        .create_new(true)
        .mode(0o600)
        .open(&partial)?;
    let mut finish = || {
        file.write_all(head.as_bytes())?;
        file.write_all(text)?;
        file.sync_all()?;
        fs::rename(&partial, path)?;
        // Users cannot open the directory to sync it. On ext4 and XFS this commits the new name too.
        file.sync_all()
    };
    finish().inspect_err(|_| drop(fs::remove_file(&partial)))
}

/// Another user made the file, so it may be a link or a pipe.
fn open(path: &Path) -> io::Result<File> {
    let flags = OFlags::RDONLY | OFlags::NOFOLLOW | OFlags::NONBLOCK | OFlags::CLOEXEC;
    let file = File::from(rustix::fs::open(path, flags, Mode::empty())?);
    match file.metadata()? {
        metadata if metadata.is_file() && metadata.len() <= 2 * MAX_SIZE as u64 => Ok(file),
        _ => Err(malformed()),
    }
}

fn read(file: &File) -> io::Result<(Envelope, Vec<u8>)> {
    let mut octets = Vec::new();
    file.take(2 * MAX_SIZE as u64).read_to_end(&mut octets)?;
    let end = octets.windows(2).position(|pair| pair == b"\n\n");
    let text = octets.split_off(end.ok_or_else(malformed)? + 2);
    let envelope = str::from_utf8(&octets).ok().and_then(envelope);
    Ok((envelope.ok_or_else(malformed)?, text))
}

fn envelope(head: &str) -> Option<Envelope> {
    let mut envelope = Envelope {
        sender: ReversePath::Null,
        recipients: Vec::new(),
        dsn: Dsn::default(),
    };
    for line in head.strip_prefix(FORMAT)?.lines() {
        match line.split_once(' ') {
            None | Some(("S", "")) => {}
            Some(("S", sender)) => envelope.sender = sender.parse().ok()?,
            Some(("T", recipient)) => envelope.recipients.push(recipient.parse().ok()?),
            Some((flag, value)) => envelope.dsn.set(flag.parse().ok()?, value).ok()?,
        }
    }
    Some(envelope).filter(|envelope| !envelope.recipients.is_empty())
}

fn malformed() -> io::Error {
    io::Error::other("not a spooled message")
}

/// The files in one state, oldest first.
fn files(spool: &Path, state: &str) -> Result<Vec<PathBuf>, Error> {
    let entries = match fs::read_dir(spool) {
        Ok(entries) => entries,
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Vec::new()),
        Err(error) => return Err(Error::Permission(format!("{}: {error}", spool.display()))),
    };
    let mut paths: Vec<_> = entries.flatten().map(|entry| entry.path()).collect();
    paths.retain(|path| path.extension().is_some_and(|end| end == state));
    paths.sort();
    Ok(paths)
}

/// Prints a line for each message: its file, sender and recipients.
pub(crate) fn list(spool: &Path, mut output: impl Write) -> Result<(), Error> {
    let paths = [files(spool, WAITING)?, files(spool, REFUSED)?].concat();
    if paths.is_empty() {
        // Monitoring scripts look for this text.
        writeln!(output, "Mail queue is empty")?;
    }
    for path in paths {
        match open(&path).and_then(|file| read(&file)) {
            Ok((envelope, _)) => {
                let to = envelope.recipients.iter().map(|to| format!(" {to}"));
                let to: String = to.collect();
                writeln!(output, "{path:?} from <{}> to{to}", envelope.sender)?;
            }
            Err(error) => writeln!(output, "{path:?}: {error}")?,
        }
    }
    Ok(())
}

/// Submits the waiting messages. Fails if one is refused, or if no server takes a transaction.
pub(crate) fn flush(settings: &Settings) -> Result<(), Error> {
    let mut problems = 0;
    for path in files(&settings.spool, WAITING)? {
        match send(settings, &path) {
            Ok(Sent::Done) => {}
            Ok(Sent::NoServer(reason)) => return Err(Error::Temporary(reason)),
            Err(error) => {
                crate::warn(&format_args!("{path:?}: {error}"));
                problems += 1;
            }
        }
    }
    match problems {
        0 => Ok(()),
        _ => Err(Error::Data(format!(
            "{problems} not sent; mailq lists them"
        ))),
    }
}

enum Sent {
    /// The file is gone, or waits for its remaining recipients.
    Done,
    NoServer(String),
}

fn send(settings: &Settings, path: &Path) -> Result<Sent, Error> {
    let opened = open(path).and_then(|file| Ok((read(&file)?, file)));
    let ((mut envelope, text), file) = match opened {
        Ok(opened) => opened,
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Sent::Done),
        Err(error) => {
            fs::rename(path, path.with_extension(REFUSED))?;
            return Err(error.into());
        }
    };
    // Another run has the file, or has just removed or replaced it.
    if file.try_lock().is_err() || rustix::fs::fstat(&file).is_ok_and(|stat| stat.st_nlink == 0) {
        return Ok(Sent::Done);
    }
    let left = relay::submit(settings, &envelope, &text);
    if !left.was_reached {
        return Ok(Sent::NoServer(left.reason));
    }
    let is_unchanged = left.deferred.len() == envelope.recipients.len();
    if !left.refused.is_empty() {
        envelope.recipients = left.refused.iter().map(|(to, _)| to.clone()).collect();
        let state = format!("{}.{REFUSED}", left.deferred.len());
        write(&path.with_extension(state), &envelope, &text)?;
    }
    envelope.recipients = left.deferred;
    if envelope.recipients.is_empty() {
        fs::remove_file(path)?;
    } else if !is_unchanged {
        write(path, &envelope, &text)?;
    }
    relay::last_refusal(left.refused).map_or(Ok(Sent::Done), Err)
}

#[cfg(test)]
mod tests {
    use super::*;

    const STORED: &str = "postino-spool 1\nS \nT \"a b\"@example.org\nT c@example.org\n\
        N success\nV id 1\n\nSubject: x\r\n\r\n\n\n";

    #[test]
    fn the_format_stays_readable() -> io::Result<()> {
        let spool = tempfile::tempdir()?;
        let (old, new) = (spool.path().join("old"), spool.path().join("1.waiting"));
        fs::write(&old, STORED)?;
        let (envelope, text) = read(&open(&old)?)?;
        assert!(envelope.sender.is_null() && envelope.recipients.len() == 2);
        assert_eq!(envelope.dsn.mail().envelope_id.as_deref(), Some("id 1"));
        store(spool.path(), "1", &envelope, &text)?;
        assert_eq!(fs::read_to_string(new)?, STORED);
        Ok(())
    }

    #[test]
    fn a_link_is_not_followed_and_is_reported_once() -> io::Result<()> {
        let spool = tempfile::tempdir()?;
        fs::write(spool.path().join("private"), STORED)?;
        std::os::unix::fs::symlink("private", spool.path().join("1.waiting"))?;
        let settings = Settings {
            servers: Vec::new(),
            spool: spool.path().to_owned(),
            ..Settings::default()
        };
        assert!(flush(&settings).is_err());
        assert!(flush(&settings).is_ok());
        assert!(spool.path().join("1.refused").is_symlink());
        Ok(())
    }
}
