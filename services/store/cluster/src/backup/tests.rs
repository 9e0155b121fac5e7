//! The operations that also work without a running cluster.

#[expect(dead_code, reason = "the other crate's tests use the rest")]
#[path = "../../../backup/src/tests/fixture.rs"]
mod fixture;
mod objects;
mod pruning;
