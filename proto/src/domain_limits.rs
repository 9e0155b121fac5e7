//! The limits of a domain.

use crate::store::v1::DomainLimits;

impl DomainLimits {
    /// Why `domain` cannot grow to this many accounts, if it cannot.
    pub fn refusal(&self, domain: &str, accounts: u64) -> Option<String> {
        let (new, most) = (&self.renamed_to, self.accounts);
        if !new.is_empty() {
            return Some(format!(
                "{domain} was renamed to {new}, and takes no accounts until a global administrator sets its limits"
            ));
        }
        (most > 0 && accounts > most).then(|| {
            format!("{domain} has an account limit of {most}; a global administrator can raise it")
        })
    }
}
