//! The mail flow rules that an administrator may see and change.

use postino_proto::admin::v1::rules_server::Rules;
use postino_proto::admin::v1::{
    ListRulesRequest, ListRulesResponse, PutRuleRequest, PutRuleResponse,
};
use postino_proto::console::v1::Name;
use postino_proto::mail::v1::{Rule, RuleAddress};
use postino_store_admin_base::console::view::Side;
use postino_store_admin_base::console::{View, local};
use tonic::Status;

use crate::Session;

/// Whether it is one address, and not a domain or a pattern.
fn is_exact(address: &RuleAddress) -> bool {
    let text = address.text.trim();
    text.find('@').is_some_and(|at| at > 0) && !text.contains(['*', '?'])
}

fn is_hidden(view: &View, address: &RuleAddress) -> bool {
    is_exact(address) && view.side(&address.text) == Side::Other
}

/// The addresses that are hidden lose their text.
fn hide(view: &View, rule: &mut Rule) {
    for address in rule.addresses_mut().filter(|it| is_hidden(view, it)) {
        *address = RuleAddress::default();
    }
}

impl Session {
    async fn rules_of(&self, domain: &str) -> Result<ListRulesResponse, Status> {
        let request = ListRulesRequest {
            domain: self.own_scope(domain)?,
            ..ListRulesRequest::default()
        };
        let listed = Rules::list_rules(&self.context.rules, local(request)).await?;
        Ok(listed.into_inner())
    }

    pub(crate) async fn list_rules(&self, request: Name) -> Result<ListRulesResponse, Status> {
        let (mut listed, view) = (self.rules_of(&request.name).await?, self.view("").await?);
        for rule in &mut listed.rules {
            hide(&view, rule);
        }
        Ok(listed)
    }

    pub(crate) async fn put_rule(
        &self,
        request: PutRuleRequest,
    ) -> Result<PutRuleResponse, Status> {
        if let Some(rule) = request.rule.as_ref().filter(|_| !self.is_global()) {
            self.check_mail_rule(&request.domain, rule).await?;
        }
        let put = Rules::put_rule(&self.context.rules, local(request)).await?;
        Ok(put.into_inner())
    }

    async fn check_mail_rule(&self, domain: &str, rule: &Rule) -> Result<(), Status> {
        let (stored, view) = (self.rules_of(domain).await?.rules, self.view("").await?);
        let is_foreign = |old: &Rule| {
            old.name.eq_ignore_ascii_case(&rule.name)
                && old.addresses().any(|it| is_hidden(&view, it))
        };
        if stored.iter().any(is_foreign) {
            return Err(Status::permission_denied(
                "this rule names another domain's address, so only a global administrator can edit it",
            ));
        }
        let named = Vec::from_iter(
            rule.addresses()
                .filter(|it| is_exact(it))
                .map(|it| it.text.trim().to_owned()),
        );
        self.check_principals(named).await?;
        let copies = rule.actions.as_ref().is_some_and(|it| !it.copy.is_empty());
        if copies && self.has_wider_administrator(domain).await? {
            return Err(Status::permission_denied(
                "this domain has an administrator with rights that you do not have, so you \
                 cannot copy its mail",
            ));
        }
        Ok(())
    }
}
