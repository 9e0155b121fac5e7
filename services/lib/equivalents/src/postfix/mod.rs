//! The parameters of main.cf, and those that master.cf overrides.

mod addresses;
mod clients;
mod defaults;
mod outbound;
mod ports;
mod restrictions;
mod rules;
mod table;
mod tls;

pub(crate) use addresses::delimiters;
pub(crate) use defaults::{advise_defaults, default};
pub(crate) use restrictions::RESTRICTIONS;
pub(crate) use table::TABLE;
pub(crate) use tls::{server_versions, tls_files};

use crate::advice::{Advice, Verdict};
use crate::read::{MAIN, Setting};
use crate::site::{Given, Site};
use ports::{Port, Service};

/// The parameters whose advice looks at each port, so that a port may override them.
const BY_PORT: &str = "mynetworks mynetworks_style smtpd_delay_reject smtpd_reject_unlisted_recipient smtpd_sasl_auth_enable \
    smtpd_sasl_type smtpd_sasl_path smtpd_sasl_local_domain smtpd_sasl_security_options smtpd_sasl_tls_security_options \
    smtpd_sender_login_maps smtpd_tls_auth_only smtpd_tls_security_level smtpd_enforce_tls smtpd_use_tls smtpd_tls_wrappermode \
    smtpd_tls_protocols smtpd_tls_mandatory_protocols smtpd_tls_ciphers smtpd_tls_mandatory_ciphers \
    smtpd_discard_ehlo_keywords milter_macro_daemon_name";

/// The first words of Postfix's parameters that the table lacks. Such a name is never taken for a mere variable.
const RESERVED: &str = "address application authorized backwards berkeley body bounce cleanup command confirm connection daemon default \
    defer delay deliver destination detect disable dns dnsblog dnssec dont double duplicate empty enable error \
    execution expand fast fault flush fork forward frozen header ignore info internal ipc known line lmtp local mail \
    maillog maps message milter mime multi openssl pickup pipe postlog postlogd postmulti postscreen prepend process \
    proxymap proxywrite qmgr qmqpd queue rbl reject relay remote require reset resolve retry send sendmail service \
    showq smtp smtpd smtputf8 stale strict sun tcp tls tlsmgr tlsproxy trace trigger undisclosed unknown unverified \
    verp virtual";

/// `is_first` says that no earlier setting has the same service.
pub(crate) fn advise(site: &Site<'_>, setting: &Setting, is_first: bool) -> Vec<Advice> {
    let (scope, name) = (setting.scope.as_str(), setting.name.as_str());
    let service = Service::of(site, scope);
    if service == Service::Filter {
        return vec![Advice::settled(
            "For the way to or from the content filter: see the advice for that. If local programs use this port too, \
             point them at the relay listener.",
        )];
    }
    let given = Given {
        site,
        setting,
        value: site.expand(scope, &setting.value),
    };
    let row = TABLE.find(name);
    let is_list = row.is_some_and(|it| it.is_restrictions());
    let is_by_port =
        service != Service::Daemon && (is_list || BY_PORT.split(' ').any(|it| it == name));
    let mut all = match row {
        Some(_) if is_list => restrictions::advise(&given),
        Some(row) if row.is_needless() => vec![row.advise(&given)],
        _ if scope != MAIN
            && !is_by_port
            && site.parameter(MAIN, name).is_some()
            && site.value(MAIN, name) == given.value =>
        {
            return with_port(
                vec![Advice::settled("The same as in main.cf.")],
                &given,
                is_first,
            );
        }
        Some(row) => vec![row.advise(&given)],
        None => vec![unlisted(site, name)],
    };
    for advice in &mut all {
        if advice.verdict == Verdict::NotNeeded {
            continue;
        }
        if scope != MAIN && !is_by_port {
            *advice = advice.clone().narrowed();
        } else if given.value.contains('$')
            && !is_list
            && !advice.needs_decision
            && setting.line > 0
        {
            *advice = advice
                .clone()
                .but("The value has a variable that the input does not define.");
        }
    }
    with_port(all, &given, is_first)
}

/// Adds the advice for the setting's port as a whole, once.
fn with_port(mut all: Vec<Advice>, given: &Given<'_>, is_first: bool) -> Vec<Advice> {
    let is_due = match given.setting.scope.as_str() {
        MAIN => given.setting.name == "smtpd_relay_restrictions",
        _ => is_first,
    };
    if is_due {
        let mut ports = Port::all(given.site).into_iter();
        all.extend(
            ports
                .find(|it| it.scope == given.setting.scope)
                .and_then(|it| clients::port(&it)),
        );
    }
    all
}

fn unlisted(site: &Site<'_>, name: &str) -> Advice {
    let first = name.split('_').next();
    if site.is_variable(name) && !RESERVED.split(' ').any(|it| Some(it) == first) {
        Advice::settled("A variable. Its value is checked where it is used.")
    } else if name.starts_with("mua_") {
        Advice::by_hand(
            "A variable for master.cf, but nothing uses it. Pass the output of postconf -P too.",
        )
    } else {
        Advice::unknown()
    }
}
