//! A DNS tree of the tests' own, signed by ldns and served by Knot, which validates nothing.

use std::collections::HashMap;
use std::fs;
use std::path::PathBuf;

use anyhow::Result;
use tempfile::TempDir;

use crate::dns::Dns;
use crate::program::run;

/// Zones below one signed root. Records are lines of a zone file, with absolute names.
pub struct Zones {
    directory: TempDir,
    delegations: Vec<String>,
    /// Each zone's name and file.
    files: Vec<(String, PathBuf)>,
    /// The base name of each signed zone's key files.
    keys: HashMap<String, String>,
}

/// How a zone is signed.
#[derive(Debug, Clone, Copy)]
pub struct Signing<'a> {
    /// As ldns-keygen names it.
    pub algorithm: &'a str,
    /// Flags of ldns-signzone.
    pub flags: &'a [&'a str],
}

const NSEC: Signing<'static> = Signing {
    algorithm: "ECDSAP256SHA256",
    flags: &[],
};

impl Zones {
    /// An empty tree.
    pub fn new() -> Result<Self> {
        Ok(Self {
            directory: TempDir::with_prefix("postino-zones-")?,
            delegations: vec!["ns.test. A 127.0.0.1".to_owned()],
            files: Vec::new(),
            keys: HashMap::new(),
        })
    }

    /// Adds a zone without DNSSEC.
    pub fn unsigned(&mut self, zone: &str, records: &[String]) -> Result<()> {
        let file = self.write(zone, records)?;
        self.delegations.push(format!("{zone} NS ns.test."));
        self.files.push((zone.to_owned(), file));
        Ok(())
    }

    /// Adds a zone that is signed with NSEC. Returns the signed file, which a test may damage.
    /// A zone that was added before gets the new records and keeps its key.
    pub async fn signed(&mut self, zone: &str, records: &[String]) -> Result<PathBuf> {
        let (file, key) = self.sign(zone, records, NSEC).await?;
        let ds = fs::read_to_string(self.directory.path().join(format!("{key}.ds")))?;
        if !self.delegations.contains(&ds) {
            self.delegations.extend([format!("{zone} NS ns.test."), ds]);
        }
        Ok(file)
    }

    /// Adds a zone that no other delegates to yet. Returns its file, and the NS and DS records for its
    /// parent.
    pub async fn nested(
        &mut self,
        zone: &str,
        records: &[String],
        signing: Option<Signing<'_>>,
    ) -> Result<(PathBuf, Vec<String>)> {
        let ns = format!("{zone} NS ns.test.");
        let Some(signing) = signing else {
            let file = self.write(zone, records)?;
            self.files.push((zone.to_owned(), file.clone()));
            return Ok((file, vec![ns]));
        };
        let (file, key) = self.sign(zone, records, signing).await?;
        let ds = fs::read_to_string(self.directory.path().join(format!("{key}.ds")))?;
        Ok((file, vec![ns, ds]))
    }

    /// Adds a delegation to the root zone.
    pub fn delegate(&mut self, records: Vec<String>) {
        self.delegations.extend(records);
    }

    /// Signs the root with NSEC3 opt-out, as large TLDs do, and serves the tree. Returns the server
    /// and the file with the trust anchor.
    pub async fn serve(&mut self) -> Result<(Dns, PathBuf)> {
        let records = self.delegations.clone();
        let flags = &["-n", "-p", "-t", "0"];
        let (_, key) = self.sign(".", &records, Signing { flags, ..NSEC }).await?;
        let anchor = self.directory.path().join(format!("{key}.key"));
        Ok((Dns::knot(&self.files).await?, anchor))
    }

    /// Returns the signed file and the base name of the key's files.
    async fn sign(
        &mut self,
        zone: &str,
        records: &[String],
        Signing { algorithm, flags }: Signing<'_>,
    ) -> Result<(PathBuf, String)> {
        let file = self.write(zone, records)?;
        let directory = self.directory.path().to_string_lossy();
        let generate = ["ldns-keygen", "-k", "-a", algorithm, zone];
        if !self.keys.contains_key(zone) {
            let key = run("env", &[&["-C", &directory][..], &generate].concat()).await?;
            let key = key.success()?.trim().to_owned();
            self.keys.insert(zone.to_owned(), key);
        }
        let key = self.keys[zone].clone();
        let (name, program) = (file.to_string_lossy(), ["-C", &directory, "ldns-signzone"]);
        let sign = [&program[..], flags, &[&name, &key]].concat();
        run("env", &sign).await?.success()?;
        let signed = PathBuf::from(format!("{name}.signed"));
        self.files.retain(|(name, _)| name != zone);
        self.files.push((zone.to_owned(), signed.clone()));
        Ok((signed, key))
    }

    fn write(&self, zone: &str, records: &[String]) -> Result<PathBuf> {
        let file = self.directory.path().join(format!("zone-{zone}txt"));
        let head =
            format!("$TTL 60\n{zone} SOA ns.test. x.test. 1 60 60 60 60\n{zone} NS ns.test.");
        fs::write(&file, format!("{head}\n{}\n", records.join("\n")))?;
        Ok(file)
    }
}
