//! Golden bytes of the keys and rows of sharing.

use super::*;
use crate::model::share_links::LinkRow;

#[test]
fn rows_are_golden() {
    let acl = acls::AclRow {
        entries: [(7, 3)].into(),
        mod_seq: 5,
    };
    assert_eq!(encode(&acl)[..], [1, 0x0a, 4, 8, 7, 0x10, 3, 0x10, 5]);
    let link = LinkRow {
        audience: 7,
        acl_mod_seq: 5,
        collections_mod_seq: 6,
        send_as: true,
        send_on_behalf: true,
        boundary: String::new(),
    };
    assert_eq!(
        encode(&link)[..],
        [1, 8, 7, 0x10, 5, 0x18, 1, 0x20, 1, 0x28, 6]
    );
    let allowed = LinkRow {
        boundary: "a/".into(),
        ..LinkRow::default()
    };
    assert_eq!(encode(&allowed)[..], [1, 0x32, 2, b'a', b'/']);
    let space = Space::new(ShardId::new(1), 1);
    for (key, golden) in [
        (acls::key(space, 1, 2), space.key().u64(1).u8(112).u64(2)),
        (
            share_links::key(space, 1, 2),
            space.key().u8(113).u64(1).u64(2),
        ),
        (
            share_links::index_key(space, 2, 1),
            space.key().u8(114).u64(2).u64(1),
        ),
    ] {
        assert_eq!(key.as_slice(), golden.as_slice());
    }
    // The published BLAKE3 hash of no bytes.
    assert_eq!(share_links::audience_of(""), 0xaf13_49b9_f5f9_a1a6);
}
