//! The Base64 of these tests comes from another library than the one under test.

use data_encoding::BASE64;
use fastrand::Rng;

use crate::{Damaged, pack, unpack};

/// Packs a value, and checks what holds for every value.
fn round_trip(value: &[u8]) -> Vec<u8> {
    let mut packed = Vec::new();
    pack(value, &mut packed);
    let is_restored = unpack(&packed).as_deref() == Ok(value);
    assert!(is_restored, "{}", value.escape_ascii());
    assert!(packed.len() <= value.len() + if value.len() < 1 << 14 { 8 } else { 10 });
    packed
}

fn random_bytes(rng: &mut Rng, len: usize) -> Vec<u8> {
    let mut bytes = vec![0; len];
    rng.fill(&mut bytes);
    bytes
}

fn lines(bytes: &[u8], width: usize, line_end: &str) -> Vec<u8> {
    let text = BASE64.encode(bytes).into_bytes();
    text.chunks(width)
        .collect::<Vec<_>>()
        .join(line_end.as_bytes())
}

/// A value with each kind of line end, and its packed form. The checksum is from zlib.
fn golden() -> (Vec<u8>, Vec<u8>) {
    let value = [
        &b"a:\r\n"[..],
        &lines(&[1; 301], 76, "\r\n"),
        b"\nb:\n",
        &lines(&[2; 210], 70, "\n"),
        b"\n-",
        &lines(&[3; 1200], 1600, ""),
        b".",
    ];
    let packed = [
        &[1, 0x84, 0x12, 0x17, 0xa7, 0x61, 0xbe, 3][..],
        &[4, 100, 76, 2],
        &[8, 70, 70, 1],
        &[2, 0x90, 3, 0x80, 8, 0],
        b"a:\r\nAQ==\nb:\n\n-.",
        &[1; 300],
        &[2; 210],
        &[3; 1200],
    ];
    (value.concat(), packed.concat())
}

#[test]
fn the_stored_format_is_fixed() {
    assert_eq!(round_trip(b""), [1, 0, 0, 0, 0, 0, 0]);
    assert_eq!(
        round_trip(b"123456789"),
        b"\x01\x09\x26\x39\xf4\xcb\x00123456789"
    );
    let (value, packed) = golden();
    assert_eq!(round_trip(&value), packed);
}

#[test]
fn packing_appends() {
    let (value, packed) = golden();
    let mut out = b"key".to_vec();
    pack(&value, &mut out);
    assert_eq!(out, [b"key", &packed[..]].concat());
}

#[test]
fn an_attachment_shrinks_to_its_decoded_size() {
    let bytes = random_bytes(&mut Rng::with_seed(1), 20_000);
    for width in [
        16,
        17,
        60,
        64,
        72,
        73,
        74,
        75,
        76,
        998,
        1023,
        1024,
        20_000,
        usize::MAX,
    ] {
        for line_end in ["\r\n", "\n"] {
            let packed = round_trip(&lines(&bytes, width, line_end));
            assert!(packed.len() <= bytes.len() + 32, "{width} {line_end:?}");
        }
    }
}

#[test]
fn a_cut_costs_at_most_one_line() {
    let text = lines(&random_bytes(&mut Rng::with_seed(2), 1500), 76, "\r\n");
    for cut in 900..1100 {
        for chunk in [&text[..cut], &text[cut..]] {
            assert!(
                round_trip(chunk).len() <= chunk.len() * 57 / 78 + 40,
                "{cut}"
            );
        }
    }
}

#[test]
fn sampling_finds_the_shortest_run_at_any_offset() {
    for offset in 0..500 {
        let value = " ".repeat(offset) + &"A".repeat(256);
        assert!(
            round_trip(value.as_bytes()).ends_with(&[0; 192]),
            "{offset}"
        );
    }
}

#[test]
fn any_byte_may_interrupt_a_run() {
    let text = lines(&[7; 400], 76, "\r\n");
    let every_byte = (0..=u8::MAX).map(|byte| (330, byte));
    let every_place = (0..text.len()).map(|at| (at, b'='));
    for (at, byte) in every_byte.chain(every_place) {
        let mut value = text.clone();
        value[at] = byte;
        round_trip(&value);
    }
}

#[test]
fn irregular_base64_is_restored_exactly() {
    // The first two have trailing bits that an encoder would clear.
    let flaws = [
        "QR==", "QUJ=", "QQ==", "=", "A", "\r", "\n", "\r\n", " ", "-_", "",
    ];
    let rng = &mut Rng::with_seed(3);
    for _ in 0..1000 {
        let mut value = Vec::new();
        for _ in 0..rng.usize(1..4) {
            let width = [76, rng.usize(1..100), rng.usize(1..1100)][rng.usize(..3)];
            let (len, line_end) = (rng.usize(..1200), ["\n", "\r\n"][rng.usize(..2)]);
            value.extend(lines(&random_bytes(rng, len), width, line_end));
            value.extend(flaws[rng.usize(..flaws.len())].bytes());
        }
        for _ in 0..rng.usize(..5) {
            let start = rng.usize(..=value.len());
            let end = value.len().min(start + rng.usize(..5));
            value.splice(start..end, flaws[rng.usize(..flaws.len())].bytes());
        }
        let (first, second) = value.split_at(rng.usize(..=value.len()));
        round_trip(first);
        round_trip(second);
    }
}

#[test]
fn damage_never_yields_another_value() {
    let (value, packed) = golden();
    assert_eq!(unpack(&[&packed[..], &[0]].concat()), Err(Damaged));
    for at in 0..packed.len() {
        assert_eq!(unpack(&packed[..at]), Err(Damaged));
        // Every change of the header and table, and one of each other byte.
        for mask in 1..=if at < 22 { u8::MAX } else { 1 } {
            let mut damaged = packed.clone();
            damaged[at] ^= mask;
            // The width of unbroken text has no effect.
            if let Ok(restored) = unpack(&damaged) {
                assert!(matches!(at, 19 | 20) && restored == value, "{at} {mask}");
            }
        }
    }
}

#[test]
fn huge_numbers_are_refused_without_allocating() {
    let (_, packed) = golden();
    // The length, the count, and each number of the first run.
    for field in [1..3, 7..8, 8..9, 9..10, 10..11, 11..12] {
        for len in 5..12 {
            let mut damaged = packed.clone();
            damaged.splice(field.clone(), std::iter::repeat_n(0xff, len).chain([1]));
            assert_eq!(unpack(&damaged), Err(Damaged));
        }
    }
}
