//! Debian's OpenLDAP server on a loopback port, with StartTLS.

use std::process::Command;

use anyhow::{Context, Result};
use postino_tests::pki::Ca;
use postino_tests::port::Port;
use postino_tests::process::Process;
use postino_tests::program::{run, run_with};
use postino_tests::wait::{seconds, until};
use tempfile::TempDir;
use tokio::net::TcpStream;

use super::SECRET;

/// Exchange's attributes, under the OID arc for examples (RFC 5612).
const EXCHANGE: &str = "\
attributetype (1.3.6.1.4.1.32473.470.1 NAME 'authOrig' SUP distinguishedName)
attributetype (1.3.6.1.4.1.32473.470.2 NAME 'unauthOrig' SUP distinguishedName)
attributetype (1.3.6.1.4.1.32473.470.3 NAME 'msExchRequireAuthToSendTo' SUP name)
attributetype (1.3.6.1.4.1.32473.420.1 NAME 'msExchRecipientTypeDetails' SUP name)
attributetype (1.3.6.1.4.1.32473.420.2 NAME 'msExchHideFromAddressLists' SUP name)
";

pub(super) struct Slapd {
    pub(super) process: Option<Process>,
    pub(super) ca: Ca,
    pub(super) port: Port,
    directory: TempDir,
}

impl Slapd {
    /// Serves `o=test`. Only `cn=reader` may page beyond 500 entries. An empty password binds
    /// successfully, as in Active Directory.
    pub(super) async fn new() -> Result<Self> {
        let (ca, directory) = (Ca::new().await?, TempDir::with_prefix("postino-slapd-")?);
        let issued = ca.issue(&["localhost"]).await?;
        let schemas = ["core", "cosine", "inetorgperson", "nis", "misc"];
        let schemas = schemas.map(|name| format!("include /etc/ldap/schema/{name}.schema\n"));
        let config = format!(
            "{}{EXCHANGE}modulepath /usr/lib/ldap\nmoduleload back_mdb\nmoduleload ppolicy\n\
             TLSCertificateFile {}\nTLSCertificateKeyFile {}\nallow bind_anon_dn\n\
             database mdb\nsuffix o=test\nrootdn cn=root,o=test\nrootpw {SECRET}\ndirectory {}\n\
             dbnosync\noverlay ppolicy\nlimits dn.exact=cn=reader,o=test size.prtotal=unlimited\n",
            schemas.concat(),
            issued.chain.display(),
            issued.key.display(),
            directory.path().display(),
        );
        std::fs::write(directory.path().join("slapd.conf"), config)?;
        let mut slapd = Self {
            process: None,
            ca,
            port: Port::reserve()?,
            directory,
        };
        slapd.start().await?;
        let reader = format!("objectClass: person\nsn: reader\nuserPassword: {SECRET}");
        let top = [
            "dn: o=test\nobjectClass: organization".to_owned(),
            format!("dn: cn=reader,o=test\n{reader}"),
        ];
        slapd.change(&top).await?;
        Ok(slapd)
    }

    pub(super) async fn start(&mut self) -> Result<()> {
        let (address, path) = (self.port.address(), self.directory.path());
        // slapd sizes its tables by the limit of open files.
        let mut command = Command::new("prlimit");
        command.args(["--nofile=1024", "/usr/sbin/slapd", "-d", "none"]);
        command.args(["-h", &format!("ldap://{address}"), "-f"]);
        let process = Process::start(command.arg(path.join("slapd.conf")), &path.join("log"))?;
        let connect = async || TcpStream::connect(address).await.ok();
        let listens = until("slapd listens", seconds(60), connect).await;
        listens.with_context(|| process.output())?;
        self.process = Some(process);
        Ok(())
    }

    /// The number of values of a user's attribute.
    pub(super) async fn count(&self, name: &str, attribute: &str) -> Result<usize> {
        let (url, dn) = (
            format!("ldap://{}", self.port.address()),
            format!("cn={name},o=test"),
        );
        let found = run("ldapsearch", &["-xLLL", "-H", &url, "-b", &dn, attribute]).await?;
        Ok(found.success()?.matches(attribute).count())
    }

    /// Applies LDIF records.
    pub(super) async fn change(&self, records: &[String]) -> Result<()> {
        let url = format!("ldap://{}", self.port.address());
        let arguments = ["-ax", "-H", &url, "-D", "cn=root,o=test", "-w", SECRET];
        for some in records.chunks(100) {
            let ldif = some.join("\n\n") + "\n";
            let output = run_with("ldapmodify", &arguments, ldif.as_bytes()).await?;
            output.success()?;
        }
        Ok(())
    }
}

/// Adds a user with more attribute lines.
pub(super) fn user(name: &str, more: &str) -> String {
    format!(
        "dn: cn={name},o=test\nobjectClass: inetOrgPerson\nobjectClass: inetLocalMailRecipient\n\
         sn: {name}\nuid: {name}\nuserPassword: {SECRET}\n{more}"
    )
}

pub(super) fn group(name: &str, members: &[&str], more: &str) -> String {
    let members = String::from_iter(members.iter().map(|it| format!("member: cn={it},o=test\n")));
    format!(
        "dn: cn={name},o=test\nobjectClass: groupOfNames\nobjectClass: extensibleObject\n{members}{more}"
    )
}

pub(super) fn set(name: &str, attribute: &str, values: &[&str]) -> String {
    let values = String::from_iter(values.iter().map(|it| format!("\n{attribute}: {it}")));
    format!("dn: cn={name},o=test\nchangetype: modify\nreplace: {attribute}{values}")
}

pub(super) fn delete(name: &str) -> String {
    format!("dn: cn={name},o=test\nchangetype: delete")
}
