//! LDAP directories. No answer has the service account's password.

use axum::http::StatusCode;
use postino_proto::admin::v1::{
    AddDirectoryRequest, DirectoryStatus, GetDirectoryRequest, LdapSchema, LdapSettings,
    ListDirectoriesRequest, RemoveDirectoryRequest,
};
use postino_web_login::Json;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::directory_syncs::DirectorySync;
use crate::extract::{Admin, Named, Query};
use crate::page::{Done, Page, Reply, number};

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Directory {
    domain: String,
    settings: DirectorySettings,
    /// Whether syncs run by themselves. They start after the first requested one has succeeded.
    scheduled: bool,
    running: bool,
    /// The last sync other than a dry run. Null after a change of leader, like `lastSuccess`.
    last_sync: Option<DirectorySync>,
    last_success: Option<u64>,
}

/// Empty filters and attributes get the schema's defaults.
#[derive(Default, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields, rename_all = "camelCase")]
struct DirectorySettings {
    /// 1 to 8, tried in order: `ldaps://HOST`, or `ldap://HOST` for StartTLS.
    urls: Vec<String>,
    /// Empty: the server's default naming context.
    base_dn: String,
    /// The service account. Empty: anonymous.
    bind_dn: String,
    /// Null: the server is asked.
    schema: Option<DirectorySchema>,
    /// PEM. Empty: the system's CAs.
    ca_certificates: String,
    /// Uses `ldap://` without StartTLS.
    plaintext: bool,
    user_filter: String,
    group_filter: String,
    disabled_filter: String,
    id_attribute: String,
    mail_attribute: String,
    alias_attribute: String,
    name_attribute: String,
    /// Between syncs. Null: 300; 0: only on request.
    interval_seconds: Option<u32>,
    /// A sync stops if more than 5 users have vanished, and more than this share. Null: 10.
    max_disabled_percent: Option<u32>,
    /// The most failed binds of an account in a row; 0: no limit. Null: 8, or unchanged with `replace`.
    max_failed_binds: Option<u32>,
    /// When the server forgets failed binds; 0: never. Null: 1800, or unchanged with `replace`.
    lockout_window_seconds: Option<u32>,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase")]
enum DirectorySchema {
    Openldap,
    ActiveDirectory,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub(crate) struct NewDirectory {
    settings: DirectorySettings,
    /// With `replace`, empty keeps the stored one if the URLs, TLS settings and bind DN are the same.
    #[serde(default)]
    bind_password: String,
    /// Replaces the directory that the domain has.
    #[serde(default)]
    replace: bool,
}

#[derive(Default, Deserialize, IntoParams)]
#[serde(default, deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct DirectoryQuery {
    /// `next` of the previous page.
    after: String,
}

impl From<LdapSettings> for DirectorySettings {
    fn from(settings: LdapSettings) -> Self {
        Self {
            schema: match settings.schema() {
                LdapSchema::Openldap => Some(DirectorySchema::Openldap),
                LdapSchema::ActiveDirectory => Some(DirectorySchema::ActiveDirectory),
                _ => None,
            },
            urls: settings.urls,
            base_dn: settings.base_dn,
            bind_dn: settings.bind_dn,
            ca_certificates: settings.ca_certificates,
            plaintext: settings.plaintext,
            user_filter: settings.user_filter,
            group_filter: settings.group_filter,
            disabled_filter: settings.disabled_filter,
            id_attribute: settings.id_attribute,
            mail_attribute: settings.mail_attribute,
            alias_attribute: settings.alias_attribute,
            name_attribute: settings.name_attribute,
            interval_seconds: settings.interval_seconds,
            max_disabled_percent: settings.max_disabled_percent,
            max_failed_binds: settings.max_failed_binds,
            lockout_window_seconds: settings.lockout_window_seconds,
        }
    }
}

impl DirectorySettings {
    fn into_message(self, domain: String) -> LdapSettings {
        let schema = match self.schema {
            None => LdapSchema::Unspecified,
            Some(DirectorySchema::Openldap) => LdapSchema::Openldap,
            Some(DirectorySchema::ActiveDirectory) => LdapSchema::ActiveDirectory,
        };
        LdapSettings {
            domain,
            schema: schema.into(),
            urls: self.urls,
            base_dn: self.base_dn,
            bind_dn: self.bind_dn,
            ca_certificates: self.ca_certificates,
            plaintext: self.plaintext,
            user_filter: self.user_filter,
            group_filter: self.group_filter,
            disabled_filter: self.disabled_filter,
            id_attribute: self.id_attribute,
            mail_attribute: self.mail_attribute,
            alias_attribute: self.alias_attribute,
            name_attribute: self.name_attribute,
            interval_seconds: self.interval_seconds,
            max_disabled_percent: self.max_disabled_percent,
            max_failed_binds: self.max_failed_binds,
            lockout_window_seconds: self.lockout_window_seconds,
        }
    }
}

impl From<DirectoryStatus> for Directory {
    fn from(status: DirectoryStatus) -> Self {
        let settings = status.settings.unwrap_or_default();
        Self {
            domain: settings.domain.clone(),
            settings: settings.into(),
            scheduled: status.scheduled,
            running: status.running,
            last_sync: status.last_sync.map(Into::into),
            last_success: number(status.last_success_ms),
        }
    }
}

/// List directories. Their reports have only counts.
#[utoipa::path(get, path = "/api/admin/directories",
    params(DirectoryQuery),
    responses((status = 200, description = "A page", body = Page<Directory>)))]
pub(crate) async fn list_directories(
    Admin(admin): Admin,
    Query(query): Query<DirectoryQuery>,
) -> Reply<Page<Directory>> {
    let request = ListDirectoriesRequest { after: query.after };
    let page = admin.list_directories(request).await?;
    Ok(Json(Page::of(page.directories, page.next)))
}

/// Show a domain's directory.
#[utoipa::path(get, path = "/api/admin/directories/{domain}",
    params(("domain" = String, Path)),
    responses((status = 200, description = "The directory", body = Directory)))]
pub(crate) async fn get_directory(Admin(admin): Admin, Named(domain): Named) -> Reply<Directory> {
    let status = admin.get_directory(GetDirectoryRequest { domain }).await?;
    Ok(Json(status.into()))
}

/// Check a directory's settings against its server, and store them.
#[utoipa::path(put, path = "/api/admin/directories/{domain}",
    params(("domain" = String, Path)), request_body = NewDirectory,
    responses((status = 200, description = "The directory", body = Directory)))]
pub(crate) async fn set_directory(
    Admin(admin): Admin,
    Named(domain): Named,
    Json(body): Json<NewDirectory>,
) -> Reply<Directory> {
    let request = AddDirectoryRequest {
        settings: Some(body.settings.into_message(domain)),
        bind_password: body.bind_password,
        replace: body.replace,
    };
    Ok(Json(admin.add_directory(request).await?.into()))
}

/// Remove a directory. Its accounts stay, and have no password.
#[utoipa::path(delete, path = "/api/admin/directories/{domain}",
    params(("domain" = String, Path)),
    responses((status = 204, description = "Removed")))]
pub(crate) async fn remove_directory(Admin(admin): Admin, Named(domain): Named) -> Done {
    admin
        .remove_directory(RemoveDirectoryRequest { domain })
        .await?;
    Ok(StatusCode::NO_CONTENT)
}
