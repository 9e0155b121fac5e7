//! Reads collections and objects from one snapshot, with the caller's rights.

use std::collections::BTreeMap;

use postino_proto::collections::{INBOX, MAX_KEYS};
use postino_proto::sharing::{FORBIDDEN, Rights};
use postino_proto::store::v1::read_objects_request::Select;
use postino_proto::store::v1::{
    Collection, CollectionKind, CollectionObject, ListCollectionsResponse,
    ListDeletedObjectsRequest, ListDeletedObjectsResponse, MailboxAcl, ObjectPeriod,
    ReadMeetingsRequest, ReadMeetingsResponse, ReadObjectsRequest, ReadObjectsResponse,
};
use postino_store_cluster::shards::broken;
use postino_store_db::{DbError, Snapshot, Space};
use postino_store_request::{accounts, acls};
use postino_store_state::model::Flow;
use postino_store_state::model::account::{self, AccountRow};
use postino_store_state::model::collections::{CollectionRow, Home, Lookup};
use tonic::Status;

use crate::page::{self, Page};

/// Deleted objects of one page. One request can recover them all.
const DELETED_PAGE: u32 = 500;
/// Deleted objects that are searched for a UID.
const DELETED_SEARCH: usize = 2000;
/// The start of the line that makes an event a meeting.
const ORGANIZER: &[u8] = b"\nORGANIZER";

/// Which deleted objects a list shows.
#[derive(Clone, Copy)]
pub(crate) enum Kept {
    /// Those that were deleted at this time or later. This does not reveal a legal hold.
    RecoverableSince(u64),
    All,
}

pub(crate) struct Reader<'a> {
    rows: &'a Snapshot<'a>,
    home: Home,
    account: AccountRow,
    principals: &'a [u64],
}

impl<'a> Reader<'a> {
    /// Fails unless the account is on this shard.
    pub(crate) fn new(
        rows: &'a Snapshot<'a>,
        space: Space,
        id: u64,
        principals: &'a [u64],
    ) -> Result<Self, Status> {
        let account = accounts::standing(rows, space, id)?;
        Ok(Self {
            rows,
            home: Home::new(space, id),
            account,
            principals,
        })
    }

    /// The same for the owner, also of a removed account. `None` if the account has no data.
    pub(crate) fn of_leaver(
        rows: &'a Snapshot<'a>,
        space: Space,
        id: u64,
    ) -> Result<Option<Self>, Status> {
        let here = accounts::check_standing(account::standing(rows, space, id).map_err(broken)?)?;
        let removed = account::row(rows, space, id).map_err(broken)?;
        let found = here.or(removed.filter(AccountRow::is_restorable));
        Ok(found.map(|account| Self {
            rows,
            home: Home::new(space, id),
            account,
            principals: &[],
        }))
    }

    /// A page of the events that have an organiser and may end after `now`.
    pub(crate) fn meetings(
        &self,
        request: &ReadMeetingsRequest,
        now: i64,
    ) -> Result<ReadMeetingsResponse, Status> {
        let readable = self.readable().map_err(broken)?.into_iter();
        let mut calendars: Vec<_> = readable
            .filter(|(it, _)| {
                it.kind == i32::from(CollectionKind::Calendar) && it.id >= request.collection
            })
            .map(|it| it.0.id)
            .collect();
        calendars.sort_unstable();
        let Some(&collection) = calendars.first() else {
            return Ok(ReadMeetingsResponse::default());
        };
        let period = ObjectPeriod {
            start: now,
            end: i64::MAX,
        };
        let mut read = ReadObjectsRequest {
            collection,
            select: Some(Select::Period(period)),
            with_data: true,
            ..ReadObjectsRequest::default()
        };
        if collection == request.collection {
            read.after = request.after.clone();
        }
        let mut page = self.objects(&read)?;
        page.objects.retain(|it| {
            let mut words = it.data.windows(ORGANIZER.len());
            it.summary.iter().any(|it| it.component == "VEVENT")
                && words.any(|it| it.eq_ignore_ascii_case(ORGANIZER))
        });
        Ok(ReadMeetingsResponse {
            objects: page.objects,
            collection: match page.next.is_empty() {
                true => calendars.get(1).copied().unwrap_or(0),
                false => collection,
            },
            after: page.next,
        })
    }

    fn open(&self, id: u64) -> Result<(CollectionRow, Rights), Status> {
        let found = self
            .home
            .visible(self.rows, id, self.principals)
            .map_err(broken)?;
        found.ok_or_else(|| Status::not_found("there is no such collection"))
    }

    fn readable(&self) -> Result<Vec<(CollectionRow, Rights)>, DbError> {
        let mut found = Vec::new();
        for row in self.home.collections(self.rows)? {
            let rights = self.home.rights(self.rows, row.id, self.principals)?;
            found.extend(rights.contains(Rights::READ).then_some((row, rights)));
        }
        Ok(found)
    }

    fn shown(&self, (row, rights): (CollectionRow, Rights)) -> Result<Collection, DbError> {
        let properties = self.home.properties(self.rows, row.id)?;
        Ok(row.shown(properties, rights))
    }

    fn add_data(&self, object: &mut CollectionObject) -> Result<(), DbError> {
        let row = self.home.data(self.rows, object.id)?;
        (object.data, object.scheduling) = (row.data, row.scheduling);
        Ok(())
    }

    pub(crate) fn collections(&self) -> Result<ListCollectionsResponse, DbError> {
        let (used, quota) = match self.principals {
            [] => (self.account.octets, self.account.quota_octets),
            _ => (0, 0),
        };
        let collections = self.readable()?.into_iter().map(|it| self.shown(it));
        Ok(ListCollectionsResponse {
            collections: collections.collect::<Result<_, _>>()?,
            version: self.home.counters(self.rows)?.version,
            account_rights: self.home.account_rights(self.rows, self.principals)?.bits(),
            used,
            quota,
            ..ListCollectionsResponse::default()
        })
    }

    /// The ACL, without the addresses of its principals.
    pub(crate) fn acl(&self, id: u64) -> Result<MailboxAcl, Status> {
        let (row, rights) = self.open(id)?;
        if !rights.contains(Rights::ADMINISTER) {
            return Err(Status::failed_precondition(FORBIDDEN));
        }
        Ok(acls::unnamed(
            id,
            row.name,
            self.home.acl(self.rows, id).map_err(broken)?,
        ))
    }

    pub(crate) fn objects(
        &self,
        request: &ReadObjectsRequest,
    ) -> Result<ReadObjectsResponse, Status> {
        let keys = match &request.select {
            Some(Select::Names(list) | Select::Uids(list)) => list.keys.len(),
            Some(Select::Ids(list)) => list.ids.len(),
            _ => 0,
        };
        if keys > MAX_KEYS {
            return Err(Status::invalid_argument(format!(
                "a request may name at most {MAX_KEYS} objects"
            )));
        }
        let named = match (request.collection, &request.select) {
            (0, Some(Select::Uids(_) | Select::Ids(_))) => None,
            (id, _) => Some(self.open(id)?),
        };
        let after = page::position(&request.after)?.unwrap_or(0);
        self.page(request, named, after).map_err(broken)
    }

    fn page(
        &self,
        request: &ReadObjectsRequest,
        named: Option<(CollectionRow, Rights)>,
        after: u64,
    ) -> Result<ReadObjectsResponse, DbError> {
        let (home, rows, mut page) = (self.home, self.rows, Page::new(request.limit));
        let mut add = |position, mut object: CollectionObject| {
            if request.with_data && !object.deleted {
                self.add_data(&mut object)?;
            }
            Ok(page.push(position, object))
        };
        match (named.as_ref().map(|it| &it.0), &request.select) {
            (Some(of), None) => home.visit_objects(rows, of, after, None, |it| add(it.id, it))?,
            (Some(of), Some(Select::Period(period))) => {
                home.visit_objects(rows, of, after, Some(*period), |it| add(it.id, it))?
            }
            (Some(of), Some(Select::ChangedSince(since))) => {
                home.visit_changes(rows, of.id, after.max(*since), |it| add(it.version, it))?
            }
            (of, _) => {
                for (id, object) in self.listed(request, of)? {
                    if id > after && add(id, object)?.is_break() {
                        break;
                    }
                }
            }
        }
        Ok(ReadObjectsResponse {
            objects: page.items,
            next: page.next,
            collection: named.map(|it| self.shown(it)).transpose()?,
            version: home.counters(rows)?.version,
        })
    }

    /// The objects that a request lists, by id: in one collection, or in all of the request's kind.
    fn listed(
        &self,
        request: &ReadObjectsRequest,
        of: Option<&CollectionRow>,
    ) -> Result<BTreeMap<u64, CollectionObject>, DbError> {
        let collections = match of {
            Some(row) => vec![row.clone()],
            None => self
                .readable()?
                .into_iter()
                .map(|it| it.0)
                .filter(|it| it.kind == request.kind)
                .collect(),
        };
        let mut found = BTreeMap::new();
        for collection in collections.iter().filter(|it| it.objects > 0) {
            let objects = self.look_up(collection, request.select.as_ref())?;
            found.extend(objects.into_iter().map(|it| (it.id, it)));
        }
        Ok(found)
    }

    fn look_up(
        &self,
        of: &CollectionRow,
        select: Option<&Select>,
    ) -> Result<Vec<CollectionObject>, DbError> {
        let (home, rows) = (self.home, self.rows);
        let find = |lookup| home.find(rows, of.id, lookup).transpose();
        match select {
            // The inbox is small, and has no index of UIDs.
            Some(Select::Uids(list)) if of.id == INBOX => {
                let mut found = Vec::new();
                home.visit_objects(rows, of, 0, None, |object| {
                    let is_listed = object.summary.iter().any(|it| list.keys.contains(&it.uid));
                    found.extend(is_listed.then_some(object));
                    Ok(Flow::Continue(()))
                })?;
                Ok(found)
            }
            Some(Select::Uids(list)) => list
                .keys
                .iter()
                .filter_map(|it| find(Lookup::Uid(it)))
                .collect(),
            Some(Select::Names(list)) => list
                .keys
                .iter()
                .filter_map(|it| find(Lookup::Name(it)))
                .collect(),
            Some(Select::Ids(list)) => list
                .ids
                .iter()
                .filter_map(|id| home.object(rows, of.id, *id).transpose())
                .collect(),
            _ => Ok(Vec::new()),
        }
    }

    pub(crate) fn deleted(
        &self,
        request: &ListDeletedObjectsRequest,
        kept: Kept,
    ) -> Result<ListDeletedObjectsResponse, Status> {
        let before = page::position(&request.after)?.unwrap_or(u64::MAX);
        let mut page = Page::new(DELETED_PAGE);
        let (uid, mut passed) = (&request.uid, 0);
        let has_uid = |it: &CollectionObject| it.summary.as_ref().is_some_and(|it| it.uid == *uid);
        let visited =
            self.home.visit_deleted(
                self.rows,
                request.kind(),
                before,
                |mut deleted| match kept {
                    Kept::RecoverableSince(since_ms) if deleted.deleted_ms < since_ms => {
                        Ok(Flow::Break(()))
                    }
                    _ if !uid.is_empty()
                        && (deleted.replaced || !deleted.object.iter().any(has_uid)) =>
                    {
                        passed += 1;
                        Ok(match passed < DELETED_SEARCH {
                            true => Flow::Continue(()),
                            false => Flow::Break(()),
                        })
                    }
                    Kept::RecoverableSince(_) if deleted.replaced => Ok(Flow::Continue(())),
                    _ => {
                        deleted
                            .object
                            .iter_mut()
                            .try_for_each(|it| self.add_data(it))?;
                        let flow = page.push(deleted.key, deleted);
                        Ok(if uid.is_empty() {
                            flow
                        } else {
                            Flow::Break(())
                        })
                    }
                },
            );
        visited.map_err(broken)?;
        Ok(ListDeletedObjectsResponse {
            objects: page.items,
            next: page.next,
        })
    }
}
