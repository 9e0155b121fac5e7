//! Finds what an earlier run of a request has created, after the creation has failed. The name comes from
//! `Sequencing::name`, so no other request has used it.

use postino_groupware::Home;
use postino_jmap::MethodError;

use super::failed;
use crate::call::Call;

/// The id of the calendar or address book with this name.
pub(crate) async fn collection(
    call: &Call,
    home: &Home,
    name: &str,
) -> Result<Option<u64>, MethodError> {
    if call.sequencing.get().is_none() {
        return Ok(None);
    }
    let all = home.collections().await.map_err(failed)?.collections;
    Ok(all.iter().find(|it| it.name == name).map(|it| it.id))
}

/// The id of the event or card with this name.
pub(crate) async fn object(
    call: &Call,
    home: &Home,
    collection: u64,
    name: &str,
) -> Result<Option<u64>, MethodError> {
    if call.sequencing.get().is_none() {
        return Ok(None);
    }
    let found = home.object(collection, name).await.map_err(failed)?;
    Ok(found.map(|it| it.id))
}
