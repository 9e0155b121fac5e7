//! Copies an account's Sieve scripts from the source's ManageSieve server (RFC 5804).

use std::io::{self, Write};
use std::path::Path;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use postino_managesieve::{Reader, WireError, Word, string};
use postino_net::{Connection, Verification, Wire};
use postino_proto::sieve::MAX_SCRIPT_BYTES;
use tokio::net::TcpStream;

use super::account::Failure;
use super::logins::Login;
use super::server::{Encryption, Server, SourceError, closed};
use super::{Migration, Mode, state};
use crate::sieve::AccountScripts;
use crate::sieve::copy::{self, Baseline, Found, ScriptReport, TOO_LARGE};

/// The longest wait to learn whether the source has ManageSieve. A firewall may drop the packets.
const PROBE: Duration = Duration::from_secs(15);
/// The most lines in one response.
const MAX_LINES: usize = 1000;

/// Returns why the source has no usable ManageSieve server.
pub(super) async fn probe(server: &Server, port: u16) -> Result<(), String> {
    let why =
        match tokio::time::timeout(PROBE.min(server.timeout), Session::open(server, port)).await {
            Ok(Ok(_)) => return Ok(()),
            Ok(Err(error)) => error.to_string(),
            Err(_) => "timeout".to_owned(),
        };
    Err(format!(
        "Sieve scripts are not copied: no ManageSieve at {} port {port}: {why}; pass --sieve-port, or \
         --no-sieve if the source has no scripts",
        server.host
    ))
}

pub(super) async fn copy(
    migration: &Migration,
    port: u16,
    login: &Login,
) -> Result<Vec<ScriptReport>, Failure> {
    let found = download(&migration.server, port, login).await?;
    let directory = migration.state.join("sieve");
    let path = directory.join(blake3::hash(login.address.as_bytes()).to_hex().as_str());
    let last: Baseline = match std::fs::read(&path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Baseline::default(),
        read => serde_json::from_slice(&read?).map_err(io::Error::other)?,
    };
    if found.is_empty() && last == Baseline::default() {
        return Ok(Vec::new());
    }
    let mode = match migration.mode {
        Mode::Write => copy::Mode::Write,
        Mode::DryRun => copy::Mode::DryRun,
    };
    let (admin, mut baseline) = (migration.target.admin()?, last.clone());
    let reports = copy::copy(
        &AccountScripts::new(&admin, &login.address),
        found,
        &mut baseline,
        mode,
    )
    .await;
    if migration.mode == Mode::Write && baseline != last {
        save(&directory, &path, &baseline)?;
    }
    Ok(reports?)
}

fn save(directory: &Path, path: &Path, baseline: &Baseline) -> io::Result<()> {
    state::create(directory)?;
    let mut file = tempfile::NamedTempFile::new_in(directory)?;
    file.write_all(&serde_json::to_vec(baseline)?)?;
    file.as_file().sync_all()?;
    file.persist(path)?;
    Ok(())
}

async fn download(server: &Server, port: u16, login: &Login) -> Result<Found, SourceError> {
    let mut session = server.timed(Session::open(server, port)).await?;
    let sasl = login.sasl().await?;
    let response = STANDARD.encode(sasl.response.expose());
    let command = format!(
        "AUTHENTICATE \"{}\" {}",
        sasl.mechanism,
        argument(&response)
    );
    server.timed(session.ask(&command)).await.map_err(|error| {
        // The server's text may repeat the password.
        let text = error
            .to_string()
            .replace(&response, "***")
            .replace(sasl.secret.expose(), "***");
        SourceError::Refused(format!("the login failed: {text}"))
    })?;
    let mut found = Found::default();
    for line in server.timed(session.ask("LISTSCRIPTS")).await? {
        let [Word::String(name), rest @ ..] = line.as_slice() else {
            continue;
        };
        let name = String::from_utf8_lossy(name).into_owned();
        if rest == [Word::Atom("ACTIVE".into())] {
            found.active = Some(name.clone());
        }
        let command = format!("GETSCRIPT {}", argument(&name));
        let source = match server.timed(session.ask(&command)).await {
            Ok(lines) => match lines.into_iter().flatten().next() {
                Some(Word::String(source)) => Ok(source),
                _ => Err("the source sent no script".to_owned()),
            },
            Err(SourceError::Refused(why)) => Err(why),
            Err(error) => return Err(error),
        };
        found.scripts.insert(name, source);
    }
    // The scripts are here, so a failure of LOGOUT does not matter.
    let _ = server.timed(session.ask("LOGOUT")).await;
    Ok(found)
}

/// A client's literal has a `+` (RFC 5804 section 4).
fn argument(text: &str) -> String {
    match string(text) {
        quoted if quoted.starts_with('"') => quoted,
        _ => format!("{{{}+}}\r\n{text}", text.len()),
    }
}

struct Session {
    wire: Wire,
    reader: Reader,
}

impl Session {
    /// Connects. STARTTLS is required unless the migration uses no encryption.
    async fn open(server: &Server, port: u16) -> Result<Self, SourceError> {
        let stream = TcpStream::connect((server.host.as_str(), port)).await?;
        stream.set_nodelay(true)?;
        let mut session = Self::greeted(Wire::new(Connection::plain(stream)?)).await?;
        if server.encryption == Encryption::None {
            return Ok(session);
        }
        session.ask("STARTTLS").await?;
        let name = Verification::Name(server.host.clone());
        let wire = session.wire.connect_tls(&server.tls, &name).await;
        Self::greeted(wire.map_err(|error| SourceError::Broken(error.to_string()))?).await
    }

    async fn greeted(wire: Wire) -> Result<Self, SourceError> {
        let mut session = Self {
            wire,
            reader: Reader::default(),
        };
        session.response().await?;
        Ok(session)
    }

    async fn ask(&mut self, command: &str) -> Result<Vec<Vec<Word>>, SourceError> {
        self.wire.send(format!("{command}\r\n").as_bytes()).await?;
        self.response().await
    }

    /// The lines before OK.
    async fn response(&mut self) -> Result<Vec<Vec<Word>>, SourceError> {
        let (mut lines, mut too_large) = (Vec::new(), false);
        while lines.len() < MAX_LINES {
            let line = match self.reader.read(MAX_SCRIPT_BYTES) {
                Ok(Some(line)) => line,
                Ok(None) => {
                    if self.wire.fill().await? == 0 {
                        return Err(closed());
                    }
                    self.reader.push(&self.wire.input().split());
                    continue;
                }
                Err(WireError::TooLarge(_)) => {
                    too_large = true;
                    continue;
                }
                Err(error) => {
                    return Err(SourceError::Broken(format!("invalid response: {error}")));
                }
            };
            let Some(Word::Atom(status)) = line.first() else {
                lines.push(line);
                continue;
            };
            let text = match line.last() {
                Some(Word::String(text)) => format!("{:.200}", String::from_utf8_lossy(text)),
                _ => format!("{status:.200}"),
            };
            return match status.as_str() {
                "OK" if too_large => Err(SourceError::Refused(TOO_LARGE.to_owned())),
                "OK" => Ok(lines),
                "NO" => Err(SourceError::Refused(text)),
                _ => Err(SourceError::Broken(text)),
            };
        }
        Err(SourceError::Broken(
            "the source sent an overlong response".to_owned(),
        ))
    }
}
