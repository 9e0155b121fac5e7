//! The aliases that renames leave. Such an alias belongs to its account or group, and never reaches a later
//! owner of its target. A name is a domain and a folded local part.

use postino_proto::store::v1::SetAliasCommand;
use postino_store_db::Family;

use crate::apply::batch::commit::{Commit, Outcome};
use crate::apply::directory::{entries, targets};
use crate::model::{aliases, fixed};

/// The most aliases that one rename rewrites below feature level 10. The others reach the owner through
/// its old address.
const RETARGETED: usize = 1000;

/// Makes the free address `old` an alias of `new`, and points the targets that led to it there.
pub(in crate::apply) fn leave(
    commit: &mut Commit<'_>,
    owner: u64,
    name: (&str, &str),
    old: &str,
    new: &str,
) -> Outcome<()> {
    let mut leading = Vec::new();
    if !targets::are_following(commit) {
        leading = aliases::names(&commit.rows, commit.space(), old, RETARGETED)?;
        leading.push((name.0.to_owned(), String::new()));
    }
    for (domain, local_part) in &leading {
        super::retarget(commit, (domain, local_part), |target| {
            target.eq_ignore_ascii_case(old).then(|| new.to_owned())
        })?;
    }
    let alias = SetAliasCommand {
        domain: name.0.to_owned(),
        local_part: name.1.to_owned(),
        address: old.to_owned(),
        targets: vec![new.to_owned()],
        if_targets: Vec::new(),
    };
    entries::put_alias(commit, alias)?;
    set_owner(commit, name, owner);
    targets::redirect(commit, name, new)
}

pub(in crate::apply) fn set_owner(commit: &mut Commit<'_>, name: (&str, &str), owner: u64) {
    let key = aliases::former(commit.space(), name);
    commit
        .rows
        .put(Family::Directory, key, fixed(&[&owner.to_be_bytes()]));
}

/// Makes an alias an ordinary one.
pub(in crate::apply) fn take_owner(
    commit: &mut Commit<'_>,
    name: (&str, &str),
) -> Outcome<Option<u64>> {
    let space = commit.space();
    let owner = aliases::former_owner(&commit.rows, space, name)?;
    if let Some(owner) = owner {
        crate::apply::directory::past_holders::note(commit, name, owner)?;
        commit
            .rows
            .delete(Family::Directory, aliases::former(space, name));
    }
    Ok(owner)
}

/// Removes the former addresses that lead to `target`, except those of `owner`; 0 removes all.
pub(in crate::apply) fn drop_others(
    commit: &mut Commit<'_>,
    target: &str,
    owner: u64,
) -> Outcome<()> {
    let space = commit.space();
    for (domain, local_part) in aliases::names(&commit.rows, space, target, usize::MAX)? {
        let former = aliases::former_owner(&commit.rows, space, (&domain, &local_part))?;
        if former.is_some_and(|former| former != owner) {
            entries::delete_alias(commit, (&domain, &local_part))?;
        }
    }
    Ok(())
}
