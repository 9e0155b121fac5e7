//! Carries answers and reminders over to the second half of a split series.

use std::sync::Arc;

use postino_calendar::Component;
use postino_itip::{Incoming, continuation};
use postino_proto::store::v1::CollectionObject;
use postino_proto::store::v1::collection_change::Change;

use crate::content::Content;
use crate::destination::Pages;
use crate::outgoing::Outgoing;
use crate::parties::Parties;
use crate::reception::Reception;
use crate::{Error, Home, compute};

impl Home {
    /// The organiser's `tail`, with the answers that the stored `series` has for it.
    #[postino_boxed::boxed]
    pub(crate) async fn linked(
        &self,
        series: Option<&CollectionObject>,
        tail: &Arc<Content>,
    ) -> Result<Arc<Content>, Error> {
        let (own, tail) = (self.owner().await?.own(), tail.clone());
        let data = series.map(|it| it.data.clone());
        compute(move || {
            let linked = match (data, &tail.calendar) {
                (Some(data), Some(it)) => continuation::link(&own, &Component::parse(&data)?, it)?,
                _ => None,
            };
            linked.map_or(Ok(tail), |it| Content::of(it).map(Arc::new))
        })
        .await
    }

    /// Completes an attendee's new copy, if it continues a series of the same hosted organiser. Returns the
    /// change that takes the used answers from the earlier copy's ledger.
    #[postino_boxed::boxed]
    pub(crate) async fn inherit(
        &self,
        message: &Arc<Incoming>,
        reception: &mut Reception,
    ) -> Result<Option<Change>, Error> {
        let is_new = reception.stored.is_none() && !reception.owner.room;
        let author = reception.author.as_ref().map(|it| it.account.account);
        let uid = continuation::predecessor(message).filter(|_| is_new && author.is_some());
        let Some(uid) = uid else {
            return Ok(None);
        };
        let whole = self.whole();
        let found = Pages::with_uids(&whole, 0, vec![uid]).all().await?;
        let object = found.into_iter().min_by_key(|it| it.id);
        let (Some(object), Some(copy)) = (object, reception.copy.clone()) else {
            return Ok(None);
        };
        let data = object.data.clone();
        let mut earlier = compute(move || Ok(Component::parse(&data)?)).await?;
        let parties = Parties::of(&whole.store, &reception.owner, &object, &mut earlier).await?;
        if parties.organizer(&earlier) != author {
            return Ok(None);
        }
        let (own, message) = (reception.owner.own(), message.clone());
        let mut state = Outgoing::after(Some(&object));
        let before = state.ledger.clone();
        let (copy, state) = compute(move || {
            let copy = continuation::inherit(&own, &message, (&earlier, &mut state.ledger), &copy);
            Ok((copy, state))
        })
        .await?;
        reception.copy = Some(copy);
        if state.ledger == before {
            return Ok(None);
        }
        Ok(Some(state.into_change(object)))
    }
}
