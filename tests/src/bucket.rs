//! A real S3 server, SeaweedFS, on loopback, behind a [`Proxy`] that records requests and injects faults.
//!
//! `deploy/packages.sh test` installs the server where there is a micromamba. Elsewhere `tests/run.sh`
//! skips tests by name, so **every test that starts an [`S3`] must have `bucket` in its path**: in its own
//! name, or in the name of a module.

mod answer;
mod listing;
mod proxy;

use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result};
use futures::TryStreamExt as _;
use postino_bucket::{Access, Bucket, Entry, Keys};
use postino_types::Secret;
use serde_json::json;
use tempfile::TempDir;

use crate::cluster::Builder;
use crate::jail::unpacked;
use crate::port::Port;
use crate::process::{Process, tail};
use crate::program::{Output, run_with};
use crate::wait::{seconds, until};

pub use answer::Answer;
pub use proxy::{Fault, Proxy, Request, Share};

/// The name of the bucket.
pub const BUCKET: &str = "mail";
/// The id of the access key. It may read, write and list, but not create buckets.
pub const KEY_ID: &str = "POSTINOTESTKEY";
/// The secret of that key.
pub const SECRET: &str = "postino/test+secret";
/// Part of the name of each object that records a shard's owner.
pub const OWNER: &str = "/owner/";
/// The key that creates the bucket, as `ID:SECRET`.
const ADMIN: &str = "POSTINOTESTADMIN:postino-admin-secret";
/// The parts of the server. Each has an HTTP port and a gRPC port.
const PARTS: [&str; 4] = ["s3", "master", "volume", "filer"];
const FLAGS: [&str; 13] = [
    "-ip=127.0.0.1",
    "-ip.bind=127.0.0.1",
    "-master.telemetry=false",
    "-master.peers=none",
    "-master.volumeSizeLimitMB=1024",
    "-volume.max=64",
    "-volume.minFreeSpace=0",
    "-filer",
    "-s3",
    "-s3.iam=false",
    // For virtual-hosted URLs.
    "-s3.domainName=s3.test",
    "-s3.port.iceberg=0",
    "-s3.config=s3.json",
];

/// A running server with one empty bucket. Killed when dropped.
pub struct S3 {
    /// All clients that this value configures connect here.
    pub proxy: Proxy,
    process: Process,
    /// HTTP and gRPC, for each of [`PARTS`].
    ports: Vec<[Port; 2]>,
    directory: TempDir,
}

impl S3 {
    /// Starts the server and creates [`BUCKET`]. Waits about 15 s, with little CPU time.
    pub async fn start() -> Result<Self> {
        let directory = TempDir::with_prefix("postino-s3-")?;
        write_keys(directory.path())?;
        let ports = PARTS
            .iter()
            .map(|_| Ok([Port::reserve()?, Port::reserve()?]));
        let ports = ports.collect::<Result<Vec<_>>>()?;
        let mut command = weed(directory.path(), &ports)?;
        let s3 = Self {
            process: Process::start(&mut command, &directory.path().join("log"))?,
            proxy: Proxy::start(ports[0][0].address())?,
            ports,
            directory,
        };
        let created = s3.create_bucket().await;
        created.with_context(|| tail(&s3.process.output()))?;
        Ok(s3)
    }

    async fn create_bucket(&self) -> Result<()> {
        let create = async || {
            let output = self.curl_as(ADMIN, BUCKET, &["-X", "PUT"], b"").await;
            output.ok()?.success().ok()
        };
        until("SeaweedFS creates the bucket", seconds(90), create).await?;
        // The first write creates a volume. SeaweedFS 4.18 then holds writes until it has run for 15 s.
        let objects = self.objects("")?;
        objects.put("ready", "first".into()).await?;
        objects.put("ready", "ready".into()).await?;
        Ok(objects.delete("ready").await?)
    }

    /// The server's own address, which bypasses the proxy.
    pub fn address(&self) -> SocketAddr {
        self.ports[0][0].address()
    }

    /// The server's process id.
    pub fn pid(&self) -> u32 {
        self.process.pid()
    }

    /// The proxy's URL.
    pub fn endpoint(&self) -> String {
        format!("http://{}", self.proxy.address())
    }

    /// `s3://BUCKET/PREFIX`.
    pub fn url(&self, prefix: &str) -> String {
        format!("s3://{BUCKET}/{prefix}")
    }

    /// The `object_storage.*` settings that keep a store's bodies below `prefix`.
    pub fn settings(&self, prefix: &str) -> Vec<(&'static str, String)> {
        let file = |name| self.directory.path().join(name).display().to_string();
        vec![
            ("object_storage.url", self.url(prefix)),
            ("object_storage.endpoint", self.endpoint()),
            ("object_storage.access_key_id_file", file("key-id")),
            ("object_storage.secret_access_key_file", file("secret")),
        ]
    }

    /// The `AWS_*` variables for a command that takes an `s3://` URL.
    pub fn environment(&self) -> Vec<(&'static str, String)> {
        vec![
            ("AWS_ENDPOINT_URL", self.endpoint()),
            ("AWS_ENDPOINT_URL_S3", self.endpoint()),
            ("AWS_REGION", "us-east-1".to_owned()),
            ("AWS_ACCESS_KEY_ID", KEY_ID.to_owned()),
            ("AWS_SECRET_ACCESS_KEY", SECRET.to_owned()),
            ("AWS_SESSION_TOKEN", String::new()),
        ]
    }

    /// Gives a cluster [`Self::settings`].
    pub fn with_settings(&self, builder: Builder, prefix: &str) -> Builder {
        let settings = self.settings(prefix).into_iter();
        settings.fold(builder, |builder, (key, value)| builder.set(key, value))
    }

    /// Gives a cluster [`Self::environment`]. Its processes, its restore and its commands all get it.
    pub fn with_environment(&self, builder: Builder) -> Builder {
        let variables = self.environment().into_iter();
        variables.fold(builder, |builder, (name, value)| {
            builder.environment(name, &value)
        })
    }

    /// The access to the server through the proxy.
    pub fn access(&self) -> Access {
        let mut access = Access::from_environment();
        access.endpoint = Some(self.endpoint());
        access.keys = Some(Keys::new(KEY_ID.to_owned(), Secret::new(SECRET)));
        (access.region, access.ca_file) = (None, None);
        access
    }

    /// A client for the objects below `prefix` that bypasses the proxy: to read, replace or delete them.
    pub fn objects(&self, prefix: &str) -> Result<Bucket> {
        let mut access = self.access();
        access.endpoint = Some(format!("http://{}", self.address()));
        Ok(Bucket::open(&self.url(prefix).parse()?, &access)?)
    }

    /// The objects below `prefix`, sorted, without [`Self::owner_records`]. Their names include the prefix.
    pub async fn list(&self, prefix: &str) -> Result<Vec<Entry>> {
        let mut entries = self.list_all(prefix).await?;
        entries.retain(|entry| !entry.name.contains(OWNER));
        Ok(entries)
    }

    /// The objects below `prefix` that record a shard's owner.
    pub async fn owner_records(&self, prefix: &str) -> Result<Vec<Entry>> {
        let mut entries = self.list_all(prefix).await?;
        entries.retain(|entry| entry.name.contains(OWNER));
        Ok(entries)
    }

    async fn list_all(&self, prefix: &str) -> Result<Vec<Entry>> {
        let mut entries: Vec<Entry> = self.objects("")?.list(prefix).try_collect().await?;
        entries.sort_by(|one, other| one.name.cmp(&other.name));
        Ok(entries)
    }

    /// The content of an object.
    pub async fn read(&self, name: &str) -> Result<Vec<u8>> {
        Ok(self.objects("")?.get(name).await?.to_vec())
    }

    /// Creates or replaces an object.
    pub async fn write(&self, name: &str, content: Vec<u8>) -> Result<()> {
        Ok(self.objects("")?.put(name, content.into()).await?)
    }

    /// Replaces an object by a changed copy. Returns the original content.
    pub async fn damage(&self, name: &str, change: impl FnOnce(&mut Vec<u8>)) -> Result<Vec<u8>> {
        let original = self.read(name).await?;
        let mut content = original.clone();
        change(&mut content);
        self.write(name, content).await?;
        Ok(original)
    }

    /// Deletes an object.
    pub async fn delete(&self, name: &str) -> Result<()> {
        Ok(self.objects("")?.delete(name).await?)
    }

    /// A request by curl, an independent client. `path` starts with the bucket, and is percent-encoded.
    pub async fn curl(&self, path: &str, arguments: &[&str], input: &[u8]) -> Result<Output> {
        let key = format!("{KEY_ID}:{SECRET}");
        self.curl_as(&key, path, arguments, input).await
    }

    async fn curl_as(&self, key: &str, path: &str, more: &[&str], input: &[u8]) -> Result<Output> {
        let url = format!("http://{}/{path}", self.address());
        let mut arguments = vec!["-sSf", "--noproxy", "*", "--user", key, &url];
        arguments.extend(["--aws-sigv4", "aws:amz:us-east-1:s3"]);
        arguments.extend(["-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD"]);
        arguments.extend(more);
        run_with("curl", &arguments, input).await
    }
}

impl Drop for S3 {
    fn drop(&mut self) {
        let _ = self.process.kill();
        // The server has no flag that moves these sockets.
        for (part, [_, grpc]) in PARTS.iter().zip(&self.ports) {
            let _ = fs::remove_file(format!("/tmp/seaweedfs-{part}-grpc-{}.sock", grpc.number()));
        }
    }
}

fn write_keys(directory: &Path) -> Result<()> {
    let (admin_id, admin_secret) = ADMIN.split_once(':').context("a colon")?;
    let identities = json!({"identities": [
        {
            "name": "admin",
            "credentials": [{"accessKey": admin_id, "secretKey": admin_secret}],
            "actions": ["Admin"],
        },
        {
            "name": "postino",
            "credentials": [{"accessKey": KEY_ID, "secretKey": SECRET}],
            "actions": ["Read", "Write", "List"],
        },
    ]});
    fs::write(directory.join("s3.json"), identities.to_string())?;
    fs::write(directory.join("key-id"), format!("{KEY_ID}\n"))?;
    Ok(fs::write(directory.join("secret"), format!("{SECRET}\n"))?)
}

fn weed(directory: &Path, ports: &[[Port; 2]]) -> Result<Command> {
    let program: PathBuf = unpacked("seaweedfs")?.join("bin/weed");
    let mut command = Command::new(program);
    command.current_dir(directory).env_clear();
    command.env("HOME", directory);
    // By default a bucket gets seven volumes at once.
    command.env("WEED_MASTER_VOLUME_GROWTH_COPY_1", "1");
    command.args(["-logtostderr=true", "server"]).args(FLAGS);
    command.arg(format!("-dir={}", directory.display()));
    command.args(["-filer.localSocket=filer.sock", "-s3.localSocket=s3.sock"]);
    for (part, [http, grpc]) in PARTS.iter().zip(ports) {
        command.arg(format!("-{part}.port={}", http.number()));
        command.arg(format!("-{part}.port.grpc={}", grpc.number()));
    }
    Ok(command)
}
