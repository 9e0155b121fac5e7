//! RTF, compressed or not, and the TNEF stream that carries it.
#![no_main]

use postino_fuzz::Input;
use postino_message::outlook::{rtf, tnef};

libfuzzer_sys::fuzz_target!(|raw: &[u8]| {
    let Some(input) = Input::new(raw) else { return };
    let unpacked = rtf::decompress(input.data);
    let document = unpacked.as_deref().unwrap_or(input.data);
    assert!(document.len() <= 9 * input.data.len());
    assert!(rtf::read(document).text.len() <= 4 * document.len());
    if let Some(contents) = tnef::Contents::read(input.data) {
        let sizes = contents.files.iter().map(|file| file.data.len());
        assert!(sizes.sum::<usize>() <= input.data.len());
    }
});
