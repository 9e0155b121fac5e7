//! Compiles every `.proto` below `postino/` with protox, so that no `protoc` is needed.

mod unary;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

/// Messages with a password or a key in them. What they print is in `src/secret.rs`.
const SECRET: &[&str] = &[
    ".postino.store.v1.Record",
    ".postino.store.v1.PutRecordRequest",
    ".postino.store.v1.DkimKey",
    ".postino.store.v1.Pack",
    ".postino.store.v1.PushSubscription",
    ".postino.admin.v1.ImportDkimKeyRequest",
    ".postino.admin.v1.AddDirectoryRequest",
    ".postino.admin.v1.LdapDirectory",
    ".postino.routing.v1.BindRequest",
    ".postino.account.v1.LogInRequest",
    ".postino.account.v1.IssuedToken",
    ".postino.account.v1.CheckTokenRequest",
    ".postino.account.v1.SessionProof",
    ".postino.account.v1.ChangePasswordRequest",
    ".postino.account.v1.TotpSecret",
    ".postino.account.v1.RecoveryCodes",
    ".postino.account.v1.AccessToken",
    ".postino.account.v1.AuthorizationCode",
    ".postino.account.v1.BeginSignOnResponse",
    ".postino.admin.v1.SsoProvider",
    ".postino.admin.v1.CreateAdminTokenResponse",
    ".postino.store.v1.Totp",
    ".postino.store.v1.TotpEnrolment",
    ".postino.console.v1.NewPassword",
    ".postino.console.v1.ImportAccountsRequest",
    ".postino.console.v1.ImportedAccount",
    ".postino.account.v1.Proof",
    ".postino.account.v1.SetPasswordRequest",
    ".postino.account.v1.AddAppPasswordResponse",
    ".postino.admin.v1.AddAppPasswordResponse",
];

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let mut files = Vec::new();
    collect(Path::new("postino"), &mut files)?;
    files.sort();
    println!("cargo:rerun-if-changed=postino");
    let descriptors = protox::compile(&files, ["."])?;
    let mut unary_methods = BTreeMap::<String, usize>::new();
    for file in &descriptors.file {
        let methods = file.service.iter().flat_map(|service| &service.method);
        let unary = methods.filter(|m| !m.client_streaming() && !m.server_streaming());
        *unary_methods.entry(file.package().to_owned()).or_default() += unary.count();
    }
    tonic_prost_build::configure()
        .bytes(".")
        .boxed(".postino.store.v1.Credential.web")
        .skip_debug(SECRET)
        .compile_fds(descriptors)?;
    let generated = PathBuf::from(std::env::var("OUT_DIR")?);
    for (package, methods) in unary_methods {
        let path = generated.join(format!("{package}.rs"));
        let (source, changed) = unary::share(std::fs::read_to_string(&path)?);
        if changed != 2 * methods {
            let advice = "tonic generates other stubs now; update build/unary.rs";
            return Err(format!("{package}: {advice}").into());
        }
        std::fs::write(path, source)?;
    }
    Ok(())
}

fn collect(folder: &Path, files: &mut Vec<PathBuf>) -> std::io::Result<()> {
    for entry in std::fs::read_dir(folder)? {
        let path = entry?.path();
        if path.is_dir() {
            collect(&path, files)?;
        } else if path
            .extension()
            .is_some_and(|extension| extension == "proto")
        {
            files.push(path);
        }
    }
    Ok(())
}
