//! Single events and contacts on their way into an account.

use bytes::Bytes;
use postino_calendar::{Component, decode_text, summarize};
use postino_command::input::{EncodingArg, advice};
use postino_groupware::{Error, Imported, accepted_attendees, import, warn_unless_booked};
use postino_proto::store::v1::Collection;
use postino_textfile::{DecodeError, UTF_8};

use super::kind::Kind;
use super::owner::Owner;
use super::tally::Tally;
use crate::AdminError;

pub(crate) struct Item {
    /// Where it comes from, for messages.
    pub(crate) label: String,
    pub(crate) uid: String,
    pub(crate) data: Bytes,
}

/// What a file holds.
#[derive(Default)]
pub(crate) struct Contents {
    /// A calendar's own name and colour.
    pub(super) name: Option<String>,
    pub(super) color: Option<String>,
    items: Vec<Item>,
    /// Labels and reasons.
    failures: Vec<(String, String)>,
    warnings: Vec<(String, String)>,
    /// Items that have lost a line or a photo.
    partial: u64,
}

impl Contents {
    /// `flag` is the command's `--encoding`, if that applies to the data.
    pub(crate) fn read(
        kind: Kind,
        file: &str,
        data: Result<&[u8], &String>,
        flag: Option<EncodingArg>,
    ) -> Self {
        let mut contents = Self::default();
        if let Err(why) = data
            .map_err(String::clone)
            .and_then(|data| contents.parse(kind, file, data, flag))
        {
            contents.failures.push((file.to_owned(), why));
        }
        contents
    }

    /// The same for an item that was converted, whose lines the user does not know.
    pub(super) fn converted(kind: Kind, label: &str, text: &str) -> Self {
        let mut contents = Self::read(kind, label, Ok(text.as_bytes()), None);
        let notes = contents.failures.iter_mut().chain(&mut contents.warnings);
        let items = contents.items.iter_mut().map(|it| &mut it.label);
        for own in items.chain(notes.map(|it| &mut it.0)) {
            label.clone_into(own);
        }
        contents
    }

    fn parse(
        &mut self,
        kind: Kind,
        file: &str,
        data: &[u8],
        flag: Option<EncodingArg>,
    ) -> Result<(), String> {
        let encoding = flag.map_or(UTF_8, |it| it.encoding);
        let undecodable = |error: DecodeError| match flag {
            Some(_) => advice(error),
            None => error.to_string(),
        };
        if kind == Kind::AddressBook {
            let reason = |error| match error {
                postino_contacts::Error::Encoding(error) => undecodable(error),
                error @ postino_contacts::Error::Charset { .. } if flag.is_some() => {
                    format!("{error}, or name its encoding with --encoding")
                }
                error => error.to_string(),
            };
            for (line, card) in postino_contacts::read_file(data, encoding).map_err(reason)? {
                let card = card.map_err(reason);
                self.partial += u64::from(card.as_ref().is_ok_and(|it| it.is_partial()));
                for warning in card.iter().flat_map(|it| it.warnings()) {
                    self.warnings.push((label(file, line), warning.clone()));
                }
                self.add(
                    file,
                    line,
                    card.map(|it| (it.uid().to_owned(), it.to_string())),
                );
            }
            return Ok(());
        }
        let text = decode_text(data, encoding).map_err(undecodable)?;
        let export = postino_calendar::split(text.as_bytes()).map_err(|it| it.to_string())?;
        self.partial += export.partial as u64;
        (self.name, self.color) = (export.name, export.color);
        for (line, warning) in export.warnings {
            self.warnings.push((label(file, line), warning));
        }
        for (line, object) in export.objects {
            self.add(
                file,
                line,
                object.and_then(|it| Ok((summarize(&it)?.uid, it.to_string()))),
            );
        }
        Ok(())
    }

    fn add(&mut self, file: &str, line: usize, item: Result<(String, String), impl ToString>) {
        let label = label(file, line);
        match item {
            Ok((uid, text)) => self.items.push(Item {
                label,
                uid,
                data: text.into(),
            }),
            Err(error) => self.failures.push((label, error.to_string())),
        }
    }

    /// The valid items. The others and the warnings go into the tally.
    pub(crate) fn into_items(self, tally: &mut Tally) -> Vec<Item> {
        for (label, why) in &self.failures {
            tally.fail(label, why);
        }
        for (label, warning) in &self.warnings {
            tally.warn(label, warning);
        }
        tally.partial += self.partial;
        self.items
    }
}

fn label(file: &str, line: usize) -> String {
    format!("{file}, line {line}")
}

impl Owner {
    /// Stores items, replacing those with the same UID. Returns for each whether it is stored.
    pub(crate) async fn import(
        &self,
        collection: &Collection,
        items: &[Item],
        tally: &mut Tally,
    ) -> Result<Vec<bool>, AdminError> {
        let room = self.is_room.then_some(self.address.as_str());
        let objects = items.iter().map(|it| it.data.clone()).collect();
        let failed = |error: Error| match error {
            Error::Store(error) => AdminError::from(error),
            Error::OverQuota => AdminError::Known {
                error: Box::new(AdminError::Input(format!("{} is over quota", self.address))),
                next: crate::next_step::OVER_QUOTA,
            },
            error => AdminError::Input(error.to_string()),
        };
        let outcomes = import(self, room, collection, objects).await;
        let mut outcomes = outcomes.map_err(failed)?;
        for address in accepted_attendees(&outcomes) {
            if let Some(room) = self.room_at(&address).await? {
                let checked = warn_unless_booked(&room, &address, &mut outcomes).await;
                checked.map_err(failed)?;
            }
        }
        for (item, outcome) in items.iter().zip(&outcomes) {
            for warning in &outcome.warnings {
                tally.warn(&item.label, warning);
            }
            match &outcome.imported {
                Imported::Created => tally.added += 1,
                Imported::Updated => tally.updated += 1,
                Imported::Unchanged => tally.unchanged += 1,
                Imported::Refused(error) => tally.fail(&item.label, error),
            }
        }
        Ok(outcomes
            .iter()
            .map(|it| !matches!(it.imported, Imported::Refused(_)))
            .collect())
    }
}

/// The summary of a stored event, or the name of a contact.
pub(super) fn title(data: &[u8]) -> Option<String> {
    let object = Component::parse(data).ok()?;
    object
        .text("FN")
        .or_else(|| object.items().find_map(|it| it.text("SUMMARY")))
}
