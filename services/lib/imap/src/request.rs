//! Every command that the server accepts, with the parameters of all extensions.
//!
//! [`Command`] and its parts are closed types that programs match on, so extensions have their own
//! types here. These reuse the parsers of [`crate::command`] wherever the grammar is the same.

mod acl;
mod any;
mod append;
mod binary;
mod fetch;
mod list;
mod metadata;
mod notify;
mod quota;
mod search;
mod select;
mod set;
mod status;
mod store;
mod url;

use postino_types::Secret;

pub use acl::{Acl, AclAction, RightsChange};
pub(crate) use acl::{RIGHTS, VIRTUAL_RIGHTS};
pub use any::AnyRequest;
pub use append::{Append, AppendOptions, AppendStep, LiteralContent};
pub(crate) use append::{AppendParser, Sequel};
pub use binary::{Binary, BinaryValue, Preview};
pub use fetch::{Fetch, Item, Window};
pub use list::{List, Subscriptions};
pub use metadata::{GetMetadata, SetMetadata};
pub use notify::{EventKind, MailboxFilter, Notify, SelectedEvents};
pub use quota::Quota;
pub use search::{Algorithm, Criterion, Key, Order, Returns, Search, SortField};
pub use select::{Resync, Select};
pub use set::MessageSet;
pub use status::{Status, StatusAttribute};
pub use store::Store;
pub use url::MessageUrl;

use crate::command::{Command, Identification, Login, Mailbox, Numbering, WantedUses};
use crate::cursor::{Cursor, Parsed};

/// A command without its tag.
#[derive(Debug, Clone, PartialEq)]
pub enum Request {
    /// `CAPABILITY`
    Capability,
    /// `NOOP`
    Noop,
    /// `LOGOUT`
    Logout,
    /// `ID` (RFC 2971)
    Id(Identification),
    /// `STARTTLS`
    StartTls,
    /// `AUTHENTICATE`
    Authenticate {
        /// In upper case.
        mechanism: String,
        /// The initial response (RFC 4959) in base64; `=` stands for an empty one.
        initial: Option<Secret>,
    },
    /// `LOGIN`
    Login(Login),
    /// `ENABLE` (RFC 5161): capabilities in upper case
    Enable(Vec<String>),
    /// `SELECT`
    Select(Select),
    /// `EXAMINE`
    Examine(Select),
    /// `CREATE`, with the special uses of RFC 6154 section 3
    Create(Mailbox, WantedUses),
    /// `DELETE`
    Delete(Mailbox),
    /// `RENAME`
    Rename {
        /// The old name.
        from: Mailbox,
        /// The new name.
        to: Mailbox,
    },
    /// `SUBSCRIBE`
    Subscribe(Mailbox),
    /// `UNSUBSCRIBE`
    Unsubscribe(Mailbox),
    /// `LIST` and `LSUB`
    List(List),
    /// `GETQUOTA`, `GETQUOTAROOT` and `SETQUOTA` (RFC 9208)
    Quota(Quota),
    /// `GETMETADATA` (RFC 5464)
    GetMetadata(GetMetadata),
    /// `SETMETADATA` (RFC 5464)
    SetMetadata(SetMetadata),
    /// `NAMESPACE` (RFC 2342)
    Namespace,
    /// `STATUS`
    Status(Status),
    /// The start of `APPEND`, `REPLACE` or `UID REPLACE`; the messages follow in steps
    Append(Append),
    /// `COMPRESS` (RFC 4978), with the algorithm in upper case
    Compress(String),
    /// `NOTIFY` (RFC 5465)
    Notify(Box<Notify>),
    /// `CHECK`
    Check,
    /// `CLOSE`
    Close,
    /// `UNSELECT` (RFC 3691)
    Unselect,
    /// `EXPUNGE`; with UIDs, `UID EXPUNGE` (RFC 4315)
    Expunge(Option<MessageSet>),
    /// `SEARCH`, `SORT` and `THREAD`, with or without `UID`
    Search(Numbering, Search),
    /// `FETCH` and `UID FETCH`
    Fetch(Numbering, Fetch),
    /// `STORE` and `UID STORE`
    Store(Numbering, Store),
    /// `COPY` and `UID COPY`
    Copy(Numbering, MessageSet, Mailbox),
    /// `MOVE` and `UID MOVE` (RFC 6851)
    Move(Numbering, MessageSet, Mailbox),
    /// `IDLE` (RFC 2177); the next line ends it
    Idle,
}

impl Request {
    /// Reads what follows the tag and its space.
    pub(crate) fn parse(cursor: &mut Cursor<'_>) -> Parsed<Self> {
        let start = cursor.clone();
        let (mut name, mut numbering) = (cursor.keyword()?, Numbering::Sequence);
        if name == "UID" {
            cursor.space()?;
            (name, numbering) = (cursor.keyword()?, Numbering::Uid);
        }
        Ok(match (name.as_str(), numbering) {
            ("EXPUNGE", Numbering::Uid) => Self::Expunge(Some(MessageSet::parse_argument(cursor)?)),
            ("SELECT", Numbering::Sequence) => Self::Select(Select::parse(cursor)?),
            ("EXAMINE", Numbering::Sequence) => Self::Examine(Select::parse(cursor)?),
            ("FETCH", _) => Self::Fetch(numbering, Fetch::parse(cursor, numbering)?),
            ("STORE", _) => Self::Store(numbering, Store::parse(cursor)?),
            ("SEARCH", _) => Self::Search(numbering, Search::parse(cursor)?),
            ("SORT", _) => Self::Search(numbering, Search::parse_sort(cursor)?),
            ("THREAD", _) => Self::Search(numbering, Search::parse_thread(cursor)?),
            ("LIST", Numbering::Sequence) => Self::List(List::parse(cursor)?),
            ("STATUS", Numbering::Sequence) => Self::Status(Status::parse(cursor)?),
            ("NOTIFY", Numbering::Sequence) => Self::Notify(Box::new(Notify::parse(cursor)?)),
            ("COMPRESS", Numbering::Sequence) => {
                cursor.space()?;
                Self::Compress(cursor.keyword()?)
            }
            ("COPY", _) => {
                let set = MessageSet::parse_argument(cursor)?;
                Self::Copy(numbering, set, Mailbox::parse_argument(cursor)?)
            }
            ("GETQUOTA" | "GETQUOTAROOT" | "SETQUOTA", Numbering::Sequence) => {
                Self::Quota(Quota::parse(cursor, &name)?)
            }
            ("GETMETADATA", Numbering::Sequence) => Self::GetMetadata(GetMetadata::parse(cursor)?),
            ("SETMETADATA", Numbering::Sequence) => Self::SetMetadata(SetMetadata::parse(cursor)?),
            ("MOVE", _) => {
                let set = MessageSet::parse_argument(cursor)?;
                Self::Move(numbering, set, Mailbox::parse_argument(cursor)?)
            }
            _ => {
                *cursor = start;
                Command::parse(cursor)?.into()
            }
        })
    }

    /// The command's name, without `UID`.
    pub fn name(&self) -> &'static str {
        match self {
            Self::Capability => "CAPABILITY",
            Self::Noop => "NOOP",
            Self::Logout => "LOGOUT",
            Self::Id(_) => "ID",
            Self::StartTls => "STARTTLS",
            Self::Authenticate { .. } => "AUTHENTICATE",
            Self::Login(_) => "LOGIN",
            Self::Enable(_) => "ENABLE",
            Self::Select(_) => "SELECT",
            Self::Examine(_) => "EXAMINE",
            Self::Create(..) => "CREATE",
            Self::Delete(_) => "DELETE",
            Self::Rename { .. } => "RENAME",
            Self::Subscribe(_) => "SUBSCRIBE",
            Self::Unsubscribe(_) => "UNSUBSCRIBE",
            Self::List(list) => list.kind.name(),
            Self::Quota(quota) => quota.name(),
            Self::GetMetadata(_) => "GETMETADATA",
            Self::SetMetadata(_) => "SETMETADATA",
            Self::Namespace => "NAMESPACE",
            Self::Status(_) => "STATUS",
            Self::Append(append) => append.name(),
            Self::Compress(_) => "COMPRESS",
            Self::Notify(_) => "NOTIFY",
            Self::Check => "CHECK",
            Self::Close => "CLOSE",
            Self::Unselect => "UNSELECT",
            Self::Expunge(_) => "EXPUNGE",
            Self::Search(_, search) => search.name(),
            Self::Fetch(..) => "FETCH",
            Self::Store(..) => "STORE",
            Self::Copy(..) => "COPY",
            Self::Move(..) => "MOVE",
            Self::Idle => "IDLE",
        }
    }
}

impl From<Command> for Request {
    fn from(command: Command) -> Self {
        match command {
            Command::Capability => Self::Capability,
            Command::Noop => Self::Noop,
            Command::Logout => Self::Logout,
            Command::Id(id) => Self::Id(id),
            Command::StartTls => Self::StartTls,
            Command::Authenticate { mechanism, initial } => {
                Self::Authenticate { mechanism, initial }
            }
            Command::Login(login) => Self::Login(login),
            Command::Enable(names) => Self::Enable(names),
            Command::Select(mailbox) => Self::Select(mailbox.into()),
            Command::Examine(mailbox) => Self::Examine(mailbox.into()),
            Command::Create(mailbox, uses) => Self::Create(mailbox, uses),
            Command::Delete(mailbox) => Self::Delete(mailbox),
            Command::Rename { from, to } => Self::Rename { from, to },
            Command::Subscribe(mailbox) => Self::Subscribe(mailbox),
            Command::Unsubscribe(mailbox) => Self::Unsubscribe(mailbox),
            Command::List(list) => Self::List(list.into()),
            Command::Namespace => Self::Namespace,
            Command::Status(status) => Self::Status(status.into()),
            Command::Check => Self::Check,
            Command::Close => Self::Close,
            Command::Unselect => Self::Unselect,
            Command::Search(numbering, search) => Self::Search(numbering, search.into()),
            Command::Fetch(numbering, fetch) => Self::Fetch(numbering, fetch.into()),
            Command::Store(numbering, store) => Self::Store(numbering, store.into()),
            Command::Idle => Self::Idle,
            Command::Expunge(set) => Self::Expunge(set.map(MessageSet::Listed)),
            Command::Copy(numbering, set, to) => Self::Copy(numbering, MessageSet::Listed(set), to),
            Command::Move(numbering, set, to) => Self::Move(numbering, MessageSet::Listed(set), to),
        }
    }
}
