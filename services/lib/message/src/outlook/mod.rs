//! Outlook's formats within messages: TNEF, RTF and Windows code pages.

mod code_page;
mod reader;
pub mod rtf;
pub mod tnef;

pub use code_page::{UTF_16, decode, windows_code_page};
pub use reader::Reader;
