//! The tags, fields, sender and footers of one recipient's copy.

use postino_message::rewrite::{self, HeaderEdits};
use postino_proto::mail::v1::{Edits, Footer, SetField};

use crate::rule::Compiled;

/// What a rule may change in a copy.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Reach {
    Everything,
    /// The message goes out under another domain, whose own footer it gets.
    Header,
    /// The author's DKIM signature must stay valid.
    AddedFields,
}

/// What a rule may change on one leg.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Allowance {
    pub(crate) reach: Reach,
    /// Whether it may remove `Received` fields.
    pub(crate) received: bool,
    /// Whether it may set the sender.
    pub(crate) sender: bool,
}

impl Allowance {
    /// Whether a rule changes anything within it.
    pub(crate) fn is_used_by(self, rule: &Compiled) -> bool {
        let actions = &rule.actions;
        let changes_fields = !actions.tag.is_empty()
            || actions.remove_headers.iter().any(|it| self.removes(it))
            || (self.sender && !actions.set_sender.is_empty());
        !actions.set_headers.is_empty()
            || (self.reach != Reach::AddedFields && changes_fields)
            || (self.reach == Reach::Everything && actions.footer.is_some())
    }

    fn removes(self, name: &str) -> bool {
        self.received || !name.eq_ignore_ascii_case("Received")
    }
}

/// Adds the edits of a rule, unless it has made them on an earlier leg.
pub(crate) fn add(edits: &mut Edits, rule: &Compiled, allowance: Allowance) {
    let reach = allowance.reach;
    if edits.rules.contains(&rule.named.id) {
        return;
    }
    for header in &rule.actions.set_headers {
        edits
            .removed
            .retain(|it| !it.eq_ignore_ascii_case(&header.name));
        let fields = &mut edits.fields;
        fields.retain(|field| !field.name.eq_ignore_ascii_case(&header.name));
        fields.push(SetField {
            name: header.name.clone(),
            value: header.value.clone(),
            keep_existing: reach == Reach::AddedFields,
        });
    }
    if reach == Reach::AddedFields {
        return;
    }
    edits.rules.push(rule.named.id);
    for name in rule
        .actions
        .remove_headers
        .iter()
        .filter(|it| allowance.removes(it))
    {
        edits
            .fields
            .retain(|it| !it.name.eq_ignore_ascii_case(name));
        edits.removed.retain(|it| !it.eq_ignore_ascii_case(name));
        edits.removed.push(name.clone());
    }
    if allowance.sender && !rule.actions.set_sender.is_empty() {
        edits.sender.clone_from(&rule.actions.set_sender);
    }
    let tag = &rule.actions.tag;
    if !tag.is_empty() && !edits.tags.contains(tag) {
        edits.tags.push(tag.clone());
    }
    if let (Some(footer), Reach::Everything) = (&rule.actions.footer, reach) {
        edits.footers.push(Footer {
            text: footer.text.clone(),
            html: footer.html.clone(),
        });
    }
}

pub(crate) fn is_empty(edits: &Edits) -> bool {
    edits.tags.is_empty()
        && edits.fields.is_empty()
        && edits.footers.is_empty()
        && edits.removed.is_empty()
        && edits.sender.is_empty()
}

/// The edits of the header, for rewriting.
pub fn header_edits(edits: &Edits) -> HeaderEdits {
    let fields = |keep_existing: bool| -> Vec<(String, String)> {
        let chosen = edits.fields.iter();
        let chosen = chosen.filter(|field| field.keep_existing == keep_existing);
        let pair = |field: &SetField| (field.name.clone(), field.value.clone());
        chosen.map(pair).collect()
    };
    HeaderEdits {
        tags: edits.tags.clone(),
        set: fields(false),
        added: fields(true),
        removed: edits.removed.clone(),
        author: Some(edits.sender.clone()).filter(|it| !it.is_empty()),
    }
}

/// The footers, for rewriting.
pub fn footers(edits: &Edits) -> Vec<rewrite::Footer> {
    let one = |footer: &Footer| rewrite::Footer {
        text: footer.text.clone(),
        html: footer.html.clone(),
        name: edits.sender_name.clone(),
        address: edits.sender_address.clone(),
    };
    edits.footers.iter().map(one).collect()
}
