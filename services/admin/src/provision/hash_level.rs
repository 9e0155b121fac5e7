//! Withholds password hashes that the cluster cannot verify yet. A store of an older release would
//! accept them, and then fail each login.

use postino_client::credential::GivenPassword;

use super::change::{Change, Login, Step};
use crate::AdminError;
use crate::target::Target;
use crate::upgrade::require_level;

/// The feature level that brings `$bcrypt-sha256$` hashes.
const BCRYPT_SHA256: u32 = 13;

fn has_bcrypt_sha256(step: &Step) -> bool {
    let password = match &step.change {
        Change::Account { profile, .. } => profile.password.as_ref(),
        Change::Update { password, .. } | Change::Login(Login { password, .. }) => {
            password.as_ref()
        }
        _ => None,
    };
    password.is_some_and(GivenPassword::is_bcrypt_sha256)
}

/// Removes the steps whose hash needs a higher feature level. Returns the line and the reason of each.
pub(super) async fn withhold(
    target: &Target,
    steps: &mut Vec<Step>,
) -> Result<Vec<(u64, String)>, AdminError> {
    if !steps.iter().any(has_bcrypt_sha256) {
        return Ok(Vec::new());
    }
    let why = match require_level(target, BCRYPT_SHA256, "bcrypt-sha256 hashes").await {
        Err(AdminError::Input(why)) => why,
        other => return other.map(|()| Vec::new()),
    };
    let withheld = steps.iter().filter(|step| has_bcrypt_sha256(step));
    let reasons = Vec::from_iter(withheld.map(|step| (step.line, format!("{}: {why}", step.name))));
    steps.retain(|step| !has_bcrypt_sha256(step));
    Ok(reasons)
}
