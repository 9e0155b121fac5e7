//! The table of methods, each with its capability.

use futures::future::BoxFuture;
use postino_jmap::Arguments;
use postino_jmap::capability::{
    CALENDAR, CONTACTS, CORE, MAIL, PRINCIPALS, QUOTA, SIEVE, SUBMISSION, VACATION, WEBMAIL,
};

use crate::call::{Call, Outcome};

type Method = for<'a> fn(&'a mut Call, Arguments) -> BoxFuture<'a, Outcome>;

/// Each method is an `async fn(&mut Call, Arguments) -> Outcome`, or takes `&Call`.
macro_rules! methods {
    ($($name:literal, $capability:expr, $method:path;)*) => {
        pub(crate) fn find(name: &str) -> Option<(&'static str, Method)> {
            match name {
                $($name => {
                    let method: Method = |call, arguments| Box::pin($method(call, arguments));
                    Some(($capability, method))
                })*
                _ => None,
            }
        }
    };
}

methods! {
    "Mailbox/get", MAIL, crate::mailbox::get;
    "Mailbox/changes", MAIL, crate::mailbox::changes;
    "Mailbox/query", MAIL, crate::mailbox::query::query;
    "Mailbox/queryChanges", MAIL, crate::mailbox::query::changes;
    "Mailbox/set", MAIL, crate::mailbox::set::set;

    "Thread/get", MAIL, crate::thread::get;
    "Thread/changes", MAIL, crate::thread::changes;

    "Blob/copy", CORE, crate::blob::copy::copy;

    "PushSubscription/get", CORE, crate::push::subscription::get;
    "PushSubscription/set", CORE, crate::push::subscription::set;

    "Snooze/get", WEBMAIL, crate::email::snooze::get;
    "Snooze/set", WEBMAIL, crate::email::snooze::set;
    "Email/checkUnsubscribe", WEBMAIL, crate::email::unsubscribe::check;
    "Email/unsubscribe", WEBMAIL, crate::email::unsubscribe::send;

    "DeletedEmail/list", WEBMAIL, crate::deleted::list;
    "DeletedEmail/restore", WEBMAIL, crate::deleted::restore;
    "SenderRule/get", WEBMAIL, crate::senders::get;
    "SenderRule/set", WEBMAIL, crate::senders::set;
    "SpamSettings/get", WEBMAIL, crate::spam_settings::get;
    "SpamSettings/set", WEBMAIL, crate::spam_settings::set;

    "Email/get", MAIL, crate::email::get::get;
    "Email/parse", MAIL, crate::email::get::parse;
    "Email/import", MAIL, crate::email::create::import;
    "Email/copy", MAIL, crate::email::copy::copy;
    "Email/changes", MAIL, crate::email::changes::changes;
    "Email/query", MAIL, crate::email::query::query;
    "Email/queryChanges", MAIL, crate::email::query::changes;
    "Email/set", MAIL, crate::email::set::set;

    "SearchSnippet/get", MAIL, crate::email::snippet::get;

    "VacationResponse/get", VACATION, crate::vacation::get;
    "VacationResponse/set", VACATION, crate::vacation::set;

    "Identity/get", SUBMISSION, crate::identity::get;
    "Identity/changes", SUBMISSION, crate::identity::changes;
    "Identity/set", SUBMISSION, crate::identity::set;

    "EmailSubmission/get", SUBMISSION, crate::submission::get;
    "EmailSubmission/changes", SUBMISSION, crate::submission::changes;
    "EmailSubmission/query", SUBMISSION, crate::submission::query;
    "EmailSubmission/queryChanges", SUBMISSION, crate::submission::query_changes;
    "EmailSubmission/set", SUBMISSION, crate::submission::set::set;

    "Address/query", WEBMAIL, crate::addresses::query;
    "Address/shared", WEBMAIL, crate::shared_addresses::shared;
    "Preferences/get", WEBMAIL, crate::preferences::get;
    "Preferences/set", WEBMAIL, crate::preferences::set;

    "Principal/get", PRINCIPALS, crate::sharing::principal::get;
    "Principal/changes", PRINCIPALS, no_query_changes;
    "Principal/query", PRINCIPALS, crate::sharing::principal::query;
    "Principal/queryChanges", PRINCIPALS, no_query_changes;
    "Principal/set", PRINCIPALS, crate::sharing::principal::set;
    "Delegation/get", WEBMAIL, crate::sharing::delegation::get;
    "Delegation/set", WEBMAIL, crate::sharing::delegation::set;

    "AddressBook/get", CONTACTS, crate::contacts::book::get;
    "AddressBook/changes", CONTACTS, crate::contacts::changes::of_books;
    "AddressBook/set", CONTACTS, crate::contacts::book::set;
    "ContactCard/get", CONTACTS, crate::contacts::get::get;
    "ContactCard/changes", CONTACTS, crate::contacts::changes::of_cards;
    "ContactCard/query", CONTACTS, crate::contacts::query::query;
    "ContactCard/queryChanges", CONTACTS, crate::contacts::query::changes;
    "ContactCard/set", CONTACTS, crate::contacts::set::set;
    "ContactCard/copy", CONTACTS, crate::contacts::copy::copy;

    "AddressBook/import", WEBMAIL, crate::contacts::transfer::import;
    "Address/complete", WEBMAIL, crate::contacts::completion::complete;
    "Colleague/match", WEBMAIL, crate::contacts::lookalike::find;
    "Colleague/query", WEBMAIL, crate::contacts::completion::colleagues;
    "DeletedContact/list", WEBMAIL, crate::contacts::recovery::list;
    "DeletedContact/restore", WEBMAIL, crate::contacts::recovery::restore;

    "Agenda/list", CALENDAR, crate::calendar::agenda::list;
    "Agenda/create", CALENDAR, crate::calendar::agenda::create;
    "Agenda/update", CALENDAR, crate::calendar::agenda::update;
    "Agenda/destroy", CALENDAR, crate::calendar::agenda::destroy;
    "Agenda/grants", CALENDAR, crate::calendar::agenda::grants;
    "Agenda/share", CALENDAR, crate::calendar::agenda::share;
    "Agenda/import", CALENDAR, crate::calendar::files::import;
    "Agenda/export", CALENDAR, crate::calendar::files::export;
    "Agenda/freeBusy", CALENDAR, crate::calendar::people::free_busy;
    "Agenda/rooms", CALENDAR, crate::calendar::people::rooms;
    "Agenda/setDefaultReminder", CALENDAR, crate::calendar::agenda::set_default_reminder;
    "AgendaEvent/search", CALENDAR, crate::calendar::listing::search;
    "AgendaEvent/list", CALENDAR, crate::calendar::listing::list;
    "AgendaEvent/read", CALENDAR, crate::calendar::event::read;
    "AgendaEvent/create", CALENDAR, crate::calendar::change::create;
    "AgendaEvent/update", CALENDAR, crate::calendar::change::update;
    "AgendaEvent/move", CALENDAR, crate::calendar::change::reschedule;
    "AgendaEvent/undo", CALENDAR, crate::calendar::undo::undo;
    "AgendaEvent/conflicts", CALENDAR, crate::calendar::conflicts::conflicts;
    "AgendaEvent/destroy", CALENDAR, crate::calendar::change::destroy;
    "AgendaEvent/answer", CALENDAR, crate::calendar::change::answer;
    "AgendaEvent/deleted", CALENDAR, crate::calendar::recovery::deleted;
    "AgendaEvent/recover", CALENDAR, crate::calendar::recovery::recover;
    "AgendaInvitation/read", CALENDAR, crate::calendar::invitation::read;
    "AgendaInvitation/apply", CALENDAR, crate::calendar::invitation::apply;
    "AgendaInvitation/trust", CALENDAR, crate::calendar::invitation::trust;

    "Quota/get", QUOTA, crate::quota::get;
    "Quota/changes", QUOTA, crate::quota::changes;
    "Quota/query", QUOTA, crate::quota::query;
    "Quota/queryChanges", QUOTA, no_query_changes;

    "SieveScript/get", SIEVE, crate::sieve::get;
    "SieveScript/set", SIEVE, crate::sieve::set::set;
    "SieveScript/query", SIEVE, crate::sieve::query;
    "SieveScript/validate", SIEVE, crate::sieve::validate;
}

/// Whether a method honours a delegate's rights. All others refuse a shared account.
pub(crate) fn is_shared(name: &str) -> bool {
    matches!(
        name.split_once('/').unwrap_or_default(),
        (
            "Mailbox" | "Email",
            "get" | "changes" | "query" | "queryChanges" | "set"
        ) | ("Email", "parse" | "import" | "copy")
            | ("Thread", "get" | "changes")
            | ("SearchSnippet", "get")
            | ("Blob", "copy")
            | ("AddressBook" | "ContactCard", _)
    )
}

/// Whether a method changes nothing that the client asks for.
pub(crate) fn only_reads(name: &str) -> bool {
    const READS: [&str; 17] = [
        "get",
        "changes",
        "query",
        "queryChanges",
        "parse",
        "validate",
        "list",
        "read",
        "deleted",
        "shared",
        "complete",
        "grants",
        "export",
        "freeBusy",
        "conflicts",
        "rooms",
        "checkUnsubscribe",
    ];
    READS.contains(&name.split_once('/').unwrap_or_default().1)
}

/// For types without a history, and queries whose `canCalculateChanges` is false.
async fn no_query_changes(_: &Call, _: Arguments) -> Outcome {
    Err(postino_jmap::changes::cannot_calculate())
}
