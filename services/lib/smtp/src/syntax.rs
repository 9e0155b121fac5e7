//! How closely a client must follow the grammar.

/// What the server does with input that breaks the grammar of RFC 5321.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Syntax {
    /// Refuses it.
    #[default]
    Strict,
    /// Repairs it where the meaning is clear. Only CRLF.CRLF ends the data, as in strict mode.
    Lenient,
}
