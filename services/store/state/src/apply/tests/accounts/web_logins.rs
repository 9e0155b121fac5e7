use super::*;
use crate::model::{encode, grants};

fn logins(version: u64) -> WebLogins {
    WebLogins {
        version,
        tokens: vec![LoginToken::default()],
        totp: Some(Totp::default()),
        enrolment: Some(TotpEnrolment::default()),
    }
}

fn write(if_epoch: u64, if_version: u64, version: u64) -> SetWebLoginsCommand {
    SetWebLoginsCommand {
        account: 1,
        if_epoch,
        if_version,
        logins: Some(logins(version)),
        ..SetWebLoginsCommand::default()
    }
}

fn stored(bench: &Bench) -> Credential {
    let credential = account::find_credential(&bench.db, bench.space, 1);
    credential.unwrap().unwrap()
}

fn with_logins() -> Bench {
    let mut bench = Bench::new();
    bench.done(Kind::RaiseLevel(RaiseLevelCommand { level: 8 }));
    bench.done(Kind::SetWebLogins(write(1, 0, 5)));
    bench
}

#[test]
fn a_write_needs_the_current_version_and_may_be_repeated() {
    let mut bench = with_logins();
    bench.done(Kind::SetWebLogins(write(1, 0, 5)));
    for stale in [write(1, 0, 6), write(0, 5, 6)] {
        let refusal = bench.refused(Kind::SetWebLogins(stale));
        assert_eq!(refusal, RefusalKind::AlreadyExists);
    }
    let password = Credential {
        password_hash: "new".into(),
        ..Credential::default()
    };
    bench.done(Kind::SetWebLogins(SetWebLoginsCommand {
        password: Some(password.clone()),
        ..write(1, 5, 6)
    }));
    let expected = Credential {
        epoch: 2,
        web: Some(Box::new(logins(6))),
        ..password
    };
    assert_eq!(stored(&bench), expected);
}

#[test]
fn a_new_password_and_disabling_end_tokens_and_keep_totp() {
    let password = Kind::SetCredential(SetCredentialCommand {
        account: 1,
        ..SetCredentialCommand::default()
    });
    let disabled = |disabled| {
        Kind::SetDisabled(SetDisabledCommand {
            account: 1,
            disabled,
            ..SetDisabledCommand::default()
        })
    };
    for (change, tokens) in [(password, 0), (disabled(true), 0), (disabled(false), 1)] {
        let mut bench = with_logins();
        bench.done(change);
        let web = stored(&bench).web.unwrap();
        assert_eq!((web.tokens.len(), web.totp.is_some()), (tokens, true));
    }
}

#[test]
fn a_suspension_ends_only_sessions_and_keeps_the_accounts_own_state() {
    let set = |suspension, disabled| {
        Kind::SetDisabled(SetDisabledCommand {
            account: 1,
            disabled,
            suspension,
            ..SetDisabledCommand::default()
        })
    };
    assert_eq!(needed_level(&set(true, false)), 13);
    let mut bench = Bench::new();
    bench.done(Kind::RaiseLevel(RaiseLevelCommand { level: 13 }));
    let mut command = write(1, 0, 5);
    let kinds = [LoginTokenKind::Session, LoginTokenKind::Send];
    command.logins.as_mut().unwrap().tokens = Vec::from(kinds.map(|kind| LoginToken {
        kind: kind.into(),
        ..LoginToken::default()
    }));
    bench.done(Kind::SetWebLogins(command));
    let password = || {
        Kind::SetCredential(SetCredentialCommand {
            account: 1,
            ..SetCredentialCommand::default()
        })
    };
    // The command, and then whether the account is disabled, and its tokens.
    let steps = [
        (set(true, true), true, 1),
        (set(true, true), true, 1),
        (set(false, false), true, 1),
        (set(true, false), false, 1),
        (set(true, true), true, 1),
        (password(), true, 0),
        (set(true, false), false, 0),
        (set(true, true), true, 0),
        (set(false, true), true, 0),
        (password(), true, 0),
        (set(true, false), true, 0),
        (set(true, true), true, 0),
        (set(true, false), true, 0),
        (set(false, false), false, 0),
    ];
    for (step, (change, disabled, tokens)) in steps.into_iter().enumerate() {
        bench.done(change);
        let found = stored(&bench);
        let found = (found.disabled, found.web.unwrap().tokens.len());
        assert_eq!(found, (disabled, tokens), "step {step}");
    }
}

#[test]
fn a_lasting_key_outlives_a_password_but_not_disabling_or_removal() {
    let password = |revoke_app_passwords| {
        Kind::SetCredential(SetCredentialCommand {
            account: 1,
            revoke_app_passwords,
            ..SetCredentialCommand::default()
        })
    };
    let disable = Kind::SetDisabled(SetDisabledCommand {
        account: 1,
        disabled: true,
        ..SetDisabledCommand::default()
    });
    let remove = Kind::SetAccountStatus(SetAccountStatusCommand {
        account: 1,
        version: 1,
        removed: true,
        ..SetAccountStatusCommand::default()
    });
    for (change, kept) in [
        (password(false), &[true][..]),
        (password(true), &[true]),
        (disable, &[]),
        (remove, &[]),
    ] {
        let mut bench = Bench::new();
        bench.done(Kind::RaiseLevel(RaiseLevelCommand { level: 12 }));
        let keys = [false, true].map(|outlives_password| LoginToken {
            kind: LoginTokenKind::Send.into(),
            outlives_password,
            ..LoginToken::default()
        });
        let mut command = write(1, 0, 5);
        command.logins.as_mut().unwrap().tokens.extend(keys);
        let command = Kind::SetWebLogins(command);
        assert_eq!(needed_level(&command), 12);
        bench.done(command);
        bench.done(change);
        let tokens = stored(&bench).web.unwrap().tokens;
        let lasting = Vec::from_iter(tokens.iter().map(|it| it.outlives_password));
        assert_eq!(lasting, kept);
    }
}

#[test]
fn a_grant_loses_removed_domains_and_ends_with_its_account() {
    let mut bench = Bench::empty(ShardId::CONTROL);
    bench.done(Kind::RaiseLevel(RaiseLevelCommand { level: 8 }));
    for domain in ["a", "b", "c"].map(String::from) {
        bench.done(Kind::AddDomain(AddDomainCommand { domain }));
    }
    bench.done(Kind::CreateAccount(CreateAccountCommand {
        domain: "a".into(),
        local_part: "x".into(),
        mail_shards: 1,
        ..CreateAccountCommand::default()
    }));
    let grant = |domains: &[&str]| Grant {
        global: false,
        domains: domains.iter().map(|name| (*name).to_owned()).collect(),
        role: 0,
    };
    let set = |domains: &[&str]| {
        Kind::SetGrant(SetGrantCommand {
            account: 1,
            grant: Some(grant(domains)),
        })
    };
    let remove = |name: &str| {
        Kind::RemoveDomain(RemoveDomainCommand {
            domain: name.into(),
        })
    };
    let all = |bench: &Bench| grants::all(&bench.db, bench.space).unwrap();
    assert_eq!(bench.refused(set(&["d"])), RefusalKind::FailedPrecondition);
    bench.done(set(&["b", "c"]));
    bench.done(remove("b"));
    assert_eq!(all(&bench), [(1, grant(&["c"]))]);
    bench.done(remove("c"));
    assert_eq!(all(&bench), []);

    bench.done(set(&["a"]));
    bench.done(Kind::CloseAccount(CloseAccountCommand {
        domain: "a".into(),
        local_part: "x".into(),
    }));
    bench.done(Kind::ForgetAccount(ForgetAccountCommand {
        account: 1,
        last_uid_validity: 0,
    }));
    assert_eq!(all(&bench), []);
}

#[test]
fn rows_are_golden() {
    let web = WebLogins {
        version: 1,
        tokens: vec![LoginToken {
            sso: false,
            outlives_password: false,
            id: 2,
            hash: "H".into(),
            kind: LoginTokenKind::Admin.into(),
            name: "n".into(),
            client_address: "c".into(),
            created_ms: 4,
            used_ms: 5,
            expires_ms: 6,
        }],
        totp: Some(Totp {
            secret: "S".into(),
            last_step: 7,
            recovery_codes: vec!["R".into()],
            failures: 8,
            failed_ms: 9,
        }),
        enrolment: Some(TotpEnrolment {
            secret: "E".into(),
            session: 2,
        }),
    };
    let credential = Credential {
        web: Some(Box::new(web)),
        ..Credential::default()
    };
    let golden = b"\x01\xc2\x0c\x41\x09\x01\0\0\0\0\0\0\0\
        \x12\x1a\x09\x02\0\0\0\0\0\0\0\x12\x01H\x18\x03\x22\x01n\x2a\x01c\x30\x04\x38\x05\x40\x06\
        \x1a\x0c\x0a\x01S\x10\x07\x1a\x01R\x20\x08\x28\x09\
        \x22\x0c\x0a\x01E\x11\x02\0\0\0\0\0\0\0";
    assert_eq!(encode(&credential), &golden[..]);
    let grant = Grant {
        global: true,
        domains: vec!["d".into()],
        role: 0,
    };
    assert_eq!(encode(&grant), &b"\x01\x08\x01\x12\x01d"[..]);
    let limited = Grant {
        role: postino_proto::calls::Role::HelpDesk.field(),
        ..Grant::default()
    };
    assert_eq!(encode(&limited), &b"\x01\xe0\x1c\xcc\x03"[..]);
    let set = Kind::SetGrant(SetGrantCommand {
        account: 1,
        grant: Some(limited),
    });
    assert_eq!(needed_level(&set), 10);
    let key = grants::key(Space::new(ShardId::CONTROL, 1), 7);
    assert_eq!(key.as_slice()[8..], [200, 0, 0, 0, 0, 0, 0, 0, 7]);
}
