//! The bytes of segments, claims and markers.

use bytes::Bytes;
use data_encoding::HEXLOWER;
use postino_proto::raft::v1::Entry;
use postino_proto::raft::v1::entry::{Blank, Payload};
use postino_seal::Keyring;
use postino_store_raft::Mark;

use super::{entry, segment};
use crate::Location;
use crate::direct::Spare;
use crate::log::segment::{Fault, decode_entries, decode_header};
use crate::log::{Archive, Claim, Demotion, End, Fork, Need, Run};
use crate::tests::fixture::keys;

const NAME: &str = "log/000000/00000000/0000000002000-w-7";
const PLAIN: &str = "\
    504c4701000000470a016812256c6f672f3030303030302f30303030303030302f30303030303030303032303030\
    2d772d37221b08031001180420e8072a06000701000004320303010938dc0b4802999ba0e352f3c77428d51ae015\
    f924430a580a2908011005222308eb07121e0a01631a06736563726574a21f103031323334353637383961626364\
    65660a06080210061a000a2308021007221d08e90712180a01631006a21f10303132333435363738396162636465\
    66063eac7c7b36159237926dda7c28da02";
/// With the size of its content, which 0.3.0 does not write.
const SIZED: &str = "\
    504c4701000000490a016812256c6f672f3030303030302f30303030303030302f30303030303030303032303030\
    2d772d37221b08031001180420e8072a06000701000004320303010938dc0b4802285ab314e1500b11a8a2d1f08c\
    96aecb41170a580a2908011005222308eb07121e0a01631a06736563726574a21f10303132333435363738396162\
    636465660a06080210061a000a2308021007221d08e90712180a01631006a21f1030313233343536373839616263\
    646566947b4d29251740a56d3a2c75ce040b43";
/// Under the master key of 32 bytes of 1.
const SEALED: &str = "\
    504c4701000000920a016812256c6f672f3030303030302f30303030303030302f30303030303030303032303030\
    2d772d371a49012dc60a2030cdcfa30808080808080808080808080808080871e7cb98fe315381472d60f878ad37\
    ea7781e6a06dd33fc793735c8f5987bd58e1a45355f8241bdb626070051f206a60221b08031001180420e8072a06\
    000701000004320303010938dc0b480285dcb5969fbe4f86a95a44f336d78a88022bd7aa881e15490d625443311c\
    5a9dfc292a9fc8bc4cebb0efb87526da3d7d4597e3e4841e55ad7c2a8e81629df350b849143b8264a2173b063e25\
    494e1f1132b24c24529edc797e23b8ebbf645d2b30d73a6581c37c7f69a7a6256967578a4d5e76149acec6b26f21";

/// Two entries share their body, and the second one's stamp is earlier.
fn sample() -> Run {
    let shared = |term, index, time_ms| entry(term, index, time_ms, b"secret", b"0123456789abcdef");
    let blank = Entry {
        term: 2,
        index: 6,
        payload: Some(Payload::Blank(Blank {})),
    };
    Run {
        shard: 3,
        before: Mark {
            term: 1,
            index: 4,
            stamp_ms: 1000,
        },
        entries: vec![shared(1, 5, 1003), blank, shared(2, 7, 1001)],
        reach_ms: 1500,
        needs: vec![Need {
            at: 7,
            shard: 1,
            upto: 9,
        }],
        resigned_term: 2,
        ..Run::default()
    }
}

fn bytes(hex: &str) -> Vec<u8> {
    HEXLOWER.decode(hex.as_bytes()).unwrap()
}

fn decode(file: &[u8], keys: Option<&Keyring>) -> Result<Vec<Vec<Entry>>, Fault> {
    let header = decode_header(file, "h", NAME)?;
    decode_entries(Bytes::copy_from_slice(file), &header, keys)
}

#[test]
fn segments_are_golden() {
    let (name, file) = segment("h", 2000, vec![sample()])
        .encode(None, &Spare::default())
        .unwrap();
    assert_eq!((name.as_str(), &*HEXLOWER.encode(&file)), (NAME, SIZED));
    let size = decode_header(&file, "h", NAME).unwrap().least_size();
    assert_eq!(size, file.len() as u64);
    for golden in [PLAIN, SIZED, SEALED].map(bytes) {
        let size = decode_header(&golden, "h", NAME).unwrap().least_size();
        assert!(size <= golden.len() as u64, "it counts as truncated");
        assert_eq!(
            decode(&golden, Some(&keys(&[1]))),
            Ok(vec![sample().entries])
        );
        let header = decode_header(&golden, "h", NAME).unwrap();
        assert_eq!(header.runs[0].needs().collect::<Vec<_>>(), sample().needs);
    }
}

#[test]
fn a_sealed_segment_opens_only_with_its_key_which_may_be_a_previous_one() {
    let encoded = segment("h", 2000, vec![sample()]).encode(Some(&keys(&[1])), &Spare::default());
    let (_, file) = encoded.unwrap();
    assert!(!file.windows(6).any(|part| part == b"secret"));
    assert_eq!(
        decode(&file, Some(&keys(&[2, 1]))),
        Ok(vec![sample().entries])
    );
    for keys in [None, Some(keys(&[2]))] {
        assert!(matches!(
            decode(&file, keys.as_ref()),
            Err(Fault::Refused(_))
        ));
    }
}

#[test]
fn every_flip_cut_and_other_name_is_damage() {
    let keys = keys(&[1]);
    let is_damaged = |file: &[u8]| matches!(decode(file, Some(&keys)), Err(Fault::Damaged(_)));
    for whole in [PLAIN, SEALED].map(bytes) {
        for place in 0..whole.len() {
            let mut changed = whole.clone();
            changed[place] ^= 1;
            assert!(
                is_damaged(&changed) && is_damaged(&whole[..place]),
                "{place}"
            );
        }
        assert!(decode_header(&whole, "other", NAME).is_err());
        assert!(decode_header(&whole, "h", "other").is_err());
    }
}

#[test]
fn a_run_with_a_hole_is_not_written() {
    let mut run = sample();
    run.entries.remove(1);
    assert!(
        segment("h", 2000, vec![run])
            .encode(None, &Spare::default())
            .is_err()
    );
}

#[test]
fn a_file_named_epochs_makes_no_archive() {
    let directory = tempfile::tempdir().unwrap();
    std::fs::write(directory.path().join("epochs"), "notes").unwrap();
    let root = crate::storage::Storage::Directory(directory.path().to_owned());
    assert!(!crate::log::holds_archive(&root).unwrap());
}

#[test]
fn claims_and_markers_are_golden_and_an_epoch_is_claimed_once() {
    let directory = tempfile::tempdir().unwrap();
    let root = directory.path().join("archive");
    let archive = Archive::open(&Location::Directory(root.clone()), None).unwrap();
    let text = |name: &str| std::fs::read_to_string(root.join(name)).unwrap();
    let end = End {
        shard: 0,
        term: 1,
        index: 5,
        committed: 4,
        tail: "t".into(),
    };
    let claim = Claim {
        epoch: 2,
        history: "b".into(),
        cluster: "c".into(),
        volumes: vec!["v".into()],
        time_ms: 9,
        fork: Some(Fork {
            history: "a".into(),
            time_ms: 9,
            ends: vec![end],
        }),
        plan: vec![1, 2],
    };
    assert_eq!(archive.newest_claim().unwrap(), None);
    assert!(archive.claim(&claim).unwrap() && archive.claim(&claim).unwrap());
    for epoch in [1, 2] {
        let rival = Claim {
            epoch,
            history: "rival".into(),
            ..Claim::default()
        };
        assert!(!archive.claim(&rival).unwrap());
    }
    assert_eq!(archive.claims().unwrap(), [claim]);
    let golden = concat!(
        r#"{"epoch":2,"history":"b","cluster":"c","volumes":["v"],"time_ms":9,"fork":{"history":"a","#,
        r#""time_ms":9,"ends":[{"shard":0,"term":1,"index":5,"committed":4,"tail":"t"}]},"plan":"AQI="}"#,
        "\n9079cd044563bdb89ef63867e35f0d9bd83459e1643312392d9ec9efcbba2872\n"
    );
    assert_eq!(text("epochs/0000000002.json"), golden);
    std::fs::write(
        root.join("epochs/0000000002.json"),
        golden.replace(":9", ":8"),
    )
    .unwrap();
    assert!(archive.newest_claim().is_err());

    let demotion = Demotion {
        time_ms: 7,
        ends: [(0, 5)].into(),
        undrained: vec![1],
    };
    archive.demote("b", &demotion).unwrap();
    let golden = concat!(
        r#"{"time_ms":7,"ends":{"0":5},"undrained":[1]}"#,
        "\n00bb34b0e7915ec35498e4f9a08801c103b247a825e4ede72d1571cead8ce5d6\n"
    );
    assert_eq!(text("b/demoted.json"), golden);
    assert_eq!(archive.demotion("b").unwrap(), Some(demotion.clone()));
    assert!(!archive.is_promoting("b").unwrap());
    assert!(archive.announce_promotion("b", &demotion).unwrap());
    archive.clear_demotion("b").unwrap();
    assert!(archive.is_promoting("b").unwrap());
    assert!(!archive.announce_promotion("b", &demotion).unwrap());
    assert_eq!(archive.demotion("b").unwrap(), None);
}
