//! The services that a certificate gives access to, each behind the gate.

use postino_store_cluster::Cluster;
use postino_store_request::add_routes;
use postino_store_request::pages::Pages;
use postino_store_request::router::Router;
use tonic::{Request, Response, Status};

use super::{Entry, Principal, enter};
use crate::admin::AdminServices;

/// The admin services, with every action recorded.
#[derive(Clone)]
pub(crate) struct Audited(pub(crate) AdminServices);

/// Names the field that has the handlers of each service.
macro_rules! handlers {
    ($($($field:ident).+: $handler:ty = $($service:ident)+;)*) => {
        $(handlers!(@each ($($field).+) $handler, $($service)+);)*
    };
    (@each $path:tt $handler:ty, $($service:ident)+) => {
        impl AdminServices {
            $(handlers!(@one $path $handler, $service);)+
        }
    };
    (@one ($($field:ident).+) $handler:ty, $service:ident) => {
        pub(in crate::admin) fn $service(&self) -> &$handler {
            &self.$($field).+
        }
    };
}

handlers! {
    directory: crate::admin::DirectoryAdmin = admin accounts aliases bulk forwards names usage;
    directory: crate::admin::DirectoryAdmin = groups organisations shares account_collections;
    directory: crate::admin::DirectoryAdmin = deleted_mail removed_accounts retention;
    directory: crate::admin::DirectoryAdmin = legal_holds discovery web acme security;
    identity: crate::admin::IdentityService = administrators sso;
    ldap: crate::admin::LdapAdmin = directories;
    filter: crate::admin::FilterService = sieve;
    directory: crate::admin::DirectoryAdmin = quarantine help_desk split;
    mail: crate::admin::MailAdmin = mailboxes imports;
    spam: crate::admin::SpamAdmin = spam;
    dkim: crate::admin::DkimAdmin = dkim;
    reports: crate::admin::ReportAdmin = reports;
    rules: crate::admin::RuleAdmin = rules;
    queue: crate::admin::QueueAdmin = queue_control;
    tracking: crate::admin::TrackingAdmin = tracking;
    nodes: crate::admin::NodeAdmin = nodes;
    nodes.placer: postino_store_placement::Context = growth placement;
    backups: crate::admin::Backups = backup backup_objects backup_reader;
    archiver: postino_store_archive::Archiver = log_archive;
    switchover: crate::admin::SwitchoverAdmin = switchover;
    restores: crate::admin::RestoreAdmin = restores standby;
    packs: crate::admin::Packs = bucket;
    audit: crate::admin::AuditLog = audit;
}

impl AdminServices {
    fn formation(&self) -> &Cluster {
        self.shards.cluster()
    }
}

/// Implements each service by passing the gate and calling its handler, and lists the routes.
macro_rules! services {
    ($(
        $package:ident::$module:ident::$service:ident in $server:ident by $handler:ident {
            streams { $($stream:ident of $item:ty;)* }
            calls { $($method:ident($request:ty) -> $response:ty = $entry:ident($call:expr);)* }
        }
    )*) => {
        $(
            #[tonic::async_trait]
            impl postino_proto::$package::v1::$module::$service for Audited {
                $(type $stream = Pages<$item>;)*
                $(
                    async fn $method(
                        &self,
                        request: Request<$request>,
                    ) -> Result<Response<$response>, Status> {
                        let entry = Entry::$entry($call, request.get_ref());
                        let principal = Principal::of(&request);
                        let act = enter(&self.0.audit, principal, entry).await?;
                        let handler = self.0.$handler();
                        let answer =
                            postino_proto::$package::v1::$module::$service::$method(handler, request);
                        act.end(answer.await)
                    }
                )*
            }
        )*

        impl Audited {
            pub(in crate::admin) fn add_routes(&self, router: &mut Router) {
                $({
                    use postino_proto::$package::v1::$module::$server;
                    add_routes!(router, *self => $server);
                })*
            }
        }
    };
}

postino_proto::certificate_calls!(services);
