//! Collects events and contacts into batches, so that none replaces another that has its UID.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::mem;

use postino_mapi::Document;
use postino_proto::collections::DEFAULT_NAME;

use crate::collections::kind::Kind;
use crate::collections::loader::Batch;

/// Bytes that are collected before they are stored.
const BATCH_SIZE: usize = 512 << 10;

type Collection = (Kind, String);

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Duplicate {
    Exact,
    Uid,
}

#[derive(Default)]
pub(super) struct Objects {
    /// The digest of the text for the digest of each UID so far.
    seen: HashMap<u128, u128>,
    /// Labels and texts.
    waiting: BTreeMap<Collection, Vec<(String, String)>>,
    size: usize,
    /// The labels of those that were read in part.
    pub(super) damaged: HashSet<String>,
    /// By UID. Who is invited to single occurrences of a series has an item for each, and they form one object.
    occurrences: BTreeMap<(Collection, String), (String, String)>,
}

fn digest(text: &str) -> u128 {
    let hash = blake3::hash(text.as_bytes());
    u128::from_le_bytes(std::array::from_fn(|index| hash.as_bytes()[index]))
}

impl Objects {
    /// `None` is the default collection.
    pub(super) fn add(
        &mut self,
        kind: Kind,
        collection: Option<&str>,
        label: &str,
        Document { uid, text }: Document,
    ) -> Result<(), Duplicate> {
        let collection = (kind, collection.unwrap_or(DEFAULT_NAME).to_owned());
        let lines = |start: &'static str| text.lines().filter(move |it| it.starts_with(start));
        // An account has one copy of a meeting, whatever the calendar.
        let scope = lines("ORGANIZER").next().is_none().then_some(&collection);
        let ids = Vec::from_iter(lines("RECURRENCE-ID"));
        let is_occurrence = !ids.is_empty() && ids.len() == lines("BEGIN:VEVENT").count();
        let key = digest(&format!("{scope:?}{uid}{:?}", is_occurrence.then_some(ids)));
        let group = (collection.clone(), uid);
        let content = digest(&text);
        match self.seen.get(&key) {
            Some(earlier) if *earlier == content => return Err(Duplicate::Exact),
            Some(_) => return Err(Duplicate::Uid),
            None => drop(self.seen.insert(key, content)),
        }
        if is_occurrence {
            let group = self.occurrences.entry(group);
            group
                .or_insert_with(|| (label.to_owned(), String::new()))
                .1
                .push_str(&text);
        } else {
            self.size += text.len();
            self.waiting
                .entry(collection)
                .or_default()
                .push((label.to_owned(), text));
        }
        Ok(())
    }

    /// Adds a contact or a task. An edited copy of an earlier one has its UID, and gets another.
    pub(super) fn add_or_fork(
        &mut self,
        kind: Kind,
        collection: Option<&str>,
        label: &str,
        document: Document,
    ) -> Result<(), Duplicate> {
        let uid = format!("{:032x}", digest(&document.text));
        let line = |uid: &str| format!("\nUID:{uid}\r");
        let text = document.text.replacen(&line(&document.uid), &line(&uid), 1);
        match self.add(kind, collection, label, document) {
            Err(Duplicate::Uid) => self.add(kind, collection, label, Document { uid, text }),
            outcome => outcome,
        }
    }

    pub(super) fn take_full(&mut self) -> Vec<Batch> {
        match self.size < BATCH_SIZE {
            true => Vec::new(),
            false => self.take_waiting(),
        }
    }

    /// Occurrences come last, so that they find their series stored.
    pub(super) fn take_all(&mut self) -> Vec<Batch> {
        let mut batches = self.take_waiting();
        for ((collection, _), item) in mem::take(&mut self.occurrences) {
            self.waiting.entry(collection).or_default().push(item);
        }
        batches.extend(self.take_waiting());
        batches
    }

    fn take_waiting(&mut self) -> Vec<Batch> {
        self.size = 0;
        let waiting = mem::take(&mut self.waiting).into_iter();
        waiting
            .map(|((kind, collection), items)| Batch {
                kind,
                collection,
                damaged: items
                    .iter()
                    .filter_map(|it| self.damaged.take(&it.0))
                    .collect(),
                items,
            })
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_edited_copy_of_a_contact_is_kept() {
        let mut objects = Objects::default();
        let outcomes = ["1", "2", "2"].map(|phone| {
            let (uid, text) = ("a".to_owned(), format!("TEL:{phone}\r\nUID:a\r\n"));
            objects.add_or_fork(Kind::AddressBook, None, "", Document { uid, text })
        });
        assert_eq!(outcomes, [Ok(()), Ok(()), Err(Duplicate::Exact)]);
        let cards = objects.take_all().remove(0).items;
        assert_eq!(
            Vec::from_iter(cards.iter().map(|it| it.1.contains("UID:a\r"))),
            [true, false]
        );
    }

    #[test]
    fn no_item_replaces_another() {
        let mut objects = Objects::default();
        for (calendar, uid, lines, outcome) in [
            (None, "a", "SUMMARY:1", Ok(())),
            (None, "a", "SUMMARY:1", Err(Duplicate::Exact)),
            (None, "a", "SUMMARY:2", Err(Duplicate::Uid)),
            (None, "a", "RECURRENCE-ID:1", Ok(())),
            (Some("Work"), "a", "SUMMARY:1", Ok(())),
            (None, "b", "ORGANIZER:x", Ok(())),
            (Some("Work"), "b", "ORGANIZER:x", Err(Duplicate::Exact)),
            (None, "c", "RECURRENCE-ID:1", Ok(())),
            (None, "c", "RECURRENCE-ID:2", Ok(())),
            (None, "c", "RECURRENCE-ID:1", Err(Duplicate::Exact)),
            (None, "c", "SUMMARY:1", Ok(())),
        ] {
            let document = Document {
                uid: uid.to_owned(),
                text: format!("BEGIN:VEVENT\r\n{lines}\r\n"),
            };
            assert_eq!(
                objects.add(Kind::Calendar, calendar, uid, document),
                outcome,
                "{uid} {lines}"
            );
        }
        let [work, main, occurrences] = &objects.take_all()[..] else {
            panic!("there are three batches");
        };
        assert_eq!((work.items.len(), main.items.len()), (1, 3));
        assert_eq!(occurrences.items[1].1.matches("RECURRENCE-ID").count(), 2);
    }
}
