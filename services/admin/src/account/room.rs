//! `postino account time-zone`.

use postino_calendar::Zone;
use postino_proto::admin::v1::{GetRoomZoneRequest, SetRoomZoneRequest};
use serde_json::json;

use crate::target::Target;
use crate::{AdminError, output};

/// For `value_parser`: a wrong name must not leave a new room without its zone.
pub(crate) fn known_zone(name: &str) -> Result<String, String> {
    let known = Zone::named(name).and_then(|it| it.name());
    known
        .map(str::to_owned)
        .ok_or_else(|| "expected a time zone such as Europe/Rome".to_owned())
}

/// Shows a room's zone, after setting it if one is given.
pub(crate) async fn time_zone(
    target: &Target,
    room: &str,
    new: Option<String>,
) -> Result<(), AdminError> {
    let (admin, address) = (target.admin()?, room.to_owned());
    let zone = match new {
        Some(time_zone) => {
            let request = SetRoomZoneRequest { address, time_zone };
            admin.set_room_zone(request).await?
        }
        None => admin.get_room_zone(GetRoomZoneRequest { address }).await?,
    };
    let name = Some(zone.time_zone).filter(|it| !it.is_empty());
    let sentence = match &name {
        Some(name) => format!("{room} has the time zone {name}"),
        None => format!("{room} has no time zone"),
    };
    let result = json!({ "address": room, "time_zone": name });
    output::done(target.json, &sentence, &result);
    Ok(())
}
