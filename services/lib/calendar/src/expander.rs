//! Many expansions of one object under one work limit.

use std::sync::Arc;

use crate::error::Budget;
use crate::{Component, Error, Series, Zone, Zones};

/// An object's zones and work limit, for a caller that needs a [`Series`] again and again.
#[derive(Debug)]
pub struct Expander {
    zones: Arc<Zones>,
    budget: Arc<Budget>,
}

impl Expander {
    /// Reads the calendar's zones.
    pub fn new(calendar: &Component, floating: &Zone) -> Self {
        Self {
            zones: Arc::new(Zones::new(calendar, floating)),
            budget: Arc::default(),
        }
    }

    /// The object's zones.
    pub fn zones(&self) -> &Zones {
        &self.zones
    }

    /// Counts further work towards the limit of `other`.
    pub fn share_limit(&mut self, other: &Self) {
        self.budget = Arc::clone(&other.budget);
    }

    /// As [`Series::new`], for the object or a part of it.
    pub fn series<'a>(&self, calendar: &'a Component) -> Result<Series<'a>, Error> {
        Series::within(calendar, Arc::clone(&self.zones), Arc::clone(&self.budget))
    }
}
