//! The checked form of a script, which the interpreter walks.

use crate::Include;
use crate::matching::{MatchType, Method, Pattern};
use crate::template::{Template, Variable};

/// The line of a command, and its rule as an index into the script's rule names.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Place {
    pub(crate) line: u32,
    pub(crate) rule: Option<usize>,
}

#[derive(Debug)]
pub(crate) struct Command {
    pub(crate) place: Place,
    pub(crate) operation: Operation,
}

#[derive(Debug)]
pub(crate) enum Operation {
    /// An `if` with its `elsif` and `else` branches.
    If(Vec<Branch>),
    Stop,
    Return,
    Include {
        script: Include,
        once: bool,
        optional: bool,
    },
    Set {
        variable: Variable,
        /// In the order of application.
        modifiers: Vec<Modifier>,
        value: Template,
    },
    Flags {
        change: FlagChange,
        variable: Variable,
        flags: Vec<Template>,
    },
    Keep {
        flags: Option<Vec<Template>>,
    },
    Discard,
    FileInto(Box<FileInto>),
    Redirect {
        address: Template,
        copy: bool,
    },
    Reject {
        reason: Template,
        extended: bool,
    },
    Vacation(Box<VacationCommand>),
    /// RFC 5463 section 5.
    Error(Template),
    ForEveryPart(Vec<Command>),
    /// Leaves the innermost loop, and this many around it.
    Break(usize),
    ExtractText {
        variable: Variable,
        modifiers: Vec<Modifier>,
        /// In characters.
        first: usize,
    },
    AddHeader {
        name: Template,
        value: Template,
        last: bool,
    },
    DeleteHeader(Box<DeleteHeader>),
    Notify(Box<NotifyCommand>),
}

/// RFC 5293 section 5.
#[derive(Debug)]
pub(crate) struct DeleteHeader {
    pub(crate) name: Template,
    pub(crate) index: Option<Index>,
    /// Without it, any value is deleted. Its `values` are unused.
    pub(crate) patterns: Option<Compare>,
}

/// RFC 5435 section 3.
#[derive(Debug)]
pub(crate) struct NotifyCommand {
    pub(crate) method: Template,
    pub(crate) from: Option<Template>,
    pub(crate) importance: Option<Template>,
    pub(crate) message: Option<Template>,
}

#[derive(Debug)]
pub(crate) struct Branch {
    pub(crate) place: Place,
    pub(crate) test: Test,
    pub(crate) block: Vec<Command>,
}

#[derive(Debug)]
pub(crate) struct FileInto {
    pub(crate) mailbox: Template,
    pub(crate) flags: Option<Vec<Template>>,
    pub(crate) special_use: Option<Template>,
    pub(crate) create: bool,
    pub(crate) copy: bool,
}

#[derive(Debug)]
pub(crate) struct VacationCommand {
    pub(crate) handle: Template,
    pub(crate) seconds: u64,
    pub(crate) subject: Option<Template>,
    pub(crate) from: Option<Template>,
    pub(crate) addresses: Vec<Template>,
    pub(crate) mime: bool,
    pub(crate) reason: Template,
}

#[derive(Debug, Clone, Copy)]
pub(crate) enum FlagChange {
    Set,
    Add,
    Remove,
}

/// RFC 5229 section 4.1.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Modifier {
    Lower,
    Upper,
    LowerFirst,
    UpperFirst,
    QuoteWildcard,
    QuoteRegex,
    EncodeUrl,
    Length,
}

#[derive(Debug)]
pub(crate) enum Test {
    Constant(bool),
    Not(Box<Test>),
    AllOf(Vec<Test>),
    AnyOf(Vec<Test>),
    Exists(Vec<Template>, Scope),
    ValidNotifyMethod(Vec<Template>),
    SizeOver(u64),
    SizeUnder(u64),
    MailboxExists(Vec<Template>),
    SpecialUseExists {
        mailbox: Option<Template>,
        attributes: Vec<Template>,
    },
    Duplicate(Box<DuplicateTest>),
    Compare(Box<Compare>),
}

impl Test {
    /// The result, if it is the same for every message.
    pub(crate) fn constant(&self) -> Option<bool> {
        let (tests, decisive) = match self {
            Self::Constant(result) => return Some(*result),
            Self::Not(test) => return test.constant().map(|result| !result),
            Self::AllOf(tests) => (tests, false),
            Self::AnyOf(tests) => (tests, true),
            _ => return None,
        };
        let mut result = Some(!decisive);
        for test in tests {
            match test.constant() {
                Some(known) if known == decisive => return Some(decisive),
                Some(_) => {}
                None => result = None,
            }
        }
        result
    }
}

/// The headers that a test reads (RFC 5703 section 4).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Scope {
    Message,
    /// The part that a loop is at; outside loops, the message.
    Part,
    /// That part, and all parts inside it.
    Subtree,
}

/// The piece of a MIME field that `header` compares (RFC 5703 section 4.1).
#[derive(Debug)]
pub(crate) enum MimeOption {
    Type,
    Subtype,
    ContentType,
    Parameters(Vec<Template>),
}

#[derive(Debug)]
pub(crate) struct DuplicateTest {
    pub(crate) handle: Option<Template>,
    pub(crate) id: UniqueId,
    pub(crate) seconds: u64,
    pub(crate) last: bool,
}

#[derive(Debug)]
pub(crate) enum UniqueId {
    Header(Template),
    Value(Template),
}

/// A test that compares values with keys.
#[derive(Debug)]
pub(crate) struct Compare {
    pub(crate) values: Values,
    pub(crate) method: Method,
    pub(crate) keys: Keys,
}

#[derive(Debug)]
pub(crate) enum Keys {
    Constant(Vec<Pattern>),
    /// At least one key has a variable.
    Variable(Vec<Template>),
}

/// Where a test takes its values from.
#[derive(Debug)]
pub(crate) enum Values {
    Header(Fields),
    Mime(Fields, MimeOption),
    Address(Fields, AddressPart),
    Envelope(Vec<Template>, AddressPart),
    Strings(Vec<Template>),
    Flags(Vec<Variable>),
    Body(Transform),
    Date {
        /// `None` for `currentdate`.
        field: Option<Fields>,
        zone: Zone,
        part: Template,
    },
    SpamScore,
    SpamPercent,
    Environment(Template),
    NotifyCapability {
        method: Template,
        capability: Template,
    },
}

impl Values {
    /// The keys in one string. Only `hasflag` has several (RFC 5232 section 2).
    pub(crate) fn keys_in<'t>(&self, text: &'t str, method: Method) -> Vec<&'t str> {
        match (self, method.match_type) {
            (Self::Flags(_), MatchType::Is | MatchType::Contains) => {
                text.split_ascii_whitespace().collect()
            }
            _ => vec![text],
        }
    }
}

/// Header fields by name, or one of them (RFC 5260 section 6).
#[derive(Debug)]
pub(crate) struct Fields {
    pub(crate) names: Vec<Template>,
    pub(crate) scope: Scope,
    pub(crate) index: Option<Index>,
}

/// Counted from 0.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Index {
    FromFirst(usize),
    FromLast(usize),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum AddressPart {
    All,
    Local,
    Domain,
    User,
    Detail,
}

/// RFC 5173 section 5.
#[derive(Debug)]
pub(crate) enum Transform {
    Raw,
    Content(Vec<Template>),
    Text,
}

#[derive(Debug)]
pub(crate) enum Zone {
    Local,
    Original,
    Given(Template),
}
