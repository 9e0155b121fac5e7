//! Applies delivered messages. One commit has the event, the inbox item, a room's reply and the mark
//! that the message is processed.

use std::sync::Arc;

use postino_calendar::Component;
use postino_client::StoreClient;
use postino_itip::{Conflict, Effect, Incoming, Method, Trust};
use postino_proto::collections::{DEFAULT_CALENDAR, INBOX};
use postino_proto::store::v1::collection_change::Change;
use postino_proto::store::v1::{ChangeCollectionsRequest, IncomingItip, ObjectSummary, PutObject};

use crate::content::check_size;
use crate::destination::{changes, commit, retry};
use crate::private_mail::reveals;
use crate::reception::Reception;
use crate::{Error, Home, User, compute, conflicts, now};

const OUTSIDE: &str = "a room takes no bookings from outside";

/// What a delivered message has done.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Processed {
    /// It has changed the calendar.
    Applied,
    /// A room has accepted it.
    Booked,
    /// A room has declined all or part of it.
    Declined,
    /// Nothing, for this reason.
    Ignored(String),
    /// It had been applied before.
    Repeated,
}

impl Processed {
    /// For metrics and spans.
    pub fn label(&self) -> &'static str {
        match self {
            Self::Applied => "applied",
            Self::Booked => "booked",
            Self::Declined => "declined",
            Self::Ignored(_) => "ignored",
            Self::Repeated => "repeated",
        }
    }
}

/// Applies a message and marks it as processed, also if it is bad. After an error it is still pending.
#[postino_boxed::boxed]
pub async fn process(store: &StoreClient, incoming: IncomingItip) -> Result<Processed, Error> {
    // No person acts, so the user has no address.
    let home = User::new(store.clone(), incoming.account.ok_or(Error::NotFound)?, "").home();
    match home.replace_private_mail(&incoming).await {
        Err(error) if error.is_temporary() => return Err(error),
        // The account has been removed.
        Ok(()) | Err(Error::NotFound) => {}
        Err(error) => tracing::info!(%error, "a room's private email was not replaced by a notice"),
    }
    let pending = Pending { home, incoming };
    match pending.apply().await {
        Err(error) if !matches!(error, Error::Store(_) | Error::Contended) => {
            pending
                .finish(changes([]), Processed::Ignored(error.to_string()))
                .await
        }
        result => result,
    }
}

struct Pending {
    home: Home,
    incoming: IncomingItip,
}

impl Pending {
    async fn apply(&self) -> Result<Processed, Error> {
        if !self.incoming.authenticated {
            return Err(Error::Forbidden("the author is not authenticated".into()));
        }
        let data = self.incoming.calendar.clone();
        check_size(&data)?;
        let (message, item) = compute(move || {
            let message = Incoming::new(Component::parse(&data)?)?;
            let item = inbox_item(&message);
            Ok((Arc::new(message), item))
        })
        .await?;
        let item = PutObject {
            name: format!("{}-{}.ics", self.incoming.queue_id, self.incoming.key),
            ..item
        };
        retry(|| Box::pin(self.attempt(&message, &item))).await
    }

    async fn attempt(&self, message: &Arc<Incoming>, item: &PutObject) -> Result<Processed, Error> {
        let mut reception = self
            .home
            .receive(
                message,
                (&self.incoming.author, self.incoming.leaver),
                Trust::Author,
            )
            .await?;
        let books = reception.owner.room && message.method() != Method::Reply;
        // A private invitation is deleted, so its sender must get an answer.
        let declines = reception.stored.is_none() && reveals(message.calendar());
        if books && !self.incoming.internal && !declines {
            return Err(Error::Forbidden(OUTSIDE.into()));
        }
        let earlier = match self.incoming.internal {
            true => self.home.inherit(message, &mut reception).await?,
            false => None,
        };
        let (request, processed) = match reception.effect {
            Effect::Changed(_) if books => self.book(message, reception).await?,
            Effect::Changed(_) | Effect::Answered(_) => {
                let calendar = match &reception.stored {
                    Some(stored) => stored.collection,
                    None => self.home.calendar_for(&self.incoming.calendar).await?,
                };
                let mut request = reception.into_request(&self.home, calendar).await?;
                request.changes.extend(changes(earlier).changes);
                (request, Processed::Applied)
            }
            // The inbox item stops the invitation, should that arrive later.
            Effect::Cancelled
                if reception.stored.is_none() && message.method() == Method::Cancel =>
            {
                (changes([]), Processed::Applied)
            }
            Effect::Repeated => return self.finish(changes([]), Processed::Repeated).await,
            Effect::Cancelled | Effect::Outdated => {
                let ignored = Processed::Ignored("the message is out of date".into());
                return self.finish(changes([]), ignored).await;
            }
        };
        let mut with_item = request.clone();
        with_item
            .changes
            .extend(changes([Change::Put(item.clone())]).changes);
        match self.finish(with_item, processed.clone()).await {
            // A full account can still take a change that adds nothing, such as a room's cancellation.
            Err(Error::OverQuota | Error::TooLarge(_)) => self.finish(request, processed).await,
            result => result,
        }
    }

    async fn book(
        &self,
        message: &Arc<Incoming>,
        mut reception: Reception,
    ) -> Result<(ChangeCollectionsRequest, Processed), Error> {
        let room = reception.owner.own();
        let claim = message.claim(&room, reception.copy.as_ref().ok_or(Error::NotFound)?);
        let (conflicts, if_version, reason) = match message.method() {
            Method::Request => match self.check(&reception, &claim).await {
                Ok((found, version)) => (
                    Some(found.clone()),
                    Some(version),
                    conflicts::describe(&found),
                ),
                Err(error @ (Error::Forbidden(_) | Error::TooMany(_))) => {
                    (None, None, Some(error.to_string()))
                }
                Err(error) => return Err(error),
            },
            _ => (None, None, None),
        };
        let outgoing = &mut reception.outgoing;
        (reception.copy, outgoing.messages) = message.settle(
            &room,
            &claim,
            conflicts.as_deref(),
            &mut outgoing.ledger,
            now(),
        )?;
        let processed = match reason {
            Some(reason) => {
                outgoing.note = format!("Reason for declining: {reason}.");
                Processed::Declined
            }
            None if message.method() == Method::Request => Processed::Booked,
            None => Processed::Applied,
        };
        let request = reception.into_request(&self.home, DEFAULT_CALENDAR).await?;
        Ok((
            ChangeCollectionsRequest {
                if_version,
                ..request
            },
            processed,
        ))
    }

    async fn check(
        &self,
        reception: &Reception,
        claim: &Component,
    ) -> Result<(Vec<Conflict>, u64), Error> {
        let Reception {
            owner,
            author,
            stored,
            ..
        } = reception;
        if !self.incoming.internal {
            return Err(Error::Forbidden(OUTSIDE.into()));
        }
        let author = author.as_ref().map_or("", |it| it.address());
        if !owner
            .is_colleague_of(&self.home.access.store, author)
            .await?
        {
            return Err(Error::Forbidden(
                "the room takes bookings only from its own domain or organisation".into(),
            ));
        }
        if claim.children("VEVENT").next().is_none() {
            return Err(Error::Forbidden("a room takes only events".into()));
        }
        conflicts::of_room(&self.home.access, &owner.own(), claim, stored.as_ref()).await
    }

    async fn finish(
        &self,
        mut request: ChangeCollectionsRequest,
        processed: Processed,
    ) -> Result<Processed, Error> {
        request.scheduling.get_or_insert_default().processed = self.incoming.key;
        match commit(&self.home.access, request).await {
            Ok(_) => Ok(processed),
            // Another worker has processed the message.
            Err(Error::Exists) => Ok(Processed::Repeated),
            // A client has stored the event in the meantime.
            Err(Error::UidConflict(_)) => Err(Error::Contended),
            Err(error) => Err(error),
        }
    }
}

fn inbox_item(message: &Incoming) -> PutObject {
    let component = message
        .calendar()
        .items()
        .next()
        .map(|it| it.name.clone())
        .unwrap_or_default();
    PutObject {
        collection: INBOX,
        data: message.calendar().to_string().into(),
        summary: Some(ObjectSummary {
            uid: message.uid().to_owned(),
            component,
            ..Default::default()
        }),
        ..Default::default()
    }
}
