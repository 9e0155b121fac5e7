//! Random sources that a seed reproduces.
//!
//! The seed is that of the property tests, `PROPTEST_RNG_SEED`, which `.cargo/config.toml` sets. The load
//! generator runs without it and then draws a seed, so that two of its processes send different messages.

use std::sync::{LazyLock, Mutex};

use fastrand::Rng;

static SOURCE: LazyLock<Mutex<Rng>> =
    LazyLock::new(|| Mutex::new(selected().map_or_else(Rng::new, Rng::with_seed)));

/// The seed in the environment. Panics if it is not a number.
pub fn selected() -> Option<u64> {
    let text = std::env::var("PROPTEST_RNG_SEED").ok()?;
    Some(text.parse().expect("PROPTEST_RNG_SEED is a number"))
}

/// Restarts the sequence of [`fork`] from `seed`, for a program that has its own seed option.
pub fn restart(seed: u64) {
    SOURCE.lock().expect("no holder panics").seed(seed);
}

/// The next generator of this process. A test that runs alone gets the same sequence each time.
pub fn fork() -> Rng {
    SOURCE.lock().expect("no holder panics").fork()
}

/// The generator of a test's case. It depends only on the case's number and the selected seed.
pub fn case(number: u64) -> Rng {
    Rng::with_seed(number ^ selected().unwrap_or(0).rotate_left(32))
}
