//! Splitting text into words.
//!
//! Case is folded and every digit counts as `0`, so a number gives only its shape. English names
//! of months and weekdays are dropped. Otherwise a model would learn when its samples were sent.

use super::token::{Hash, Place, Tokens};

/// Longer words are encoded data, and all give the same token.
const MAX_WORD_BYTES: usize = 40;
const LONG_WORD: Hash = Hash::of(b"(long word)");

/// The folded form of each ASCII character that is part of a word, and 0 for all other bytes.
const FOLDED: [u8; 256] = {
    let mut table = [0; 256];
    let mut byte = 0_u8;
    while byte < 128 {
        table[byte as usize] = match byte {
            b'0'..=b'9' => b'0',
            b'a'..=b'z' | b'A'..=b'Z' | b'$' | b'%' | b'!' | b'\'' => byte.to_ascii_lowercase(),
            _ => 0,
        };
        byte += 1;
    }
    table
};

const DATE_WORDS: [&str; 37] = [
    "jan",
    "feb",
    "mar",
    "apr",
    "may",
    "jun",
    "jul",
    "aug",
    "sep",
    "oct",
    "nov",
    "dec",
    "january",
    "february",
    "march",
    "april",
    "june",
    "july",
    "august",
    "september",
    "october",
    "november",
    "december",
    "mon",
    "tue",
    "wed",
    "thu",
    "fri",
    "sat",
    "sun",
    "monday",
    "tuesday",
    "wednesday",
    "thursday",
    "friday",
    "saturday",
    "sunday",
];

/// The hashes of [`DATE_WORDS`], each at its [`date_index`].
static DATES: [Hash; 512] = {
    let mut table = [Hash::EMPTY; 512];
    let mut at = 0;
    while at < DATE_WORDS.len() {
        let hash = Hash::of(DATE_WORDS[at].as_bytes());
        assert!(table[date_index(hash)].finish() == Hash::EMPTY.finish());
        table[date_index(hash)] = hash;
        at += 1;
    }
    table
};

/// The shift is one that gives each word its own index.
const fn date_index(hash: Hash) -> usize {
    (hash.bits() >> 55) as usize % 512
}

/// Adds each word. In scripts without spaces, adds each character and each pair of neighbours.
pub(super) fn add_words(tokens: &mut Tokens, place: Place, text: &str) {
    add(tokens, place, text, |word| word.is_single());
}

/// Adds each word, and each pair of neighbours.
pub(super) fn add_phrases(tokens: &mut Tokens, place: Place, text: &str) {
    add(tokens, place, text, |_| true);
}

fn add(tokens: &mut Tokens, place: Place, text: &str, starts_pair: impl Fn(&Word<'_>) -> bool) {
    let mut previous: Option<Word<'_>> = None;
    for word in Words::of(text) {
        if tokens.is_full() {
            break;
        }
        tokens.add_hash(place, word.hash, || word.name());
        if let Some(previous) = previous {
            let pair = previous.hash.join(word.hash.finish());
            tokens.add_hash(place, pair, || {
                format!("{} {}", previous.name(), word.name())
            });
        }
        previous = Some(word).filter(&starts_pair);
    }
}

#[derive(Clone, Copy)]
struct Word<'a> {
    hash: Hash,
    text: &'a [u8],
}

impl Word<'_> {
    /// Whether the word is one character from U+0800 on, where the scripts without spaces are.
    fn is_single(&self) -> bool {
        matches!(self.text, [0xe0..=0xef, _, _] | [0xf0..=0xff, _, _, _])
    }

    fn name(&self) -> String {
        match self.hash {
            LONG_WORD => "(long word)".to_owned(),
            _ => String::from_utf8_lossy(self.text).replace(|c: char| c.is_ascii_digit(), "0"),
        }
    }
}

struct Words<'a> {
    text: &'a str,
    at: usize,
}

impl<'a> Words<'a> {
    fn of(text: &'a str) -> Self {
        Self { text, at: 0 }
    }

    /// Reads one word or one non-ASCII separator. A separator gives the empty hash.
    #[inline]
    fn read(&mut self) -> Hash {
        let bytes = self.text.as_bytes();
        let mut hash = Hash::EMPTY;
        while let Some(&byte) = bytes.get(self.at) {
            let folded = FOLDED[usize::from(byte)];
            if folded != 0 {
                hash = hash.push(u32::from(folded));
                self.at += 1;
                continue;
            }
            if byte.is_ascii() {
                break;
            }
            let Some(character) = self.text[self.at..].chars().next() else {
                break;
            };
            let class = Class::of(character);
            if matches!(class, Class::Single | Class::Separator) && hash != Hash::EMPTY {
                break;
            }
            self.at += character.len_utf8();
            match class {
                Class::Letter => {
                    hash = character
                        .to_lowercase()
                        .fold(hash, |hash, c| hash.push(c.into()));
                }
                Class::Invisible => {}
                Class::Single => return hash.push(character.into()),
                Class::Separator => break,
            }
        }
        hash
    }
}

impl<'a> Iterator for Words<'a> {
    type Item = Word<'a>;

    #[inline]
    fn next(&mut self) -> Option<Word<'a>> {
        let bytes = self.text.as_bytes();
        loop {
            let may_start = |byte: &u8| FOLDED[usize::from(*byte)] != 0 || !byte.is_ascii();
            self.at += bytes[self.at..].iter().position(may_start)?;
            let start = self.at;
            let hash = self.read();
            if hash == Hash::EMPTY || DATES[date_index(hash)] == hash {
                continue;
            }
            let text = &bytes[start..self.at];
            let is_long = text.len() > MAX_WORD_BYTES && text.is_ascii();
            let hash = if is_long { LONG_WORD } else { hash };
            return Some(Word { hash, text });
        }
    }
}

/// The role of a non-ASCII character.
#[derive(Clone, Copy)]
enum Class {
    Letter,
    /// A word by itself: a symbol, or a character of a script without spaces.
    Single,
    /// Not shown to the reader. Spam uses such characters to split words.
    Invisible,
    Separator,
}

impl Class {
    fn of(character: char) -> Self {
        match u32::from(character) {
            0xad | 0x34f | 0x200b..=0x200f | 0x2060..=0x2064 | 0xfe00..=0xfe0f | 0xfeff => {
                Self::Invisible
            }
            // Controls, spaces, punctuation, and the replacement for undecodable bytes.
            0x80..=0xa1
            | 0xab
            | 0xbb
            | 0xbf
            | 0x60c
            | 0x964
            | 0x2000..=0x206f
            | 0x3000..=0x3002
            | 0xff0c
            | 0xfffd => Self::Separator,
            // Signs such as currencies; Thai, Lao, Tibetan and Myanmar; Khmer.
            0xa2..=0xbe | 0xe00..=0x109f | 0x1780..=0x17ff => Self::Single,
            // Alphabets with their combining marks, and mathematical letters.
            0xc0..=0x1fff | 0x1d400..=0x1d7ff => Self::Letter,
            // Symbols, Chinese, Japanese, Korean and emoji.
            _ => Self::Single,
        }
    }
}
