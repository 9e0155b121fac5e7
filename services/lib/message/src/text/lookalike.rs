//! What a reader sees in a display name, whichever characters the sender has chosen.

use super::{casemap, remove_accents, reorders};

/// Cyrillic, Greek and phonetic letters, and the Latin ones that they look like.
const CONFUSABLE: (&str, &str) = (
    "авеіјкмнорстухѕԁһӏԛԝαβεικμνορτυχɑɡı",
    "abeijkmhopctyxsdhlqwabeikmvoptuxagi",
);
/// Punctuation that may enclose an address.
const DELIMITERS: &str = "<>()[]{}\"',;:!?|*/\\«»‹›‘’“”„⟨⟩〈〉「」【】";

/// The casemapped text without invisible characters, in the order in which it is displayed.
fn visible(text: &str) -> String {
    // A right-to-left override lasts until U+202C.
    let mut ordered = String::with_capacity(text.len());
    for run in text.split('\u{202c}') {
        let (forward, backward) = run.split_once('\u{202e}').unwrap_or((run, ""));
        ordered.extend(forward.chars().chain(backward.chars().rev()));
    }
    let mut text = casemap(&ordered).replace('。', ".");
    text.retain(|it| {
        !reorders(it)
            && !matches!(it, '\u{200c}'..='\u{200f}' | '\u{2061}'..='\u{2064}' | '\u{fe00}'..='\u{fe0f}')
    });
    text
}

/// The visible words in lower case. An address is one word.
pub fn words(name: &str) -> Vec<String> {
    let text = visible(name);
    let words = text.split(|it: char| it.is_whitespace() || DELIMITERS.contains(it));
    let words = words.map(|word| word.trim_matches(['.', '-']));
    let words = words.filter(|word| word.contains(char::is_alphanumeric));
    words.map(str::to_owned).collect()
}

/// The visible text in lower case and without accents, with Latin letters for those that resemble them.
pub fn latin(text: &str) -> String {
    let mut text = visible(text);
    remove_accents(&mut text);
    text.chars().map(to_latin).collect()
}

fn to_latin(character: char) -> char {
    if character.is_ascii() {
        return character;
    }
    let mut pairs = CONFUSABLE.0.chars().zip(CONFUSABLE.1.chars());
    pairs
        .find(|pair| pair.0 == character)
        .map_or(character, |pair| pair.1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_is_read_as_it_is_displayed() {
        assert_eq!(words("Dana - «Boss＠A。test»."), ["dana", "boss@a.test"]);
        assert_eq!(words("a\u{202e}cb\u{202c}\u{200d}d"), ["abcd"]);
        assert_eq!(latin("D\u{410}ná"), "dana");
        assert_eq!(CONFUSABLE.0.chars().count(), CONFUSABLE.1.len());
    }
}
