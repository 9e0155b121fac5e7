//! The text of a quota warning.

use postino_message::{date_field, message_id_field};
use postino_store_state::model::account::AccountRow;
use postino_types::{EmailAddress, QueueId};

/// The message, from the postmaster of the account's domain. `percent` is the current usage.
pub(super) fn compose(id: QueueId, to: &EmailAddress, row: &AccountRow, percent: u32) -> String {
    let mut usage = String::new();
    if row.quota_octets > 0 {
        let (used, quota) = (size(row.octets), size(row.quota_octets));
        usage += &format!("    Storage:  {used} of {quota}\r\n");
    }
    if row.quota_messages > 0 {
        usage += &format!(
            "    Messages: {} of {}\r\n",
            row.messages, row.quota_messages
        );
    }
    let state = match percent {
        100.. => "full".to_owned(),
        _ => format!("{percent}% full"),
    };
    let domain = to.domain();
    let date = date_field(i64::try_from(id.unix_millis() / 1000).unwrap_or(0));
    let message_id = message_id_field(&id.to_string(), domain);
    format!(
        "From: Postmaster <postmaster@{domain}>\r\n\
         To: <{to}>\r\n\
         Subject: Your mailbox is {state}\r\n\
         {date}{message_id}\
         Auto-Submitted: auto-generated\r\n\
         MIME-Version: 1.0\r\n\
         Content-Type: text/plain; charset=us-ascii\r\n\
         \r\n\
         Your mailbox is {state}.\r\n\
         \r\n\
         {usage}\
         \r\n\
         A full mailbox receives no new mail. Delete messages that you no longer\r\n\
         need and empty the Trash and Junk folders, or ask your administrator for\r\n\
         a larger quota.\r\n"
    )
}

fn size(bytes: u64) -> String {
    let (shift, unit) = match bytes {
        ..0x10_0000 => (10, "KiB"),
        0x10_0000..0x4000_0000 => (20, "MiB"),
        _ => (30, "GiB"),
    };
    format!("{:.1} {unit}", bytes as f64 / f64::from(1 << shift))
}
