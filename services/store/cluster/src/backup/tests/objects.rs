//! Checking the objects that a backup needs.

use postino_client::Channels;
use postino_proto::store::v1::Pack;

use super::super::check_objects;
use super::fixture::{QUIET, pack, source, stored, take};

#[tokio::test]
async fn dead_and_lost_packs_need_no_object_and_a_live_one_must_be_checked() {
    let root = tempfile::tempdir().unwrap();
    let (without, with) = (root.path().join("without"), root.path().join("with"));
    let dead = Pack {
        live_bodies: 0,
        ..pack(1)
    };
    let lost = Pack {
        id: 2,
        lost: true,
        live_bodies: 3,
        ..Pack::default()
    };
    let rows = [stored(&dead), stored(&lost), stored(&pack(3))];
    take(&without, None, None, &rows[..2], 5);
    take(&with, None, None, &rows, 5);
    let channels = Channels::new(Default::default());

    let backup = source(&without, None).unwrap();
    let summary = backup.summary();
    assert_eq!((summary.bucket_bytes, summary.lost_bodies), (0, 3));
    let checked = check_objects(&backup, &channels, &[], QUIET).await;
    assert_eq!(checked.unwrap(), Default::default());

    let backup = source(&with, None).unwrap();
    assert_eq!(
        (backup.summary().format, backup.summary().bucket_bytes),
        (3, 100)
    );
    let refused = check_objects(&backup, &channels, &[], QUIET).await;
    let refused = refused.unwrap_err().to_string();
    assert!(refused.contains("cannot be checked"), "{refused}");
}
