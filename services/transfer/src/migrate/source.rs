//! One account on the source server, read-only. Lost connections are opened again.

use std::collections::BTreeMap;
use std::time::Duration;

use async_imap::imap_proto::{
    AttributeValue, Capability, MailboxDatum, NameAttribute, Response, ResponseCode, Status,
};

use super::fetched::{Fetched, Items, uid_set};
use super::logins::Login;
use super::meter::Meter;
use super::namespace::{Namespaces, escape, unescape};
use super::plan::Listing;
use super::server::{Server, Session, SourceError, ask, closed};
use super::throttle::{self, is_throttled};

/// How often a command is sent before its failure counts.
const TRIES: u32 = 3;
/// Seconds between the attempts to open a session.
const PAUSES: [u64; 4] = [1, 2, 4, 8];

/// A line of LIST or LSUB.
#[derive(Debug, Clone)]
pub(super) struct Listed {
    /// In modified UTF-7.
    pub(super) name: String,
    pub(super) separator: Option<char>,
    pub(super) attributes: Vec<NameAttribute<'static>>,
}

/// The state of a folder when it was selected.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Selected {
    pub(super) uid_validity: u32,
    /// 0 if the server did not say.
    pub(super) uid_next: u32,
    /// The number of messages.
    pub(super) exists: u32,
}

/// By UID: the data, or why the server did not send it. Expunged messages are absent.
pub(super) type Answers = BTreeMap<u32, Result<Fetched, String>>;

pub(super) struct Source<'a> {
    server: &'a Server,
    login: &'a Login,
    meter: &'a Meter,
    session: Option<Session>,
    /// The folder that a new session must select, and its UIDVALIDITY.
    selected: Option<(String, u32)>,
    /// The last message of that folder whose content the source has sent.
    readable: Option<u32>,
    /// The pauses since the last successful command.
    waited: Duration,
}

impl<'a> Source<'a> {
    /// Connects at the first request.
    pub(super) fn new(server: &'a Server, login: &'a Login, meter: &'a Meter) -> Self {
        Self {
            server,
            login,
            meter,
            session: None,
            selected: None,
            readable: None,
            waited: Duration::ZERO,
        }
    }

    pub(super) async fn namespaces(&mut self) -> Result<Namespaces, SourceError> {
        let mut tries = TRIES;
        loop {
            let mut session = self.session().await?;
            let answer = self.server.timed(ask(session.get_mut(), "NAMESPACE")).await;
            tries = tries.saturating_sub(1);
            let responses = match answer {
                Ok(responses) => responses,
                Err(SourceError::Refused(text)) if is_throttled(&text) => {
                    drop(session);
                    self.pause(text).await?;
                    continue;
                }
                // The extension is optional.
                Err(SourceError::Refused(_)) => String::new(),
                Err(_) if tries > 0 => continue,
                Err(error) => return Err(error),
            };
            self.session = Some(session);
            return Ok(Namespaces::parse(&responses));
        }
    }

    /// All folders (`LIST`) or the subscribed ones (`LSUB`).
    pub(super) async fn list(&mut self, verb: &str) -> Result<Vec<Listed>, SourceError> {
        let command = format!("{verb} \"\" \"*\"");
        self.run(&command, TRIES, |response| {
            let Response::MailboxData(MailboxDatum::List(line)) = response else {
                return None;
            };
            let line = line.clone().into_owned();
            Some(Listed {
                name: unescape(&line.name),
                separator: line.delimiter.and_then(|text| text.chars().last()),
                attributes: line.name_attributes,
            })
        })
        .await
    }

    /// Whether the source names itself Postino (RFC 2971).
    pub(super) async fn is_postino(&mut self) -> Result<bool, SourceError> {
        let named = self.run("ID NIL", TRIES, |response| match response {
            Response::Id(Some(fields)) => fields.get("name").map(|name| name == "Postino"),
            _ => None,
        });
        match named.await {
            Err(SourceError::Refused(_)) => Ok(false),
            named => Ok(named?.contains(&true)),
        }
    }

    /// Whether the source offers the ACL extension.
    pub(super) async fn has_acls(&mut self) -> Result<bool, SourceError> {
        self.selected = None;
        let is_acl = |it: &Capability<'_>| matches!(it, Capability::Atom(name) if name.eq_ignore_ascii_case("ACL"));
        let offered = self.run("CAPABILITY", TRIES, |response| match response {
            Response::Capabilities(all) => Some(all.iter().any(is_acl)),
            _ => None,
        });
        match offered.await {
            Err(SourceError::Refused(_)) => Ok(false),
            offered => Ok(offered?.contains(&true)),
        }
    }

    /// The identifiers and letters of a folder's ACL.
    pub(super) async fn acl(&mut self, name: &str) -> Result<Vec<(String, String)>, SourceError> {
        let command = about("GETACL", name)?;
        let lines = self.run(&command, TRIES, |response| {
            let Response::Acl(acl) = response else {
                return None;
            };
            let entries = acl.acls.iter().map(|entry| {
                let letters = entry.rights.iter().map(|right| char::from(*right));
                (unescape(&entry.identifier), String::from_iter(letters))
            });
            Some(Vec::from_iter(entries))
        });
        Ok(lines.await?.concat())
    }

    /// The letters of the session's rights on a folder; `None` if the source does not say.
    pub(super) async fn rights(&mut self, name: &str) -> Result<Option<String>, SourceError> {
        let command = about("MYRIGHTS", name)?;
        let lines = self.run(&command, TRIES, |response| {
            let Response::MyRights(mine) = response else {
                return None;
            };
            let letters = mine.rights.iter().map(|right| char::from(*right));
            Some(String::from_iter(letters))
        });
        match lines.await {
            Err(SourceError::Refused(_)) => Ok(None),
            lines => Ok(lines?.pop()),
        }
    }

    /// Selects a folder and lists its messages. Tries again if some are missing, as after an expunge.
    pub(super) async fn select(&mut self, name: &str) -> Result<(Selected, Listing), SourceError> {
        let mut tries = TRIES;
        loop {
            let selected = self.examine(name).await?;
            let listing = self.flags(selected).await?;
            tries -= 1;
            if listing.len() >= selected.exists as usize || tries == 0 {
                return Ok((selected, listing));
            }
        }
    }

    /// Selects a folder read-only, so that no flag changes on the source.
    pub(super) async fn examine(&mut self, name: &str) -> Result<Selected, SourceError> {
        (self.selected, self.readable) = (None, None);
        let facts = self.run(&examine(name)?, TRIES, fact).await?;
        let selected = selected(&facts);
        self.selected = Some((name.to_owned(), selected.uid_validity));
        Ok(selected)
    }

    /// The flags of every message of the selected folder, by UID.
    async fn flags(&mut self, folder: Selected) -> Result<Listing, SourceError> {
        // Some servers refuse `1:*` in an empty folder.
        if folder.exists == 0 {
            return Ok(BTreeMap::new());
        }
        let listed = self.run("UID FETCH 1:* (UID FLAGS)", TRIES, |response| {
            let Response::Fetch(_, values) = response else {
                return None;
            };
            let flags = values.iter().find_map(|value| match value {
                AttributeValue::Flags(flags) => Some(flags),
                _ => None,
            });
            let flags: Vec<String> = flags?.iter().map(ToString::to_string).collect();
            Some((Fetched::read(response)?.uid, flags))
        });
        Ok(listed.await?.into_iter().collect())
    }

    /// Fetches `items` of messages with ascending `uids`. A request that fails is halved until the
    /// failure is that of one message: Dovecot closes the connection at a message that it cannot read.
    pub(super) async fn fetch(
        &mut self,
        uids: &[u32],
        items: Items,
    ) -> Result<Answers, SourceError> {
        let mut answers = Answers::new();
        let mut parts = vec![uids];
        while let Some(part) = parts.pop() {
            if part.is_empty() {
                continue;
            }
            let command = format!("UID FETCH {} (UID {items})", uid_set(part));
            let tries = if part.len() == 1 { TRIES } else { 1 };
            let wanted = |response: &Response<'_>| {
                let fetched = Fetched::read(response)?;
                let asked = part.binary_search(&fetched.uid).is_ok();
                (asked && fetched.has(items)).then_some(fetched)
            };
            let why = match self.run_for(part.len(), &command, tries, wanted).await {
                Ok(fetched) => {
                    if let Some(last) = fetched.last().filter(|last| last.body.is_some()) {
                        self.readable = Some(last.uid);
                    }
                    answers.extend(fetched.into_iter().map(|one| (one.uid, Ok(one))));
                    "the source sent no data".to_owned()
                }
                Err(SourceError::Refused(_) | SourceError::Broken(_)) if part.len() > 1 => {
                    let (first, second) = part.split_at(part.len() / 2);
                    parts.extend([second, first]);
                    continue;
                }
                Err(SourceError::Refused(why) | SourceError::Broken(why)) => {
                    if self.is_blocked().await? {
                        return Err(SourceError::Throttled(why));
                    }
                    why
                }
                Err(error) => return Err(error),
            };
            for uid in part {
                if matches!(answers.get(uid), Some(Ok(fetched)) if !fetched.is_empty()) {
                    continue;
                }
                if self.exists(*uid).await? {
                    answers.entry(*uid).or_insert_with(|| Err(why.clone()));
                } else {
                    answers.remove(uid);
                }
            }
        }
        Ok(answers)
    }

    /// Whether the source now refuses a message that it has sent before. This reveals a limit whose text
    /// is not known; skipping message after message would cost their UIDs.
    async fn is_blocked(&mut self) -> Result<bool, SourceError> {
        let Some(uid) = self.readable else {
            return Ok(false);
        };
        let command = format!("UID FETCH {uid} (UID BODY.PEEK[]<0.1>)");
        match self.run(&command, TRIES, |_| None::<()>).await {
            Ok(_) => Ok(false),
            Err(SourceError::Refused(_) | SourceError::Broken(_)) => self.exists(uid).await,
            Err(error) => Err(error),
        }
    }

    async fn exists(&mut self, uid: u32) -> Result<bool, SourceError> {
        // Lets the server announce expunges (RFC 9051 section 7.5.1).
        self.run("NOOP", TRIES, |_| None::<()>).await?;
        let command = format!("UID FETCH {uid} (UID)");
        let found = self.run(&command, TRIES, Fetched::read).await?;
        Ok(found.iter().any(|fetched| fetched.uid == uid))
    }

    pub(super) async fn log_out(self) {
        if let Some(mut session) = self.session {
            // All mail is read; a failure here changes nothing.
            let _ = self.server.timed(session.logout()).await;
        }
    }

    /// Sends a command, up to `tries` times if the connection fails, and collects what `pick` finds in
    /// the untagged responses.
    async fn run<T>(
        &mut self,
        command: &str,
        tries: u32,
        pick: impl Fn(&Response<'_>) -> Option<T>,
    ) -> Result<Vec<T>, SourceError> {
        self.run_for(0, command, tries, pick).await
    }

    /// Like [`run`](Self::run), for a command with `expected` results.
    async fn run_for<T>(
        &mut self,
        expected: usize,
        command: &str,
        mut tries: u32,
        pick: impl Fn(&Response<'_>) -> Option<T>,
    ) -> Result<Vec<T>, SourceError> {
        loop {
            let mut session = self.session().await?;
            match exchange(self.server, &mut session, command, expected, &pick).await {
                Err(SourceError::Throttled(text)) => {
                    drop(session);
                    self.pause(text).await?;
                }
                Err(SourceError::Broken(_)) if tries > 1 => tries -= 1,
                Err(error @ SourceError::Broken(_)) => return Err(error),
                outcome => {
                    (self.session, self.waited) = (Some(session), Duration::ZERO);
                    return outcome;
                }
            }
        }
    }

    /// Waits after a response that throttles the account. Fails if that would take too long.
    async fn pause(&mut self, text: String) -> Result<(), SourceError> {
        let pause = throttle::pause(&text, self.waited, self.server.max_pause);
        let throttled = SourceError::Throttled(text);
        let Some(pause) = pause else {
            return Err(throttled);
        };
        self.meter
            .paused(&self.login.address, pause, &throttled.to_string());
        self.waited += pause;
        tokio::time::sleep(pause).await;
        Ok(())
    }

    /// Takes the session, or opens one. The caller puts it back if it is still usable.
    async fn session(&mut self) -> Result<Session, SourceError> {
        if let Some(session) = self.session.take() {
            return Ok(session);
        }
        let mut pauses = PAUSES.into_iter();
        loop {
            match self.open().await {
                Err(SourceError::Throttled(text)) => self.pause(text).await?,
                // A greeting can refuse the connection.
                Err(SourceError::Broken(text)) if is_throttled(&text) => self.pause(text).await?,
                Err(SourceError::Broken(why)) => match pauses.next() {
                    Some(pause) => tokio::time::sleep(Duration::from_secs(pause)).await,
                    None => return Err(SourceError::NoSession(why)),
                },
                Err(SourceError::Refused(why)) => return Err(SourceError::NoSession(why)),
                outcome => return outcome,
            }
        }
    }

    async fn open(&self) -> Result<Session, SourceError> {
        let mut session = self.server.log_in(self.login).await?;
        if let Some((name, uid_validity)) = &self.selected {
            match exchange(self.server, &mut session, &examine(name)?, 0, &fact).await {
                Ok(facts) if selected(&facts).uid_validity == *uid_validity => {}
                Ok(_) | Err(SourceError::Refused(_)) => return Err(SourceError::Replaced),
                Err(error) => return Err(error),
            }
        }
        Ok(session)
    }
}

/// async-imap's own FETCH and LIST ignore a final NO, and would pass a partial answer as complete.
async fn exchange<T>(
    server: &Server,
    session: &mut Session,
    command: &str,
    expected: usize,
    pick: &impl Fn(&Response<'_>) -> Option<T>,
) -> Result<Vec<T>, SourceError> {
    let sent = server.timed(session.run_command(command)).await?;
    let mut picked = Vec::new();
    loop {
        let response = server.timed(session.read_response()).await?;
        let response = response.ok_or_else(closed)?;
        match response.parsed() {
            Response::Done {
                tag,
                status,
                outcome,
            } if *tag == sent => {
                let text = outcome.information.as_deref().unwrap_or_default();
                return match status {
                    // Gmail also appends `[THROTTLED]` to complete answers that it has merely delayed.
                    Status::Ok if picked.len() >= expected || !is_throttled(text) => Ok(picked),
                    _ if is_throttled(text) => Err(SourceError::Throttled(format!("{text:.200}"))),
                    // Microsoft 365 ends a session with its token. A new login gets a new one.
                    _ if text.contains("AccessTokenExpired") => Err(SourceError::Broken(format!(
                        "the source refused: {text:.200}"
                    ))),
                    _ => Err(SourceError::Refused(format!(
                        "the source refused: {text:.200}"
                    ))),
                };
            }
            Response::Data {
                status: Status::Bye,
                outcome,
            } => {
                let text = outcome.information.as_deref().unwrap_or_default();
                if is_throttled(text) {
                    return Err(SourceError::Throttled(format!("{text:.200}")));
                }
                let why = format!("the source closed the connection: {text:.200}");
                return Err(SourceError::Broken(why));
            }
            other => picked.extend(pick(other)),
        }
    }
}

fn examine(name: &str) -> Result<String, SourceError> {
    about("EXAMINE", name)
}

/// A command whose argument is a folder.
fn about(verb: &str, name: &str) -> Result<String, SourceError> {
    match name.contains(['\r', '\n', '\0']) {
        true => Err(SourceError::Refused(
            "the folder name contains a line break; rename it on the source".to_owned(),
        )),
        false => Ok(format!("{verb} \"{}\"", escape(name))),
    }
}

/// A response to EXAMINE.
enum Fact {
    Exists(u32),
    UidValidity(u32),
    UidNext(u32),
}

fn fact(response: &Response<'_>) -> Option<Fact> {
    match response {
        Response::MailboxData(MailboxDatum::Exists(count)) => Some(Fact::Exists(*count)),
        Response::Data { outcome, .. } => match outcome.code {
            Some(ResponseCode::UidValidity(value)) => Some(Fact::UidValidity(value)),
            Some(ResponseCode::UidNext(value)) => Some(Fact::UidNext(value)),
            _ => None,
        },
        _ => None,
    }
}

fn selected(facts: &[Fact]) -> Selected {
    let mut selected = Selected::default();
    for fact in facts {
        match *fact {
            Fact::Exists(count) => selected.exists = count,
            Fact::UidValidity(value) => selected.uid_validity = value,
            Fact::UidNext(value) => selected.uid_next = value,
        }
    }
    selected
}
