//! The table of methods, each with its capability and its effect.

use futures::future::BoxFuture;
use postino_jmap::Arguments;
use postino_jmap::capability::{
    CALENDAR, CONTACTS, CORE, MAIL, PRINCIPALS, QUOTA, SIEVE, SUBMISSION, VACATION, WEBMAIL,
};

use crate::call::{Call, Outcome};

pub(crate) type Method = for<'a> fn(&'a mut Call, Arguments) -> BoxFuture<'a, Outcome>;

#[derive(PartialEq, Eq)]
enum Effect {
    Reads,
    Writes,
}

/// Each method is an `async fn(&mut Call, Arguments) -> Outcome`, or takes `&Call`.
macro_rules! methods {
    ($($name:literal, $capability:expr, $effect:ident, $method:path;)*) => {
        pub(crate) fn find(name: &str) -> Option<(&'static str, Method)> {
            match name {
                $($name => {
                    let method: Method = |call, arguments| Box::pin($method(call, arguments));
                    Some(($capability, method))
                })*
                _ => None,
            }
        }

        /// Whether a method changes nothing that the client asks for.
        pub(crate) fn only_reads(name: &str) -> bool {
            const EFFECTS: &[(&str, Effect)] = &[$(($name, Effect::$effect)),*];
            EFFECTS.contains(&(name, Effect::Reads))
        }
    };
}

methods! {
    "Mailbox/get", MAIL, Reads, crate::mailbox::get;
    "Mailbox/changes", MAIL, Reads, crate::mailbox::changes;
    "Mailbox/query", MAIL, Reads, crate::mailbox::query::query;
    "Mailbox/queryChanges", MAIL, Reads, crate::mailbox::query::changes;
    "Mailbox/set", MAIL, Writes, crate::mailbox::set::set;

    "Thread/get", MAIL, Reads, crate::thread::get;
    "Thread/changes", MAIL, Reads, crate::thread::changes;

    "Blob/copy", CORE, Writes, crate::blob::copy::copy;

    "PushSubscription/get", CORE, Reads, crate::push::subscription::get;
    "PushSubscription/set", CORE, Writes, crate::push::subscription::set;

    "Snooze/get", WEBMAIL, Reads, crate::email::snooze::get;
    "Snooze/set", WEBMAIL, Writes, crate::email::snooze::set;
    "Email/checkUnsubscribe", WEBMAIL, Reads, crate::email::unsubscribe::check;
    "Email/unsubscribe", WEBMAIL, Writes, crate::email::unsubscribe::send;

    "DeletedEmail/list", WEBMAIL, Reads, crate::deleted::list;
    "DeletedEmail/restore", WEBMAIL, Writes, crate::deleted::restore;
    "SenderRule/get", WEBMAIL, Reads, crate::senders::get;
    "SenderRule/set", WEBMAIL, Writes, crate::senders::set;
    "SpamSettings/get", WEBMAIL, Reads, crate::spam_settings::get;
    "SpamSettings/set", WEBMAIL, Writes, crate::spam_settings::set;

    "Email/get", MAIL, Reads, crate::email::get::get;
    "Email/parse", MAIL, Reads, crate::email::get::parse;
    "Email/import", MAIL, Writes, crate::email::create::import;
    "Email/copy", MAIL, Writes, crate::email::copy::copy;
    "Email/changes", MAIL, Reads, crate::email::changes::changes;
    "Email/query", MAIL, Reads, crate::email::query::query;
    "Email/queryChanges", MAIL, Reads, crate::email::query::changes;
    "Email/set", MAIL, Writes, crate::email::set::set;

    "SearchSnippet/get", MAIL, Reads, crate::email::snippet::get;

    "VacationResponse/get", VACATION, Reads, crate::vacation::get;
    "VacationResponse/set", VACATION, Writes, crate::vacation::set;

    "Identity/get", SUBMISSION, Reads, crate::identity::get;
    "Identity/changes", SUBMISSION, Reads, crate::identity::changes;
    "Identity/set", SUBMISSION, Writes, crate::identity::set;

    "EmailSubmission/get", SUBMISSION, Reads, crate::submission::get;
    "EmailSubmission/changes", SUBMISSION, Reads, crate::submission::changes;
    "EmailSubmission/query", SUBMISSION, Reads, crate::submission::query;
    "EmailSubmission/queryChanges", SUBMISSION, Reads, crate::submission::query_changes;
    "EmailSubmission/set", SUBMISSION, Writes, crate::submission::set::set;
    "EmailSubmission/withdraw", WEBMAIL, Writes, crate::submission::withdraw::withdraw;

    "Address/query", WEBMAIL, Reads, crate::addresses::query;
    "Address/shared", WEBMAIL, Reads, crate::shared_addresses::shared;
    "Preferences/get", WEBMAIL, Reads, crate::preferences::get;
    "Preferences/set", WEBMAIL, Writes, crate::preferences::set;

    "Principal/get", PRINCIPALS, Reads, crate::sharing::principal::get;
    "Principal/changes", PRINCIPALS, Reads, no_query_changes;
    "Principal/query", PRINCIPALS, Reads, crate::sharing::principal::query;
    "Principal/queryChanges", PRINCIPALS, Reads, no_query_changes;
    "Principal/set", PRINCIPALS, Writes, crate::sharing::principal::set;
    "Delegation/get", WEBMAIL, Reads, crate::sharing::delegation::get;
    "Delegation/set", WEBMAIL, Writes, crate::sharing::delegation::set;

    "AddressBook/get", CONTACTS, Reads, crate::contacts::book::get;
    "AddressBook/changes", CONTACTS, Reads, crate::contacts::changes::of_books;
    "AddressBook/set", CONTACTS, Writes, crate::contacts::book::set;
    "ContactCard/get", CONTACTS, Reads, crate::contacts::get::get;
    "ContactCard/changes", CONTACTS, Reads, crate::contacts::changes::of_cards;
    "ContactCard/query", CONTACTS, Reads, crate::contacts::query::query;
    "ContactCard/queryChanges", CONTACTS, Reads, crate::contacts::query::changes;
    "ContactCard/set", CONTACTS, Writes, crate::contacts::set::set;
    "ContactCard/copy", CONTACTS, Writes, crate::contacts::copy::copy;

    "AddressBook/import", WEBMAIL, Writes, crate::contacts::transfer::import;
    "Address/complete", WEBMAIL, Reads, crate::contacts::completion::complete;
    "Colleague/match", WEBMAIL, Reads, crate::contacts::lookalike::find;
    "Colleague/query", WEBMAIL, Reads, crate::contacts::completion::colleagues;
    "DeletedContact/list", WEBMAIL, Reads, crate::contacts::recovery::list;
    "DeletedContact/restore", WEBMAIL, Writes, crate::contacts::recovery::restore;

    "Agenda/list", CALENDAR, Reads, crate::calendar::agenda::list;
    "Agenda/create", CALENDAR, Writes, crate::calendar::agenda::create;
    "Agenda/update", CALENDAR, Writes, crate::calendar::agenda::update;
    "Agenda/destroy", CALENDAR, Writes, crate::calendar::agenda::destroy;
    "Agenda/grants", CALENDAR, Reads, crate::calendar::agenda::grants;
    "Agenda/share", CALENDAR, Writes, crate::calendar::agenda::share;
    "Agenda/import", CALENDAR, Writes, crate::calendar::files::import;
    "Agenda/export", CALENDAR, Reads, crate::calendar::files::export;
    "Agenda/freeBusy", CALENDAR, Reads, crate::calendar::people::free_busy;
    "Agenda/rooms", CALENDAR, Reads, crate::calendar::people::rooms;
    "Agenda/setDefaultReminder", CALENDAR, Writes, crate::calendar::agenda::set_default_reminder;
    "AgendaEvent/search", CALENDAR, Reads, crate::calendar::listing::search;
    "AgendaEvent/list", CALENDAR, Reads, crate::calendar::listing::list;
    "AgendaEvent/read", CALENDAR, Reads, crate::calendar::event::read;
    "AgendaEvent/create", CALENDAR, Writes, crate::calendar::change::create;
    "AgendaEvent/update", CALENDAR, Writes, crate::calendar::change::update;
    "AgendaEvent/move", CALENDAR, Writes, crate::calendar::change::reschedule;
    "AgendaEvent/undo", CALENDAR, Writes, crate::calendar::undo::undo;
    "AgendaEvent/conflicts", CALENDAR, Reads, crate::calendar::conflicts::conflicts;
    "AgendaEvent/destroy", CALENDAR, Writes, crate::calendar::change::destroy;
    "AgendaEvent/answer", CALENDAR, Writes, crate::calendar::change::answer;
    "AgendaEvent/deleted", CALENDAR, Reads, crate::calendar::recovery::deleted;
    "AgendaEvent/recover", CALENDAR, Writes, crate::calendar::recovery::recover;
    "AgendaInvitation/read", CALENDAR, Reads, crate::calendar::invitation::read;
    "AgendaInvitation/apply", CALENDAR, Writes, crate::calendar::invitation::apply;
    "AgendaInvitation/trust", CALENDAR, Writes, crate::calendar::invitation::trust;

    "Quota/get", QUOTA, Reads, crate::quota::get;
    "Quota/changes", QUOTA, Reads, crate::quota::changes;
    "Quota/query", QUOTA, Reads, crate::quota::query;
    "Quota/queryChanges", QUOTA, Reads, no_query_changes;

    "SieveScript/get", SIEVE, Reads, crate::sieve::get;
    "SieveScript/set", SIEVE, Writes, crate::sieve::set::set;
    "SieveScript/query", SIEVE, Reads, crate::sieve::query;
    "SieveScript/validate", SIEVE, Reads, crate::sieve::validate;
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

/// For types without a history, and queries whose `canCalculateChanges` is false.
async fn no_query_changes(_: &Call, _: Arguments) -> Outcome {
    Err(postino_jmap::changes::cannot_calculate())
}
