//! Settings that save CPU time in every test that does not depend on them.

/// Few shards and cheap password hashes. They are environment variables, so `--set` overrides them.
pub(crate) const SETTINGS: [(&str, &str); 2] = [
    ("POSTINO__STORE__SHARDS", "3"),
    ("POSTINO__AUTH__ARGON2__MEMORY", "65536 B"),
];
