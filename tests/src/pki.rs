//! A CA of the tests' own, and the server certificates that it issues.

use std::fs;
use std::ops::Range;
use std::os::unix::fs::PermissionsExt as _;
use std::path::PathBuf;

use anyhow::{Context, Result};
use tempfile::TempDir;

use crate::program::run;

/// Options of `openssl s_client` for a client that accepts only RSA certificates.
pub const RSA_ONLY: &str =
    "-tls1_2 -cipher ECDHE-RSA-AES256-GCM-SHA384:ECDHE-RSA-AES128-GCM-SHA256";

const NEW_KEY: &str = "-newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes";

/// A CA. Its files and those of its certificates are removed with it.
pub struct Ca {
    directory: TempDir,
}

/// The PEM files of a server.
pub struct Issued {
    /// The server's certificate, then the CA's.
    pub chain: PathBuf,
    /// The private key.
    pub key: PathBuf,
}

/// A time in the format of `openssl ca`.
async fn time_in(hours: i64) -> Result<String> {
    let when = format!("--date={hours} hours");
    let printed = run("date", &["--utc", &when, "+%Y%m%d%H%M%SZ"]).await?;
    Ok(printed.success()?.trim().to_owned())
}

impl Ca {
    /// Creates a key and a self-signed certificate.
    pub async fn new() -> Result<Self> {
        let directory = TempDir::with_prefix("postino-ca-")?;
        fs::set_permissions(directory.path(), fs::Permissions::from_mode(0o755))?;
        let ca = Self { directory };
        ca.openssl(&format!(
            "req -x509 {NEW_KEY} -days 2 -subj /CN=test-ca -out ca.pem -keyout ca.key"
        ))
        .await?;
        Ok(ca)
    }

    /// The CA's certificate.
    pub fn file(&self) -> PathBuf {
        self.directory.path().join("ca.pem")
    }

    /// Issues a certificate for host names. Without names it has no extensions.
    pub async fn issue(&self, hosts: &[&str]) -> Result<Issued> {
        let name = hosts.first().unwrap_or(&"unnamed");
        let mut request = format!("req {NEW_KEY} -subj /CN=server -out csr -keyout {name}.key");
        if !hosts.is_empty() {
            request += &format!(" -addext subjectAltName=DNS:{}", hosts.join(",DNS:"));
        }
        self.openssl(&request).await?;
        let sign = "x509 -req -in csr -CA ca.pem -CAkey ca.key -days 2 -copy_extensions copy";
        let certificate = self.openssl(sign).await?;
        let path = |end: &str| self.directory.path().join(format!("{name}.{end}"));
        fs::write(path("pem"), certificate + &fs::read_to_string(self.file())?)?;
        Ok(Issued {
            chain: path("pem"),
            key: path("key"),
        })
    }

    /// Issues a certificate that is valid in these hours from now. The file also has its key.
    pub async fn issue_dated(&self, hosts: &[&str], hours: Range<i64>) -> Result<PathBuf> {
        // In OpenSSL 3.0, only `ca` sets the start.
        const SETTINGS: &str = "[own]\ndatabase = index\nserial = serial\npolicy = policy\n\
            copy_extensions = copy\nx509_extensions = leaf\n\
            [policy]\ncommonName = supplied\n[leaf]\nbasicConstraints = CA:FALSE\n";
        let Issued { chain, key } = self.issue(hosts).await?;
        fs::write(self.directory.path().join("ca.cnf"), SETTINGS)?;
        fs::write(self.directory.path().join("index"), "")?;
        let (start, end) = (time_in(hours.start).await?, time_in(hours.end).await?);
        let sign = format!(
            "ca -batch -config ca.cnf -name own -cert ca.pem -keyfile ca.key -md sha256 -outdir . \
             -rand_serial -notext -in csr -startdate {start} -enddate {end}"
        );
        fs::write(
            &chain,
            self.openssl(&sign).await? + &fs::read_to_string(key)?,
        )?;
        Ok(chain)
    }

    /// The data of a TLSA record for the first certificate in a file: the SHA-256 of its public key.
    pub async fn key_digest(&self, file: &std::path::Path) -> Result<String> {
        let file = file.display();
        self.openssl(&format!("x509 -in {file} -noout -pubkey -out public.pem"))
            .await?;
        self.openssl("pkey -pubin -in public.pem -outform DER -out public.der")
            .await?;
        let printed = self.openssl("dgst -sha256 -r public.der").await?;
        Ok(printed.split(' ').next().context("a digest")?.to_owned())
    }

    async fn openssl(&self, arguments: &str) -> Result<String> {
        let directory = self.directory.path().to_string_lossy();
        let mut all = vec!["-C", &directory, "openssl"];
        all.extend(arguments.split(' '));
        run("env", &all).await?.success()
    }
}
