//! Reads the text files that a command names, and standard input.

use std::fs::File;
use std::io::{self, BufRead, Read};
use std::path::Path;

use postino_textfile::{decode, decode_exact, is_utf16, with_lf};

use crate::output;

/// The size limit of a password in UTF-16, with the lines after it, in bytes.
const PASSWORD_BYTES: u64 = 1 << 20;

/// A file, or standard input for `-`.
pub fn open(path: &Path) -> io::Result<Box<dyn BufRead>> {
    Ok(match path == Path::new("-") {
        true => Box::new(io::stdin().lock()),
        false => Box::new(io::BufReader::new(File::open(path)?)),
    })
}

/// The content of a file of at most `limit` bytes.
pub fn bytes(path: &Path, limit: u64) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    match open(path)?.take(limit + 1).read_to_end(&mut bytes)? as u64 > limit {
        true => Err(io::Error::other(format!(
            "the file has more than {limit} bytes"
        ))),
        false => Ok(bytes),
    }
}

/// The text of a file of at most `limit` bytes, with LF line ends. Warns of each line in Windows-1252.
pub fn text(path: &Path, limit: u64) -> io::Result<String> {
    let bytes = bytes(path, limit)?;
    let decoded = decode(&bytes)?;
    let warning = |line| {
        format!(
            "{}, line {line}: not UTF-8; read as Windows-1252",
            path.display()
        )
    };
    output::warnings(&Vec::from_iter(decoded.guessed_lines.iter().map(warning)));
    Ok(with_lf(&decoded.text))
}

/// The text of a file of at most `limit` bytes, such as a secret. It must be UTF-8 or UTF-16.
pub fn exact_text(path: &Path, limit: u64) -> io::Result<String> {
    Ok(decode_exact(&bytes(path, limit)?)?.into_owned())
}

/// The first line without its line end, in UTF-8 or UTF-16. Spaces belong to the password. In UTF-8, the
/// input need not end after that line.
pub fn password(mut input: impl BufRead) -> io::Result<String> {
    let mut bytes = Vec::new();
    input.read_until(b'\n', &mut bytes)?;
    // In UTF-16, that byte is half of a line end or of another character.
    if is_utf16(&bytes) || bytes.contains(&0) {
        input.take(PASSWORD_BYTES).read_to_end(&mut bytes)?;
    }
    let text = decode_exact(&bytes)?;
    let line = text.split('\n').next().unwrap_or_default();
    Ok(line.trim_end_matches('\r').to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_password_is_the_exact_first_line_in_any_unicode_encoding() {
        // In UTF-16, 上 has the byte of a line end.
        for expected in [" p上ä€ ", "p"] {
            for text in ["\n", "\r\n", "\r\nsecond\r\n"].map(|end| format!("{expected}{end}")) {
                for text in [format!("\u{feff}{text}"), text] {
                    let wide = |order: fn(u16) -> [u8; 2]| text.encode_utf16().flat_map(order);
                    let files: [Vec<u8>; 3] = [
                        text.clone().into(),
                        wide(u16::to_le_bytes).collect(),
                        wide(u16::to_be_bytes).collect(),
                    ];
                    for file in files {
                        assert_eq!(password(&file[..]).unwrap(), expected, "{file:?}");
                    }
                }
            }
        }
        assert_eq!(password(&b"pw\n\xff"[..]).unwrap(), "pw");
        let refused = password(&b"p\xe4\n"[..]).unwrap_err();
        assert_eq!(refused.kind(), io::ErrorKind::InvalidData);
    }

    #[test]
    fn a_file_is_decoded_up_to_its_limit() -> io::Result<()> {
        let file = tempfile::NamedTempFile::new()?;
        std::fs::write(&file, b"\xff\xfea\0\r\0\xe4\0")?;
        assert_eq!(text(file.path(), 8)?, "a\nä");
        assert_eq!(exact_text(file.path(), 8)?, "a\rä");
        text(file.path(), 7).unwrap_err();
        Ok(())
    }
}
