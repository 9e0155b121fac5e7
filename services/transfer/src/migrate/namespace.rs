//! The NAMESPACE response (RFC 2342 section 5), which async-imap cannot parse.

/// The prefixes of the source's folder names, in modified UTF-7.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Namespaces {
    /// The prefix of the first personal namespace, such as `INBOX.`.
    pub(super) personal: String,
    /// The prefixes of the other personal namespaces.
    pub(super) more_personal: Vec<String>,
    /// The prefixes of other users' and public folders. Cyrus's public folders have an empty one.
    pub(super) shared: Vec<String>,
    /// Those of them that are for public folders.
    pub(super) public: Vec<String>,
}

impl Namespaces {
    /// Finds the response among untagged responses. Without one, there are no prefixes.
    pub(super) fn parse(responses: &str) -> Self {
        const START: &str = "* NAMESPACE ";
        let mut found = Self::default();
        let Some(start) = responses.to_ascii_uppercase().find(START) else {
            return found;
        };
        let mut rest = &responses[start + START.len()..];
        let (mut class, mut depth, mut is_prefix) = (0, 0_usize, false);
        let mut personal = None;
        while let (Some(next), true) = (rest.chars().next(), class < 3) {
            if let Some((text, after)) = string(rest) {
                match (is_prefix, class) {
                    (true, 0) if personal.is_none() => personal = Some(text),
                    (true, 0) => found.more_personal.push(text),
                    (true, 1) => found.shared.push(text),
                    (true, _) => {
                        found.public.push(text.clone());
                        found.shared.push(text);
                    }
                    _ => {}
                }
                (rest, is_prefix) = (after, false);
                continue;
            }
            match next {
                '(' => depth += 1,
                ')' => depth = depth.saturating_sub(1),
                ' ' if depth == 0 => class += 1,
                '\r' | '\n' => break,
                _ => {}
            }
            is_prefix = next == '(' && depth == 2;
            rest = &rest[next.len_utf8()..];
        }
        found.personal = personal.unwrap_or_default();
        found
    }

    /// Whether these are the prefixes that Postino announces.
    pub(super) fn resemble_postino(&self) -> bool {
        self.shared == ["Other Users/", "Shared/"]
    }

    /// In Postino, only `PREFIX/ADDRESS` is another account's: a user may have a folder `Shared/Photos`.
    pub(super) fn narrow_to_addresses<'a>(&mut self, names: impl Iterator<Item = &'a str>) {
        let owners = names.filter_map(|name| {
            let prefix = self.shared.iter().find(|it| name.starts_with(*it))?;
            let owner = name[prefix.len()..].split('/').next()?;
            owner.contains('@').then(|| format!("{prefix}{owner}/"))
        });
        self.shared = owners.collect();
        self.shared.dedup();
        self.public.clear();
    }

    /// Whether a folder that is not the user's belongs to no other account either.
    pub(super) fn is_public(&self, name: &str) -> bool {
        let covers = |prefix: &&String| {
            name.starts_with(prefix.as_str()) || prefix.strip_suffix(['/', '.']) == Some(name)
        };
        let longest = self.shared.iter().filter(covers).max_by_key(|it| it.len());
        longest.is_some_and(|prefix| self.public.contains(prefix))
    }

    /// Whether a folder is another user's or public. The longest prefix decides, and a tie goes to the user.
    pub(super) fn is_shared(&self, name: &str, separator: Option<char>) -> bool {
        let length = |prefix: &String| {
            let top = prefix.strip_suffix(|last: char| Some(last) == separator);
            (name.starts_with(prefix) || top == Some(name)).then_some(prefix.len())
        };
        let own = self.more_personal.iter().chain([&self.personal]);
        let own = own.filter_map(length).max();
        !name.eq_ignore_ascii_case("INBOX") && self.shared.iter().filter_map(length).max() > own
    }
}

/// Splits a quoted string or a literal off the start of `text`.
fn string(text: &str) -> Option<(String, &str)> {
    if let Some(literal) = text.strip_prefix('{') {
        let (length, rest) = literal.split_once("}\r\n")?;
        let (value, rest) = rest.split_at_checked(length.parse().ok()?)?;
        return Some((value.to_owned(), rest));
    }
    let mut rest = text.strip_prefix('"')?.chars();
    let mut value = String::new();
    loop {
        match rest.next()? {
            '"' => return Some((value, rest.as_str())),
            '\\' => value.push(rest.next()?),
            other => value.push(other),
        }
    }
}

/// Removes the escapes that async-imap leaves in quoted strings. Text that is no valid quoted string came
/// as a literal, and is returned unchanged.
pub(super) fn unescape(text: &str) -> String {
    match string(&format!("\"{text}\"")) {
        Some((value, "")) if escape(&value) == text => value,
        _ => text.to_owned(),
    }
}

/// Escapes text for a quoted string.
pub(super) fn escape(text: &str) -> String {
    text.replace('\\', "\\\\").replace('"', "\\\"")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_postino_user_keeps_own_folders_below_the_shared_prefix() {
        let mut spaces =
            Namespaces::parse(r#"* NAMESPACE (("" "/")) (("Other Users/" "/")) (("Shared/" "/"))"#);
        assert!(spaces.resemble_postino());
        let names = ["Shared", "Shared/Photos", "Shared/a@b.test/Sent"];
        spaces.narrow_to_addresses(names.into_iter());
        assert_eq!(
            names.map(|name| spaces.is_shared(name, Some('/'))),
            [false, false, true]
        );
    }

    #[test]
    fn prefixes_are_found() {
        let table: [(&str, &str, &[&str]); 7] = [
            (r#"(("" "/")) NIL NIL"#, "", &[]),
            (r#"(("INBOX." ".")) NIL NIL"#, "INBOX.", &[]),
            (
                r##"(("" "/")("#mh/" "/" "X" ("a" "b"))) (("Other (all)/" "/")) (("#p." ".")("" NIL))"##,
                "",
                &["Other (all)/", "#p.", ""],
            ),
            (r#"NIL NIL (("a\\" "\\"))"#, "", &["a\\"]),
            ("(({2}\r\nm/ \"/\")) NIL NIL", "m/", &[]),
            ("(({99}\r\n", "", &[]),
            (")))(\"", "", &[]),
        ];
        for (response, personal, shared) in table {
            let found = Namespaces::parse(&format!("* OK hello\r\n* NAMESPACE {response}\r\n"));
            assert_eq!(found.personal, personal, "{response}");
            assert_eq!(found.shared, shared, "{response}");
        }
    }

    #[test]
    fn the_longest_prefix_decides_whose_a_folder_is() {
        let cyrus = r#"(("INBOX." ".")("mine." ".")) (("user." ".")) (("" "."))"#;
        let flat = r#"(("" ".")) (("user." ".")) (("" "."))"#;
        let names = [
            "INBOX",
            "INBOX.user",
            "mine.a",
            "user",
            "user.bob",
            "users",
            "news.a",
        ];
        for (response, expected) in [
            (cyrus, &["user", "user.bob", "users", "news.a"][..]),
            (flat, &["user", "user.bob"]),
        ] {
            let spaces = Namespaces::parse(&format!("* NAMESPACE {response}\r\n"));
            let shared = names
                .into_iter()
                .filter(|name| spaces.is_shared(name, Some('.')));
            assert_eq!(shared.collect::<Vec<_>>(), expected);
        }
    }

    #[test]
    fn a_folder_without_an_owner_is_public() {
        let spaces =
            Namespaces::parse(r#"* NAMESPACE (("INBOX." ".")) (("user." ".")) (("" "."))"#);
        assert_eq!(
            ["user", "user.bob", "users", "news.a"].map(|name| spaces.is_public(name)),
            [false, false, true, true]
        );
    }

    #[test]
    fn only_quoted_strings_are_unescaped() {
        for (wire, name) in [
            (r#"a \"b\" \\"#, r#"a "b" \"#),
            (r#"a "b""#, r#"a "b""#),
            (r"a\b", r"a\b"),
            (r"a\", r"a\"),
        ] {
            assert_eq!(unescape(wire), name);
        }
    }
}
