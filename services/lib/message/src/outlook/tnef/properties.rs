//! The property lists of TNEF (MS-OXTNEF section 2.1.3.4).

use crate::outlook::Reader;

const OBJECT: u16 = 0x000d;
const STRING: u16 = 0x001e;
const UNICODE: u16 = 0x001f;
const BINARY: u16 = 0x0102;
/// The flag of a type with several values.
const MULTIPLE: u16 = 0x1000;
/// Properties from this id on have a name.
const NAMED: u16 = 0x8000;
const GUID_SIZE: usize = 16;

/// A property with its last value.
pub(super) struct Property<'a> {
    pub(super) id: u16,
    pub(super) is_unicode: bool,
    pub(super) value: &'a [u8],
}

/// The properties up to the first malformed one.
pub(super) fn list(data: &[u8]) -> impl Iterator<Item = Property<'_>> {
    let mut reader = Reader(data);
    let count = reader.u32().unwrap_or_default();
    (0..count).map_while(move |_| reader.property())
}

impl<'a> Reader<'a> {
    /// A length, that many bytes, and padding to a multiple of four.
    fn counted(&mut self) -> Option<&'a [u8]> {
        let length = self.u32()? as usize;
        let value = self.take(length)?;
        let _padding = self.take(length.wrapping_neg() % 4);
        Some(value)
    }

    fn property(&mut self) -> Option<Property<'a>> {
        let (flagged, id) = (self.u16()?, self.u16()?);
        if id >= NAMED {
            self.take(GUID_SIZE)?;
            let _name = match self.u32()? {
                0 => self.take(4)?,
                _ => self.counted()?,
            };
        }
        let kind = flagged & !MULTIPLE;
        let size = match kind {
            0x0001..=0x0004 | 0x000a | 0x000b => Some(4),
            0x0005..=0x0007 | 0x0014 | 0x0040 => Some(8),
            0x0048 => Some(GUID_SIZE),
            OBJECT | STRING | UNICODE | BINARY => None,
            _ => return None,
        };
        let count = match size.is_none() || flagged & MULTIPLE != 0 {
            true => self.u32()?,
            false => 1,
        };
        let mut value: &[u8] = &[];
        for _ in 0..count {
            value = match size {
                Some(size) => self.take(size)?,
                None => self.counted()?,
            };
        }
        if kind == OBJECT {
            // It starts with the id of its interface.
            value = value.get(GUID_SIZE..)?;
        }
        Some(Property {
            id,
            is_unicode: kind == UNICODE,
            value,
        })
    }
}
