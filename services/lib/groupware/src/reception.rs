//! An incoming message, compared with the recipient's calendar.

use std::sync::Arc;

use postino_calendar::Component;
use postino_itip::{Addresses, Effect, Incoming, Method, Receipt, Trust};
use postino_proto::collections::INBOX;
use postino_proto::store::v1::collection_change::Change;
use postino_proto::store::v1::{ChangeCollectionsRequest, CollectionKind, CollectionObject};

use crate::content::Content;
use crate::destination::{Pages, changes, deletion};
use crate::outgoing::Outgoing;
use crate::{Error, Home, MAX_ATTENDEES, Owner, compute, object_name};

/// What a message would do. Nothing has been changed.
pub(crate) struct Reception {
    pub(crate) owner: Owner,
    /// The author, if they have an account.
    pub(crate) author: Option<Owner>,
    pub(crate) stored: Option<CollectionObject>,
    pub(crate) effect: Effect,
    /// The object as the message leaves it.
    pub(crate) copy: Option<Component>,
    pub(crate) outgoing: Outgoing,
}

impl Home {
    pub(crate) async fn receive(
        &self,
        message: &Arc<Incoming>,
        from: &str,
        mut trust: Trust,
    ) -> Result<Reception, Error> {
        let (store, whole, uid) = (
            &self.access.store,
            self.whole(),
            vec![message.uid().to_owned()],
        );
        let (owner, author) = (self.owner().await?, Owner::at(store, from).await?);
        let stored = Pages::with_uids(&whole, 0, uid.clone())
            .all()
            .await?
            .into_iter()
            .min_by_key(|it| it.id);
        let (mut calendar, mut history) = (None, Vec::new());
        if let Some(object) = &stored {
            self.check_privacy(Some(object))?;
            if !self.is_own() {
                self.collection(object.collection).await?;
            }
            let data = object.data.clone();
            calendar = Some(compute(move || Ok(Component::parse(&data)?)).await?);
        }
        if self.is_own() && message.needs_history(calendar.as_ref()) {
            history = Pages::with_uids(&whole, INBOX, uid).all().await?;
        }
        if let (Trust::Author, Method::Reply, Some(author), Some(calendar)) =
            (trust, message.method(), &author, &calendar)
        {
            // A group that is invited to one occurrence gives no place in the series.
            let mut scope = calendar.clone();
            if message.calendar().master().is_some() {
                scope
                    .components
                    .retain(|it| it.property("RECURRENCE-ID").is_none());
            }
            let invited: Vec<_> = postino_itip::attendees(&scope)
                .into_iter()
                .take(MAX_ATTENDEES)
                .collect();
            if author.is_reached_by(store, &invited).await? {
                trust = Trust::Member;
            }
        }
        let mut addresses = author
            .as_ref()
            .map(|it| it.addresses.clone())
            .unwrap_or_default();
        addresses.push(from.to_owned());
        let message = message.clone();
        compute(move || {
            let history: Vec<_> = history
                .iter()
                .filter_map(|it| Incoming::new(Component::parse(&it.data).ok()?).ok())
                .collect();
            let receipt = Receipt {
                own: &owner.own(),
                author: &Addresses::new(&addresses),
                trust,
                stored: calendar.as_ref(),
                history: &history,
            };
            let mut outgoing = Outgoing::after(stored.as_ref());
            let effect = message.apply(receipt, &mut outgoing.ledger)?;
            let copy = match &effect {
                Effect::Changed(copy) | Effect::Answered(copy) => {
                    postino_calendar::summarize(copy)?;
                    Some(copy.clone())
                }
                _ => calendar,
            };
            Ok(Reception {
                owner,
                author,
                stored,
                effect,
                copy,
                outgoing,
            })
        })
        .await
    }
}

impl Reception {
    pub(crate) fn is_change(&self) -> bool {
        matches!(self.effect, Effect::Changed(_) | Effect::Answered(_))
    }

    /// Stores the copy, or deletes the object if there is none, and sends the replies.
    pub(crate) async fn into_request(
        self,
        home: &Home,
        calendar: u64,
    ) -> Result<ChangeCollectionsRequest, Error> {
        let (effects, state) = self.outgoing.seal(home, &self.owner).await?;
        let change = match self.copy {
            None => self.stored.as_ref().map(deletion),
            Some(copy) => {
                let content = compute(move || Content::of(copy)).await?;
                let name = object_name(&content.summary.uid, CollectionKind::Calendar);
                let mut put = content.put(self.stored.as_ref(), (calendar, &name));
                put.keep_schedule_tag = matches!(self.effect, Effect::Answered(_));
                put.scheduling = Some(state);
                Some(Change::Put(put))
            }
        };
        Ok(ChangeCollectionsRequest {
            scheduling: Some(effects),
            ..changes(change)
        })
    }
}
