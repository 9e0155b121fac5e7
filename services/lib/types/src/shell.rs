//! Commands for an operator to paste. They contain names that an attacker may have chosen.

/// One word for a POSIX shell.
pub fn quoted(word: &str) -> String {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "@._-+/=:".contains(c);
    match !word.is_empty() && !word.starts_with('=') && word.chars().all(is_plain) {
        true => word.to_owned(),
        false => in_quotes(word),
    }
}

/// The same, with quotes even if the word needs none.
pub fn in_quotes(word: &str) -> String {
    format!("'{}'", word.replace('\'', r"'\''"))
}

/// A `postino` command. A flag with a value is one word, such as `--mailbox=NAME`.
pub fn command(name: &str, arguments: &[&str], flags: &[String]) -> String {
    let mut words: Vec<String> = arguments.iter().map(|it| quoted(it)).collect();
    let mut flags: Vec<String> = flags.iter().map(|it| quoted(it)).collect();
    if arguments.iter().any(|it| it.starts_with('-')) {
        flags.push("--".to_owned());
        std::mem::swap(&mut words, &mut flags);
    }
    words.extend(flags);
    format!("postino {name} {}", words.join(" "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_stay_text() {
        let flags = ["--mailbox=a'; $(b)".to_owned()];
        assert_eq!(
            command("share add", &["a@x.test", "anyone"], &flags),
            r"postino share add a@x.test anyone '--mailbox=a'\''; $(b)'"
        );
        assert_eq!(
            command("sieve activate", &["a@x.test", "--json"], &[]),
            "postino sieve activate -- a@x.test --json"
        );
    }
}
