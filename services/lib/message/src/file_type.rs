//! Media types by file name.

/// For attachments that name no media type.
const EXTENSIONS: [(&str, &str); 11] = [
    ("bmp", "image/bmp"),
    ("eml", "message/rfc822"),
    ("gif", "image/gif"),
    ("ics", "text/calendar"),
    ("jpeg", "image/jpeg"),
    ("jpg", "image/jpeg"),
    ("pdf", "application/pdf"),
    ("png", "image/png"),
    ("txt", "text/plain"),
    ("vcf", "text/vcard"),
    ("zip", "application/zip"),
];

/// The media type that a file name's extension stands for, if it is a common one.
pub fn media_type_of(name: &str) -> Option<&'static str> {
    let (_, extension) = name.rsplit_once('.')?;
    let known = EXTENSIONS
        .iter()
        .find(|it| it.0.eq_ignore_ascii_case(extension));
    known.map(|it| it.1)
}
