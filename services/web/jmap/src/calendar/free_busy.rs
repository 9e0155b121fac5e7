//! The busy times of people, rooms and groups.

use postino_calendar::{Period, Zone};
use postino_groupware::{Availability, User};
use postino_jmap::{Arguments, MethodError};
use postino_proto::store::v1::{ReadReachedAccountsRequest, ReadReachedAccountsResponse};
use postino_types::EmailAddress;

use crate::collections::failed;
use crate::failure;

const MAX_PEOPLE: usize = 50;
/// The members of all groups in one request.
const MAX_MEMBERS: usize = 200;

/// The time at one address.
#[derive(Default)]
pub(super) struct Times {
    /// By start, and apart from each other. `None` if the user may not see them.
    pub(super) busy: Option<Vec<Period>>,
    /// The members of a group, if the user is one of them.
    pub(super) members: Vec<(String, Option<Vec<Period>>)>,
}

/// Takes the argument `emails`.
pub(super) fn take_emails(arguments: &mut Arguments) -> Result<Vec<String>, MethodError> {
    let emails: Vec<String> = arguments.required("emails")?;
    if emails.len() > MAX_PEOPLE {
        return Err(MethodError::too_large(format!(
            "more than {MAX_PEOPLE} emails"
        )));
    }
    Ok(emails)
}

/// In the order of `emails`, and without the meeting that has this UID. A group is busy if a member is.
pub(super) async fn read(
    user: &User,
    emails: &[String],
    period: Period,
    uid: Option<&str>,
    zone: &Zone,
) -> Result<Vec<Times>, MethodError> {
    let found = user.free_busy_in(emails, period, uid, zone).await;
    let (mut all, mut left) = (Vec::new(), MAX_MEMBERS);
    for (email, availability) in emails.iter().zip(found.map_err(failed)?) {
        let mut times = Times::default();
        if !matches!(availability, Availability::Unknown) {
            times.busy = periods(availability);
        } else if let Some(group) = group_at(user, email).await?
            && group.addresses.len() <= left
        {
            left -= group.addresses.len();
            let found = user.free_busy_in(&group.addresses, period, uid, zone).await;
            let each: Vec<_> = found.map_err(failed)?.into_iter().map(periods).collect();
            // Without one member's time, the group would seem to be free.
            let known: Option<Vec<Vec<Period>>> = each.iter().cloned().collect();
            times.busy = known.map(|it| joined(it.concat()));
            if group.sender_is_member {
                times.members = group.addresses.into_iter().zip(each).collect();
            }
        }
        all.push(times);
    }
    Ok(all)
}

/// The user's colleagues whom an invitation to this address reaches, if it is a group of colleagues.
async fn group_at(
    user: &User,
    email: &str,
) -> Result<Option<ReadReachedAccountsResponse>, MethodError> {
    let (store, own) = (user.store(), user.address());
    let Ok(address) = email.parse::<EmailAddress>() else {
        return Ok(None);
    };
    let found = store.principal_at(&address).await;
    let Some(id) = found.map_err(failure::failed)? else {
        return Ok(None);
    };
    let found = store.cached_principal(id).await.map_err(failure::failed)?;
    let Some(group) = found.filter(|it| it.is_group && !it.without_address) else {
        return Ok(None);
    };
    let is_near = store.are_together(own, &group.address).await;
    if !is_near.map_err(failure::failed)? {
        return Ok(None);
    }
    let request = ReadReachedAccountsRequest {
        group: id,
        sender: user.account().account,
    };
    let found = failure::empty_before_upgrade(store.read_reached_accounts(request).await);
    let mut reached = found.map_err(failure::failed)?;
    for member in std::mem::take(&mut reached.addresses) {
        let is_near = store.are_together(own, &member).await;
        if is_near.map_err(failure::failed)? {
            reached.addresses.push(member);
        }
    }
    Ok(Some(reached).filter(|it| !it.addresses.is_empty()))
}

fn periods(availability: Availability) -> Option<Vec<Period>> {
    match availability {
        Availability::Known(busy) => Some(joined(busy.iter().map(|it| it.period).collect())),
        Availability::Unknown | Availability::Unavailable => None,
    }
}

fn joined(mut all: Vec<Period>) -> Vec<Period> {
    all.sort_unstable();
    all.dedup_by(|next, kept| {
        let touches = next.start <= kept.end;
        if touches {
            kept.end = kept.end.max(next.end);
        }
        touches
    });
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn periods_that_overlap_or_touch_are_joined() {
        let of = |all: &[(i64, i64)]| Vec::from_iter(all.iter().map(|it| Period::new(it.0, it.1)));
        let given = of(&[(8, 9), (1, 5), (2, 3), (5, 6)]);
        assert_eq!(joined(given), of(&[(1, 6), (8, 9)]));
    }
}
