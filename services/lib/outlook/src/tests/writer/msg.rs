//! Writes an MSG file.

use std::io::{self, Cursor, Write};

use cfb::CompoundFile;
use postino_mapi::{Item, Properties};

use super::{Names, encode, is_variable, pack};

pub(crate) fn write(item: &Item) -> io::Result<Vec<u8>> {
    let mut writer = Writer {
        file: CompoundFile::create(Cursor::new(Vec::new()))?,
        names: Names::default(),
    };
    writer.item("", item, 32)?;
    writer.file.create_storage("/__nameid_version1.0")?;
    for (id, bytes) in (2..).zip(writer.names.streams()) {
        writer.stream(
            &format!("/__nameid_version1.0/__substg1.0_000{id}0102"),
            &bytes,
        )?;
    }
    writer.file.flush()?;
    Ok(writer.file.into_inner().into_inner())
}

struct Writer {
    file: CompoundFile<Cursor<Vec<u8>>>,
    names: Names,
}

impl Writer {
    fn item(&mut self, storage: &str, item: &Item, header: usize) -> io::Result<()> {
        self.properties(storage, &item.properties, header)?;
        for (index, recipient) in item.recipients.iter().enumerate() {
            self.properties(
                &format!("{storage}/__recip_version1.0_#{index:08X}"),
                recipient,
                8,
            )?;
        }
        for (index, attachment) in item.attachments.iter().enumerate() {
            let storage = format!("{storage}/__attach_version1.0_#{index:08X}");
            self.properties(&storage, &attachment.properties, 8)?;
            if let Some(item) = &attachment.item {
                self.item(&format!("{storage}/__substg1.0_3701000D"), item, 24)?;
            }
        }
        Ok(())
    }

    fn properties(
        &mut self,
        storage: &str,
        properties: &Properties,
        header: usize,
    ) -> io::Result<()> {
        if !storage.is_empty() {
            self.file.create_storage(storage)?;
        }
        let mut entries = vec![0; header];
        for (key, value) in properties {
            let (id, (kind, parts)) = (self.names.id(key), encode(value));
            let (name, mut bytes) = (
                format!("{storage}/__substg1.0_{id:04X}{kind:04X}"),
                parts.concat(),
            );
            if kind > 0x1000 && is_variable(kind) {
                bytes.clear();
                for (index, part) in parts.iter().enumerate() {
                    self.stream(&format!("{name}-{index:08X}"), part)?;
                    bytes.extend(pack(&[(
                        part.len() as u64,
                        if kind == 0x1102 { 8 } else { 4 },
                    )]));
                }
            }
            if kind > 0x1000 || is_variable(kind) {
                self.stream(&name, &bytes)?;
                bytes = pack(&[(bytes.len() as u64, 4)]);
            }
            bytes.resize(8, 0);
            entries.extend(pack(&[(kind.into(), 2), (id.into(), 2), (6, 4)]));
            entries.extend(bytes);
        }
        self.stream(&format!("{storage}/__properties_version1.0"), &entries)
    }

    fn stream(&mut self, path: &str, bytes: &[u8]) -> io::Result<()> {
        let mut stream = self.file.create_stream(path)?;
        stream.write_all(bytes)?;
        stream.flush()
    }
}
