//! Windows code pages.

use crate::decode::CharsetDecoder;

/// The code page of little-endian UTF-16.
pub const UTF_16: u32 = 1200;

/// The text without NULs. An unknown code page is read as UTF-8, or else as Windows-1252.
pub fn decode(bytes: &[u8], code_page: Option<u32>) -> String {
    let mut decoder = CharsetDecoder::new(&charset(code_page.unwrap_or_default()));
    let mut text = String::new();
    decoder.feed(bytes, &mut text);
    decoder.finish(&mut text);
    text.retain(|c| c != '\0');
    text
}

/// The code page in which Windows stores the strings of a message that arrived in this one.
pub fn windows_code_page(internet: u32) -> Option<u32> {
    Some(match internet {
        874 | 932 | 936 | 949 | 950 | 1250..=1258 => internet,
        20932 | 50220..=50222 | 51932 => 932,
        20936 | 52936 | 54936 => 936,
        50225 | 51949 => 949,
        28592 => 1250,
        20866 | 21866 | 28595 => 1251,
        28591 | 28605 => 1252,
        28597 => 1253,
        28599 => 1254,
        28598 | 38598 => 1255,
        28596 => 1256,
        28594 | 28603 => 1257,
        _ => return None,
    })
}

fn charset(code_page: u32) -> String {
    let label = match code_page {
        page @ (874 | 1250..=1258) => return format!("windows-{page}"),
        page @ 28591..=28606 => return format!("iso-8859-{}", page - 28590),
        866 => "ibm866",
        932 => "shift_jis",
        936 | 20936 | 54936 => "gb18030",
        949 | 51949 => "euc-kr",
        950 => "big5",
        UTF_16 => "utf-16le",
        10000 => "macintosh",
        20866 => "koi8-r",
        21866 => "koi8-u",
        38598 => "iso-8859-8-i",
        50220..=50222 => "iso-2022-jp",
        50225 => "iso-2022-kr",
        20932 | 51932 => "euc-jp",
        52936 => "hz-gb-2312",
        65000 => "utf-7",
        _ => "",
    };
    label.to_owned()
}
