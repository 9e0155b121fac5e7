//! Push by EventSource (RFC 8620 section 7.3).
//!
//! For push subscriptions, `subscription` has the methods, `follow` takes changes from the store, and
//! `pusher` posts them. `reminders` finds the alarms of events that are due.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::time::Duration;

use axum::body::Body;
use axum::extract::{RawQuery, State};
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse as _, Response};
use futures::{StreamExt as _, stream};
use postino_client::Items;
use postino_jmap::{MethodError, id};
use postino_proto::store::v1::{WatchEvent, WatchRequest};
use postino_web_login::{Caller, Problem};
use serde_json::json;
use tokio::sync::watch;
use tokio::time::{Instant, sleep};

use crate::call::Call;
use crate::concurrency::Permit;
use crate::failure::failed;
use crate::index;
use crate::server::Server;

mod follow;
mod pusher;
mod reminders;
mod shared;
mod states;
pub(crate) mod subscription;

pub(crate) use follow::follow;
pub(crate) use pusher::Pusher;
use shared::SharedAccounts;

/// Event streams per account and process.
pub(crate) const STREAMS: usize = 32;
/// The store's stream has an event every 2 s, which is the shortest ping interval.
const PING: std::ops::RangeInclusive<u64> = 2..=300;
/// Without pings, a comment keeps proxies from closing the connection.
const COMMENT: Duration = Duration::from_secs(25);
/// The pause after a failure of the store.
const RETRY: Duration = Duration::from_secs(1);

/// The query of the request.
#[derive(Default)]
struct Options {
    /// `None`: all.
    types: Option<Vec<String>>,
    close_after_state: bool,
    /// In seconds.
    ping: Option<u64>,
}

impl Options {
    fn parse(query: &str) -> Result<Self, Problem> {
        let mut options = Self::default();
        for (name, value) in form_urlencoded::parse(query.as_bytes()) {
            let invalid = || Problem::bad_request(format!("The value of {name} is not valid."));
            match (&*name, &*value) {
                ("types", "*") | ("closeafter", "no") | ("ping", "0") => {}
                ("types", list) => options.types = Some(list.split(',').map(Into::into).collect()),
                ("closeafter", "state") => options.close_after_state = true,
                ("closeafter", _) => return Err(invalid()),
                ("ping", seconds) => {
                    let seconds: u64 = seconds.parse().map_err(|_| invalid())?;
                    options.ping = Some(seconds.clamp(*PING.start(), *PING.end()));
                }
                _ => {}
            }
        }
        Ok(options)
    }

    fn wants(&self, kind: &str) -> bool {
        let is_listed = |types: &Vec<String>| types.iter().any(|name| name == kind);
        self.types.as_ref().is_none_or(is_listed)
    }
}

/// State strings by type. Those of a shared account are under the keys of `shared::GROUPS`.
type States = BTreeMap<String, String>;

/// The mod-sequence and the epoch of a change stream's newest event.
type Newest = watch::Receiver<(u64, u64)>;

/// Reads `events` until they end or the result is dropped. Events that waited for a stopped client would fill
/// the HTTP/2 window that all calls to the store share.
fn newest(mut events: Items<WatchEvent>) -> Newest {
    let (sender, receiver) = watch::channel((0, 0));
    postino_task::spawn(async move {
        loop {
            let event = tokio::select! {
                event = events.next() => event,
                () = sender.closed() => None,
            };
            let Some(Ok(event)) = event else { break };
            sender.send_replace((event.mod_seq, event.epoch));
        }
    });
    receiver
}

struct Stream {
    call: Call,
    options: Options,
    watch: Option<Newest>,
    shared: SharedAccounts,
    /// The states that the client has.
    told: States,
    /// The account's mod-sequence at which they were read, and when.
    read: Option<(u64, Instant)>,
    /// From the last event of `watch`.
    epoch: u64,
    written: Instant,
    is_done: bool,
    _permit: Permit,
}

pub(crate) async fn serve(
    State(server): State<Server>,
    caller: Caller,
    RawQuery(query): RawQuery,
    headers: HeaderMap,
) -> Result<Response, Problem> {
    let options = Options::parse(&query.unwrap_or_default())?;
    let permit = server
        .streams
        .permit(caller.account().account)
        .ok_or_else(|| {
            Problem::new(
                StatusCode::TOO_MANY_REQUESTS,
                "The account has too many event streams.",
            )
        })?;
    let mut events = Stream {
        call: Call::new(server, caller),
        options,
        watch: None,
        shared: SharedAccounts::new(),
        told: States::new(),
        read: None,
        epoch: 0,
        written: Instant::now(),
        is_done: false,
        _permit: permit,
    };
    match headers.get("last-event-id") {
        // The client is told at once what it has missed.
        Some(id) => events.told = form_urlencoded::parse(id.as_bytes()).into_owned().collect(),
        // Before the response begins, so that every later change is reported.
        None => _ = events.look().await.map_err(Problem::unavailable)?,
    }
    let rest = stream::unfold(events, |mut events| async move {
        let text = events.next().await?;
        events.written = Instant::now();
        Some((text, events))
    });
    // Some proxies hold the header back until the body begins.
    let body = stream::iter([": open\n\n".to_owned()]).chain(rest);
    let head = [
        (header::CONTENT_TYPE.as_str(), "text/event-stream"),
        ("x-accel-buffering", "no"),
    ];
    Ok((head, Body::from_stream(body.map(Ok::<_, Infallible>))).into_response())
}

impl Stream {
    /// The next text to send; `None` ends the response.
    async fn next(&mut self) -> Option<String> {
        while !self.is_done {
            let changed = self.look().await;
            if !self.call.caller.is_still_valid().await {
                break;
            }
            match changed {
                Ok(changed) if changed.is_empty() => {}
                Ok(changed) => {
                    self.is_done = self.options.close_after_state;
                    return Some(self.state_event(&changed));
                }
                Err(_) => sleep(RETRY).await,
            }
            match (self.options.ping, self.written.elapsed()) {
                (Some(ping), silence) if silence.as_secs() >= ping => {
                    return Some(format!(
                        "event: ping\ndata: {}\n\n",
                        json!({"interval": ping})
                    ));
                }
                (_, silence) if silence >= COMMENT && self.options.ping.is_none() => {
                    return Some(":\n\n".to_owned());
                }
                _ => {}
            }
        }
        None
    }

    /// Waits for the store's next event, and returns the states that have changed.
    async fn look(&mut self) -> Result<States, MethodError> {
        let mod_seq = self.mod_seq().await?;
        let mut changed = self.own_changes(mod_seq).await?;
        if shared::GROUPS
            .iter()
            .flat_map(|it| it.1)
            .any(|kind| self.options.wants(kind))
        {
            self.shared.follow(&self.call).await;
            let mut found = self.shared.take_changes(&mut self.told);
            let is_wanted = |types: &[&str]| types.iter().any(|kind| self.options.wants(kind));
            found.retain(|key, _| shared::parse_key(key).is_some_and(|it| is_wanted(it.1)));
            changed.extend(found);
        }
        Ok(changed)
    }

    async fn own_changes(&mut self, mod_seq: u64) -> Result<States, MethodError> {
        let is_known =
            |(known, at): (u64, Instant)| known == mod_seq && at.elapsed() < states::POLL;
        if self.read.is_some_and(is_known) {
            return Ok(States::new());
        }
        let (store, account) = (self.call.store(), self.call.account());
        let wants = |kind: &str| self.options.wants(kind);
        let mut changed = states::read(store, account, mod_seq, self.epoch, wants).await?;
        let has_advanced = self.read.is_none_or(|(known, _)| known != mod_seq);
        if has_advanced && self.options.wants(states::DELIVERY) {
            let told = self.told.get(states::DELIVERY);
            let told = told.and_then(|state| index::mod_seq_of(state, self.epoch));
            let state = states::delivery(&self.call, mod_seq, told).await;
            changed.insert(states::DELIVERY.to_owned(), index::state(state, self.epoch));
        }
        self.read = Some((mod_seq, Instant::now()));
        changed.retain(|kind, state| self.told.get(kind) != Some(&*state));
        self.told.extend(changed.clone());
        Ok(changed)
    }

    /// The own account's mod-sequence, after its next event or a change in a shared account.
    async fn mod_seq(&mut self) -> Result<u64, MethodError> {
        let mut watch = match self.watch.take() {
            Some(watch) => watch,
            None => {
                let request = WatchRequest {
                    account: Some(self.call.account()),
                    since: None,
                };
                newest(self.call.store().watch(request).await.map_err(failed)?)
            }
        };
        let known = self.read.map(|(mod_seq, _)| (mod_seq, self.epoch));
        let next = tokio::select! {
            event = watch.changed() => event.ok().map(|()| *watch.borrow_and_update()),
            () = self.shared.changed(), if known.is_some() => known,
        };
        let Some((mod_seq, epoch)) = next else {
            return Err(MethodError::described(
                "serverUnavailable",
                "the change stream ended",
            ));
        };
        (self.watch, self.epoch) = (Some(watch), epoch);
        Ok(mod_seq)
    }

    /// The event's id holds all states, so that any process can resume from it.
    fn state_event(&self, changed: &States) -> String {
        let account = id::ACCOUNT.format(self.call.account().account);
        let mut accounts = json!({});
        for (key, state) in changed {
            if let Some((owner, types)) = shared::parse_key(key) {
                for kind in types.iter().filter(|kind| self.options.wants(kind)) {
                    accounts[id::ACCOUNT.format(owner)][kind] = json!(state);
                }
            } else {
                accounts[&account][key] = json!(state);
            }
        }
        let data = json!({"@type": "StateChange", "changed": accounts});
        let mut id = form_urlencoded::Serializer::new(String::new());
        let id = id.extend_pairs(&self.told).finish();
        format!("event: state\nid: {id}\ndata: {data}\n\n")
    }
}
