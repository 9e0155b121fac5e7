//! Finds the rooms that imported meetings name.

use postino_command::addresses::finish_walk;
use postino_proto::store::v1::AccountState;
use postino_proto::store::v1::lookup_response::Entry;
use postino_resolver::{Name, Purpose, Walk};
use postino_types::EmailAddress;

use super::owner::Owner;
use crate::AdminError;

impl Owner {
    /// The room at an address or alias, if there is one.
    pub(super) async fn room_at(&self, address: &str) -> Result<Option<Self>, AdminError> {
        let Ok(address) = address.parse::<EmailAddress>() else {
            return Ok(None);
        };
        let mut walk = Walk::new(Name::from(&address), Purpose::Principal);
        let last = finish_walk(self.mail.clone(), &mut walk).await?;
        Ok(match (last.entry, walk.steps().last()) {
            (Some(Entry::Account(it)), Some(step))
                if it.room && it.state() == AccountState::Active =>
            {
                Some(Self {
                    address: step.asked.to_string(),
                    id: it.account,
                    is_room: true,
                    ..self.clone()
                })
            }
            _ => None,
        })
    }
}
