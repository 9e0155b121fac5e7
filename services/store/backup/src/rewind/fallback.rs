//! Replaces a damaged base backup by an older one and a longer replay. Everything here blocks.
//!
//! An older base is used only if its log has no gap before the damaged one. Otherwise the damaged base has more
//! mail, and `--skip-damaged` may save it.

use std::collections::HashSet;
use std::path::PathBuf;

use super::replay::{last_leg, open_base};
use crate::catalog::survey;
use crate::damaged::damage;
use crate::log::{Base, Catalog, Route, Target, compare_sizes, read_chunks, time_text};
use crate::{BackupError, State};

/// The damaged base backups that a restore has met.
#[derive(Default)]
pub(super) struct DamagedBases {
    /// Each with its fault.
    found: Vec<(Base, String)>,
    /// Whether each base is read before it is chosen. Otherwise only one that is recorded as damaged is.
    checks_bodies: bool,
    /// The files that were read. Incremental bases share most of them.
    intact: HashSet<PathBuf>,
}

impl DamagedBases {
    pub(super) fn new(checks_bodies: bool) -> Self {
        Self {
            checks_bodies,
            ..Self::default()
        }
    }

    /// The route from the newest base that is not known to be damaged. Without one, the route from the newest.
    pub(super) fn route(
        &mut self,
        catalog: &mut Catalog,
        target: Target,
    ) -> Result<Route, BackupError> {
        let newest = catalog.route(target)?;
        if !self.is_damaged(catalog, &newest)? {
            return Ok(newest);
        }
        let older = self.older(catalog, target, &newest);
        catalog.avoided_bases.clear();
        match older {
            Ok(Some(older)) => Ok(older),
            Ok(None) | Err(BackupError::Refused(_)) => Ok(newest),
            Err(error) => Err(error),
        }
    }

    fn older(
        &mut self,
        catalog: &mut Catalog,
        target: Target,
        newest: &Route,
    ) -> Result<Option<Route>, BackupError> {
        loop {
            catalog.avoided_bases = self.found.iter().map(|(base, _)| base.taken_ms).collect();
            let route = catalog.route(target)?;
            let leg = last_leg(&route);
            let is_short = leg.ends.gap_ms.is_some_and(|ms| ms < newest.base.taken_ms);
            if is_short || leg.claim != last_leg(newest).claim {
                return Ok(None);
            }
            if !self.is_damaged(catalog, &route)? {
                return Ok(Some(route));
            }
        }
    }

    /// Takes the error of a replay. Returns it, unless it has shown a further base to be damaged.
    pub(super) fn note(&mut self, route: &Route, error: BackupError) -> Result<(), BackupError> {
        if self.has(&route.base) || !matches!(error, BackupError::Damaged { .. }) {
            return Err(error);
        }
        self.found.push((route.base.clone(), damage(error)?));
        Ok(())
    }

    /// Those that a route has passed over.
    pub(super) fn replaced(self, route: &Route) -> Vec<(Base, String)> {
        let mut found = self.found;
        found.retain(|(base, _)| base.taken_ms > route.base.taken_ms);
        found
    }

    fn has(&self, base: &Base) -> bool {
        self.found
            .iter()
            .any(|(it, _)| it.location == base.location)
    }

    fn is_damaged(&mut self, catalog: &Catalog, route: &Route) -> Result<bool, BackupError> {
        if !self.has(&route.base)
            && let Err(error) = self.check(catalog, route)
        {
            self.found.push((route.base.clone(), damage(error)?));
        }
        Ok(self.has(&route.base))
    }

    /// Finds the damage that a replay would miss, since it reads no bodies.
    fn check(&mut self, catalog: &Catalog, route: &Route) -> Result<(), BackupError> {
        let base = open_base(catalog, route)?;
        let Some(backup) = base.unlocked() else {
            return Ok(());
        };
        // A record alone does not rule a base out: the operator may have put the file back.
        let recorded = catalog.archive().damaged_bases(&route.base.history)?;
        match self.checks_bodies || recorded.contains(&route.base.taken_ms) {
            true => read_chunks(backup, &mut self.intact),
            false => compare_sizes(backup),
        }
    }
}

/// A warning for each base backup that was `replaced`, and for each one whose manifest or index cannot be read.
pub(super) fn warnings(
    catalog: &Catalog,
    route: &Route,
    replaced: &[(Base, String)],
) -> Result<Vec<String>, BackupError> {
    let (used, mut warnings) = (time_text(route.base.taken_ms), Vec::new());
    for (base, fault) in replaced {
        warnings.push(format!(
            "the base backup of {} is damaged, so that of {used} was used: {fault}",
            time_text(base.taken_ms)
        ));
    }
    for base in survey(&catalog.archive().base_storage(&route.base.history))? {
        if base.state == State::Unreadable {
            let (name, why) = (base.name, base.problem.unwrap_or_default());
            warnings.push(format!("the base backup {name} cannot be read: {why}"));
        }
    }
    Ok(warnings)
}
