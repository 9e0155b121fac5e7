//! Contact lists in CSV, as Google, Outlook and Thunderbird write them and as spreadsheets save them.

mod date;
mod heading;
mod identity;
mod row;
mod table;
mod words;
mod write;

use std::collections::{BTreeMap, BTreeSet, HashMap};

use crate::{Builder, Entries, Error};
use date::Order;
use row::{Contact, UNSET};
use table::Table;
pub use write::write_csv;

/// Google puts this between several values in one cell.
const SEPARATOR: &str = " ::: ";

/// A card for each row, and then a group for each label or category.
pub(crate) fn read(text: &str) -> Result<Entries, Error> {
    let table = Table::read(text).map_err(Error::Invalid)?;
    let order = Order::of(table.dates(&table.columns));
    let naming = identity::columns(&table.columns);
    let naming_order = Order::of(table.dates(&naming));
    let mut named = HashMap::new();
    let (mut cards, mut groups) = (
        Vec::new(),
        BTreeMap::<String, (usize, BTreeSet<String>)>::new(),
    );
    for row in &table.rows {
        let card = row.cells(&table.columns).and_then(|cells| {
            let contact = Contact::of(cells, &UNSET);
            let mut card = contact.card(order)?;
            let first = Contact::of(row.cells(&naming)?, &identity::UNSET).card(naming_order);
            // Rows that differ only in what that reading drops are still two contacts.
            if let Ok(first) = first
                && *named
                    .entry(first.uid().to_owned())
                    .or_insert_with(|| card.uid().to_owned())
                    == card.uid()
            {
                card.set_uid(first.uid());
            }
            for name in contact.categories() {
                let group = groups
                    .entry(name.to_owned())
                    .or_insert((row.line, BTreeSet::new()));
                group.1.insert(card.uid().to_owned());
            }
            Ok(card)
        });
        cards.push((row.line, card.map_err(Error::Invalid)));
    }
    for (name, (line, members)) in groups {
        let members = Vec::from_iter(members.iter().map(String::as_str));
        cards.push((line, Ok(Builder::group(&name, &members))));
    }
    Ok(cards)
}

/// Whether a spreadsheet would run the text, once the apostrophes before it are gone.
fn is_formula(text: &str) -> bool {
    text.trim_start_matches('\'')
        .trim_start()
        .starts_with(['=', '+', '-', '@'])
}

#[cfg(test)]
mod tests;
