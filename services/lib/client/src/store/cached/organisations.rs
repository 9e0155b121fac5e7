//! Cached answers about organisations.

use std::time::Duration;

use postino_proto::store::v1::directory_question::About;
use postino_types::Customer;
use tokio::time::timeout;

use crate::{CallError, StoreClient};

/// How long a message waits for the customer of a domain that is not cached.
const CUSTOMER_READ: Duration = Duration::from_millis(500);

impl StoreClient {
    /// The organisation of a folded domain, or else the hosted domain that it is or is an alias of. Empty if the domain
    /// is not hosted, or the directory does not answer. The answer is cached until this process learns of a change.
    #[postino_boxed::boxed]
    pub async fn customer_of(&self, domain: &str) -> String {
        // The queue may not look addresses up, but it may read a domain's rules, which name its organisation.
        let question = About::RulesOf(domain.to_owned());
        let answer = match self.0.directory.known.last_unchanged(&question) {
            Some(answer) => Some(answer),
            None => {
                let read = timeout(CUSTOMER_READ, self.ask(question)).await;
                read.ok().and_then(Result::ok)
            }
        };
        let Some(rules) = answer.and_then(|it| it.rules) else {
            return String::new();
        };
        let scope = rules.scope();
        let customer = match scope.organisation.is_empty() {
            true => Customer::Domain(&scope.domain),
            false => Customer::Organisation(&scope.organisation),
        };
        customer.spelling().into_owned()
    }

    /// The organisation of a domain, or of an address's domain, as of at most 1 s ago. Empty if it has none.
    #[postino_boxed::boxed]
    pub async fn organisation_of(&self, name: &str) -> Result<String, CallError> {
        let domain = name.rsplit('@').next().unwrap_or_default();
        let Ok(domain) = domain.parse::<postino_types::Domain>() else {
            return Ok(String::new());
        };
        let found = self.cached_lookup(format!("@{}", domain.as_str())).await?;
        Ok(found.organisation.clone())
    }

    /// Whether two domains or addresses may share: they are in the same organisation, or both in none.
    pub async fn may_share(&self, a: &str, b: &str) -> Result<bool, CallError> {
        Ok(
            is_one_domain(a, b)
                || self.organisation_of(a).await? == self.organisation_of(b).await?,
        )
    }

    /// Whether two domains or addresses are in the same domain, or in the same organisation.
    pub async fn are_together(&self, a: &str, b: &str) -> Result<bool, CallError> {
        if is_one_domain(a, b) {
            return Ok(true);
        }
        let own = self.organisation_of(a).await?;
        Ok(!own.is_empty() && own == self.organisation_of(b).await?)
    }
}

fn is_one_domain(a: &str, b: &str) -> bool {
    let [a, b] = [a, b].map(|name| name.rsplit('@').next().unwrap_or_default());
    a.eq_ignore_ascii_case(b)
}
