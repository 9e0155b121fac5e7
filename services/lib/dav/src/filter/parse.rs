//! Reading filters.

use postino_calendar::{Period, parse_utc};

use super::{Filter, ITEMS, Node, Test, TextMatch};
use crate::Refusal;
use crate::xml::{CALDAV, CARDDAV, Element};

/// The most elements of a filter.
const MAX_ELEMENTS: usize = 200;

impl Filter {
    /// The filter of a `calendar-query` or `addressbook-query`. Without one, everything matches.
    pub fn parse(query: &Element) -> Result<Self, Refusal> {
        let namespace = query.name().0;
        let Some(filter) = query.child((namespace, "filter")) else {
            return Ok(Self(Node::default()));
        };
        if filter.descendants() > MAX_ELEMENTS {
            return Err(invalid(
                filter,
                format!("A filter may have at most {MAX_ELEMENTS} elements."),
            ));
        }
        let mut root = node(filter, "")?;
        if namespace == CARDDAV {
            return Ok(Self(root));
        }
        match root.tests.pop() {
            None => Ok(Self(root)),
            Some(Test::Component(it)) if it.name == "VCALENDAR" && root.tests.is_empty() => {
                Ok(Self(it))
            }
            Some(_) => Err(invalid(
                filter,
                "A filter must have one comp-filter, for VCALENDAR.",
            )),
        }
    }
}

pub(super) fn invalid(element: &Element, message: impl Into<String>) -> Refusal {
    match element.name() {
        (CARDDAV, _) => Refusal::failed((CARDDAV, "supported-filter"), message),
        _ => Refusal::failed((CALDAV, "valid-filter"), message),
    }
}

fn named(element: &Element) -> Result<Node, Refusal> {
    let name = element.attribute("name");
    node(
        element,
        name.ok_or_else(|| invalid(element, "A filter lacks its name."))?,
    )
}

fn node(element: &Element, name: &str) -> Result<Node, Refusal> {
    let (namespace, kind) = element.name();
    let mut node = Node {
        name: name.to_ascii_uppercase(),
        is_any_of: match element.attribute("test") {
            None => namespace == CARDDAV,
            Some("anyof") => true,
            Some("allof") => false,
            Some(_) => return Err(invalid(element, "The test must be anyof or allof.")),
        },
        ..Node::default()
    };
    if element.child((namespace, "is-not-defined")).is_some() {
        node.is_not_defined = true;
        return Ok(node);
    }
    let has_times = ITEMS
        .iter()
        .chain(&["VCALENDAR", "VALARM", "VFREEBUSY"])
        .any(|it| *it == node.name);
    for child in element
        .children()
        .iter()
        .filter(|it| it.name().0 == namespace)
    {
        node.tests.push(match (kind, child.name().1) {
            ("filter" | "comp-filter", "comp-filter") => Test::Component(named(child)?),
            ("filter" | "comp-filter", "prop-filter") => Test::Property(named(child)?),
            ("prop-filter", "param-filter") => Test::Parameter(named(child)?),
            ("prop-filter" | "param-filter", "text-match") => Test::Text(TextMatch::parse(child)?),
            ("prop-filter", "time-range") => Test::Time(time_range(child)?),
            ("comp-filter", "time-range") if has_times => Test::Time(time_range(child)?),
            // From a draft of RFC 4791. It is the default.
            (_, "is-defined") => continue,
            (_, other) => {
                return Err(invalid(
                    element,
                    format!("This {kind} cannot have a {other}."),
                ));
            }
        });
    }
    Ok(node)
}

/// The period between the attributes `start` and `end`. One may be missing (RFC 4791 section 9.9).
pub fn time_range(element: &Element) -> Result<Period, Refusal> {
    let time = |name, open| element.attribute(name).map_or(Some(open), parse_utc);
    match (time("start", i64::MIN), time("end", i64::MAX)) {
        (Some(start), Some(end)) if start <= end && (start, end) != (i64::MIN, i64::MAX) => {
            Ok(Period::new(start, end))
        }
        _ => Err(invalid(
            element,
            "A time range needs times such as 20260131T120000Z, with the start before the end.",
        )),
    }
}
