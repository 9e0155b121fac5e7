//! Backups as earlier releases wrote them are still read.

use postino_store_db::Family;

use super::super::earlier::Earlier;
use super::super::read_back;
use super::fixture::*;

#[test]
fn format_2_is_verified_and_read_without_its_deleted_bodies() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    incremental(directory, 5);
    assert_eq!(read_back(directory, QUIET).unwrap().format, 2);
    let source = source(directory, None).unwrap();
    let all = [email(2), email(3), body(2, 10), body(3, 10)];
    assert_eq!(read(source.shard(0)), all);
    assert_eq!(read(source.state(0)), all[..2]);
    assert_eq!(read(source.bodies(0, &ids(&[2]))), all[2..3]);
    assert!(all[2].0 == Family::Bodies && source.shard(1).is_err());

    let base = Earlier::open(storage(directory), CLUSTER, None).unwrap();
    assert!(base.err().unwrap().contains("older format 2"));
    assert_every_flip_is_found(directory, None);
}
