//! The occurrences in a period, and those that a search finds.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::time::Duration;

use futures::future::join_all;
use postino_calendar::{Component, Period, Series, Zone};
use postino_groupware::{Error, Home, User, takes_events};
use postino_jmap::{Arguments, MethodError, date};
use postino_proto::store::v1::read_objects_request::Select;
use postino_proto::store::v1::{Collection, CollectionObject, ObjectPeriod, ReadObjectsRequest};
use serde_json::{Value, json};

use super::details::{caption, guests, is_room, participation, person};
use super::search::Query;
use super::source::{Owner, is_event};
use super::values::{self, merged};
use crate::call::{Call, Outcome};
use crate::collections::{blocking, failed};

const MAX_LISTED: usize = 5_000;
/// In seconds.
const OFFSETS_REACH: i64 = 2 * 366 * 86_400;
const MAX_FOUND: usize = 200;
/// Bytes of the text of a search.
const MAX_TEXT: usize = 1_000;
const MAX_CALENDARS: usize = 500;
/// How long the listing waits for another owner's calendars.
const OWNER_TIMEOUT: Duration = Duration::from_secs(2);

/// `AgendaEvent/list`.
pub(crate) async fn list(call: &Call, mut arguments: Arguments) -> Outcome {
    let zone = values::take_zone(&mut arguments)?;
    let listing = Listing::new(values::take_period(&mut arguments, &zone)?, zone, None);
    collect(call, listing, arguments).await
}

/// `AgendaEvent/search`.
pub(crate) async fn search(call: &Call, mut arguments: Arguments) -> Outcome {
    let zone = values::take_zone(&mut arguments)?;
    let text: String = arguments.required("text")?;
    if text.trim().is_empty() || text.len() > MAX_TEXT {
        let why = format!("text must have 1 to {MAX_TEXT} bytes");
        return Err(MethodError::invalid(why));
    }
    let query = Query::new(&text, postino_groupware::now());
    let listing = Listing::new(Period::new(i64::MIN, i64::MAX), zone, Some(query));
    collect(call, listing, arguments).await
}

async fn collect(call: &Call, mut listing: Listing, mut arguments: Arguments) -> Outcome {
    let ids: Option<Vec<String>> = arguments.optional("calendarIds")?;
    arguments.finish()?;
    let user = call.user();
    let own = user.account().account;
    let accounts = match &ids {
        Some(ids) => by_account(ids)?,
        None => BTreeMap::from([(own, BTreeSet::new())]),
    };
    let homes: Vec<_> = accounts.keys().map(|it| open(&user, *it)).collect();
    for ((account, numbers), home) in accounts.iter().zip(join_all(homes).await) {
        let part = match home {
            Ok(None) => continue,
            Ok(Some((home, mut collections))) => {
                collections.retain(|it| ids.is_none() || numbers.contains(&it.id));
                Listing::new(listing.period, listing.zone.clone(), listing.query.clone())
                    .add_home(home, collections)
                    .await
            }
            Err(error) => Err(error),
        };
        match part {
            // One owner who is down must not hide the others' events.
            Err(_) if *account != own => listing.is_truncated = true,
            part => listing.merge(part?),
        }
    }
    let mut result = json!({"isTruncated": listing.is_truncated});
    if listing.query.is_none() {
        result["offsets"] = offsets(&listing.zone, listing.period);
    }
    result["list"] = listing.found.into_values().collect();
    Ok(result)
}

/// The zone's offsets within two years of the period's start, for a browser whose own rules are old.
fn offsets(zone: &Zone, period: Period) -> Value {
    let around = Period::new(period.start - OFFSETS_REACH, period.start + OFFSETS_REACH);
    let all = zone.offsets(around);
    let ends = all.iter().skip(1).map(|it| it.0).chain([around.end]);
    let spans = all.iter().zip(ends).map(|(&(from, seconds), until)| {
        json!({"from": from * 1000, "until": until * 1000, "minutes": seconds / 60})
    });
    spans.collect()
}

/// `None` if the account shares nothing with the user.
async fn open(user: &User, account: u64) -> Result<Option<(Home, Vec<Collection>)>, MethodError> {
    let read = async {
        let home = user.home_of(account).await?;
        let collections = home.collections().await?.collections;
        Ok((home, collections))
    };
    let late = |_| MethodError::described("serverUnavailable", "The account does not answer.");
    let result = match account == user.account().account {
        true => read.await,
        false => tokio::time::timeout(OWNER_TIMEOUT, read)
            .await
            .map_err(late)?,
    };
    match result {
        Err(Error::NotFound) => Ok(None),
        result => result.map(Some).map_err(failed),
    }
}

fn by_account(ids: &[String]) -> Result<BTreeMap<u64, BTreeSet<u64>>, MethodError> {
    if ids.len() > MAX_CALENDARS {
        return Err(MethodError::too_large(format!(
            "more than {MAX_CALENDARS} calendarIds"
        )));
    }
    let mut accounts: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
    for (account, number) in ids.iter().filter_map(|it| values::parse_id(it)) {
        accounts.entry(account).or_default().insert(number);
    }
    Ok(accounts)
}

/// The earliest occurrences among the objects that have been read.
struct Listing {
    period: Period,
    zone: Zone,
    query: Option<Query>,
    /// By start or by the query's rank, then in the order of reading.
    found: BTreeMap<(i64, usize), Value>,
    added: usize,
    is_truncated: bool,
}

impl Listing {
    fn new(period: Period, zone: Zone, query: Option<Query>) -> Self {
        Self {
            period,
            zone,
            query,
            found: BTreeMap::new(),
            added: 0,
            is_truncated: false,
        }
    }

    fn merge(&mut self, other: Self) {
        self.is_truncated |= other.is_truncated;
        for ((start, order), entry) in other.found {
            if self.make_room(start) {
                self.found.insert((start, self.added + order), entry);
            }
        }
        self.added += other.added;
    }

    async fn add_home(
        mut self,
        home: Home,
        collections: Vec<Collection>,
    ) -> Result<Self, MethodError> {
        let owner = Owner::of(home).await?;
        for collection in collections {
            if collection.objects > 0 && takes_events(&collection) {
                self = self.add_calendar(&owner, &collection).await?;
            }
        }
        Ok(self)
    }

    async fn add_calendar(
        mut self,
        owner: &Owner,
        collection: &Collection,
    ) -> Result<Self, MethodError> {
        let mut request = ReadObjectsRequest {
            collection: collection.id,
            select: Some(Select::Period(ObjectPeriod {
                start: self.period.start,
                end: self.period.end,
            })),
            with_data: true,
            ..ReadObjectsRequest::default()
        };
        loop {
            let page = owner.home.read(request.clone()).await.map_err(failed)?;
            let (owner, collection) = (owner.clone(), collection.clone());
            self = blocking(move || {
                // One event beyond the limits must not hide the others.
                for object in page.objects.iter().filter(|it| is_event(it)) {
                    self.is_truncated |= self.add(&owner, &collection, object).is_err();
                }
                self
            })
            .await?;
            if page.next.is_empty() {
                return Ok(self);
            }
            request.after = page.next;
        }
    }

    fn add(
        &mut self,
        owner: &Owner,
        collection: &Collection,
        object: &CollectionObject,
    ) -> Result<(), postino_calendar::Error> {
        let calendar = Component::parse(&object.data)?;
        let series = Series::new(&calendar, &self.zone)?;
        let mut described = HashMap::new();
        let last_end = object.summary.as_ref().and_then(|it| it.last_end);
        let occurrences = match &self.query {
            Some(query) => Vec::from_iter(query.pick(&calendar, &series, last_end)?),
            None => series.occurrences(self.period)?,
        };
        for occurrence in occurrences {
            let query = self.query.as_ref();
            let rank = query.map_or(occurrence.start, |it| it.rank(&occurrence));
            let item = occurrence.component;
            let shared = described
                .entry(std::ptr::from_ref(item))
                .or_insert_with(|| {
                    merged(
                        owner.standing(collection, object, item),
                        outline(owner, item),
                    )
                });
            if !self.make_room(rank) {
                break;
            }
            let format = if occurrence.all_day {
                values::days
            } else {
                values::period
            };
            let mut entry = merged(
                shared.clone(),
                format(&self.zone, Period::new(occurrence.start, occurrence.end)),
            );
            entry["isAllDay"] = occurrence.all_day.into();
            entry["recurrenceId"] = occurrence
                .recurrence_id
                .as_ref()
                .map(values::recurrence_id)
                .into();
            entry["alerts"] = series
                .alerts(&occurrence)
                .iter()
                .map(|it| date::format(it * 1000))
                .collect();
            self.found.insert((rank, self.added), entry);
            self.added += 1;
        }
        Ok(())
    }

    /// Whether an occurrence with this start is listed. It may displace a later one.
    fn make_room(&mut self, start: i64) -> bool {
        if self.found.len() < self.query.as_ref().map_or(MAX_LISTED, |_| MAX_FOUND) {
            return true;
        }
        self.is_truncated = true;
        self.found
            .last_entry()
            .filter(|it| it.key().0 > start)
            .map(|it| it.remove())
            .is_some()
    }
}

fn outline(owner: &Owner, item: &Component) -> Value {
    let (rooms, people): (Vec<_>, Vec<_>) = guests(item)
        .filter(|it| participation(it) == "declined" && !owner.is(it))
        .partition(|it| is_room(it));
    json!({
        "title": caption(item, "SUMMARY"),
        "location": caption(item, "LOCATION"),
        "isCancelled": item.has_value("STATUS", "CANCELLED"),
        "hasAttendees": guests(item).next().is_some(),
        "declinedRoom": rooms.first().copied().map(person),
        "declinedGuests": people.len(),
    })
}
