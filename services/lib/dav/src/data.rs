//! Parts and expansions of an object (RFC 4791 section 9.6, RFC 6352 section 10.4).

use postino_calendar::{Component, Period, Property, Zone};

use crate::filter::{has_name, time_range};
use crate::xml::{CALDAV, Element};
use crate::{Refusal, Selection};

/// The content of `calendar-data` or `address-data` in a request. The default is the whole object.
#[derive(Debug, Clone, Default)]
pub struct DataRequest {
    part: Option<Element>,
    expand: Option<Period>,
    limit: Option<Period>,
}

impl DataRequest {
    /// Reads the element.
    pub fn parse(request: &Element) -> Result<Self, Refusal> {
        let period = |local| request.child((CALDAV, local)).map(time_range).transpose();
        let part = match request.name() {
            (CALDAV, _) => request.child((CALDAV, "comp")),
            _ => Some(request),
        };
        Selection::check_count(request.descendants())?;
        let is_whole = |part: &Element| part.children().iter().all(|it| it.name().1 == "allprop");
        Ok(Self {
            part: part.filter(|part| !is_whole(part)).cloned(),
            expand: period("expand")?,
            limit: period("limit-recurrence-set")?,
        })
    }

    /// Whether the stored text is the answer.
    pub fn is_whole(&self) -> bool {
        self.part.is_none() && self.expand.is_none() && self.limit.is_none()
    }

    /// The requested form of an object. `floating` is the zone of times that have none.
    pub fn apply(&self, object: Component, floating: &Zone) -> Result<Component, Refusal> {
        let mut object = match (self.expand, self.limit) {
            (Some(period), _) => postino_calendar::expand(&object, period, floating)?,
            (None, Some(period)) => {
                postino_calendar::limit_recurrence_set(&object, period, floating)?
            }
            (None, None) => object,
        };
        if let Some(part) = &self.part {
            reduce(&mut object, part);
        }
        Ok(object)
    }
}

impl From<postino_calendar::Error> for Refusal {
    fn from(error: postino_calendar::Error) -> Self {
        let condition = match error {
            postino_calendar::Error::TooManyOccurrences => "max-instances",
            _ => "valid-calendar-data",
        };
        Self::failed((CALDAV, condition), error.to_string())
    }
}

fn reduce(component: &mut Component, part: &Element) {
    // As VTIMEZONE in the example of RFC 4791 section 7.8.1.
    if part.children().is_empty() {
        return;
    }
    let namespace = part.name().0;
    let named = |local| {
        let listed = part.all((namespace, local));
        listed.filter_map(|it| Some((it.attribute("name")?, it)))
    };
    if part.child((namespace, "allprop")).is_none() {
        component.properties.retain_mut(|property: &mut Property| {
            let wanted = named("prop").find(|(name, _)| has_name(property, name));
            if wanted.is_some_and(|(_, it)| it.attribute("novalue") == Some("yes")) {
                property.value.clear();
            }
            // Parsers need the version.
            wanted.is_some() || property.is("VERSION")
        });
    }
    if part.child((namespace, "allcomp")).is_none() {
        component.components.retain_mut(|child| {
            let wanted = named("comp").find(|(name, _)| child.is(name));
            wanted.map(|(_, part)| reduce(child, part)).is_some()
        });
    }
}
