//! The bits of option negotiation.

/// The protocol version that is offered.
pub(crate) const VERSION: u32 = 6;

/// All actions of version 6. libmilter closes the connection if an action that the milter has
/// registered is not offered, and many milters register actions that they never use.
pub(crate) const ACTIONS: u32 = 0x1ff;

/// Steps that the milter does not want.
pub(crate) const NO_CONNECT: u32 = 0x1;
pub(crate) const NO_HELO: u32 = 0x2;
pub(crate) const NO_MAIL: u32 = 0x4;
pub(crate) const NO_RCPT: u32 = 0x8;
pub(crate) const NO_BODY: u32 = 0x10;
pub(crate) const NO_HEADERS: u32 = 0x20;
pub(crate) const NO_END_OF_HEADER: u32 = 0x40;
pub(crate) const NO_DATA: u32 = 0x200;

/// Steps that the milter does not answer.
pub(crate) const SILENT_HEADERS: u32 = 0x80;
pub(crate) const SILENT_CONNECT: u32 = 0x1000;
pub(crate) const SILENT_HELO: u32 = 0x2000;
pub(crate) const SILENT_MAIL: u32 = 0x4000;
pub(crate) const SILENT_RCPT: u32 = 0x8000;
pub(crate) const SILENT_DATA: u32 = 0x1_0000;
pub(crate) const SILENT_END_OF_HEADER: u32 = 0x4_0000;
pub(crate) const SILENT_BODY: u32 = 0x8_0000;

/// Header values include the white space after the colon, in both directions.
pub(crate) const LEADING_SPACE: u32 = 0x10_0000;

/// All protocol options of version 6.
pub(crate) const PROTOCOL: u32 = 0x1f_ffff;
