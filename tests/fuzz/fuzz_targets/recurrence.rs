//! Outlook's recurrence patterns and zones. The input is a zone rule of 48 octets, then a pattern.
#![no_main]

use postino_calendar::Component;
use postino_fuzz::Input;
use postino_mapi::{Context, Guid, Item, Key, Object, Value, convert};

const APPOINTMENT: Guid = *b"\x02\x20\x06\0\0\0\0\0\xc0\0\0\0\0\0\0\x46";

libfuzzer_sys::fuzz_target!(|raw: &[u8]| {
    let Some((rule, pattern)) = Input::new(raw).and_then(|it| it.data.split_at_checked(48)) else {
        return;
    };
    let mut item = Item::default();
    item.properties.extend([
        (Key::Tag(0x001a), Value::Text("IPM.Appointment".to_owned())),
        (Key::Id(APPOINTMENT, 0x8233), Value::Binary(rule.to_vec())),
        (
            Key::Id(APPOINTMENT, 0x8216),
            Value::Binary(pattern.to_vec()),
        ),
    ]);
    if let Object::Event(event) = convert(&item, &Context::default()).object {
        let calendar = Component::parse(event.text.as_bytes()).expect("iCalendar");
        assert!(calendar.master().is_some());
    }
});
