//! Accents, which JMAP's search ignores.

/// Removes the accents from casemapped text: combining marks, Hebrew and Arabic vowel points, and the
/// strokes and ligatures of Latin letters that Unicode does not decompose.
///
/// Each character is mapped on its own, so a text may be cut anywhere. A letter stays a letter.
pub fn remove_accents(text: &mut String) {
    if text.is_ascii() {
        return;
    }
    let mut plain = String::with_capacity(text.len());
    for character in text.chars() {
        match character {
            '\u{300}'..='\u{36f}' | '\u{5b0}'..='\u{5bd}' | '\u{64b}'..='\u{65f}' => {}
            'æ' => plain.push_str("ae"),
            'œ' => plain.push_str("oe"),
            'đ' | 'ð' => plain.push('d'),
            'ħ' => plain.push('h'),
            'ł' => plain.push('l'),
            'ø' => plain.push('o'),
            other => plain.push(other),
        }
    }
    *text = plain;
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::text::casemap;

    #[test]
    fn accents_go_and_other_marks_stay() {
        let plain = |text| {
            let mut text = casemap(text);
            remove_accents(&mut text);
            text
        };
        for (accented, typed) in [
            ("Café réunion à Zürich", "cafe reunion a zurich"),
            ("Łódź Tromsø Œuvre", "lodz tromso oeuvre"),
            ("Đà Nẵng İstanbul", "da nang istanbul"),
            ("Αθήνα ёлка", "αθηνα елка"),
            ("مُحَمَّد", "محمد"),
        ] {
            assert_eq!(plain(accented), casemap(typed), "{accented}");
        }
        assert_ne!(plain("が"), plain("か"));
    }
}
