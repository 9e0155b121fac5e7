//! What the rows of a shard's state are: their keys, their values, and how they are found.
//!
//! Keys are big-endian behind the shard's space, and those of mailboxes start with the account,
//! so that an account is a few ranges. Values are one byte of format, then a prost message or
//! fixed fields. Both are golden: an upgrade reads what the last version wrote.
//!
//! | module      | family              | rows                                                    |
//! |-------------|---------------------|---------------------------------------------------------|
//! | `spool`     | Spool, Dedupe       | letters and their stories, due times, marks, uploads    |
//! | `account`   | Mailbox             | account with quota, credential                          |
//! | `mailbox`   | Mailbox, Change     | mailboxes, names, subscriptions, UID runs, mod-sequences|
//! | `runs`      |                     | the value of a row of UID runs                          |
//! | `changes`   | Change              | the mod-sequence index of a mailbox's messages          |
//! | `message`   | Mailbox             | the small row of each message                           |
//! | `keywords`  |                     | its keywords, in that row                               |
//! | `uidl`      |                     | its imported POP3 UIDL, in that row                     |
//! | `seen_runs` |                     | changes of many messages' `\Seen`, in the mailbox's row |
//! | `email`     | Email               | immutable emails, counts of references                  |
//! | `packs`     | Email               | bodies in object storage, and the backups that pin them |
//! | `catalog`   | Mailbox, Change     | each account's emails: threads, locations, removals     |
//! | `metadata`  | Mailbox             | metadata entries of accounts and mailboxes              |
//! | `sieve`     | Mailbox             | scripts, vacation and duplicate records                 |
//! | `senders`   | Mailbox             | allow lists, block lists and correspondents             |
//! | `imported`  | Mailbox             | what an account has imported from each source folder    |
//! | `documents` | Mailbox             | small values of an account, by kind and id              |
//! | `snooze`    | Spool               | when each account's next snoozed email wakes            |
//! | `blobs`     | Mailbox             | files that JMAP clients have uploaded                   |
//! | `recovery`  | Mailbox, Spool      | deleted and held messages, and when they expire         |
//! | `quarantine` | Spool              | quarantined messages, by id and by expiry               |
//! | `collections` | Mailbox           | calendars and address books, with their deleted objects |
//! | `scheduling` | Mailbox, Spool     | incoming invitations that wait to be processed          |
//! | `moves`     | Spool               | accounts and messages whose move can still be undone    |
//! | `epoch`     | Spool               | the random number of the last restore or jump           |
//! | `renewal`   |                     | how both move the counters of the other rows            |
//! | `jump`      | Spool               | the jump after volumes went back in time                |
//! | `floors`    | Spool               | where counters continue after the last cold start       |
//! | `rise`      | Mailbox             | what an account's counters still owe those floors       |
//! | `archive`   | Spool               | doomed bodies and undo rows, kept for the log archive   |
//! | `kinds`     |                     | every kind of row, and what it moves and goes with      |
//! | `records`   | Directory           | shared records, and when they expire                    |
//! | `restored`  | Spool, Directory    | the queue's hold and the pause of erasure after a restore |
//! | `merge`     | Directory, Dedupe   | what a merge after a failover needs                     |
//! | `grants`    | Directory           | administrators' grants                                  |
//! | `groups`    | Directory           | groups, their members, and groups by member             |
//! | `organisations` | Directory       | the domains of each organisation                        |
//! | `rules`     | Directory           | the mail flow rules of each scope                       |
//! | `account_status` | Directory      | legal holds and removed accounts                        |
//! | `addresses` |                     | the resolver's lookups in the directory                 |
//! | `aliases`   | Directory           | aliases by their targets                                |
//! | `deferred_aliases` | Directory    | removed aliases whose mail is deferred                  |
//! | `by_subject` | Directory          | grants, groups, rules and audit records by domain       |
//! | `targets`   | Directory           | who names an address as a target; targets that are gone |
//! | `domain_limits` | Directory       | the limits and the usage of domains                     |
//! | `external`  | Directory           | links to LDAP, SCIM and OpenID Connect                  |
//! | `tracking`  | Directory           | the tracking history and its index                      |
//! | `term_index` | Directory          | the history's segments by search term                   |
//! | `pending_events` | Spool          | tracking events that are not in the history yet         |
//! | `applications` | Mailbox, Spool   | idempotency keys, suppressions, sent messages, events   |
//! | `samples`   | Directory           | the spam filter's samples, and counts of corrections    |
//! | `directory` | Directory           | domains, addresses, accounts, shards, nodes             |

pub mod account;
pub mod account_status;
pub mod acls;
pub mod addresses;
pub mod aliases;
pub mod applications;
pub mod archive;
pub mod blobs;
pub mod by_subject;
pub mod catalog;
pub mod changes;
pub mod collections;
pub mod deferred_aliases;
pub mod directory;
pub mod documents;
pub mod domain_limits;
pub mod domain_sending;
pub mod email;
pub mod epoch;
pub mod external;
pub mod floors;
pub mod grants;
pub mod groups;
pub mod holders;
pub mod imported;
pub mod jump;
pub mod keywords;
mod kinds;
pub mod layout;
pub mod leavers;
pub mod lineage;
pub mod mailbox;
pub mod merge;
pub mod message;
pub mod metadata;
pub mod moves;
pub mod names;
pub mod organisations;
pub mod packs;
pub mod pending_events;
pub mod quarantine;
pub mod records;
pub mod recovery;
pub mod reminders;
pub mod renewal;
pub mod restored;
pub mod rise;
pub mod row_page;
mod rows;
pub mod rules;
pub mod runs;
pub mod samples;
pub mod scheduling;
pub mod seen_runs;
pub mod senders;
pub mod share_links;
pub mod sieve;
pub mod snooze;
pub mod splices;
pub mod split;
pub mod spool;
pub mod targets;
pub mod term_index;
pub mod tracking;
pub mod uidl;

pub use kinds::RowType;
pub use kinds::directory::is_listed as is_directory_row;
pub use rows::Visitor;
pub use rows::{Flow, Range, Rows, decode, encode, fixed};

pub use postino_store_db::{last_u32, last_u64};

#[cfg(test)]
mod tests;
