use super::*;

const HASH: &str = "{SSHA}lRIqrvm686T7bjeqAHCSnplkOJvd6zmG";

/// The accounts and the problems, one line for each, with plaintext passwords.
pub(super) fn read_with(text: &str, options: &AccountOptions) -> Vec<String> {
    let hosts = |domain: &Domain| domain.as_str() == "example.org";
    let told = |kind: &str, it: &Problem| format!("{kind} {}: {}", it.line, it.for_command_line());
    let file = match super::file::read_all(text.replace("HASH", HASH).as_bytes(), options, &hosts) {
        Ok(file) => file,
        Err(problem) => return vec![told("error", &problem)],
    };
    let accounts = file.accounts.iter().map(|account| {
        let (kind, plain) = match &account.password {
            Some(GivenPassword::Plain(plain)) => ("", format!(" [{}]", plain.expose())),
            Some(GivenPassword::Hashed(_)) => (", imported hash", String::new()),
            None => (", generated", String::new()),
        };
        let quota = account.quota.map(|quota| format!(", {quota}"));
        let disabled = if account.disabled { ", disabled" } else { "" };
        let (address, quota) = (&account.address, quota.unwrap_or_default());
        format!("account {address}{kind}{quota}{disabled}{plain}")
    });
    let skipped = file.notes.skipped.iter().map(|it| told("skipped", it));
    let warnings = file.notes.warnings.iter().map(|it| told("warning", it));
    accounts.chain(skipped).chain(warnings).collect()
}

/// As `postino account import --domain example.org`.
pub(super) fn options() -> AccountOptions {
    AccountOptions {
        domain: "example.org".parse().ok(),
        unlabelled_passwords: true,
        ..AccountOptions::default()
    }
}

/// Without the warning about a missing header, which has a test of its own.
pub(super) fn read(text: &str) -> Vec<String> {
    let mut read = read_with(text, &options());
    read.retain(|line| !line.contains("the file has no header row"));
    read
}

#[test]
fn spreadsheet_variants_give_the_same_account() {
    for text in [
        "a@example.org,p:w|1",
        "a@example.org;p:w|1\n;\n",
        "a@example.org\tp:w|1\t\n",
        ",a@example.org,,p:w|1,\n,,,,\n",
        "# accounts\n\"a@example.org\",\"p:w|1\"",
        "sep=;\nE-Mail Address;Password\na@example.org;p:w|1",
        "\n Password , Email [Required]\np:w|1, a@example.org \n",
        "user,password\na,p:w|1\nuser,password\n",
        "domain|username|password\nexample.org|a|\"p:w|1\"",
    ] {
        assert_eq!(read(text), ["account a@example.org [p:w|1]"], "{text}");
    }
}

#[test]
fn titles_and_further_columns_are_named() {
    let text =
        "Exported: today\nName;Email;Password;Quota;Active;City\nA;a@example.org;HASH;2 GB;no;Rome";
    let expected = [
        "account a@example.org, imported hash, quota 2 GiB, disabled",
        "warning 1: the row is above the header and is ignored",
        "warning 2: ignored columns: \"City\"",
    ];
    assert_eq!(read(text), expected);
}

#[test]
fn passwd_files_bring_hashes_and_quotas() {
    for (text, rest) in [
        ("a:HASH", ""),
        (
            "# x,y\na@example.org:HASH:5000:5000:A, B:/home/a::userdb_mail=maildir:~/M",
            "",
        ),
        (
            "a:HASH::::::userdb_quota_rule=*:storage=2048",
            ", quota 2 MiB",
        ),
        (
            "a:HASH::::::userdb_quota_rule=*:bytes=1G:messages=9",
            ", quota 1 GiB and 9 messages",
        ),
        (
            "a:HASH::::::userdb_quota_storage_size=5M nologin",
            ", quota 5 MiB, disabled",
        ),
        ("a@example.org|HASH", ""),
        ("\"a@example.org\"|\"HASH\"\n|\n", ""),
        ("a@example.org|$1$4gJaw/y/$32qNG18eyf.DP75H3a2Dt.", ""),
    ] {
        assert_eq!(
            read(text),
            [format!("account a@example.org, imported hash{rest}")],
            "{text}"
        );
    }
}

#[test]
fn a_default_scheme_applies_without_a_prefix() {
    let defaults = AccountOptions {
        scheme: Some("PLAIN".to_owned()),
        ..AccountOptions::default()
    };
    let read = read_with("a@example.org:secret\nb@example.org:HASH\nc:x", &defaults);
    let expected = [
        "account a@example.org [secret]",
        "account b@example.org, imported hash",
        "skipped 3: the name has no domain; pass --domain",
    ];
    assert_eq!(read, expected);
}

#[test]
fn a_lock_marker_or_sql_null_never_becomes_a_password() {
    let plain = AccountOptions {
        scheme: Some("PLAIN".to_owned()),
        ..AccountOptions::default()
    };
    let locked = "skipped 1: the password is locked";
    let missing = "skipped 1: the password is missing; --generate-passwords FILE writes new ones to a private file";
    for (field, expected) in [
        ("*", locked),
        ("!!", locked),
        ("*LK*", locked),
        ("!HASH", locked),
        ("!$1$4gJaw/y/$32qNG18eyf.DP75H3a2Dt.", locked),
        ("NULL", missing),
        ("\\N", missing),
        ("!secret", "account a@example.org [!secret]"),
        ("{PLAIN}*", "account a@example.org [*]"),
    ] {
        let csv = format!("a@example.org,{field}");
        assert_eq!(read(&csv), [expected], "{csv}");
        let passwd = format!("a@example.org:{field}");
        assert_eq!(read_with(&passwd, &plain), [expected], "{passwd}");
    }
}

#[test]
fn a_space_in_a_password_is_kept_with_a_warning() {
    let expected = [
        "account a@example.org [ pw]",
        "warning 3: the password starts or ends with a space, which is kept",
    ];
    assert_eq!(read("email,password\n\na@example.org, pw"), expected);
}

#[test]
fn quotes_that_a_password_loses_get_a_warning() {
    let read = read("email,password\na@example.org,\"p\"w");
    assert_eq!(read[0], "account a@example.org [pw]");
    assert!(read[1].starts_with("warning 2: a stray quote"), "{read:?}");
}

#[test]
fn a_bad_row_is_skipped_without_quoting_its_password() {
    for (text, reason) in [
        ("secret,a@example.org", "1: the columns seem to be swapped"),
        ("secret@example.org,a@example.org", "1: the columns seem"),
        ("user,password\nsecret,a@example.org", "2: the columns seem"),
        ("{PLAIN}secret:a", "1: the columns seem"),
        ("my@secret.word,a@far.test", "1: the domain is not hosted"),
        ("secret,a", "1: a name without a domain"),
        ("a@example.org,my,secret", "1: too many fields"),
        (
            "a@example.org,\"secret\nb@example.org,x",
            "1: a quote is not closed",
        ),
        ("a@example.org,", "1: the password is missing"),
        (
            "a@example.org,#NAME?",
            "1: the password is a spreadsheet error",
        ),
        (
            "a@example.org,0123456789abcdef0123456789ABCDEF",
            "1: the password looks like a hash",
        ),
        ("a@example.org,{secret}x", "1: unknown password scheme"),
        (
            "a@example.org,$6$secret$cut",
            "1: the password hash is truncated",
        ),
        (
            "email,hash\na@example.org,secret",
            "2: the password has no {SCHEME}",
        ),
        (
            "email,password,quota\na@example.org,secret,5",
            "2: the quota needs",
        ),
        ("a:secret", "1: the password has no {SCHEME}"),
        ("a:!secret", "1: the password is locked"),
        (
            "a:HASH::::::userdb_quota_rule=*:storage=10%",
            "1: the quota is not",
        ),
        (
            "a@example.org,1.23457E+11",
            "1: the password is a spreadsheet error",
        ),
        (
            "a+b@example.org,secret",
            "1: the address of an account cannot",
        ),
    ] {
        let read = read(text);
        assert!(
            read.len() == 1 && read[0].starts_with(&format!("skipped {reason}")),
            "{text}: {read:?}"
        );
        assert!(!read[0].contains("secret"), "{read:?}");
    }
}

#[test]
fn the_first_of_two_rows_for_an_address_counts() {
    let expected = [
        "account a@example.org [1]",
        "skipped 3: A@example.org is already in line 1",
    ];
    assert_eq!(read("a@example.org,1\n\nA@example.org,2"), expected);
}

#[test]
fn a_hash_in_a_password_column_is_imported_or_skipped() {
    // Made by passlib and Django.
    let mailu =
        "$bcrypt-sha256$v=2,t=2b,r=4$f0E2EyO89PT2ZtHtXULE3O$0T2yhcCwghWIcSw9w8QBUB1svTDE9ka";
    let django =
        "pbkdf2_sha256$1000000$gJZHSvEDH3S3xj0OKS95nU$YlIFsVOCsqgixbMH6HKTMKRa1ehi6v4aac6CZMJiAYo=";
    let imported = "account a@example.org, imported hash";
    for (text, expected) in [
        (format!("email,password\na,\"{mailu}\""), imported),
        (format!("a@example.org;{mailu}"), imported),
        (format!("a@example.org\t{mailu}"), imported),
        (format!("a:{mailu}"), imported),
        (format!("email,password\na,{mailu}"), "too many fields"),
        (format!("email,password,x,y\na,{mailu}"), "is truncated"),
        (format!("email,password\na,{django}"), "of Django is not"),
        (format!("email,password\na,'{django}'"), "of Django is not"),
        (format!("email,password\na,!{django}"), "is locked"),
        (
            format!("email,password\na,!{}", "Xy3z".repeat(10)),
            "is locked",
        ),
        (
            format!("email,password\na,'{}'", "0a".repeat(16)),
            "like a hash",
        ),
    ] {
        let read = read(&text);
        assert!(read[0].contains(expected), "{text}: {read:?}");
        assert!(!read.concat().contains('$'), "{read:?}");
    }
    let plain = AccountOptions {
        scheme: Some("PLAIN".to_owned()),
        ..options()
    };
    let read = read_with(&format!("a:{django}"), &plain);
    assert_eq!(read[0], format!("account a@example.org [{django}]"));
    assert!(read[1].contains("looks like a hash"), "{read:?}");
}

#[test]
fn a_mirrored_file_disables_locked_accounts() {
    let options = AccountOptions {
        locked_accounts: true,
        ..options()
    };
    for password in ["!HASH", "*", "!", "!old", "*LK*", "{SHA512-CRYPT}!"] {
        let read = read_with(&format!("a:{password}"), &options);
        assert_eq!(
            read,
            ["account a@example.org, imported hash, disabled"],
            "{password}"
        );
    }
    assert_eq!(
        read_with("a:{PLAIN}!", &options),
        ["account a@example.org [!]"]
    );
    assert!(read_with("a:****", &options)[0].contains("is missing"));
}
