//! MailboxRights objects (RFC 8621 section 2) and the IMAP rights that store them.

use postino_jmap::SetError;
use postino_proto::sharing::Rights;
use serde_json::Value;

fn table() -> [(&'static str, Rights); 10] {
    [
        ("mayReadItems", Rights::READER),
        ("mayAddItems", Rights::INSERT),
        ("mayRemoveItems", Rights::DELETE_MESSAGES | Rights::EXPUNGE),
        ("maySetSeen", Rights::SEEN),
        ("maySetKeywords", Rights::WRITE),
        ("mayCreateChild", Rights::CREATE),
        ("mayRename", Rights::DELETE_MAILBOX),
        ("mayDelete", Rights::DELETE_MAILBOX),
        ("maySubmit", Rights::POST),
        ("mayShare", Rights::ADMINISTER),
    ]
}

pub(crate) fn to_json(rights: Rights) -> Value {
    table()
        .into_iter()
        .map(|(name, needed)| (name, rights.contains(needed)))
        .collect()
}

/// The rights of an object in this property. Null and absent members are false. Of `old`, the letters
/// that the object cannot express are kept.
pub(super) fn parse(property: &str, value: &Value, old: Rights) -> Result<Rights, SetError> {
    let invalid = |why: &str| Err(SetError::invalid(property, why));
    let is_valid = |(name, value): (&String, &Value)| {
        value.is_boolean() && table().iter().any(|line| line.0 == name)
    };
    if !value.is_null() && !value.as_object().is_some_and(|it| it.iter().all(is_valid)) {
        return invalid("Rights must have the members of myRights, each true or false.");
    }
    if (value["mayRename"] == true) != (value["mayDelete"] == true) {
        return invalid("mayRename and mayDelete must be equal.");
    }
    if *value == to_json(old) {
        return Ok(old);
    }
    let (mut granted, mut kept) = (Rights::NONE, old);
    for (name, rights) in table() {
        if value[name] == true {
            granted |= rights | Rights::LOOKUP;
        } else if old.contains(rights) {
            kept = kept - rights;
        }
    }
    // With the added `l`, a kept `r` would become mayReadItems.
    Ok(if granted.is_empty() {
        granted
    } else {
        granted | (kept - Rights::READ)
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn an_object_reads_back_and_an_unchanged_one_keeps_its_letters() {
        for old in (0..=Rights::ALL.bits()).map(Rights::from_bits) {
            assert_eq!(parse("p", &to_json(old), old), Ok(old));
            assert_eq!(parse("p", &Value::Null, old), Ok(Rights::NONE));
            let seen = parse("p", &json!({"maySetSeen": true}), old);
            assert_eq!(seen.map(to_json), Ok(to_json(Rights::SEEN)));
        }
    }
}
