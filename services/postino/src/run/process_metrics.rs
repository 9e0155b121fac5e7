//! Metrics of the process as a whole: what it uses, under the names that every exporter gives it,
//! which build it is, and until when its certificates are good.

use std::fs;
use std::time::{SystemTime, UNIX_EPOCH};

use postino_client::credential::Authenticator;
use postino_telemetry::Registry;
use postino_telemetry::metric::Exposition;
use rustix::process::{Resource, getrlimit};
use rustix::time::{ClockId, clock_gettime};

use super::certificate_watch::expiry_of;
use super::process::Process;

/// Has `/metrics` show them.
pub(super) fn register(process: &Process) {
    let roles: Vec<&str> = process.roles.iter().map(|role| role.as_str()).collect();
    let (roles, started) = (roles.join(","), SystemTime::now());
    let grpc = process.config.grpc.tls.certificate.clone();
    let tls = process.loaded_tls();
    let readiness = process.readiness.clone();
    process.registry.source(move |to| {
        let build = [("version", env!("CARGO_PKG_VERSION")), ("roles", &*roles)];
        to.gauge("postino_build_info", "Version and roles")
            .put(&build, 1);
        let ready = u8::from(readiness.obstacle().is_none());
        to.gauge("postino_ready", "Whether /readyz reports ready")
            .put(&[], ready);
        usage(started, to);
        let mut expiries = to.gauge(
            "postino_certificate_expiry_timestamp_seconds",
            "Expiry time of the certificates in use",
        );
        if let Some(expiry) = grpc.as_deref().and_then(expiry_of) {
            expiries.put(&[("certificate", "grpc")], expiry.at);
        }
        let mail = tls.iter().flat_map(|tls| tls.served());
        if let Some(earliest) = mail.map(|certificate| certificate.not_after).min() {
            expiries.put(&[("certificate", "mail")], earliest);
        }
    });
}

/// Has `/metrics` show how busy the hashing of passwords is.
pub(super) fn watch_passwords(registry: &Registry, authenticator: Authenticator) {
    registry.source(move |to| {
        let hashing = authenticator.hashing();
        for (name, help, count) in [
            (
                "postino_password_hashes",
                "Password hashes in progress",
                hashing.under_way,
            ),
            (
                "postino_password_hashes_limit",
                "Maximum concurrent password hashes",
                hashing.limit,
            ),
            (
                "postino_password_hashes_waiting",
                "Logins waiting for a password hash",
                hashing.waiting,
            ),
        ] {
            to.gauge(name, help).put(&[], count);
        }
        let counts = authenticator.cache_counts();
        for (name, help, count) in [
            (
                "postino_password_cache_hits",
                "Logins with a correct password that needed no hash",
                counts.hits,
            ),
            (
                "postino_password_cache_misses",
                "Logins with a correct password that was hashed",
                counts.misses,
            ),
        ] {
            to.counter(name, help).put(&[], count);
        }
    });
}

fn usage(started: SystemTime, to: &mut Exposition) {
    let used = clock_gettime(ClockId::ProcessCPUTime);
    let used = format!("{}.{:09}", used.tv_sec, used.tv_nsec);
    to.counter("process_cpu_seconds", "Processor time used")
        .put(&[], used);
    let started = started.duration_since(UNIX_EPOCH).unwrap_or_default();
    to.gauge("process_start_time_seconds", "Start time of the process")
        .put(&[], started.as_secs());
    let status = fs::read_to_string("/proc/self/status").unwrap_or_default();
    let field = |name: &str| -> Option<u64> {
        let line = status.lines().find_map(|line| line.strip_prefix(name))?;
        line.split_whitespace().next()?.parse().ok()
    };
    if let Some(kib) = field("VmRSS:") {
        to.gauge("process_resident_memory_bytes", "Memory in use")
            .put(&[], kib * 1024);
    }
    if let Some(threads) = field("Threads:") {
        to.gauge("process_threads", "Threads").put(&[], threads);
    }
    if let Ok(open) = fs::read_dir("/proc/self/fd") {
        to.gauge("process_open_fds", "Open file descriptors")
            .put(&[], open.count());
    }
    if let Some(most) = getrlimit(Resource::Nofile).current {
        to.gauge("process_max_fds", "Maximum open file descriptors")
            .put(&[], most);
    }
}
