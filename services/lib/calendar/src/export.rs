//! Whole calendars in one file, as programs export them.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use postino_textfile::UTF_8;

use crate::content::{Located, parse_children};
use crate::privacy::move_access_to_items;
use crate::summary::check_format;
use crate::{Component, Error, Property, Time, Zone, Zones, add_time_zones, decode_text};

/// The copies of zone definitions may be this many times as large as the file.
const MAX_ZONE_COPIES: usize = 100;

/// The contents of an `.ics` file.
#[derive(Clone, Debug, Default)]
pub struct Export {
    /// The calendar's display name.
    pub name: Option<String>,
    /// The calendar's colour, as the file gives it.
    pub color: Option<String>,
    /// One `VCALENDAR` per UID, with the zones that it uses, and one error per unreadable component. Each
    /// has its first line. See [`crate::summarize`] for validation.
    pub objects: Vec<(usize, Result<Component, Error>)>,
    /// What was repaired or may be misread, each with its line.
    pub warnings: Vec<(usize, String)>,
    /// How many objects have lost a line.
    pub partial: usize,
}

/// Splits a file into calendar objects. An item without a UID gets one that depends on its content, so a
/// repeated import finds it again.
///
/// # Errors
/// Says why the file is not iCalendar, with the line if there is one.
pub fn split(bytes: &[u8]) -> Result<Export, Error> {
    let (calendars, repairs) = parse_children(&decode_text(bytes, UTF_8)?)?;
    if calendars.is_empty() {
        return Err(Error::Invalid("the file is empty".into()));
    }
    let mut export = Export::default();
    let skipped = repairs.iter().filter(|it| it.1 == crate::SKIPPED);
    let skipped = Vec::from_iter(skipped.map(|it| it.0));
    let repairs = repairs.into_iter().map(|(line, text)| (line, text.into()));
    export.warnings.extend(repairs);
    let mut zones = Definitions::default();
    let mut groups = Groups::default();
    for (mut calendar, children) in calendars {
        check_format(&calendar)?;
        export.name = export
            .name
            .or(calendar.text("X-WR-CALNAME"))
            .or(calendar.text("NAME"));
        export.color = export.color.or(calendar.text("X-APPLE-CALENDAR-COLOR"));
        let (readable, unreadable): (Vec<Located>, _) =
            children.into_iter().partition(|(_, child)| child.is_ok());
        export.objects.extend(unreadable);
        let items = readable
            .iter()
            .filter(|(_, child)| child.as_ref().is_ok_and(Component::is_item));
        let lines: Vec<usize> = items.map(|(line, _)| *line).collect();
        calendar
            .components
            .extend(readable.into_iter().flat_map(|(_, child)| child));
        if apply_default_zone(&mut calendar).is_some_and(|name| !zones.0.contains_key(name)) {
            add_time_zones(&mut calendar);
        }
        zones.take_from(&mut calendar);
        move_access_to_items(&mut calendar);
        for (item, line) in calendar
            .components
            .into_iter()
            .filter(Component::is_item)
            .zip(lines)
        {
            groups.add(line, item);
        }
    }
    let mut allowance = MAX_ZONE_COPIES * bytes.len();
    for (line, items) in groups.objects {
        let mut object = zones.object(items.into_values().collect(), &mut allowance)?;
        let warnings = [unify_organizers(&mut object), unknown_zone(&object)];
        let warnings = warnings.into_iter().flatten().map(|text| (line, text));
        export.warnings.extend(warnings);
        export.objects.push((line, Ok(object)));
    }
    export.objects.sort_by_key(|(line, _)| *line);
    let object_at = |line: &usize| export.objects.partition_point(|it| it.0 <= *line);
    let mut partial = Vec::from_iter(skipped.iter().map(object_at));
    partial.dedup();
    // A line before the first object belongs to the calendar.
    export.partial = partial.iter().filter(|it| **it > 0).count();
    export.warnings.sort();
    Ok(export)
}

fn unknown_zone(object: &Component) -> Option<String> {
    let name = Zones::first_unknown(object)?;
    Some(format!(
        "the time zone \"{name:.80}\" is unknown, so its times are read in the calendar's zone"
    ))
}

/// Gives all occurrences the organiser of the series (RFC 6638 section 3.2.4.2). Returns a warning if
/// one had another.
fn unify_organizers(object: &mut Component) -> Option<String> {
    let first = object
        .master()
        .into_iter()
        .chain(object.items())
        .find_map(|item| item.property("ORGANIZER"))?;
    // Without its other parameters, so that the copies stay small.
    let mut organizer = Property::new("ORGANIZER", format!("{:.1000}", first.value));
    for name in ["CN", "EMAIL"] {
        if let Some(value) = first.parameter(name) {
            organizer.set_parameter(name, &format!("{value:.255}"));
        }
    }
    let (address, mut warning) = (organizer.address(), None);
    for item in object.items_mut() {
        if item.all("ORGANIZER").any(|it| it.address() != address) {
            item.set(organizer.clone());
            warning = Some(format!(
                "the occurrences had different organisers; all now have {:.254}",
                address.as_ref().unwrap_or(&organizer.value)
            ));
        }
    }
    warning
}

/// Google's `X-WR-TIMEZONE` is the zone of floating times. Apple's floating times stay floating.
/// Returns the zone's name if a time now uses it.
fn apply_default_zone(calendar: &mut Component) -> Option<&'static str> {
    let is_apple = calendar
        .value("PRODID")
        .is_some_and(|product| product.contains("Apple"));
    let zone = calendar
        .text("X-WR-TIMEZONE")
        .and_then(|name| Zone::named(&name)?.name());
    let name = zone.filter(|_| !is_apple)?;
    let mut used = None;
    for property in calendar.items_mut().flat_map(|item| &mut item.properties) {
        if matches!(
            property.name.as_str(),
            "DTSTART" | "DTEND" | "DUE" | "RECURRENCE-ID" | "RDATE" | "EXDATE"
        ) && matches!(property.times().first(), Some(Time::Floating(_)))
        {
            property.set_parameter("TZID", name);
            used = Some(name);
        }
    }
    used
}

/// Joins calendar objects into one calendar, in which each zone is defined once.
pub fn join(objects: impl IntoIterator<Item = Component>, name: Option<&str>) -> Component {
    let mut calendar = Component::calendar();
    calendar
        .properties
        .extend(name.map(|name| Property::from_text("X-WR-CALNAME", name)));
    let mut zones = Definitions::default();
    for mut object in objects {
        zones.take_from(&mut object);
        move_access_to_items(&mut object);
        calendar.components.append(&mut object.components);
    }
    calendar.components.splice(
        0..0,
        zones.0.into_values().map(|(definition, _)| definition),
    );
    calendar
}

/// Makes one calendar of several that a program has written one after the other.
pub(crate) fn merge(mut all: Vec<Component>) -> Result<Component, Error> {
    let refuse = |reason: &str| Err(Error::NotOneObject(format!("the data has {reason}")));
    let method = |it: &Component| {
        let method = it.value("METHOD").unwrap_or("PUBLISH");
        method.trim().to_ascii_uppercase()
    };
    if all.iter().any(|it| !it.is("VCALENDAR")) {
        return refuse("more than one object");
    }
    if all.windows(2).any(|it| method(&it[0]) != method(&it[1])) {
        return refuse("calendars with different methods");
    }
    all.dedup();
    all.iter_mut().for_each(move_access_to_items);
    let properties = all.first().map(|it| it.properties.clone());
    let mut merged = join(all, None);
    merged.properties = properties.unwrap_or_default();
    Ok(merged)
}

/// The items of each UID, by `RECURRENCE-ID`, in the order of the file.
#[derive(Default)]
struct Groups {
    positions: HashMap<String, usize>,
    objects: Vec<(usize, BTreeMap<Option<String>, Component>)>,
}

impl Groups {
    fn add(&mut self, line: usize, mut item: Component) {
        let Some(uid) = item.text("UID").filter(|uid| !uid.trim().is_empty()) else {
            item.set(Property::new("UID", fingerprint(&item)));
            return self.add(line, item);
        };
        let position = *self.positions.entry(uid).or_insert(self.objects.len());
        if position == self.objects.len() {
            self.objects.push((line, BTreeMap::new()));
        }
        let id = item.value("RECURRENCE-ID").map(str::to_owned);
        match self.objects[position].1.get(&id) {
            Some(old) if old.sequence() > item.sequence() => {}
            // Some programs give all their events one UID.
            Some(old)
                if id.is_none() && old.sequence() == item.sequence() && differ(old, &item) =>
            {
                item.set(Property::new("UID", fingerprint(&item)));
                self.objects.push((line, BTreeMap::from([(None, item)])));
            }
            _ => drop(self.objects[position].1.insert(id, item)),
        }
    }
}

fn differ(one: &Component, other: &Component) -> bool {
    ["DTSTART", "SUMMARY"]
        .iter()
        .any(|name| one.value(name) != other.value(name))
}

/// A hash of the content, without whitespace and `DTSTAMP`, which is often the time of the export.
fn fingerprint(component: &Component) -> String {
    let mut component = component.clone();
    component.remove("DTSTAMP");
    let text = component.to_string().replace(char::is_whitespace, "");
    blake3::hash(text.as_bytes()).to_hex()[..32].to_owned()
}

/// `VTIMEZONE` components by `TZID`, each with its size in bytes.
#[derive(Default)]
struct Definitions(BTreeMap<String, (Component, usize)>);

impl Definitions {
    /// A calendar with the items and their zones, whose size is taken from the allowance.
    fn object(&self, items: Vec<Component>, allowance: &mut usize) -> Result<Component, Error> {
        let properties = items.iter().flat_map(|item| &item.properties);
        let used: BTreeSet<_> = properties
            .filter_map(|property| property.parameter("TZID"))
            .collect();
        let mut object = Component::calendar();
        for (definition, size) in used.into_iter().filter_map(|name| self.0.get(name)) {
            let reason = "the file's time zone definitions are too large to copy into each event";
            *allowance = allowance
                .checked_sub(*size)
                .ok_or_else(|| Error::Invalid(reason.into()))?;
            object.components.push(definition.clone());
        }
        object.components.extend(items);
        Ok(object)
    }

    /// Moves the calendar's definitions here. Outlook calls different zones "Customized Time Zone", so
    /// an unknown name that is already taken is changed, in the items too.
    fn take_from(&mut self, calendar: &mut Component) {
        let mut renamed = HashMap::new();
        for mut definition in calendar
            .components
            .extract_if(.., |child| child.is("VTIMEZONE"))
        {
            let Some(mut name) = definition.text("TZID") else {
                continue;
            };
            match self.0.get(&name) {
                Some((old, _)) if old.components == definition.components => continue,
                Some(_) if Zone::exact(&name).is_none() => {
                    let unique = format!("{name} {:.8}", fingerprint(&definition));
                    definition.set(Property::from_text("TZID", &unique));
                    renamed.insert(std::mem::replace(&mut name, unique.clone()), unique);
                }
                Some((old, _)) if first_onset(old) <= first_onset(&definition) => continue,
                _ => {}
            }
            let size = definition.to_string().len();
            self.0.insert(name, (definition, size));
        }
        for property in calendar.items_mut().flat_map(|item| &mut item.properties) {
            if let Some(name) = property
                .parameter("TZID")
                .and_then(|name| renamed.get(name))
            {
                property.set_parameter("TZID", name);
            }
        }
    }
}

fn first_onset(definition: &Component) -> i64 {
    let onsets = definition
        .components
        .iter()
        .filter_map(|observance| observance.time("DTSTART"));
    onsets.map(|onset| onset.wall()).min().unwrap_or(i64::MAX)
}
