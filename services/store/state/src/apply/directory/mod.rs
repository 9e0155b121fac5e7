//! The rows of shard 0, the control group, which concern the whole cluster.
//!
//! | Topic                                | Modules                                    |
//! |--------------------------------------|--------------------------------------------|
//! | domains, accounts and aliases        | `entries`                                  |
//! | aliases that imports list or remove  | `imported_aliases`                         |
//! | restorable removals and legal holds  | `account_status`                           |
//! | display names and renames            | `names`, `domain_rename`, `past_holders`   |
//! | groups, forwarding and their targets | `groups`, `forwards`, `aliases`, `targets` |
//! | a domain's limits and mail flow      | `domain_limits`, `rules`, `split`          |
//! | who may administer and share         | `grants`, `organisations`, `share_links`   |
//! | external identities                  | `external`                                 |
//! | shared records, such as DKIM keys    | `records`                                  |
//! | nodes and replicas                   | `placement`                                |
//! | the index of rows by domain          | `by_subject`                               |
//! | the audit log                        | `audit`, `bulk_audit`                      |

pub(super) mod account_status;
mod acme;
pub(super) mod aliases;
pub(super) mod audit;
pub(super) mod bulk_audit;
pub(super) mod by_subject;
pub(super) mod domain_limits;
pub(super) mod domain_rename;
pub(super) mod domain_sending;
pub(super) mod entries;
pub(super) mod external;
pub(super) mod forwards;
pub(super) mod grants;
pub(super) mod groups;
pub(super) mod imported_aliases;
pub(super) mod names;
pub(super) mod organisations;
mod past_holders;
pub(super) mod placement;
pub(super) mod records;
pub(super) mod rules;
pub(super) mod share_links;
pub(super) mod split;
pub(super) mod suspension;
pub(super) mod targets;
