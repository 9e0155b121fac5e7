//! Account import, with a preview.

use base64::prelude::{BASE64_STANDARD, Engine as _};
use postino_proto::console::v1::{self as wire, ImportAccountsRequest};
use postino_web_login::{Json, Problem};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::accounts::Amount;
use crate::extract::{Admin, LargeJson};
use crate::page::{Reply, converted, number, text};

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub(crate) struct AccountImport {
    /// A CSV file, a Dovecot passwd-file or postfix-accounts.cf, in base64. At most 1 MiB and 10,000 rows.
    file: String,
    /// Report on the whole file, and change nothing.
    #[serde(default)]
    dry_run: bool,
    /// The domain of user names that have none.
    #[serde(default)]
    domain: String,
    /// The scheme of passwords without a `{SCHEME}` prefix.
    #[serde(default)]
    default_scheme: String,
    /// What columns hold, each as `HEADING=FIELD` or `NUMBER=FIELD`.
    #[serde(default)]
    columns: Vec<String>,
    /// Rows without a password get a random one.
    #[serde(default)]
    generate_passwords: bool,
    /// `next` of the previous answer.
    after: Option<u64>,
}

#[derive(Serialize, ToSchema)]
pub(crate) struct ImportReport {
    /// Why no row of the file can be imported.
    refusal: Option<ImportNote>,
    /// Those that were added; in a dry run, those that would be.
    accounts: Vec<ImportedAccount>,
    skipped: Vec<ImportNote>,
    warnings: Vec<ImportNote>,
    /// `after` for the next call; null at the end of the file.
    next: Option<u64>,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
struct ImportedAccount {
    line: u64,
    address: String,
    /// The display name.
    name: Option<String>,
    /// A shared mailbox or a room. Its `password` is null.
    shared: bool,
    room: bool,
    password: Option<PasswordSource>,
    /// It cannot be shown again. Null in a dry run.
    generated_password: Option<String>,
    /// Null: the default.
    quota: Option<Amount>,
    disabled: bool,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
enum PasswordSource {
    Plain,
    Hash,
    Generated,
}

#[derive(Serialize, ToSchema)]
struct ImportNote {
    /// From 1; null if no line is at fault.
    line: Option<u64>,
    reason: String,
    /// The property of the request that solves the problem.
    remedy: Option<ImportRemedy>,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
enum ImportRemedy {
    Domain,
    DefaultScheme,
    GeneratePasswords,
    Columns,
}

/// Bytes of a file.
const FILE_LIMIT: usize = 1 << 20;

impl From<wire::ImportedAccount> for ImportedAccount {
    fn from(account: wire::ImportedAccount) -> Self {
        Self {
            password: match account.password() {
                _ if account.shared => None,
                wire::PasswordSource::Hash => Some(PasswordSource::Hash),
                wire::PasswordSource::Generated => Some(PasswordSource::Generated),
                _ => Some(PasswordSource::Plain),
            },
            name: text(account.name),
            shared: account.shared,
            room: account.room,
            line: account.line,
            address: account.address,
            generated_password: text(account.generated_password),
            quota: account.quota.map(|quota| Amount {
                bytes: quota.octets,
                messages: quota.messages,
            }),
            disabled: account.disabled,
        }
    }
}

impl From<wire::ImportNote> for ImportNote {
    fn from(note: wire::ImportNote) -> Self {
        Self {
            remedy: match note.remedy() {
                wire::ImportRemedy::Unspecified => None,
                wire::ImportRemedy::Domain => Some(ImportRemedy::Domain),
                wire::ImportRemedy::Scheme => Some(ImportRemedy::DefaultScheme),
                wire::ImportRemedy::GeneratePasswords => Some(ImportRemedy::GeneratePasswords),
                wire::ImportRemedy::Columns => Some(ImportRemedy::Columns),
            },
            line: number(note.line),
            reason: note.reason,
        }
    }
}

/// Add the accounts of a file, up to 50 per call. Existing accounts stay as they are.
#[utoipa::path(post, path = "/api/admin/accounts/import", request_body = AccountImport,
    responses((status = 200, description = "The report", body = ImportReport)))]
pub(crate) async fn import_accounts(
    Admin(admin): Admin,
    LargeJson(body): LargeJson<AccountImport>,
) -> Reply<ImportReport> {
    // The `base64` command breaks its output into lines.
    let file = BASE64_STANDARD.decode(body.file.replace(['\r', '\n'], ""));
    let file = file.map_err(|_| Problem::bad_request("\"file\" must be in base64."))?;
    if file.len() > FILE_LIMIT {
        let status = axum::http::StatusCode::PAYLOAD_TOO_LARGE;
        return Err(Problem::new(status, "The file must not exceed 1 MiB."));
    }
    let request = ImportAccountsRequest {
        file: file.into(),
        dry_run: body.dry_run,
        domain: body.domain,
        scheme: body.default_scheme,
        columns: body.columns,
        generate_passwords: body.generate_passwords,
        after_line: body.after.unwrap_or(0),
    };
    let report = admin.import_accounts(request).await?;
    Ok(Json(ImportReport {
        refusal: report.refusal.map(Into::into),
        accounts: converted(report.accounts),
        skipped: converted(report.skipped),
        warnings: converted(report.warnings),
        next: number(report.next_line),
    }))
}
