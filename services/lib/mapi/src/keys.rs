//! Property keys (MS-OXPROPS). Tables of keys that one module reads are in that module.

use crate::{Guid, Key};

/// The property set `{number-0000-0000-C000-000000000046}`.
const fn set(number: u32) -> Guid {
    let [a, b, c, d] = number.to_le_bytes();
    [a, b, c, d, 0, 0, 0, 0, 0xc0, 0, 0, 0, 0, 0, 0, 0x46]
}

pub(crate) const PUBLIC_STRINGS: Guid = set(0x0002_0329);
pub(crate) const ADDRESS: Guid = set(0x0006_2004);
const APPOINTMENT: Guid = set(0x0006_2002);
pub(crate) const TASK: Guid = set(0x0006_2003);
pub(crate) const COMMON: Guid = set(0x0006_2008);
const MEETING: Guid = *b"\x90\xda\xd8\x6e\x0b\x45\x1b\x10\x98\xda\x00\xaa\x00\x3f\x13\x05";

// Items.
pub(crate) const IMPORTANCE: Key = Key::Tag(0x0017);
pub(crate) const CLASS: Key = Key::Tag(0x001a);
pub(crate) const SENSITIVITY: Key = Key::Tag(0x0036);
pub(crate) const SUBJECT: Key = Key::Tag(0x0037);
pub(crate) const SUBMITTED: Key = Key::Tag(0x0039);
pub(crate) const REPLY_ENTRIES: Key = Key::Tag(0x004f);
pub(crate) const START_DATE: Key = Key::Tag(0x0060);
pub(crate) const END_DATE: Key = Key::Tag(0x0061);
pub(crate) const TOPIC: Key = Key::Tag(0x0070);
pub(crate) const THREAD_INDEX: Key = Key::Tag(0x0071);
pub(crate) const TRANSPORT_HEADERS: Key = Key::Tag(0x007d);
pub(crate) const DELIVERED: Key = Key::Tag(0x0e06);
pub(crate) const FLAGS: Key = Key::Tag(0x0e07);
pub(crate) const STATUS: Key = Key::Tag(0x0e17);
pub(crate) const TEXT: Key = Key::Tag(0x1000);
pub(crate) const REPORT_TEXT: Key = Key::Tag(0x1001);
pub(crate) const RTF: Key = Key::Tag(0x1009);
pub(crate) const HTML: Key = Key::Tag(0x1013);
pub(crate) const MESSAGE_ID: Key = Key::Tag(0x1035);
pub(crate) const REFERENCES: Key = Key::Tag(0x1039);
pub(crate) const IN_REPLY_TO: Key = Key::Tag(0x1042);
pub(crate) const LAST_VERB: Key = Key::Tag(0x1081);
pub(crate) const FLAG_STATUS: Key = Key::Tag(0x1090);
pub(crate) const DISPLAY_NAME: Key = Key::Tag(0x3001);
pub(crate) const CREATED: Key = Key::Tag(0x3007);
pub(crate) const MODIFIED: Key = Key::Tag(0x3008);
pub(crate) const SEARCH_KEY: Key = Key::Tag(0x300b);
pub(crate) const INTERNET_CODE_PAGE: Key = Key::Tag(0x3fde);
pub(crate) const LOCALE: Key = Key::Tag(0x3ff1);
pub(crate) const CODE_PAGE: Key = Key::Tag(0x3ffd);
pub(crate) const REMINDER_MINUTES: Key = Key::Id(COMMON, 0x8501);
pub(crate) const REMINDER_TIME: Key = Key::Id(COMMON, 0x8502);
pub(crate) const HAS_REMINDER: Key = Key::Id(COMMON, 0x8503);
pub(crate) const IS_PRIVATE: Key = Key::Id(COMMON, 0x8506);
pub(crate) const FIELD_DEFINITIONS: Key = Key::Id(COMMON, 0x8540);

// Recipients.
pub(crate) const RECIPIENT_TYPE: Key = Key::Tag(0x0c15);
pub(crate) const DIAGNOSTIC: Key = Key::Tag(0x0c1b);
pub(crate) const DISPLAY_TYPE: Key = Key::Tag(0x3905);
pub(crate) const RECIPIENT_FLAGS: Key = Key::Tag(0x5ffd);
pub(crate) const ANSWER: Key = Key::Tag(0x5fff);

// Attachments.
pub(crate) const DATA: Key = Key::Tag(0x3701);
pub(crate) const SHORT_NAME: Key = Key::Tag(0x3704);
pub(crate) const METHOD: Key = Key::Tag(0x3705);
pub(crate) const LONG_NAME: Key = Key::Tag(0x3707);
pub(crate) const LONG_PATH: Key = Key::Tag(0x370d);
pub(crate) const MEDIA_TYPE: Key = Key::Tag(0x370e);
pub(crate) const CONTENT_ID: Key = Key::Tag(0x3712);
pub(crate) const CONTENT_LOCATION: Key = Key::Tag(0x3713);
pub(crate) const EXCEPTION_START: Key = Key::Tag(0x7ffb);
pub(crate) const ATTACHMENT_FLAGS: Key = Key::Tag(0x7ffd);
pub(crate) const IS_PHOTO: Key = Key::Tag(0x7fff);

// Appointments.
pub(crate) const SEQUENCE: Key = Key::Id(APPOINTMENT, 0x8201);
pub(crate) const BUSY_STATUS: Key = Key::Id(APPOINTMENT, 0x8205);
pub(crate) const LOCATION: Key = Key::Id(APPOINTMENT, 0x8208);
pub(crate) const START: Key = Key::Id(APPOINTMENT, 0x820d);
pub(crate) const END: Key = Key::Id(APPOINTMENT, 0x820e);
pub(crate) const IS_ALL_DAY: Key = Key::Id(APPOINTMENT, 0x8215);
pub(crate) const RECURRENCE: Key = Key::Id(APPOINTMENT, 0x8216);
pub(crate) const MEETING_STATE: Key = Key::Id(APPOINTMENT, 0x8217);
pub(crate) const OWN_ANSWER: Key = Key::Id(APPOINTMENT, 0x8218);
pub(crate) const REPLACED_START: Key = Key::Id(APPOINTMENT, 0x8228);
pub(crate) const ZONE_RULE: Key = Key::Id(APPOINTMENT, 0x8233);
pub(crate) const ZONE_LABEL: Key = Key::Id(APPOINTMENT, 0x8234);
pub(crate) const START_ZONE: Key = Key::Id(APPOINTMENT, 0x825e);
pub(crate) const END_ZONE: Key = Key::Id(APPOINTMENT, 0x825f);
pub(crate) const SERIES_ZONE: Key = Key::Id(APPOINTMENT, 0x8260);
pub(crate) const ANSWERED: Key = Key::Id(MEETING, 0x0001);
pub(crate) const GLOBAL_ID: Key = Key::Id(MEETING, 0x0003);
pub(crate) const ORGANIZER_CHANGED: Key = Key::Id(MEETING, 0x001a);
pub(crate) const CLEAN_GLOBAL_ID: Key = Key::Id(MEETING, 0x0023);

// Tasks.
pub(crate) const TASK_STATUS: Key = Key::Id(TASK, 0x8101);
pub(crate) const TASK_PROGRESS: Key = Key::Id(TASK, 0x8102);
pub(crate) const TASK_START: Key = Key::Id(TASK, 0x8104);
pub(crate) const TASK_DUE: Key = Key::Id(TASK, 0x8105);
pub(crate) const TASK_COMPLETED: Key = Key::Id(TASK, 0x810f);
pub(crate) const TASK_RECURRENCE: Key = Key::Id(TASK, 0x8116);
pub(crate) const TASK_OWNER: Key = Key::Id(TASK, 0x811f);
pub(crate) const TASK_ASSIGNER: Key = Key::Id(TASK, 0x8121);
pub(crate) const TASK_OWNERSHIP: Key = Key::Id(TASK, 0x8129);

// Contacts.
pub(crate) const CERTIFICATES: Key = Key::Tag(0x3a70);

// Contact groups.
pub(crate) const GROUP_NAME: Key = Key::Id(ADDRESS, 0x8053);
pub(crate) const ONE_OFF_MEMBERS: Key = Key::Id(ADDRESS, 0x8054);
pub(crate) const MEMBERS: Key = Key::Id(ADDRESS, 0x8055);
pub(crate) const MEMBER_STREAM: Key = Key::Id(ADDRESS, 0x8064);
