//! A Samba domain controller over LDAPS, with the default settings for Active Directory.

use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result};
use base64::prelude::{BASE64_STANDARD, Engine};
use postino_tests::Cluster;
use postino_tests::pki::Ca;
use postino_tests::process::Process;
use postino_tests::program::{run, run_with};
use postino_tests::wait::{seconds, until};
use serde_json::json;
use tempfile::TempDir;

use super::{SECRET, Site, WRONG};
use crate::internet::network::isolated;

const USERS: &str = "CN=Users,DC=corp,DC=test";

#[tokio::test]
async fn users_log_in_with_their_domain_passwords() -> Result<()> {
    // Samba's ports are fixed.
    let name = "ldap::active_directory::users_log_in_with_their_domain_passwords";
    isolated(name, scenario()).await
}

async fn scenario() -> Result<()> {
    let (ca, directory) = (Ca::new().await?, TempDir::with_prefix("postino-samba-")?);
    let _samba = start(directory.path(), &ca).await?;
    let carol = "mail: Carol@example.org\nproxyAddresses: SMTP:Carol@example.org\n\
        proxyAddresses: smtp:oz@example.org\nproxyAddresses: SIP:phone@example.org\n\
        proxyAddresses: smtp:carol@tenant.remote.test";
    let records = [
        user("postino", "postino", ""),
        user(r"Oz\, Carol", "carol", carol),
        user("dave", "dave", "mail: dave@example.org"),
        user("erin", "erin", "mail: erin@example.org"),
        format!("dn: CN=inner,{USERS}\nobjectClass: group\nmember: CN=dave,{USERS}"),
        format!(
            "dn: CN=staff,{USERS}\nobjectClass: group\nmail: staff@example.org\n\
             member: CN=inner,{USERS}\nmember: CN=Oz\\, Carol,{USERS}"
        ),
    ];
    change(&records).await?;

    let site = Site::start(Cluster::builder()).await?;
    let add = format!(
        "directory add example.org --url=ldaps://localhost --bind-dn=postino@corp.test {} \
         --ca-file={} --interval=0s",
        site.password_flag(SECRET)?,
        ca.file().display()
    );
    let added = site.json(&add).await?;
    assert_eq!(added["schema"], "active-directory");
    assert_eq!(added["base_dn"], "DC=corp,DC=test");
    let counts = json!({"create": 3, "create-group": 2, "add-member": 3});
    assert_eq!(site.sync().await?, counts);
    assert_eq!(site.members("staff").await?, ["Carol", "dave"]);
    assert!(!site.done("alias list").await?.contains("phone@"));
    site.send("oz").await?;
    site.has_mail("carol", 1).await?;
    site.no_login("carol", "another", WRONG).await?;

    // An alias becomes the address, one user is disabled, and one has expired and must change the password.
    let addresses = "SMTP:oz@example.org\nproxyAddresses: smtp:carol@example.org";
    let records = [
        set(r"Oz\, Carol", "mail", "oz@example.org"),
        set(r"Oz\, Carol", "proxyAddresses", addresses),
        set("dave", "userAccountControl", "514"),
        set("erin", "accountExpires", "130000000000000000"),
        set("erin", "pwdLastSet", "0"),
    ];
    change(&records).await?;
    site.no_login("dave", SECRET, WRONG).await?;
    let counts = json!({"rename": 1, "update": 1, "password": 1, "disable": 2});
    assert_eq!(site.sync().await?, counts);
    site.send("carol").await?;
    site.has_mail("oz", 2).await?;
    site.0.down().await
}

/// Provisions the domain corp.test, and starts only its LDAP server.
async fn start(directory: &Path, ca: &Ca) -> Result<Process> {
    let (issued, path) = (ca.issue(&["localhost"]).await?, directory.display());
    // Samba's sockets and logs stay in this mount namespace.
    for place in ["/run", "/var/lib/samba", "/var/log"] {
        run("mount", &["-t", "tmpfs", "none", place])
            .await?
            .success()?;
    }
    let config = format!(
        "[global]\nnetbios name = DC\nrealm = CORP.TEST\nworkgroup = CORP\n\
         server role = active directory domain controller\nserver services = ldap\n\
         interfaces = 127.0.0.1\nbind interfaces only = yes\n\
         private dir = {path}/private\nstate directory = {path}\ncache directory = {path}\n\
         lock directory = {path}\npid directory = {path}\nbinddns dir = {path}/dns\n\
         ncalrpc dir = {path}/rpc\n\
         vfs objects = dfs_samba4 acl_xattr xattr_tdb\ntls certfile = {}\ntls keyfile = {}\ntls cafile =\n\
         [sysvol]\npath = {path}/sysvol\n[netlogon]\npath = {path}/sysvol/scripts\n",
        issued.chain.display(),
        issued.key.display(),
    );
    std::fs::write(directory.join("smb.conf"), config)?;
    let (file, log) = (
        format!("--configfile={path}/smb.conf"),
        directory.join("log"),
    );
    let mut command = Command::new("samba-tool");
    command.args(["domain", "provision", &file, "--adminpass", SECRET]);
    command.args(["--realm=CORP.TEST", "--domain=CORP", "--host-name=dc"]);
    let mut provision = Process::start(command.arg("--dns-backend=NONE"), &log)?;
    let status = until("the domain exists", seconds(600), async || {
        provision.ended()
    })
    .await?;
    assert!(status.success(), "{}", provision.output());

    let mut command = Command::new("/usr/sbin/samba");
    command.args(["--foreground", "--debug-stdout", "--model=single", &file]);
    let samba = Process::start(&mut command, &log)?;
    let answers = until("Samba answers", seconds(120), async || {
        change(&[]).await.ok()
    });
    answers.await.with_context(|| samba.output())?;
    Ok(samba)
}

/// Applies LDIF records.
async fn change(records: &[String]) -> Result<()> {
    let command = format!(
        "LDAPTLS_REQCERT=never ldapmodify -ax -H ldaps://127.0.0.1 -D Administrator@corp.test -w {SECRET}"
    );
    let (arguments, ldif) = (Vec::from_iter(command.split(' ')), records.join("\n\n"));
    let output = run_with("env", &arguments, (ldif + "\n").as_bytes()).await?;
    output.success().map(drop)
}

fn user(name: &str, login: &str, more: &str) -> String {
    let quoted = format!("\"{SECRET}\"");
    let password = Vec::from_iter(quoted.encode_utf16().flat_map(u16::to_le_bytes));
    format!(
        "dn: CN={name},{USERS}\nobjectClass: user\nsAMAccountName: {login}\n\
         userAccountControl: 512\nunicodePwd:: {}\n{more}",
        BASE64_STANDARD.encode(password)
    )
}

fn set(name: &str, attribute: &str, value: &str) -> String {
    format!("dn: CN={name},{USERS}\nchangetype: modify\nreplace: {attribute}\n{attribute}: {value}")
}
