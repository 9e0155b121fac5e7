//! The arguments of SCIM's changes in the audit log.

use postino_proto::admin::v1::AuditArgument;
use postino_proto::console::v1::PutResourceRequest;
use postino_proto::store::v1::{ExternalEntry, ExternalKind};

use crate::audit::{Arguments, argument};

impl Arguments for ExternalEntry {
    fn arguments(&self) -> Vec<AuditArgument> {
        vec![
            argument("address", &self.address),
            argument("name", &self.display_name),
            argument("external_id", &self.external_id),
            argument("disabled", &self.disabled.to_string()),
        ]
    }
}

impl Arguments for PutResourceRequest {
    fn arguments(&self) -> Vec<AuditArgument> {
        let ids = |ids: &[u64]| Vec::from_iter(ids.iter().map(u64::to_string)).join(" ");
        let mut all = Vec::from_iter(self.entry.iter().flat_map(Arguments::arguments));
        all.extend(
            self.previous
                .iter()
                .map(|it| argument("id", &it.principal.to_string())),
        );
        match self.kind() {
            ExternalKind::User => {
                all.extend(
                    self.entry
                        .iter()
                        .map(|it| argument("emails", &it.aliases.join(" "))),
                );
                all.push(argument(
                    "new_password",
                    &self.password.is_some().to_string(),
                ));
            }
            ExternalKind::Group => all.extend([
                argument("add_members", &ids(&self.add_members)),
                argument("remove_members", &ids(&self.remove_members)),
                argument("replace_members", &self.replace_members.to_string()),
            ]),
        }
        all
    }
}
