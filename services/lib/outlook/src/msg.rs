//! MSG files: one item in a compound file (MS-OXMSG).

use std::collections::BTreeSet;
use std::io::{self, Read, Seek, SeekFrom};
use std::path::{Path, PathBuf};

use cfb::CompoundFile;
use postino_mapi::{Attachment, Item, MAX_DEPTH, Properties, Value};

use crate::budget::{Budget, MAX_ITEM};
use crate::bytes::Fields;
use crate::names::Names;
use crate::value::{self, MULTIPLE, OBJECT};
use crate::{Error, Omissions, Parsed, Result, damaged};

const PROPERTIES: &str = "__properties_version1.0";
const VALUE: &str = "__substg1.0_";
const NAMES: &str = "/__nameid_version1.0";
const RECIPIENT: &str = "__recip_version1.0_#";
const ATTACHMENT: &str = "__attach_version1.0_#";
const ATTACHED_ITEM: &str = "__substg1.0_3701000D";
const SIGNATURE: &[u8] = b"\xd0\xcf\x11\xe0";
const NOT_COMPOUND: &str = "not an MSG file; if it is compressed, decompress it first";
const NOT_MSG: &str = "an Office document, but not an Outlook item";

/// The sizes of a property stream's header (MS-OXMSG section 2.4.1).
const TOP_HEADER: usize = 32;
const ATTACHED_HEADER: usize = 24;
const PART_HEADER: usize = 8;

/// Reads the item of an MSG file.
pub fn read_msg(mut source: impl Read + Seek) -> Result<Parsed> {
    if source.seek(SeekFrom::End(0))? > MAX_ITEM as u64 {
        return Err(Error::TooLarge);
    }
    source.rewind()?;
    let mut start = Vec::new();
    source.by_ref().take(4).read_to_end(&mut start)?;
    if start != SIGNATURE {
        return Err(Error::Unsupported(NOT_COMPOUND));
    }
    source.rewind()?;
    let file = CompoundFile::open(source).map_err(failed)?;
    if !file.is_stream(PROPERTIES) {
        return Err(Error::Unsupported(NOT_MSG));
    }
    let mut reader = Reader {
        file,
        names: Names::default(),
        budget: Budget::new(),
        omissions: Omissions::default(),
    };
    let names = reader.read_names();
    let names = reader
        .omissions
        .unless(|| "the named properties".to_owned(), names)?;
    reader.names = names.unwrap_or_default();
    Ok(Parsed {
        item: reader.item(Path::new("/"), 0)?,
        omissions: reader.omissions.0,
    })
}

/// `cfb` reports damage as I/O errors.
fn failed(error: io::Error) -> Error {
    match error.raw_os_error() {
        Some(_) => error.into(),
        None => damaged(error),
    }
}

struct Reader<F> {
    file: CompoundFile<F>,
    names: Names,
    budget: Budget,
    omissions: Omissions,
}

impl<F: Read + Seek> Reader<F> {
    fn read_names(&mut self) -> Result<Names> {
        let [guids, entries, strings] = [2, 3, 4].map(|id| {
            let path = Path::new(NAMES).join(format!("{VALUE}000{id}0102"));
            match self.file.is_stream(&path) {
                true => self.stream(&path),
                false => Ok(Vec::new()),
            }
        });
        Ok(Names::new(&guids?, &entries?, &strings?))
    }

    fn item(&mut self, storage: &Path, depth: usize) -> Result<Item> {
        let header = if depth == 0 {
            TOP_HEADER
        } else {
            ATTACHED_HEADER
        };
        let mut item = Item {
            properties: self.properties(storage, header)?,
            ..Item::default()
        };
        for (number, path) in (1..).zip(self.children(storage, RECIPIENT)?) {
            let read = self.properties(&path, PART_HEADER);
            item.recipients.extend(
                self.omissions
                    .unless(|| format!("recipient {number}"), read)?,
            );
        }
        for (number, path) in (1..).zip(self.children(storage, ATTACHMENT)?) {
            let read = self.attachment(&path, depth);
            item.attachments.extend(
                self.omissions
                    .unless(|| format!("attachment {number}"), read)?,
            );
        }
        Ok(item)
    }

    fn attachment(&mut self, storage: &Path, depth: usize) -> Result<Attachment> {
        let properties = self.properties(storage, PART_HEADER)?;
        let item = match value::holds_item(&properties) && depth < MAX_DEPTH {
            true => Some(self.item(&storage.join(ATTACHED_ITEM), depth + 1)?),
            false => None,
        };
        Ok(Attachment { properties, item })
    }

    fn properties(&mut self, storage: &Path, header: usize) -> Result<Properties> {
        let (mut properties, mut streamed) = (Properties::new(), BTreeSet::new());
        let entries = self.stream(&storage.join(PROPERTIES))?;
        let entries = entries.get(header..).unwrap_or_default();
        for entry in entries.as_chunks::<16>().0 {
            let (kind, id) = (entry.u16(0)?, entry.u16(2)?);
            if value::width(kind).is_some_and(|width| width <= 8) {
                let value = value::single(kind, entry.part(8, 8)?.to_vec())?;
                properties.extend(self.names.key(id).zip(value));
            } else if entry.u32(8)? > 2 {
                // A shorter value is at most a terminator, and may have no stream.
                streamed.insert((id, kind));
            }
        }
        // Some writers do not list every stream.
        for path in self.children(storage, VALUE)? {
            let name = path.file_name().unwrap_or_default().to_string_lossy();
            if let Some(Ok(tag)) = name
                .get(VALUE.len()..)
                .map(|it| u32::from_str_radix(it, 16))
            {
                streamed.insert(((tag >> 16) as u16, tag as u16));
            }
        }
        for (id, kind) in streamed.into_iter().filter(|it| it.1 != OBJECT) {
            let read = self.value(storage, id, kind);
            properties.extend(self.names.key(id).zip(self.omissions.value(id, read)?));
        }
        Ok(properties)
    }

    fn value(&mut self, storage: &Path, id: u16, kind: u16) -> Result<Option<Value>> {
        let name = format!("{VALUE}{id:04X}{kind:04X}");
        let bytes = self.stream(&storage.join(&name))?;
        if kind & MULTIPLE == 0 {
            return value::single(kind, bytes);
        }
        let kind = kind & !MULTIPLE;
        if let Some(width) = value::width(kind) {
            return value::array(kind, width, &bytes, &self.budget);
        }
        // The stream has only the lengths (MS-OXMSG section 2.1.4.2.2).
        let count = bytes.len() / if kind == 0x0102 { 8 } else { 4 };
        let parts =
            (0..count).map(|index| self.stream(&storage.join(format!("{name}-{index:08X}"))));
        let parts = parts.collect::<Result<Vec<_>>>()?;
        value::list(kind, parts.into_iter().map(Ok), &self.budget)
    }

    /// The entries whose names have this start, in order.
    fn children(&self, storage: &Path, start: &str) -> Result<Vec<PathBuf>> {
        let entries = self.file.read_storage(storage).map_err(failed)?;
        let wanted = entries.filter(|it| it.name().starts_with(start));
        let mut paths: Vec<_> = wanted.map(|it| it.path().to_owned()).collect();
        paths.sort();
        Ok(paths)
    }

    fn stream(&mut self, path: &Path) -> Result<Vec<u8>> {
        let mut stream = self.file.open_stream(path).map_err(failed)?;
        if stream.len() > MAX_ITEM as u64 {
            return Err(damaged("a stream is longer than the file"));
        }
        self.budget.spend(stream.len() as usize)?;
        let mut bytes = Vec::new();
        stream.read_to_end(&mut bytes).map_err(failed)?;
        match bytes.len() as u64 == stream.len() {
            true => Ok(bytes),
            false => Err(damaged("a stream ends early")),
        }
    }
}
