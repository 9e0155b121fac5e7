//! A file's named properties (MS-PST section 2.4.7, MS-OXMSG section 2.2.3).

use std::collections::HashMap;

use postino_mapi::{Guid, Key};

use crate::Result;
use crate::bytes::Fields;
use crate::value::utf16;

const FIRST_NAMED: u16 = 0x8000;
/// Bytes of a name that are kept. No converted property has a longer one.
const MAX_NAME: usize = 512;
const PS_MAPI: Guid = *b"\x28\x03\x02\0\0\0\0\0\xc0\0\0\0\0\0\0\x46";
const PS_PUBLIC_STRINGS: Guid = *b"\x29\x03\x02\0\0\0\0\0\xc0\0\0\0\0\0\0\x46";

#[derive(Default)]
pub(crate) struct Names(HashMap<u16, Key>);

impl Names {
    /// Reads the three streams. An invalid entry leaves its id without a name.
    pub(crate) fn new(guids: &[u8], entries: &[u8], strings: &[u8]) -> Self {
        let read = |entry: &[u8; 8]| -> Result<(u16, Key)> {
            let (name, kind) = (entry.u32(0)?, entry.u16(4)?);
            let mut guid = Guid::default();
            match usize::from(kind >> 1) {
                0 => {}
                1 => guid = PS_MAPI,
                2 => guid = PS_PUBLIC_STRINGS,
                index => guid.copy_from_slice(guids.part((index - 3) * 16, 16)?),
            }
            let key = match kind & 1 {
                0 => Key::Id(guid, name),
                _ => {
                    let length = (strings.u32(name as usize)? as usize).min(MAX_NAME);
                    Key::Name(guid, utf16(strings.part(name as usize + 4, length)?))
                }
            };
            Ok((entry.u16(6)? | FIRST_NAMED, key))
        };
        Self(entries.as_chunks().0.iter().flat_map(read).collect())
    }

    /// `None` for an id that the file does not name.
    pub(crate) fn key(&self, id: u16) -> Option<Key> {
        match id {
            ..FIRST_NAMED => Some(Key::Tag(id)),
            _ => self.0.get(&id).cloned(),
        }
    }
}
