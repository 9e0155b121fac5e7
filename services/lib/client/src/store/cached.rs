//! Cached reads of the directory.
//!
//! Each `DirectoryReads/Read` reports what has changed since the last one, and so renews a lease on all
//! other cached answers. An idle process makes no calls. `known` keeps the answers, `changes` decides which
//! of them still hold, and `outage` reads a replica while shard 0 has no quorum.

mod addresses;
mod changes;
mod colleagues;
mod known;
mod level;
mod organisations;
mod outage;
mod principals;
mod rules;
mod settings;
mod shares;
mod subaddresses;

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use postino_proto::directory::MAX_QUESTIONS;
use postino_proto::store::v1::directory_question::About;
use postino_proto::store::v1::directory_reads_client::DirectoryReadsClient;
use postino_proto::store::v1::{
    DirectoryQuestion, GetLoginAccountResponse, GetRecordRequest, LookupResponse,
    ReadDirectoryRequest, ReadDirectoryResponse, Record, RecordKind,
};
use postino_types::ShardId;
use tokio::time::{Instant, sleep, timeout};
use tonic::Status;

use super::{Limits, StoreClient, StoreClientConfig, timed};
use crate::retry::Method;
use crate::{CallError, Channel, DIRECTORY_MEMORY};
pub use colleagues::Colleagues;
use known::{Answer, Cached, Known};
use outage::Outage;
pub use rules::CachedRules;
pub use settings::{AccountLimits, DirectoryConfig};

/// How long the first read may take before the nodes are asked whether shard 0 has quorum.
const FIRST_READ: Duration = Duration::from_secs(2);
/// How long after that read an absent address waits for a leader, whose answer is certain.
const ELECTION: Duration = Duration::from_secs(1);
/// How often a lookup that waits for another one to renew the lease checks for an outage.
const RENEWAL_WAIT: Duration = Duration::from_millis(200);
/// The pause before a read is repeated during an outage.
const PAUSE: Duration = Duration::from_millis(100);

pub(super) struct State {
    known: Known,
    colleagues: colleagues::Listings,
    outage: Outage,
    delimiters: String,
    account_limits: AccountLimits,
    /// The highest feature level that the store has reported.
    level: Mutex<Option<u32>>,
    /// Held by the lookup that renews the lease.
    renewal: tokio::sync::Mutex<()>,
}

impl State {
    pub(super) fn new(client: &StoreClientConfig, directory: &DirectoryConfig) -> Self {
        Self {
            known: Known::new(client.directory_entries, client.directory_ttl.get()),
            colleagues: colleagues::Listings::default(),
            outage: Outage::new(directory),
            delimiters: directory.recipient_delimiters.clone(),
            account_limits: directory.account_limits,
            level: Mutex::default(),
            renewal: tokio::sync::Mutex::default(),
        }
    }

    /// Waits while another lookup renews the lease, so that a slow leader does not get a call from each one.
    /// `None` once a read has failed, or after [`FIRST_READ`].
    async fn turn_to_renew(&self) -> Option<tokio::sync::MutexGuard<'_, ()>> {
        let deadline = Instant::now() + FIRST_READ;
        let mut turn = std::pin::pin!(self.renewal.lock());
        loop {
            if let Ok(guard) = timeout(RENEWAL_WAIT, turn.as_mut()).await {
                return Some(guard);
            }
            if self.outage.is_suspected() || Instant::now() >= deadline {
                return None;
            }
        }
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl StoreClient {
    /// What the directory holds for a folded address, as of at most 1 s ago unless it is marked as stale.
    pub async fn cached_lookup(&self, address: String) -> Result<Arc<LookupResponse>, CallError> {
        self.ask(About::Address(address)).await?.into_address()
    }

    /// Whether a folded domain is hosted, as of at most 1 s ago, also if it is absent. So a new domain may
    /// be missed, and the answer must not refuse mail.
    pub async fn was_hosted(&self, domain: &str) -> Result<bool, CallError> {
        let question = About::Address(format!("@{domain}"));
        let known = &self.0.directory.known;
        let answer = match known.get_within(&question, Instant::now(), DIRECTORY_MEMORY) {
            Cached::Current(answer) => answer,
            Cached::Expired | Cached::Missing => self.ask(question).await?,
        };
        Ok(answer.into_address()?.domain_is_local)
    }

    /// Looks up many addresses, in one call for each 1,000 that are not cached.
    #[postino_boxed::boxed]
    pub async fn cached_lookups(
        &self,
        addresses: &[String],
    ) -> Result<Vec<Arc<LookupResponse>>, CallError> {
        let questions: Vec<About> = addresses.iter().cloned().map(About::Address).collect();
        let answers = self.ask_all(&questions).await?;
        answers.into_iter().map(Answer::into_address).collect()
    }

    /// A stored record of shard 0, as of at most 1 s ago, or from before an outage of that shard.
    pub async fn cached_record(
        &self,
        kind: RecordKind,
        key: &str,
    ) -> Result<Option<Record>, CallError> {
        let (kind, key) = (kind.into(), key.to_owned());
        let answer = self
            .ask(About::Record(GetRecordRequest { kind, key }))
            .await?;
        let now_ms = postino_clock::now_ms();
        let record = answer.record.map(Arc::unwrap_or_clone);
        Ok(record.filter(|record| record.expires_ms == 0 || record.expires_ms > now_ms))
    }

    /// The same, but an absence is also used for the whole lease. Every writer of the record must wait for
    /// [`DIRECTORY_MEMORY`] before anything relies on it.
    pub async fn leased_record(
        &self,
        kind: RecordKind,
        key: &str,
    ) -> Result<Option<Record>, CallError> {
        let question = About::Record(GetRecordRequest {
            kind: kind.into(),
            key: key.to_owned(),
        });
        let known = &self.0.directory.known;
        let is_absent = matches!(
            known.get_within(&question, Instant::now(), DIRECTORY_MEMORY),
            Cached::Current(Answer { record: None, .. })
        );
        match is_absent {
            true => Ok(None),
            false => self.cached_record(kind, key).await,
        }
    }

    /// Whether `directory.account_limits` is on.
    pub fn has_account_limits(&self) -> bool {
        self.0.directory.account_limits != AccountLimits::Off
    }

    /// The addresses that lead to an account, as of at most 1 s ago, or from before an outage of shard 0.
    pub async fn cached_senders(&self, account: u64) -> Result<Vec<String>, CallError> {
        Ok(self.ask(About::SendersOf(account)).await?.senders)
    }

    /// An account's entry and grant, as of at most [`ABSENCE_MEMORY`](crate::ABSENCE_MEMORY) ago, or from
    /// before an outage of shard 0. Only for store nodes.
    pub async fn cached_login_account(
        &self,
        account: u64,
    ) -> Result<GetLoginAccountResponse, CallError> {
        let found = self.ask(About::LoginAccount(account)).await?.login_account;
        found.map(Arc::unwrap_or_clone).ok_or_else(no_answer)
    }

    #[postino_boxed::boxed]
    async fn ask(&self, question: About) -> Result<Answer, CallError> {
        if let Cached::Current(answer) = self.0.directory.known.get(&question, Instant::now()) {
            return Ok(answer);
        }
        let mut answers = self.ask_all(&[question]).await?;
        answers.pop().ok_or_else(no_answer)
    }

    #[postino_boxed::boxed]
    async fn ask_all(&self, questions: &[About]) -> Result<Vec<Answer>, CallError> {
        let state = &self.0.directory;
        let mut answers: Vec<Option<Answer>> = vec![None; questions.len()];
        // A lease that was renewed after this time is as good as a call of our own.
        let arrived = Instant::now();
        let mut renewal = None;
        loop {
            let (mut open, mut is_expired) = (Vec::new(), true);
            for (place, question) in questions.iter().enumerate() {
                if answers[place].is_some() {
                    continue;
                }
                match state.known.get(question, arrived) {
                    Cached::Current(answer) => answers[place] = Some(answer),
                    cached => {
                        is_expired &= matches!(cached, Cached::Expired);
                        open.push(place);
                    }
                }
            }
            if open.is_empty() {
                return Ok(answers.into_iter().flatten().collect());
            }
            if is_expired && renewal.is_none() && !state.outage.is_suspected() {
                renewal = Some(state.turn_to_renew().await);
                self.waited_for(ShardId::CONTROL, arrived.elapsed());
                continue;
            }
            if !is_expired {
                // After a change each lookup needs its own call, and those must not take turns.
                renewal = None;
            }
            open.truncate(MAX_QUESTIONS);
            let asked: Vec<About> = open.iter().map(|at| questions[*at].clone()).collect();
            let found = self.read_directory(&asked).await?;
            if found.is_empty() {
                return Err(no_answer());
            }
            for (place, answer) in open.into_iter().zip(found) {
                answers[place] = Some(answer);
            }
        }
    }

    /// The answers to the first questions, from the store.
    async fn read_directory(&self, questions: &[About]) -> Result<Vec<Answer>, CallError> {
        let (state, whole) = (&self.0.directory, self.quick().call);
        let deadline = Instant::now() + whole;
        let mut limit = None;
        loop {
            let error = match self.stand_in().await {
                Some(stand_in) => match self.read_stale(&stand_in.endpoint, questions).await {
                    // It may be no more than an election, after which an absence is certain.
                    Ok(found)
                        if stand_in.since.elapsed() < ELECTION
                            && !self.has_lost_several_stores()
                            && Instant::now() + PAUSE < deadline
                            && found.iter().any(Answer::is_absent) =>
                    {
                        sleep(PAUSE).await;
                        continue;
                    }
                    Ok(found) => return Ok(found),
                    Err(error) => error,
                },
                None => match self.read_from_quorum(questions, limit).await {
                    Ok(found) => {
                        state.outage.end();
                        return Ok(found);
                    }
                    Err(error @ (CallError::Unavailable(_) | CallError::Unknown(_))) => {
                        state.outage.suspect();
                        error
                    }
                    Err(error) => return Err(error),
                },
            };
            let left = deadline.saturating_duration_since(Instant::now() + PAUSE);
            if left.is_zero() {
                return Err(error);
            }
            limit = Some(left.min(self.quick().attempt));
            sleep(PAUSE).await;
        }
    }

    /// `limit` is `None` for the first read, which ends early if quorum is in doubt.
    async fn read_from_quorum(
        &self,
        questions: &[About],
        limit: Option<Duration>,
    ) -> Result<Vec<Answer>, CallError> {
        let first = FIRST_READ.min(self.quick().call);
        tokio::select! {
            biased;
            found = self.read_current(questions, limit.unwrap_or(first)) => found,
            () = self.several_stores_lost(), if limit.is_none() => {
                Err(CallError::Unavailable("several stores do not answer".to_owned()))
            }
        }
    }

    async fn read_current(
        &self,
        questions: &[About],
        limit: Duration,
    ) -> Result<Vec<Answer>, CallError> {
        let known = &self.0.directory.known;
        let (asked, since) = (Instant::now(), known.version());
        let limits = Limits {
            call: limit,
            ..self.quick()
        };
        let attempt =
            |channel, limit| self.send_read(channel, timed(request(since, questions), limit));
        let response = self
            .call(
                ShardId::CONTROL,
                Method::of(&postino_proto::calls::store::DIRECTORY_READS.read),
                limits,
                attempt,
            )
            .await?;
        Ok(known.learn(asked, since, questions, response))
    }

    async fn send_read(
        &self,
        channel: Channel,
        request: tonic::Request<ReadDirectoryRequest>,
    ) -> Result<ReadDirectoryResponse, Status> {
        let mut stub =
            DirectoryReadsClient::new(channel).max_decoding_message_size(self.max_message());
        Ok(stub.read(request).await?.into_inner())
    }
}

fn request(since: u64, questions: &[About]) -> ReadDirectoryRequest {
    let question = |about: &About| DirectoryQuestion {
        about: Some(about.clone()),
    };
    ReadDirectoryRequest {
        since,
        questions: questions.iter().map(question).collect(),
        stale: false,
        with_subjects: true,
    }
}

fn no_answer() -> CallError {
    CallError::Unavailable("the directory gave no answer".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_lookup_waits_for_a_slow_renewal_until_a_read_fails() {
        let state = State::new(&StoreClientConfig::default(), &DirectoryConfig::default());
        let holder = state.turn_to_renew().await;
        assert!(holder.is_some());
        let began = Instant::now();
        let fail = async {
            sleep(RENEWAL_WAIT * 2).await;
            state.outage.suspect();
        };
        let wait = async {
            assert!(state.turn_to_renew().await.is_none());
            assert!(began.elapsed() >= RENEWAL_WAIT * 2);
        };
        tokio::join!(fail, wait);
        drop(holder);
        assert!(state.turn_to_renew().await.is_some());
    }
}
