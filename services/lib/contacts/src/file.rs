//! Files of contacts, as other programs export them.

use std::borrow::Cow;

use postino_calendar::{Component, Property, SKIPPED, decode_text, parse_with_repairs};
use postino_textfile::{DecodeError, Encoding, UTF_8, with_lf};

use crate::{Card, Error, MAX_SIZE, legacy};

/// The contacts of one file, which are all in memory at once.
const MAX_CONTACTS: usize = 100_000;
/// The repaired lines of one contact that are named.
const MAX_REPAIRS: usize = 3;

/// The contacts of a file, each with the number of its first line.
pub type Entries = Vec<(usize, Result<Card, Error>)>;

/// Reads a `.vcf` or CSV file, with one result for each contact. vCard 2.1 becomes 3.0. A contact
/// without a UID gets one that depends on its content, so a second import finds it again. A contact
/// that is too large loses its photo. `encoding` applies unless a byte order mark or a `CHARSET` names another.
///
/// # Errors
/// The file has neither format, or more than 100,000 contacts.
pub fn read_file(data: &[u8], encoding: &'static Encoding) -> Result<Entries, Error> {
    let text = decode(data, encoding)?;
    let has_line = |line: &str| {
        text.split(['\r', '\n'])
            .any(|it| it.trim().eq_ignore_ascii_case(line))
    };
    if has_line("BEGIN:VCARD") {
        cards(&text, encoding)
    } else if text.trim().is_empty() {
        Err(Error::Invalid("The file is empty.".to_owned()))
    } else if has_line("BEGIN:VCALENDAR") {
        Err(Error::Invalid(
            "The file is a calendar, and has no contacts.".to_owned(),
        ))
    } else {
        // Line breaks within quotes end no row, and the first ends the header.
        let end = if text.contains('\n') { '\n' } else { '\r' };
        let unquoted = text.trim_end().split('"').step_by(2);
        check_count(unquoted.map(|it| it.matches(end).count()).sum())?;
        let rows = crate::csv::read(&text)?.into_iter();
        Ok(rows
            .map(|(line, card)| (line, card.and_then(Card::checked)))
            .collect())
    }
}

fn check_count(contacts: usize) -> Result<(), Error> {
    let refusal = "A file can have at most 100,000 contacts. Split it, and import the parts.";
    match contacts > MAX_CONTACTS {
        true => Err(Error::Invalid(refusal.to_owned())),
        false => Ok(()),
    }
}

/// Each card is parsed by itself, so that a damaged one does not take the next with it.
fn cards(text: &str, encoding: &'static Encoding) -> Result<Entries, Error> {
    // Files that were concatenated have several byte order marks.
    let text = text
        .replace("\r\n", "\n")
        .replace('\r', "\n")
        .replace('\u{feff}', "");
    let (mut starts, mut offset, mut is_agent) = (Vec::new(), 0, false);
    for (index, line) in text.split_inclusive('\n').enumerate() {
        if line.trim_end().eq_ignore_ascii_case("BEGIN:VCARD") && !is_agent {
            starts.push((index, offset));
            check_count(starts.len())?;
        }
        is_agent = line.trim_end().eq_ignore_ascii_case("AGENT:");
        offset += line.len();
    }
    if starts
        .first()
        .is_none_or(|it| !text[..it.1].trim().is_empty())
    {
        starts.insert(0, (0, 0));
    }
    let ends = starts.iter().skip(1).map(|it| it.1).chain([text.len()]);
    let mut entries = Vec::new();
    for (&(index, start), end) in starts.iter().zip(ends) {
        let text = &text[start..end];
        // Each of these costs far more memory than a byte of a photo.
        if text.len() > MAX_SIZE && text.matches([':', ';', ',']).nth(MAX_SIZE).is_some() {
            entries.push((index + 1, Err(Error::TooLarge)));
            continue;
        }
        let (cards, mut repairs) = parse_with_repairs(text);
        // Other repairs must not hide a loss.
        repairs.sort_by_key(|it| it.1 != SKIPPED);
        repairs.truncate(MAX_REPAIRS);
        for mut card in cards {
            if let Err(postino_calendar::Error::Syntax { line, .. }) = &mut card {
                *line += index;
            }
            let mut card = card.map_err(Error::from).and_then(|it| adopt(it, encoding));
            if let Ok(card) = &mut card {
                let describe =
                    |(line, repair): (usize, &str)| format!("in line {}, {repair}", line + index);
                card.is_partial |= repairs.iter().any(|it| it.1 == SKIPPED);
                card.warnings.extend(repairs.drain(..).map(describe));
            }
            entries.push((index + 1, card));
        }
    }
    Ok(entries)
}

fn adopt(mut card: Component, encoding: &'static Encoding) -> Result<Card, Error> {
    for property in &mut card.properties {
        legacy::settle_charset(property, encoding)?;
    }
    let version = card.value("VERSION").unwrap_or("3.0").trim().to_owned();
    let (version, convert): (_, fn(&mut Property)) = match version.as_str() {
        "2.1" => ("3.0", legacy::convert),
        version => (version, legacy::repair),
    };
    card.properties.iter_mut().for_each(convert);
    card.properties
        .retain(|it| !(it.is("VERSION") || it.is("AGENT") && it.value.is_empty()));
    card.properties.insert(0, Property::new("VERSION", version));
    // Version 2.1 nests an agent's card, which RFC 2426 section 3.5.4 writes as text.
    for agent in std::mem::take(&mut card.components) {
        card.push(Property::from_text("AGENT", &agent.to_string()));
    }
    Card::completed(card).checked().and_then(fit)
}

/// Removes the largest photos, logos and sounds until the card is within the size limit.
fn fit(mut card: Card) -> Result<Card, Error> {
    let properties = &mut card.component.properties;
    if properties.iter().map(|it| it.value.len()).sum::<usize>() <= MAX_SIZE / 2 {
        return Ok(card);
    }
    let mut size = "BEGIN:VCARD\r\nEND:VCARD\r\n".len();
    let mut media = Vec::new();
    for (position, property) in properties.iter().enumerate() {
        let length = property.to_string().len();
        size += length;
        if matches!(property.name.as_str(), "PHOTO" | "LOGO" | "SOUND") {
            media.push((length, position));
        }
    }
    media.sort_unstable();
    let mut removed = Vec::new();
    while size > MAX_SIZE {
        let (length, position) = media.pop().ok_or(Error::TooLarge)?;
        size -= length;
        removed.push(position);
    }
    removed.sort_unstable();
    for position in removed.into_iter().rev() {
        let name = properties.remove(position).name.to_lowercase();
        card.is_partial = true;
        card.warnings.push(format!(
            "the {name} was left out, because a contact can have at most {} MiB",
            MAX_SIZE >> 20
        ));
    }
    Ok(card)
}

/// Outlook writes values in the system's code page, which it names on each line.
fn decode<'a>(data: &'a [u8], encoding: &'static Encoding) -> Result<Cow<'a, str>, DecodeError> {
    let lines = || data.split_inclusive(|it| matches!(it, b'\r' | b'\n'));
    let declared = |line| Encoding::for_label_no_replacement(charset(line)?);
    // An editor that saves the file as Unicode leaves the parameters as they are.
    if str::from_utf8(data).is_ok() && encoding == UTF_8
        || Encoding::for_bom(data).is_some()
        || lines().all(|line| declared(line).is_none_or(|it| it == encoding))
    {
        return decode_text(data, encoding);
    }
    let (mut text, mut current) = (String::new(), encoding);
    for line in lines() {
        if !line.first().is_some_and(u8::is_ascii_whitespace) {
            current = declared(line).unwrap_or(encoding);
        }
        let Some(line) = current.decode_without_bom_handling_and_without_replacement(line) else {
            let (line, encoding) = (with_lf(&text).matches('\n').count() + 1, current);
            return Err(DecodeError::Malformed { line, encoding });
        };
        text += &line;
    }
    Ok(text.into())
}

fn charset(line: &[u8]) -> Option<&[u8]> {
    let head = line.split(|it| *it == b':').next()?;
    head.split(|it| *it == b';').find_map(|parameter| {
        let (name, value) = parameter.split_at_checked("CHARSET=".len())?;
        name.eq_ignore_ascii_case(b"CHARSET=").then_some(value)
    })
}
