//! No import lets anyone log in who could not before.

use super::tests::{options, read, read_with};
use super::*;

const ENABLED: &str = "account a@example.org, imported hash";
const DISABLED: &str = "account a@example.org, imported hash, disabled";

/// The account is disabled, and the import is incomplete.
#[track_caller]
fn assert_limited(text: &str, cause: &str) {
    let read = read(text);
    assert_eq!(read[0], DISABLED, "{text}");
    assert!(
        read.len() == 2 && read[1].starts_with("skipped") && read[1].contains(cause),
        "{text}: {read:?}"
    );
}

#[test]
fn an_extra_field_that_limits_the_login_disables_the_account() {
    for (field, cause) in [
        ("allow_nets=192.0.2.0/24", "delete allow_nets"),
        ("allow_nets=0.0.0.0/0", "allow_nets"),
        ("allow_nets=", "allow_nets"),
        ("allow_nets:protected=::1", "allow_nets"),
        ("allow_real_nets=local", "allow_real_nets"),
        ("nologin=%{if;%s;eq;pop3;y;}", "nologin"),
        ("noauthenticate", "noauthenticate"),
        ("nopassword=y", "nopassword"),
        ("delay_until=2000000000", "delay_until"),
        ("proxy=y", "proxy"),
        ("userdb_tempfail", "tempfail"),
        ("20000:", "expire"),
    ] {
        assert_limited(&format!("a:HASH::::::{field}"), cause);
    }
    assert_limited("a@example.org|HASH|allow_nets=::1", "allow_nets");
    assert_limited("a:HASH:19000:0:90:7:30::", "expire");
    for field in ["nologin", "fail=y", "deny", "nologin allow_nets=::1"] {
        assert_eq!(read(&format!("a:HASH::::::{field}")), [DISABLED], "{field}");
    }
    for rest in [
        ":::::allow_nets=0.0.0.0/0,::/0 nodelay user=A",
        "19000:0:99999:7:::",
        "19000:0:99999:7:30:-1:",
    ] {
        assert_eq!(read(&format!("a:HASH:{rest}")), [ENABLED], "{rest}");
    }
}

#[test]
fn an_unknown_extra_field_makes_the_import_incomplete() {
    let read = read("a:HASH::::::userdb_acl=vfile:/etc/read-only secret");
    assert_eq!(read[0], ENABLED);
    assert!(read[1].starts_with("skipped 1: the extra field userdb_acl is left out"));
    assert!(read[2].starts_with("skipped 1: extra field 2 is left out"));
    assert!(read[2].ends_with("delete it in a copy of the file"));
}

#[test]
fn acl_groups_are_named_in_a_warning() {
    assert_eq!(read("a:HASH::::::userdb_acl_groups="), [ENABLED]);
    let read = read("a:HASH::::::userdb_acl_groups=staff,sales");
    assert_eq!((read.len(), &read[0][..]), (2, ENABLED));
    assert!(read[1].starts_with("warning") && read[1].ends_with(": staff,sales"));
}

#[test]
fn a_column_that_limits_the_login_disables_the_account() {
    for (heading, limited, free) in [
        ("allow_nets", "192.0.2.0/24", "NULL"),
        ("Allowed IPs", "192.0.2.7", "0.0.0.0/0 ::/0"),
        ("enable_pop", "0", "1"),
        ("enableimapsecured", "0", "1"),
        ("disablesmtp", "y", "n"),
        ("imap_access", "0", "1"),
        ("smtp_active", "f", "t"),
        ("POP3", "no", "yes"),
        ("zimbraImapEnabled", "FALSE", "TRUE"),
        ("OWAEnabled", "False", "True"),
        ("SmtpClientAuthenticationDisabled", "True", ""),
        ("LogonWorkstations", "pc1", ""),
        ("valid_until", "2031-01-01", "9999-12-31 00:00:00"),
        (
            "accountExpires",
            "133500000000000000",
            "9223372036854775807",
        ),
        ("userAccountControl", "514", "66048"),
        ("totp_secret", "JBSWY3DP", ""),
        ("2sv Enrolled [READ ONLY]", "True", "False"),
    ] {
        let file = |value: &str| format!("email,password,{heading}\na,HASH,{value}");
        assert_limited(&file(limited), heading);
        assert_eq!(read(&file(free)), [ENABLED], "{heading}");
        let ignoring = AccountOptions {
            columns: vec!["3=ignore".parse().unwrap()],
            ..options()
        };
        assert_eq!(read_with(&file(limited), &ignoring), [ENABLED], "{heading}");
    }
    let whole = "PrimarySmtpAddress,Password,PopEnabled,ExchangeVersion,ObjectCategory\n\
                 a@example.org,HASH,False,0.20,Person";
    assert_eq!(read(whole)[0], DISABLED);
}

#[test]
fn a_user_whom_no_value_marks_as_active_is_disabled() {
    for blank in [",", ",NULL", ""] {
        let read = read(&format!("email,password,active\na,HASH{blank}\nb,HASH,x"));
        assert_eq!(
            read[..2],
            [DISABLED, "account b@example.org, imported hash"]
        );
        assert!(read[2].contains("\"active\" is empty"), "{read:?}");
    }
    assert_eq!(read("email,password,active\na,HASH,"), [ENABLED]);
}

#[test]
fn a_column_that_may_block_every_user_is_refused() {
    let all = read("email,password,PopEnabled\na,HASH,False\nb,HASH,False");
    assert!(all[0].starts_with("error 1: the column \"PopEnabled\" limits every login"));
    for (heading, value) in [
        ("access", "n"),
        ("login_allowed", "0"),
        ("Blocked by admin", "yes"),
        ("PasswordExpired", "True"),
    ] {
        let read = read(&format!("email,password,{heading}\na,HASH,{value}"));
        assert!(read[0].contains("may say who is blocked"), "{read:?}");
    }
}

#[test]
fn a_hash_without_a_scheme_never_becomes_the_password() {
    for hash in HASHES {
        for text in [
            format!("email,password\na,{hash}\nb,{hash}\nc,HASH\nd,NULL"),
            format!("email,password\na,'{hash}'"),
            format!("email,password\na,!{hash}"),
            format!("a@example.org,{hash}"),
        ] {
            let read = read(&text);
            assert!(!read.concat().contains(hash), "{text}: {read:?}");
        }
        let plain = AccountOptions {
            scheme: Some("PLAIN".to_owned()),
            ..options()
        };
        let read = read_with(&format!("email,password\na,{hash}"), &plain);
        assert_eq!(read, [format!("account a@example.org [{hash}]")]);
    }
    let des = HASHES[0];
    let refusal = "error 2: the passwords look like DES-CRYPT hashes without a scheme; name their \
                   scheme, or PLAIN if they are plaintext; pass --default-scheme";
    let text = format!("email,password\na,{des}\nb,{des}\nc,unset");
    assert_eq!(read(&text), [refusal]);
}

#[test]
fn passwords_that_only_resemble_hashes_are_imported() {
    for password in [
        "Summer2026abs",
        "CorrectHorseBatteryHorse",
        "quiet-marble-lantern-2026-ok",
        "1234567890123456",
    ] {
        let read = read(&format!("email,password\na,{password}"));
        assert_eq!(read, [format!("account a@example.org [{password}]")]);
    }
    let text = format!("email,password\na,{}\nb,pw-1\nc,pw-2", HASHES[0]);
    assert!(read(&text).iter().all(|it| it.starts_with("account")));
}

#[test]
fn a_word_that_locks_a_hash_is_no_password() {
    for field in ["disabled", "*LOCKED", "NoLogin", "offHASH", "#HASH"] {
        let read = read(&format!("email,password\na,{field}"));
        assert_eq!(read, ["skipped 2: the password is locked"], "{field}");
    }
}

/// Hashes of "secret".
const HASHES: [&str; 11] = [
    // DES-CRYPT
    "abNANd1rDfiNc",
    // BSDi
    "_J9..rasmz0.F/jqjWck",
    // MD5
    "Xr4ilOzQ4PCOq3aQ0qbuaQ==",
    // SHA-1
    "5en6G6MezRroT3XKqkdPOmY/BfQ=",
    // SSHA
    "gVK8WC9YyFT1gMsQHTGCgT3sSv5zYWx0",
    // SHA-256
    "K7gNU3sdo+OL0wNhqoVWhr3g6s1xYv72ol/pe/Unols",
    // SHA-384
    "WKd1ukESvjAFrkQHznV9iP2nHUBJe7gCbsrFTU4//HIyzo3jq1rLMK45dg/ufFPt",
    // SHA-512
    "vSsar3708Jvp9Szi2NWZZ02Bqp1qRCFpbcTZPdBhnWgs5WtNZKnvCXdhztmeD2cmW192CF5bDufKRpayrW_isg==",
    // SHA-224
    "95c7fbca92ac5083afda62a564a3d014fc3b72c9140e3cb99ea6bf12",
    // MD5
    "0x5ebe2294ecd0e0f08eab7690d2a6ee69",
    // MySQL 3
    "428567f408994404",
];
