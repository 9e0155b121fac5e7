//! mbox: the reader on any file, and the round trip of messages through the writer.
#![no_main]

use std::fs;
use std::io::{BufRead, BufReader};

use postino_archive::Attributes;
use postino_archive::mbox::{Reader, Writer};
use postino_fuzz::{Input, has_bare_lf, is_crlf_lines};

type Message = (Attributes, Vec<u8>);

libfuzzer_sys::fuzz_target!(|raw: &[u8]| {
    let Some(input) = Input::new(raw) else { return };
    let messages = read(input.data);
    let buffer = input.small_limit().unwrap_or(1);
    assert_eq!(messages, read(BufReader::with_capacity(buffer, input.data)));
    let mut text = input.data;
    text = text.strip_prefix(b"\xef\xbb\xbf").unwrap_or(text);
    let mut lines = text.split_inclusive(|&octet| octet == b'\n');
    let first = lines.find(|line| !line.trim_ascii().is_empty());
    let is_mbox = first.is_none_or(|line| line.starts_with(b"From "));
    assert_eq!(messages.is_some(), is_mbox);
    let mut messages = messages.unwrap_or_default();
    assert!(messages.iter().all(|(_, octets)| !has_bare_lf(octets)));

    // The input is also written as one message: its `From ` lines must not split it.
    messages.insert(0, (Attributes::default(), input.data.to_vec()));
    let file = write(input, &messages);
    let again = read(file.as_slice()).expect("an mbox file");
    assert_eq!(again.len(), messages.len());
    for ((attributes, octets), again) in messages.iter().zip(&again) {
        assert_eq!(again.0, *attributes);
        if is_crlf_lines(octets) {
            assert_eq!(again.1, *octets);
        }
    }
});

/// `None` if the reader rejects the file.
fn read(source: impl BufRead) -> Option<Vec<Message>> {
    let (mut reader, mut messages, mut octets) = (Reader::new(source), Vec::new(), Vec::new());
    while let Some(attributes) = reader.next(&mut octets).ok()? {
        messages.push((attributes, std::mem::take(&mut octets)));
    }
    Some(messages)
}

fn write(input: Input<'_>, messages: &[Message]) -> Vec<u8> {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let path = directory.path().join("fuzz.mbox");
    let mut writer = Writer::create(&path).expect("a new file");
    for (attributes, octets) in messages {
        writer.begin(attributes.clone());
        for chunk in input.cut(octets) {
            writer.write(chunk).expect("a writable file");
        }
        let is_exact = writer.finish().expect("a writable file");
        assert_eq!(is_exact, is_crlf_lines(octets));
    }
    // Flushes without the sync of `close`.
    drop(writer);
    fs::read(path).expect("a readable file")
}
