//! A contact group (MS-OXOCNTC section 2.2.2) as a vCard whose members are `mailto:` URIs.

use std::collections::HashSet;

use postino_contacts::Builder;
use postino_message::outlook::Reader;

use crate::party::Party;
use crate::source::Source;
use crate::{Document, Value, keys};

/// A member's entry id, and a one-off entry id with its name and address. Either may be empty.
type Member<'a> = [&'a [u8]; 2];

pub(crate) fn group(source: &Source<'_>, omissions: &mut Vec<String>) -> Document {
    let mut card = Builder::default();
    let name = source
        .line(keys::GROUP_NAME)
        .unwrap_or_else(|| source.title());
    card.text("FN", &[], &name);
    card.text("X-ADDRESSBOOKSERVER-KIND", &[], "group");
    let stream = source
        .binary(keys::MEMBER_STREAM)
        .filter(|it| !it.is_empty());
    let streamed = stream.and_then(streamed);
    if stream.is_some() && streamed.is_none() {
        omissions.push("some members: the list is damaged".to_owned());
    }
    let mut seen = HashSet::new();
    for member in streamed.unwrap_or_else(|| listed(source)) {
        let parties = member.map(|id| Party::of_entry(id, source.code_page).unwrap_or_default());
        let directory = &source.context.directory;
        match parties.iter().find_map(|it| it.resolved(directory)) {
            Some(address) if seen.insert(address.to_lowercase()) => {
                card.text(
                    "X-ADDRESSBOOKSERVER-MEMBER",
                    &[],
                    &format!("mailto:{address}"),
                );
                let name = parties.into_iter().rev().find_map(|it| it.name);
                if let Some(name) = name.filter(|it| *it != address) {
                    card.parameter("X-CN", &format!("{name:.255}"));
                }
            }
            Some(_) => {}
            None => {
                let name = parties
                    .into_iter()
                    .rev()
                    .find_map(|it| it.name.or(it.native));
                let name = name.unwrap_or_default();
                omissions.push(format!(
                    "the member \"{name:.100}\": it has no SMTP address"
                ));
            }
        }
    }
    super::finish(source, card, omissions)
}

/// The two lists have the same order.
fn listed<'a>(source: &Source<'a>) -> Vec<Member<'a>> {
    let lists = [keys::MEMBERS, keys::ONE_OFF_MEMBERS].map(|key| source.list(key));
    let member = |at| {
        lists.map(|list: &'a [Value]| match list.get(at) {
            Some(Value::Binary(id)) => id.as_slice(),
            _ => &[],
        })
    };
    (0..lists[0].len().max(lists[1].len()))
        .map(member)
        .collect()
}

/// The members of a group that is too large for the lists (MS-OXOCNTC section 2.2.2.2.4).
fn streamed(stream: &[u8]) -> Option<Vec<Member<'_>>> {
    let mut reader = Reader(stream);
    let (_versions_and_flags, count, _sizes) = (reader.take(12)?, reader.u32()?, reader.take(12)?);
    let member = |_| {
        let (id, one_off, _extra) = (reader.block()?, reader.block()?, reader.block()?);
        Some([id, one_off])
    };
    (0..count).map(member).collect()
}
