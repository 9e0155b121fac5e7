//! The services that a certificate gives access to, each behind the gate.

use postino_store_admin_base::gate::{Entry, Principal, enter};
use postino_store_cluster::Cluster;
use postino_store_request::add_routes;
use postino_store_request::pages::Pages;
use postino_store_request::router::Router;
use tonic::{Request, Response, Status};

use crate::AdminServices;

/// The admin services, with every action recorded.
#[derive(Clone)]
pub struct Audited(pub AdminServices);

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
        /// The handlers of the gRPC service with this name.
        pub fn $service(&self) -> &$handler {
            &self.$($field).+
        }
    };
}

handlers! {
    general: crate::GeneralAdmin = admin;
    people: crate::PeopleAdmin = accounts aliases applications bulk forwards names usage security help_desk split;
    sharing: crate::SharingAdmin = groups organisations shares account_collections;
    retention: crate::RetentionAdmin = deleted_mail removed_accounts retention legal_holds discovery;
    web: crate::WebAdmin = web acme;
    quarantine: crate::QuarantineAdmin = quarantine queued_messages;
    identity: crate::IdentityService = administrators sso;
    ldap: crate::LdapAdmin = directories;
    filter: crate::FilterService = sieve;
    mail: crate::MailAdmin = mailboxes imports;
    spam: crate::SpamAdmin = spam;
    dkim: crate::DkimAdmin = dkim;
    reports: crate::ReportAdmin = reports;
    rules: crate::RuleAdmin = rules;
    queue: crate::QueueControlAdmin = queue_control way_out;
    tracking: crate::TrackingAdmin = tracking;
    nodes: crate::NodeAdmin = nodes;
    nodes.placer: postino_store_placement::Context = growth placement telemetry;
    backups: crate::Backups = backup backup_objects backup_reader;
    archiver: postino_store_archive::Archiver = log_archive;
    switchover: crate::SwitchoverAdmin = switchover;
    restores: crate::RestoreAdmin = restores standby;
    packs: crate::Packs = bucket;
    audit: crate::AuditLog = audit;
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
            /// Mounts every audited service on `router`.
            pub fn add_routes(&self, router: &mut Router) {
                $({
                    use postino_proto::$package::v1::$module::$server;
                    add_routes!(router, *self => $server);
                })*
            }
        }
    };
}

postino_proto::certificate_calls!(services);
