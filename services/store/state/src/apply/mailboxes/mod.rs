//! An account's mailboxes and their messages.
//!
//! | Topic                                     | Modules                                            |
//! |-------------------------------------------|----------------------------------------------------|
//! | creating, renaming and deleting mailboxes | `mailbox`, `mailbox_edit`, `provisional`           |
//! | rights and metadata                       | `acls`, `delegate`, `metadata`                     |
//! | delivery and Sieve's results              | `deliver`, `filter`, `edited`                      |
//! | APPEND                                    | `append`, `append_all`, `sent_copy`, `source_uids` |
//! | what an account has imported              | `imported`                                         |
//! | changes of messages                       | `flags`, `copy`, `expunge`, `emails`, `snooze`     |
//! | marking many messages as read             | `seen_runs`                                        |
//! | deleted mail: retention and its restore   | `recovery`, `restore`                              |
//! | an administrator removes messages         | `removal`                                          |
//! | the rows and indexes behind all of these  | `filing`, `message_writes`, `runs`, `catalog`      |

pub(super) mod acls;
pub(super) mod append;
pub(super) mod append_all;
pub(super) mod catalog;
pub(super) mod copy;
pub(super) mod delegate;
pub(super) mod deliver;
mod edited;
pub(super) mod emails;
pub(super) mod expunge;
pub(super) mod filing;
pub(super) mod filter;
pub(super) mod flags;
pub(super) mod imported;
pub(super) mod mailbox;
pub(super) mod mailbox_edit;
mod message_writes;
pub(super) mod metadata;
pub(super) mod provisional;
pub(super) mod recovery;
pub(super) mod removal;
pub(super) mod restore;
mod runs;
mod seen_runs;
mod sent_copy;
pub(super) mod snooze;
pub(super) mod source_uids;
