use super::*;
use crate::model::blobs;

fn write(blob: u64, number: u32, data: &'static str) -> Kind {
    let data = data.into();
    let chunk = Some(BlobChunk { blob, number, data });
    Kind::WriteBlob(WriteBlobCommand {
        account: 1,
        chunk,
        discard: 0,
    })
}

fn ids(bench: &Bench) -> Vec<u64> {
    let all = blobs::list(&bench.db, bench.space, 1).unwrap();
    all.into_iter().map(|(id, _)| id).collect()
}

#[test]
fn an_aborted_upload_is_deleted_at_once() {
    let mut bench = Bench::new();
    let command = WriteBlobCommand {
        account: 1,
        chunk: None,
        discard: 7,
    };
    assert_eq!(command.encode_to_vec(), [8, 1, 24, 7]);
    let discard = Kind::WriteBlob(command);
    bench.done(Kind::RaiseLevel(RaiseLevelCommand { level: 12 }));
    for (blob, number) in [(7, 0), (7, 1), (8, 0)] {
        bench.done(write(blob, number, "ab"));
    }
    bench.refused(discard.clone());
    bench.done(Kind::RaiseLevel(RaiseLevelCommand { level: 13 }));
    bench.done(discard.clone());
    bench.done(discard);
    assert_eq!(bench.refused(write(7, 2, "late")), RefusalKind::NotFound);
    assert_eq!(ids(&bench), [8]);
    let chunks = bench.space.key().u64(1).u8(blobs::CHUNK);
    assert_eq!(bench.count(Family::Mailbox, chunks), 1);
}

#[test]
fn chunks_are_appended_once_and_expire() {
    let mut bench = Bench::new();
    assert_eq!(
        bench.refused(write(7, 0, "ab")),
        RefusalKind::FailedPrecondition
    );
    bench.done(Kind::RaiseLevel(RaiseLevelCommand { level: 8 }));
    for (number, data) in [(0, "ab"), (1, "c"), (1, "c")] {
        bench.done(write(7, number, data));
    }
    assert_eq!(bench.refused(write(7, 3, "d")), RefusalKind::NotFound);
    let (row, data) = blobs::read(&bench.db, bench.space, 1, 7, 1)
        .unwrap()
        .unwrap();
    assert_eq!((row.size, &data[..]), (3, &b"c"[..]));
    let golden = blobs::BlobRow {
        expires_ms: 5,
        ..row
    };
    assert_eq!(prost::Message::encode_to_vec(&golden), [8, 3, 16, 2, 24, 5]);

    let sweep = || {
        Kind::WriteBlob(WriteBlobCommand {
            account: 1,
            ..WriteBlobCommand::default()
        })
    };
    bench.done(sweep());
    assert_eq!(ids(&bench), [7]);
    bench.now_ms = row.expires_ms;
    bench.done(sweep());
    assert_eq!(ids(&bench), [0; 0]);
    let chunk = blobs::chunk(bench.space, 1, 7, 0);
    assert_eq!(Rows::get(&bench.db, Family::Mailbox, chunk).unwrap(), None);
}
