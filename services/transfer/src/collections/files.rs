//! Finds the files of an import in directories and zip archives.

use std::fs::{self, File};
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use zip::ZipArchive;

use super::kind::Kind;
use crate::AdminError;
use crate::archive::at;

/// Bytes of one file, and of all files of an import.
const MAX_FILE: u64 = 256 << 20;
const MAX_TOTAL: usize = 1 << 30;

pub(super) fn has_extension(path: &Path, extensions: &[&str]) -> bool {
    path.extension()
        .is_some_and(|own| extensions.iter().any(|it| own.eq_ignore_ascii_case(it)))
}

/// macOS adds a "._" file beside each real one.
fn is_wanted(path: &Path, kind: Kind) -> bool {
    has_extension(path, kind.extensions())
        && !path
            .file_name()
            .is_some_and(|it| it.as_encoded_bytes().starts_with(b"._"))
}

/// Takes the path of a file, its stated size, and its content.
type Visitor<'a> = dyn FnMut(PathBuf, u64, io::Result<&mut dyn Read>) -> io::Result<()> + 'a;

/// `top` itself may have any name. Links to directories are not followed below it.
fn walk(top: &Path, kind: Kind, visit: &mut Visitor<'_>) -> io::Result<()> {
    if top.is_dir() {
        let mut entries = fs::read_dir(top)?
            .map(|it| Ok(it?.path()))
            .collect::<io::Result<Vec<_>>>()?;
        entries.retain(|it| match it.is_dir() {
            true => !it.is_symlink(),
            false => it.is_file() && (is_wanted(it, kind) || has_extension(it, &["zip"])),
        });
        entries.sort();
        for entry in entries {
            walk(&entry, kind, visit).or_else(|error| visit(entry, 0, Err(error)))?;
        }
        return Ok(());
    }
    let mut file = File::open(top)?;
    if !has_extension(top, &["zip"]) {
        return visit(top.to_owned(), file.metadata()?.len(), Ok(&mut file));
    }
    let mut archive = ZipArchive::new(io::BufReader::new(file))?;
    for number in 0..archive.len() {
        let name = archive.name_for_index(number).transpose()?;
        let name = name.unwrap_or_default();
        if name.ends_with('/') || !is_wanted(Path::new(&*name), kind) {
            continue;
        }
        let path = top.join(name.trim_start_matches('/'));
        match archive.by_index(number) {
            Ok(mut member) => visit(path, member.size(), Ok(&mut member))?,
            Err(error) => visit(path, 0, Err(error.into()))?,
        }
    }
    Ok(())
}

/// Gives `each` every file at a path, or why it cannot be read.
pub(super) fn read(
    top: &Path,
    kind: Kind,
    mut each: impl FnMut(&Path, Result<Vec<u8>, String>),
) -> Result<(), AdminError> {
    let (mut files, mut total) = (0, 0);
    let walked = walk(top, kind, &mut |path, size, content| {
        let mut data = Vec::new();
        let size = match size > MAX_FILE {
            true => Ok(size),
            false => content.and_then(|it| io::copy(&mut it.take(MAX_FILE + 1), &mut data)),
        };
        (files, total) = (files + 1, total + data.len());
        let data = match size {
            _ if total > MAX_TOTAL => {
                return Err(io::Error::other(
                    "the files exceed 1 GiB; import them in parts",
                ));
            }
            Ok(..=MAX_FILE) => Ok(data),
            Ok(_) => Err("the file exceeds 256 MiB; split it".to_owned()),
            Err(error) => Err(error.to_string()),
        };
        each(&path, data);
        Ok(())
    });
    walked.map_err(|error| at(top, &error))?;
    if files == 0 {
        let wanted = kind.extensions().join(" or .");
        return Err(other_command(
            top,
            at(
                top,
                &io::Error::other(format!("no .{wanted} file was found")),
            ),
        ));
    }
    Ok(())
}

/// Adds the right command to the error of a wrong one, if the path holds calendars or contacts.
pub(crate) fn other_command(path: &Path, error: AdminError) -> AdminError {
    let holds = |kind: &Kind| {
        let mut is_found = false;
        let walked = walk(path, *kind, &mut |file, _, _| {
            is_found |= is_wanted(&file, *kind);
            Ok(())
        });
        walked.is_ok() && is_found
    };
    let next = match Kind::ALL.into_iter().find(holds) {
        Some(Kind::Calendar) => "postino calendar import ADDRESS PATH imports calendars",
        Some(Kind::AddressBook) => "postino contacts import ADDRESS PATH imports contacts",
        None => return error,
    };
    AdminError::Known {
        error: Box::new(error),
        next,
    }
}
