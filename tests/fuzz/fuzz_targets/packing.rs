//! The stored form of a body: any value is restored, and damaged input is safe to read.
#![no_main]

use postino_fuzz::Input;
use postino_store_packing::{pack, unpack};

libfuzzer_sys::fuzz_target!(|raw: &[u8]| {
    let Some(input) = Input::new(raw) else { return };
    let mut packed = Vec::new();
    pack(input.data, &mut packed);
    assert!(packed.len() <= input.data.len() + 10);
    assert_eq!(unpack(&packed).as_deref(), Ok(input.data));
    if let Ok(value) = unpack(input.data) {
        assert!(value.len() <= 2 * input.data.len());
    }
});
