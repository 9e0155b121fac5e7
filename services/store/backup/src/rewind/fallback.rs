//! Replaces a damaged base backup by an older one and a longer replay. Everything here blocks.
//!
//! An older base is used only if its log has no gap before the damaged one. Otherwise the damaged base has more
//! mail, and `--skip-damaged` may save it.

use std::sync::Arc;

use super::replay::{last_leg, open_base};
use crate::catalog::survey;
use crate::earlier::Earlier;
use crate::log::{Base, Catalog, Route, Target, time_text};
use crate::{BackupError, State};

/// The damaged base backups that a restore has met, each with its fault.
#[derive(Default)]
pub(super) struct DamagedBases(Vec<(Base, String)>);

impl DamagedBases {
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
            catalog.avoided_bases = self.0.iter().map(|(base, _)| base.taken_ms).collect();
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
    pub(super) fn note(
        &mut self,
        catalog: &Catalog,
        route: &Route,
        error: BackupError,
    ) -> Result<(), BackupError> {
        let found = match &error {
            _ if self.has(&route.base) => None,
            BackupError::Damaged { .. } => fault(&error),
            // `--skip-damaged` refuses damaged rows.
            BackupError::Refused(_) => read_rows(catalog, route).err().as_ref().and_then(fault),
            _ => None,
        };
        self.0.push((route.base.clone(), found.ok_or(error)?));
        Ok(())
    }

    /// Those that a route has passed over.
    pub(super) fn replaced(mut self, route: &Route) -> Vec<(Base, String)> {
        self.0
            .retain(|(base, _)| base.taken_ms > route.base.taken_ms);
        self.0
    }

    fn has(&self, base: &Base) -> bool {
        self.0.iter().any(|(it, _)| it.location == base.location)
    }

    /// A replay reads no bodies, so this compares the sizes of all files.
    fn is_damaged(&mut self, catalog: &Catalog, route: &Route) -> Result<bool, BackupError> {
        if self.has(&route.base) {
            return Ok(true);
        }
        let Err(error) = compare_sizes(catalog, route) else {
            return Ok(false);
        };
        let fault = fault(&error).ok_or(error)?;
        self.0.push((route.base.clone(), fault));
        Ok(true)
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

/// `None` for an error that may be temporary, or that asks for a key.
fn fault(error: &BackupError) -> Option<String> {
    match error {
        BackupError::Damaged { path, what } => Some(format!("{}: {what}", path.display())),
        _ => None,
    }
}

fn compare_sizes(catalog: &Catalog, route: &Route) -> Result<(), BackupError> {
    let base = open_base(catalog, route)?;
    let Some(backup) = base.unlocked() else {
        return Ok(());
    };
    let files = Earlier(Arc::new(backup.clone()));
    (0..=base.shard_count()).try_for_each(|shard| files.shard(shard)?.damage.map_or(Ok(()), Err))
}

fn read_rows(catalog: &Catalog, route: &Route) -> Result<(), BackupError> {
    let base = open_base(catalog, route)?;
    for shard in 0..=base.shard_count() {
        let mut pages = base.state(shard)?;
        while pages.next()?.is_some() {}
    }
    Ok(())
}
