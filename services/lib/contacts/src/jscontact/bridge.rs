//! The calls of calcard.
//!
//! calcard escapes parameter values with backslashes, and not as RFC 6868 says. The characters concerned
//! therefore pass its parser and its writer percent-encoded.

use calcard::jscontact::JSContact;
use calcard::jscontact::import::ConversionOptions;
use calcard::vcard::{VCard, VCardParameterValue, VCardVersion};
use calcard::{Entry, Parser};
use postino_calendar::Component;
use serde_json::Value;

use super::Object;

const CODES: [(&str, &str); 5] = [
    ("%", "%25"),
    ("\\", "%5C"),
    ("\"", "%22"),
    ("^", "%5E"),
    ("\n", "%0A"),
];

pub(super) fn to_object(mut card: Component) -> Option<Object> {
    our_parameters(&mut card).for_each(encode);
    let Entry::VCard(mut card) = Parser::new(&card.to_string()).entry() else {
        return None;
    };
    their_parameters(&mut card).for_each(decode);
    let options = ConversionOptions::default().include_vcard_parameters(false);
    match serde_json::to_value(card.into_jscontact_with_options::<String, String>(options)) {
        Ok(Value::Object(object)) => Some(object),
        _ => None,
    }
}

pub(super) fn to_vcard(object: &Value) -> Option<Component> {
    let mut card = JSContact::<String, String>::parse(&object.to_string())
        .ok()?
        .into_vcard()?;
    their_parameters(&mut card).for_each(encode);
    let mut text = String::new();
    card.write_to(&mut text, VCardVersion::V4_0).ok()?;
    let mut card = Component::parse(text.as_bytes()).ok()?;
    our_parameters(&mut card).for_each(decode);
    Some(card)
}

/// `JSCOMPS` has backslash escapes of its own (RFC 9555 section 3.3.1).
fn our_parameters(card: &mut Component) -> impl Iterator<Item = &mut String> {
    let all = card.properties.iter_mut().flat_map(|it| &mut it.parameters);
    all.filter(|it| it.name != "JSCOMPS")
        .flat_map(|it| &mut it.values)
}

fn their_parameters(card: &mut VCard) -> impl Iterator<Item = &mut String> {
    let all = card.entries.iter_mut().flat_map(|it| &mut it.params);
    all.filter_map(|it| match &mut it.value {
        VCardParameterValue::Text(text) => Some(text),
        _ => None,
    })
}

fn encode(text: &mut String) {
    for (plain, code) in CODES {
        *text = text.replace(plain, code);
    }
}

fn decode(text: &mut String) {
    for (plain, code) in CODES.into_iter().rev() {
        *text = text.replace(code, plain);
    }
}
