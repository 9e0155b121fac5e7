//! Every tag in the Directory family. Its keys start with the tag, and no row moves with an account.

use crate::model::{
    account_status, aliases, directory, external, grants, groups, names, records, samples,
    share_links, term_index, tracking,
};

const TAGS: &[u8] = &[
    directory::DOMAIN,
    directory::ADDRESS,
    directory::ACCOUNT,
    directory::LOAD,
    directory::SAGA,
    directory::CONTROL,
    directory::NODE,
    directory::REPLICAS,
    directory::MOVE,
    directory::AUDIT,
    directory::BULK_COUNTS,
    directory::BULK_RECORD,
    records::RECORD,
    records::EXPIRY,
    tracking::HEAD,
    tracking::SEGMENT,
    tracking::BATCH,
    term_index::TERM,
    term_index::HEAD,
    samples::SUMMARY,
    samples::SAMPLE,
    samples::MESSAGE,
    samples::BY_LABEL,
    samples::BY_ACCOUNT,
    samples::SHARE,
    samples::DAY,
    names::PROFILE,
    names::RENAME,
    aliases::FORMER,
    aliases::TARGET,
    aliases::BACKFILL,
    crate::model::targets::BY_TARGET,
    crate::model::targets::GONE,
    crate::model::targets::BY_HOLDER,
    crate::model::targets::BACKFILL,
    crate::model::domain_limits::LIMITS,
    crate::model::domain_limits::USAGE,
    groups::GROUP,
    groups::MEMBER,
    groups::MEMBERSHIP,
    groups::removed::GROUP,
    groups::removed::MEMBER,
    groups::removed::BY_TIME,
    external::LINK,
    external::BY_ID,
    share_links::SHARE_LINK,
    share_links::BY_AUDIENCE,
    crate::model::organisations::MEMBER,
    crate::model::organisations::BY_NAME,
    crate::model::rules::RULES,
    grants::GRANT,
    crate::model::by_subject::ENTRY,
    crate::model::by_subject::BACKFILL,
    account_status::STATUS,
    account_status::PENDING,
    account_status::BY_TIME,
    account_status::BY_ADDRESS,
    account_status::DOMAIN_START,
    account_status::APPLIED,
];

/// Whether the key, given without shard and generation, has a known tag.
pub fn is_listed(key: &[u8]) -> bool {
    key.first().is_some_and(|tag| TAGS.contains(tag))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_two_kinds_share_a_tag() {
        for (index, tag) in TAGS.iter().enumerate() {
            assert!(!TAGS[..index].contains(tag), "tag {tag} is used twice");
        }
    }
}
