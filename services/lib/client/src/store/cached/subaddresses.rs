//! Subaddresses with a delimiter other than `+`. Each stands for its plus form: `bob-shop@` for `bob+shop@`.
//!
//! Such a delimiter also occurs in names, so only the directory can tell where the tag begins.

use postino_proto::store::v1::{PastHolders, RecordKind};
use postino_types::EmailAddress;

use crate::{CallError, StoreClient};

impl StoreClient {
    /// The plus form of a hosted address that is not in the directory. The longest name before a delimiter
    /// wins. A name that had a holder is never split, so a removed `anne-marie@` does not lead to `anne@`.
    ///
    /// In a split domain, the caller must know that the old server does not have the address.
    #[doc(hidden)]
    #[postino_boxed::boxed]
    pub async fn plus_form(
        &self,
        address: &EmailAddress,
    ) -> Result<Option<EmailAddress>, CallError> {
        let forms = plus_forms(address, &self.0.directory.delimiters);
        if forms.is_empty() {
            return Ok(None);
        }
        let whole = self.cached_lookup(address.folded()).await?;
        if !whole.domain_is_local || whole.entry.is_some() {
            return Ok(None);
        }
        let mut names = vec![address.folded()];
        names.extend(address.without_tag().map(|it| it.folded()));
        let unsplit = names.len();
        let bases = forms.iter().filter_map(EmailAddress::without_tag);
        names.extend(bases.map(|it| it.folded()));
        let found = self.cached_lookups(&names).await?;
        let listed = found.iter().position(|it| it.entry.is_some());
        let Some(place) = listed.filter(|place| *place >= unsplit) else {
            return Ok(None);
        };
        if found.iter().take(place).any(|it| it.stale) {
            let why = "shard 0 has no quorum, and a longer name may exist";
            return Err(CallError::Unavailable(why.to_owned()));
        }
        for name in names.iter().take(place) {
            let key = PastHolders::key(name);
            let past = self.cached_record(RecordKind::Cluster, &key).await?;
            if past.is_some() {
                return Ok(None);
            }
        }
        Ok(forms.into_iter().nth(place - unsplit))
    }

    /// The plus form of an address, or else the address. In a split domain it is always the address, which may
    /// be a user's at the old server.
    #[doc(hidden)]
    #[postino_boxed::boxed]
    pub async fn with_plus_tag(&self, address: &EmailAddress) -> Result<EmailAddress, CallError> {
        if let Some(form) = self.plus_form(address).await?
            && self.cached_lookup(address.folded()).await?.split.is_none()
        {
            return Ok(form);
        }
        Ok(address.clone())
    }
}

/// The address with `+` for one of the delimiters before its first `+`, the last one first. Each has a tag.
fn plus_forms(address: &EmailAddress, delimiters: &str) -> Vec<EmailAddress> {
    let (name, _) = address.local().split_tag();
    let is_delimiter = |it: char| it != '+' && delimiters.contains(it);
    if !name.contains(is_delimiter) || is_reserved(&name.to_ascii_lowercase()) {
        return Vec::new();
    }
    let (local, domain) = (address.local().as_str(), address.domain());
    let form = |(at, delimiter): (usize, &str)| {
        let (base, tag) = (&local[..at], &local[at + delimiter.len()..]);
        let form: EmailAddress = format!("{base}+{tag}@{domain}").parse().ok()?;
        form.local().split_tag().1.is_some().then_some(form)
    };
    name.rmatch_indices(is_delimiter).filter_map(form).collect()
}

/// The names of list owners and mail systems, which Postfix does not split either, and SRS addresses.
fn is_reserved(name: &str) -> bool {
    let srs = name.strip_prefix("srs0").or(name.strip_prefix("srs1"));
    matches!(name, "mailer-daemon" | "double-bounce")
        || name.starts_with("owner-")
        || name.ends_with("-request")
        || srs.is_some_and(|rest| rest.starts_with(['=', '-']))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_longest_name_comes_first_and_reserved_names_stay_whole() {
        for (local, delimiters, expected) in [
            ("bob-shop", "+", ""),
            ("bob+a-b", "+-", ""),
            ("Bob-Shop", "+-", "Bob+Shop"),
            ("bob-", "+-", "bob+"),
            ("-bob", "+-", ""),
            ("+bob-a", "+-", ""),
            ("a-b_c", "+-_", "a-b+c a+b_c"),
            ("a-b+c-d", "+-", "a+b+c-d"),
            ("zoë.ü", "+.", "zoë+ü"),
            ("\"a b-c\"", "+-", ""),
            ("Owner-team", "+-", ""),
            ("team-request+x", "+-", ""),
            ("MAILER-DAEMON", "+-", ""),
            ("double-bounce", "+-", ""),
            ("SRS0=ab=cd=b.test=ann", "+=", ""),
        ] {
            let address = format!("{local}@a.test").parse().unwrap();
            let forms = plus_forms(&address, delimiters);
            let locals: Vec<_> = forms.iter().map(|it| it.local().as_str()).collect();
            assert_eq!(locals.join(" "), expected, "{local}");
        }
    }
}
