//! The headings as release 0.2.0 read them. A row's UID comes from this reading, so that a repeated import
//! finds its contact. Any change here doubles contacts: new headings belong in `words.rs`.

use super::heading::{Column, Part};
use super::words::has;

/// What Outlook writes for a gender that is not set.
pub(super) const UNSET: [&str; 3] = ["Unspecified", "Keine Angabe", "Non specificato"];

/// Property, component, label and headings. The main ones are also in German, Italian and French.
#[rustfmt::skip]
const FIXED: &[(&str, usize, &str, &str)] = &[
    ("FN", 0, "", "name fullname displayname"),
    ("N", 0, "", "lastname familyname surname nachname cognome nom"),
    ("N", 1, "", "firstname givenname vorname nome prénom"),
    ("N", 2, "", "middlename additionalname weiterevornamen secondonome deuxièmeprénom"),
    ("N", 3, "", "nameprefix title anrede titolo titre"),
    ("N", 4, "", "namesuffix suffix suffixe"),
    ("NICKNAME", 0, "", "nickname"),
    ("SORT-STRING", 0, "", "fileas"),
    ("X-PHONETIC-FIRST-NAME", 0, "", "phoneticfirstname givennameyomi givenyomi"),
    ("X-PHONETIC-MIDDLE-NAME", 0, "", "phoneticmiddlename additionalnameyomi"),
    ("X-PHONETIC-LAST-NAME", 0, "", "phoneticlastname familynameyomi surnameyomi"),
    ("ORG", 0, "", "company organization organisation organizationname firma società société"),
    ("ORG", 1, "", "department organizationdepartment abteilung reparto service"),
    ("TITLE", 0, "", "jobtitle organizationtitle position posizione"),
    ("ROLE", 0, "", "profession occupation beruf professione"),
    ("BDAY", 0, "", "birthday geburtstag compleanno anniversaire"),
    ("X-ABDATE", 0, "Anniversary", "anniversary jahrestag anniversario"),
    ("X-ABRELATEDNAMES", 0, "Spouse", "spouse"),
    ("X-ABRELATEDNAMES", 0, "Manager", "managersname"),
    ("X-ABRELATEDNAMES", 0, "Assistant", "assistantsname"),
    ("NOTE", 0, "", "notes note notizen"),
    ("PHOTO", 0, "", "photo"),
    ("CATEGORIES", 0, "", "labels groupmembership"),
    ("CATEGORIES", 1, "", "categories kategorien categorie catégories"),
    ("URL", 0, "", "webpage website webseite paginaweb pageweb"),
    ("URL", 0, "Home", "personalwebpage"),
    ("EMAIL", 0, "", "email emailaddress primaryemail secondaryemail emailadresse indirizzopostaelettronica adressedemessagerie"),
    ("TEL", 0, "", "phone phonenumber telephone otherphone weiterestelefon altrotelefono"),
    ("TEL", 0, "*", "primaryphone haupttelefon telefonoprincipale"),
    ("TEL", 0, "Mobile", "mobile mobilephone mobilenumber cellphone mobiltelefon cellulare télmobile"),
    ("TEL", 0, "Home", "homephone telefonprivat abitazione téléphonedomicile"),
    ("TEL", 0, "Work", "businessphone workphone companymainphone telefongeschäftlich ufficio téléphonebureau"),
    ("TEL", 0, "Home Fax", "homefax faxprivat faxab"),
    ("TEL", 0, "Work Fax", "businessfax faxgeschäftlich faxuff"),
    ("TEL", 0, "Fax", "fax faxnumber otherfax"),
    ("TEL", 0, "Pager", "pager pagernumber"),
    ("TEL", 0, "Car", "carphone"),
    ("TEL", 0, "Assistant", "assistantsphone"),
];

/// Outlook fills these in for every contact.
const IGNORED: &str = "priority private sensitivity initials organizationtype priorität privat vertraulichkeit \
    initialen emailtyp priorità privato riservatezza iniziali tipopostaelettronica priorité privé";
const DISPLAYED: &str = "emaildisplayname emailangezeigtername nomevisualizzatopostaelettronica";

/// Google's numbered columns, such as "Phone 2 - Value".
const NUMBERED: [(&str, &str); 7] = [
    ("email", "EMAIL"),
    ("phone", "TEL"),
    ("address", "ADR"),
    ("website", "URL"),
    ("event", "X-ABDATE"),
    ("relation", "X-ABRELATEDNAMES"),
    ("customfield", "NOTE"),
];

/// The components of ADR (RFC 2426 section 3.2.1).
const ADDRESS: [&str; 7] = [
    "pobox addresspobox postfach",
    "extendedaddress",
    "street straße via rue",
    "city ort città ville",
    "region state provincia",
    "postalcode zipcode zip postleitzahl cap codepostal",
    "country countryregion landregion land paese paysrégion pays",
];
const PLACES: [(&str, &str); 3] = [
    ("Home", "home privat ab domicile"),
    ("Work", "business work geschäftlich uff bureau"),
    ("Other", "other"),
];

pub(super) fn columns(current: &[Column]) -> Vec<Column> {
    let mut all = Vec::from_iter(current.iter().map(|it| column(&it.heading)));
    Column::separate_repeated(&mut all);
    all
}

fn column(heading: &str) -> Column {
    let word = String::from_iter(heading.to_lowercase().matches(char::is_alphabetic));
    let number = String::from_iter(heading.matches(char::is_numeric)).parse::<u16>();
    let found = fixed(&word)
        .or_else(|| numbered(&word))
        .or_else(|| postal(&word));
    let (property, label, part) = found.unwrap_or(("", "", Part::Unknown));
    let number = match property {
        // "Home Street 2" is a second line.
        "ADR" if !word.starts_with("address") => 1,
        "NOTE" => number.unwrap_or(0),
        _ => number.unwrap_or(1),
    };
    Column {
        heading: heading.to_owned(),
        property,
        number: number.into(),
        label,
        part,
        line: 0,
    }
}

/// Property, label and part.
type Meaning = (&'static str, &'static str, Part);

fn fixed(word: &str) -> Option<Meaning> {
    match FIXED.iter().find(|it| has(it.3, word)) {
        Some(&(property, index, label, _)) => Some((property, label, Part::Value(index))),
        None if has(DISPLAYED, word) => Some(("EMAIL", "", Part::Formatted)),
        None => has(IGNORED, word).then_some(("", "", Part::Ignored)),
    }
}

fn numbered(word: &str) -> Option<Meaning> {
    NUMBERED.into_iter().find_map(|(start, property)| {
        let part = match word.strip_prefix(start)? {
            "label" | "type" => Part::Label,
            "value" => Part::Value(0),
            rest if property == "ADR" => address_part(rest)?,
            _ => return None,
        };
        Some((property, "", part))
    })
}

/// Outlook's columns, such as "Business City".
fn postal(word: &str) -> Option<Meaning> {
    let places = PLACES
        .into_iter()
        .flat_map(|(label, words)| words.split(' ').map(move |it| (label, it)));
    places.chain([("", "")]).find_map(|(label, place)| {
        let rest = word
            .strip_prefix(place)
            .or_else(|| word.strip_suffix(place))?;
        Some(("ADR", label, address_part(rest)?))
    })
}

fn address_part(word: &str) -> Option<Part> {
    match word {
        "formatted" | "address" => Some(Part::Formatted),
        _ => ADDRESS.iter().position(|it| has(it, word)).map(Part::Value),
    }
}
