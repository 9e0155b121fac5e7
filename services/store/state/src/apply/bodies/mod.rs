//! Message bodies, which the queue and the mailboxes share.
//!
//! | Topic                                      | Modules    |
//! |--------------------------------------------|------------|
//! | references, and deletion with the last one | `body`     |
//! | bodies that arrive in chunks               | `upload`   |
//! | bodies that arrive inside their command    | `separate` |
//! | packs in object storage                    | `packs`    |
//! | bodies that cannot be read                 | `lost`     |

mod body;
pub(super) mod lost;
pub(super) mod packs;
pub(super) mod separate;
pub(super) mod upload;
