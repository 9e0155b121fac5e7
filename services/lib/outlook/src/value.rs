//! Property values by their type (MS-OXCDATA section 2.11.1).

use postino_mapi::{Key, Properties, Value};

use crate::Result;
use crate::budget::Budget;
use crate::bytes::Fields;

/// `PtypObject`: an attached item, or an OLE object.
pub(crate) const OBJECT: u16 = 0x000d;
/// Set in the type of a property with several values.
pub(crate) const MULTIPLE: u16 = 0x1000;
/// `PidTagAttachDataBinary` and `PidTagAttachDataObject`.
pub(crate) const ATTACHMENT_DATA: u16 = 0x3701;

/// The size of a type's values, if it is fixed.
pub(crate) fn width(kind: u16) -> Option<usize> {
    match kind {
        0x000b => Some(1),
        0x0002 => Some(2),
        0x0003 | 0x0004 | 0x000a => Some(4),
        0x0005..=0x0007 | 0x0014 | 0x0040 => Some(8),
        0x0048 => Some(16),
        _ => None,
    }
}

/// A single value. `None` for a type that nothing converts.
pub(crate) fn single(kind: u16, bytes: Vec<u8>) -> Result<Option<Value>> {
    Ok(Some(match kind {
        0x0002 => Value::Integer((bytes.u16(0)? as i16).into()),
        0x0003 => Value::Integer((bytes.u32(0)? as i32).into()),
        0x0004 => Value::Float(f32::from_bits(bytes.u32(0)?).into()),
        0x0005 | 0x0007 => Value::Float(f64::from_bits(bytes.uint(0, 8)?)),
        0x0006 | 0x0014 => Value::Integer(bytes.uint(0, 8)? as i64),
        0x000b => Value::Integer((bytes.u8(0)? != 0).into()),
        0x001e => Value::Text8(bytes),
        0x001f => Value::Text(utf16(&bytes)),
        0x0040 => Value::Time(bytes.uint(0, 8)? as i64),
        0x0048 | 0x0102 => Value::Binary(bytes),
        _ => return Ok(None),
    }))
}

/// The values of a property with several. `kind` is the type of each.
pub(crate) fn list(
    kind: u16,
    parts: impl Iterator<Item = Result<Vec<u8>>>,
    budget: &Budget,
) -> Result<Option<Value>> {
    let mut values = Vec::new();
    for part in parts {
        budget.spend(0)?;
        values.extend(single(kind, part?)?);
    }
    Ok(Some(Value::List(values)))
}

/// The same for a type of fixed size, whose values follow each other.
pub(crate) fn array(
    kind: u16,
    width: usize,
    bytes: &[u8],
    budget: &Budget,
) -> Result<Option<Value>> {
    list(
        kind,
        bytes.chunks_exact(width).map(|it| Ok(it.to_vec())),
        budget,
    )
}

pub(crate) fn utf16(bytes: &[u8]) -> String {
    let units = bytes.as_chunks().0.iter().map(|it| u16::from_le_bytes(*it));
    char::decode_utf16(units)
        .map(|it| it.unwrap_or(char::REPLACEMENT_CHARACTER))
        .collect()
}

pub(crate) fn integer(properties: &Properties, id: u16) -> Option<i64> {
    match properties.get(&Key::Tag(id))? {
        Value::Integer(value) => Some(*value),
        _ => None,
    }
}

pub(crate) fn binary(properties: &Properties, id: u16) -> Option<&[u8]> {
    match properties.get(&Key::Tag(id))? {
        Value::Binary(value) => Some(value),
        _ => None,
    }
}

pub(crate) fn text(properties: &Properties, id: u16, code_page: Option<u32>) -> Option<String> {
    let text = match properties.get(&Key::Tag(id))? {
        Value::Text(text) => text.clone(),
        Value::Text8(bytes) => postino_mapi::decode(bytes, code_page),
        _ => return None,
    };
    Some(text.trim_end_matches('\0').to_owned())
}

/// Whether `PidTagAttachMethod` says that the attachment is an item.
pub(crate) fn holds_item(attachment: &Properties) -> bool {
    integer(attachment, 0x3705) == Some(5)
}
