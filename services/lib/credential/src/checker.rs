//! Checking passwords without letting them take the machine: so many hashes at once, so many
//! waiting, and a short memory of what was right.

use std::sync::Arc;
use std::time::Duration;

use argon2::{Algorithm, Argon2, PasswordHash, PasswordVerifier, Version};
use postino_cache::Cache;
use postino_config::AuthConfig;
use postino_proto::store::v1::Credential;
use postino_types::{AccountId, Secret};
use tokio::sync::Semaphore;
use tokio::time::timeout;
use zeroize::Zeroizing;

use super::imported::{ImportedHash, is_imported, replaced_id};
use super::make::{CredentialError, Params, hash, make};
use super::password::prepare;

/// The dearest stored hash that is computed, in KiB of memory and in passes over it: a record must
/// not be able to stop the process.
const DEAREST_KIB: u32 = 1024 * 1024;
const DEAREST_PASSES: u32 = 32;
/// Stands for the network where that does not matter.
const ANYWHERE: u64 = 0;
/// The longest time for which a wrong password is cached, or a right one passes without the throttle.
const SHORT_TTL: Duration = Duration::from_secs(60);

/// The lifetime of the checker's cached results.
pub(super) fn short_ttl(config: &AuthConfig) -> Duration {
    config.cache_ttl.get().min(SHORT_TTL)
}

/// What a check found.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Verdict {
    /// The password is right.
    Right,
    /// It is not, or there is nothing it could be right for.
    Wrong,
}

/// Under what a password is remembered: a keyed hash of it, of the very record that it is right or
/// wrong for, so that a new epoch or another hash never meets it, and of the network that it came from.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct Memory([u8; 32]);

/// Why nothing was found.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(super) enum CheckError {
    /// Too many log-ins wait already, or this one waited too long.
    #[error("too many concurrent logins")]
    Busy,
    /// The process is ending, or has a fault.
    #[error("a password was not hashed: {0}")]
    Unfinished(String),
    /// The record cannot be checked.
    #[error("the stored credential is not usable: {0}")]
    Record(String),
}

/// How busy the hashing of passwords is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Hashing {
    /// Hashes being computed.
    pub under_way: usize,
    /// So many may be at once.
    pub limit: usize,
    /// Log-ins that wait for theirs.
    pub waiting: usize,
}

/// Checks passwords; clones share its limits and its memory.
#[derive(Clone)]
pub(super) struct Checker(Arc<Inner>);

struct Inner {
    /// Hashes being computed, and how many there may be.
    computing: Arc<Semaphore>,
    computing_limit: usize,
    /// Log-ins in the queue or being computed, and how many there may be.
    admitted: Semaphore,
    admitted_limit: usize,
    wait: Duration,
    /// Successes.
    right: Cache<[u8; 32], ()>,
    /// Passwords that were wrong, from wherever. Apart, so that guesses drive out no success.
    wrong: Cache<[u8; 32], ()>,
    /// Of the hashes under which they are remembered. It dies with the process.
    key: [u8; 32],
    /// Hash of no password, for users who do not exist.
    decoy: String,
}

impl Checker {
    /// With the limits of the settings. Computes one hash: not for a task that must not block.
    pub(super) fn new(config: &AuthConfig) -> Result<Self, CredentialError> {
        let random = |octets: &mut [u8]| {
            getrandom::fill(octets).map_err(|error| CredentialError::Random(error.to_string()))
        };
        let (mut key, mut unknown) = ([0; 32], [0; 32]);
        random(&mut key)?;
        random(&mut unknown)?;
        let processors = std::thread::available_parallelism().map_or(1, usize::from);
        let computing = match usize::try_from(config.concurrency) {
            Ok(0) | Err(_) => processors,
            Ok(concurrency) => concurrency,
        };
        let waiting = usize::try_from(config.waiting).unwrap_or(usize::MAX);
        let admitted = computing
            .saturating_add(waiting)
            .min(Semaphore::MAX_PERMITS);
        let remembered = || {
            Cache::builder(config.cache_entries)
                .time_to_live(short_ttl(config))
                .build()
        };
        let decoy = hash(&blake3::hash(&unknown).to_hex(), &config.argon2)?;
        Ok(Self(Arc::new(Inner {
            computing: Arc::new(Semaphore::new(computing)),
            computing_limit: computing,
            admitted: Semaphore::new(admitted),
            admitted_limit: admitted,
            wait: config.wait.get(),
            right: remembered(),
            wrong: remembered(),
            key,
            decoy,
        })))
    }

    /// How busy it is.
    pub(super) fn hashing(&self) -> Hashing {
        let inner = &self.0;
        let under_way = inner.computing_limit - inner.computing.available_permits();
        let admitted = inner.admitted_limit - inner.admitted.available_permits();
        Hashing {
            under_way,
            limit: inner.computing_limit,
            // A hash goes on though whoever waited for it has gone.
            waiting: admitted.saturating_sub(under_way),
        }
    }

    /// Checks a password of an account against its credential. One that was wrong lately is not hashed
    /// again: it counts but once for whoever sends it, so he never has to wait, and could take all turns.
    pub(super) async fn check(
        &self,
        account: AccountId,
        credential: &Credential,
        password: &Secret,
    ) -> Result<Verdict, CheckError> {
        let memory = self.memory(account, credential, password, ANYWHERE);
        if self.was_wrong(&memory) {
            return Ok(Verdict::Wrong);
        }
        let (record, password) = match prepare(password) {
            _ if is_imported(&credential.password_hash) => {
                let typed = Zeroizing::new(password.expose().to_owned());
                (&credential.password_hash, typed)
            }
            Some(password) => (&credential.password_hash, password),
            // No credential was made from such a password; the work is done nevertheless.
            None => (&self.0.decoy, Zeroizing::default()),
        };
        let (checker, record) = (self.clone(), record.clone());
        self.in_turn(move || checker.compute(&memory, &record, &password))
            .await?
    }

    /// Does the work of a check for a user who does not exist, so that nobody learns that.
    pub(super) async fn check_nobody(
        &self,
        nobody: AccountId,
        password: &Secret,
    ) -> Result<(), CheckError> {
        let decoy = Credential {
            password_hash: self.0.decoy.clone(),
            ..Credential::default()
        };
        self.check(nobody, &decoy, password).await.map(|_| ())
    }

    /// Under what the password of a log-in would be remembered.
    pub(super) fn memory(
        &self,
        account: AccountId,
        credential: &Credential,
        password: &Secret,
        network: u64,
    ) -> Memory {
        let mut hasher = blake3::Hasher::new_keyed(&self.0.key);
        for number in [account.get(), credential.epoch, network] {
            hasher.update(&number.to_le_bytes());
        }
        hasher.update(blake3::hash(credential.password_hash.as_bytes()).as_bytes());
        hasher.update(password.expose().as_bytes());
        Memory(*hasher.finalize().as_bytes())
    }

    /// Whether that log-in was a success lately.
    pub(super) fn remembers(&self, memory: &Memory) -> bool {
        self.0.right.contains_key(&memory.0)
    }

    /// Remembers a success for a while.
    pub(super) fn remember(&self, memory: Memory) {
        self.0.right.insert(memory.0, ());
    }

    /// Makes the credential of a new password. Its hash costs what that of a log-in does, so it has to
    /// wait for its turn, too.
    pub(super) async fn make(
        &self,
        password: Secret,
        params: Params,
    ) -> Result<Credential, CredentialError> {
        self.in_turn(move || make(&password, &params))
            .await
            .unwrap_or_else(|error| Err(CredentialError::Busy(error.to_string())))
    }

    /// The same for the credential that replaces the imported hash of `old`.
    pub(super) async fn replace(
        &self,
        old: Credential,
        password: Secret,
        params: Params,
    ) -> Result<Credential, CredentialError> {
        let replace = move || {
            Ok(Credential {
                import_id: replaced_id(&old, &params)?,
                ..make(&password, &params)?
            })
        };
        self.in_turn(replace)
            .await
            .unwrap_or_else(|error| Err(CredentialError::Busy(error.to_string())))
    }

    fn was_wrong(&self, memory: &Memory) -> bool {
        self.0.wrong.contains_key(&memory.0)
    }

    /// Hashes a password, unless the same one was found wrong while this one waited for its turn.
    fn compute(
        &self,
        memory: &Memory,
        record: &str,
        password: &str,
    ) -> Result<Verdict, CheckError> {
        if self.was_wrong(memory) {
            return Ok(Verdict::Wrong);
        }
        let verdict = match is_imported(record) {
            true => self.verify_imported(record, password)?,
            false => verify(record, password)?,
        };
        if verdict == Verdict::Wrong {
            self.0.wrong.insert(memory.0, ());
        }
        Ok(verdict)
    }

    fn verify_imported(&self, record: &str, password: &str) -> Result<Verdict, CheckError> {
        let hash = ImportedHash::stored(record);
        let hash = hash.map_err(|error| CheckError::Record(error.to_string()))?;
        match hash.verify(password) {
            true => Ok(Verdict::Right),
            // A fast hash must not make a guess cheaper than one at an unknown user.
            false => verify(&self.0.decoy, "").map(|_| Verdict::Wrong),
        }
    }

    /// Hashes beside so many others, and no more.
    pub(super) async fn in_turn<T: Send + 'static>(
        &self,
        hash: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, CheckError> {
        let _admitted = self
            .0
            .admitted
            .try_acquire()
            .map_err(|_| CheckError::Busy)?;
        let turn = timeout(self.0.wait, Arc::clone(&self.0.computing).acquire_owned());
        let Ok(Ok(permit)) = turn.await else {
            return Err(CheckError::Busy);
        };
        let work = postino_task::blocking(move || {
            // Held by the work, not by who waits for it: that one may be gone.
            let _permit = permit;
            hash()
        });
        work.await
            .map_err(|error| CheckError::Unfinished(error.to_string()))
    }
}

pub(super) fn verify(record: &str, password: &str) -> Result<Verdict, CheckError> {
    let unusable = |error: &dyn std::fmt::Display| CheckError::Record(error.to_string());
    let hash = PasswordHash::new(record).map_err(|error| unusable(&error))?;
    let params = argon2::Params::try_from(&hash).map_err(|error| unusable(&error))?;
    if params.m_cost() > DEAREST_KIB || params.t_cost() > DEAREST_PASSES {
        return Err(CheckError::Record("the hash is too expensive".to_owned()));
    }
    // Algorithm, version and cost come from the record.
    let argon2 = Argon2::new(Algorithm::Argon2id, Version::V0x13, params);
    match argon2.verify_password(password.as_bytes(), &hash) {
        Ok(()) => Ok(Verdict::Right),
        Err(argon2::password_hash::Error::PasswordInvalid) => Ok(Verdict::Wrong),
        Err(error) => Err(unusable(&error)),
    }
}

#[cfg(test)]
mod tests {
    use postino_config::{Argon2Params, ByteSize};

    use super::*;

    const ALICE: AccountId = AccountId::new(1);

    fn config() -> AuthConfig {
        let argon2 = Argon2Params {
            memory: ByteSize::kib(64),
            passes: 1,
            lanes: 1,
        };
        AuthConfig {
            argon2,
            ..AuthConfig::default()
        }
    }

    fn credential(password: &str, epoch: u64) -> Credential {
        let made = make(&Secret::new(password), &Params::new(&config())).expect("made");
        Credential { epoch, ..made }
    }

    #[tokio::test]
    async fn only_the_right_password_is_right() {
        let checker = Checker::new(&config()).expect("made");
        let record = credential("old", 1);
        for (password, verdict) in [("old", Verdict::Right), ("no", Verdict::Wrong)] {
            let checked = checker.check(ALICE, &record, &Secret::new(password)).await;
            assert_eq!(checked, Ok(verdict), "{password}");
        }
    }

    #[test]
    fn a_success_is_remembered_for_the_very_record_and_network() {
        let checker = Checker::new(&config()).expect("made");
        let (account, record, password) = (AccountId::new(1), credential("x", 1), Secret::new("x"));
        let memory = checker.memory(account, &record, &password, 7);
        assert!(!checker.remembers(&memory));
        checker.remember(memory);
        assert!(checker.remembers(&memory));
        let later = Credential {
            epoch: 2,
            ..record.clone()
        };
        for other in [
            checker.memory(account, &later, &password, 7),
            checker.memory(account, &credential("x", 1), &password, 7),
            checker.memory(AccountId::new(2), &record, &password, 7),
            checker.memory(account, &record, &Secret::new("y"), 7),
            checker.memory(account, &record, &password, 8),
        ] {
            assert!(!checker.remembers(&other));
        }
    }

    #[tokio::test]
    async fn what_cannot_be_a_password_is_wrong() {
        let checker = Checker::new(&config()).expect("made");
        let record = credential("x", 1);
        for password in ["", "\0", &"x".repeat(2000)] {
            let verdict = checker.check(ALICE, &record, &Secret::new(password)).await;
            assert_eq!(verdict, Ok(Verdict::Wrong), "{password:?}");
        }
    }

    /// Whoever sent one over and over kept everybody else from logging in.
    #[tokio::test]
    async fn a_wrong_password_that_comes_again_costs_no_hash() {
        let config = AuthConfig {
            concurrency: 1,
            wait: postino_config::Duration::millis(1),
            ..config()
        };
        let checker = Checker::new(&config).expect("made");
        let (record, nobody) = (credential("x", 1), AccountId::new(2));
        let (wrong, other) = (Secret::new("y"), Secret::new("z"));
        let first = checker.check(ALICE, &record, &wrong).await;
        assert_eq!(first, Ok(Verdict::Wrong));
        assert_eq!(checker.check_nobody(nobody, &wrong).await, Ok(()));
        let _turn = checker.0.computing.try_acquire().expect("free");
        let again = checker.check(ALICE, &record, &wrong).await;
        assert_eq!(again, Ok(Verdict::Wrong));
        assert_eq!(checker.check_nobody(nobody, &wrong).await, Ok(()));
        // Others are, and so is this one once the password has changed.
        for (record, password) in [(&record, &other), (&credential("y", 2), &wrong)] {
            let hashed = checker.check(ALICE, record, password).await;
            assert_eq!(hashed, Err(CheckError::Busy));
        }
        let hashed = checker.check_nobody(nobody, &other).await;
        assert_eq!(hashed, Err(CheckError::Busy));
    }

    #[tokio::test]
    async fn the_queue_is_bounded_and_so_is_the_wait() {
        let config = AuthConfig {
            concurrency: 1,
            waiting: 0,
            wait: postino_config::Duration::millis(1),
            ..config()
        };
        let checker = Checker::new(&config).expect("made");
        let record = credential("x", 1);
        let password = Secret::new("x");
        let admitted = checker.0.admitted.try_acquire().expect("free");
        assert_eq!(
            checker.check(ALICE, &record, &password).await,
            Err(CheckError::Busy)
        );
        drop(admitted);
        let turn = Arc::clone(&checker.0.computing)
            .try_acquire_owned()
            .expect("free");
        assert_eq!(
            checker.check(ALICE, &record, &password).await,
            Err(CheckError::Busy)
        );
        // Nor may users stop the process by ever new passwords.
        let new = || checker.make(Secret::new("y"), Params::new(&config));
        let refused = new().await;
        assert!(
            matches!(refused, Err(CredentialError::Busy(_))),
            "{refused:?}"
        );
        drop(turn);
        assert_eq!(
            checker.check(ALICE, &record, &password).await,
            Ok(Verdict::Right)
        );
        new().await.expect("made");
    }

    #[test]
    fn it_can_be_seen_how_busy_it_is() {
        let config = AuthConfig {
            concurrency: 2,
            ..config()
        };
        let checker = Checker::new(&config).expect("made");
        let hashing = |under_way, waiting| Hashing {
            under_way,
            limit: 2,
            waiting,
        };
        assert_eq!(checker.hashing(), hashing(0, 0));
        let _admitted = checker.0.admitted.try_acquire_many(3).expect("free");
        let _turn = checker.0.computing.try_acquire().expect("free");
        assert_eq!(checker.hashing(), hashing(1, 2));
    }

    #[tokio::test]
    async fn a_record_that_is_broken_or_too_dear_is_an_error() {
        let checker = Checker::new(&config()).expect("made");
        let dear = credential("x", 1)
            .password_hash
            .replace("m=64", "m=99999999");
        for hash in ["", "plain", "$6$abc$def", &dear] {
            let record = Credential {
                password_hash: hash.to_owned(),
                ..Credential::default()
            };
            let verdict = checker.check(ALICE, &record, &Secret::new("x")).await;
            assert!(
                matches!(verdict, Err(CheckError::Record(_))),
                "{hash:?}: {verdict:?}"
            );
        }
    }
}
