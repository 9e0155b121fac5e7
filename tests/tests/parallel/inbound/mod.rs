//! Receiving mail: lenient SMTP beside a real Postfix, submission, and the fields added on delivery.

mod delivery;
mod differential;
mod submission;

/// The values of all header fields of a name, as far as they are on the field's first line.
fn values(message: &[u8], name: &str) -> Vec<String> {
    let text = String::from_utf8_lossy(message);
    let header = text.lines().take_while(|line| !line.is_empty());
    let found = header.filter_map(|line| line.strip_prefix(name)?.strip_prefix(": "));
    found.map(str::to_owned).collect()
}
