//! The names of this host and of the calling user.

use std::{env, fs};

/// The kernel's host name, in lower case.
pub(crate) fn hostname() -> String {
    first_line("/proc/sys/kernel/hostname").unwrap_or_else(|| "localhost".to_owned())
}

/// The domain of the host's users (Debian Policy section 11.6).
pub(crate) fn mail_name() -> Option<String> {
    first_line("/etc/mailname")
}

fn first_line(path: &str) -> Option<String> {
    let text = fs::read_to_string(path).ok()?;
    Some(text.split_whitespace().next()?.to_ascii_lowercase())
}

pub(crate) struct User {
    pub(crate) login: String,
    pub(crate) full_name: String,
}

impl User {
    /// From /etc/passwd, or from the environment for a user of a directory service.
    pub(crate) fn current() -> Self {
        let uid = rustix::process::getuid().as_raw().to_string();
        let passwd = fs::read("/etc/passwd").unwrap_or_default();
        let listed = String::from_utf8_lossy(&passwd).lines().find_map(|line| {
            match line.split(':').collect::<Vec<_>>()[..] {
                [login, _, id, _, gecos, ..] if id == uid => Some(Self {
                    login: login.to_owned(),
                    full_name: gecos.split(',').next()?.to_owned(),
                }),
                _ => None,
            }
        });
        listed.unwrap_or_else(|| Self {
            login: env::var("LOGNAME").or(env::var("USER")).unwrap_or(uid),
            full_name: String::new(),
        })
    }
}
