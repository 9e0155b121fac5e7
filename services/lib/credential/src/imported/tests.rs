use postino_config::{Argon2Params, ByteSize};

use super::*;

/// SASLprep would turn its ligature into two letters, which Dovecot does not do.
const PASSWORD: &str = "an old päss\u{fb01}word of some length";

/// Made by `doveadm pw -s SCHEME -p PASSWORD` of Dovecot 2.3.
const HASHES: &[&str] = &[
    "{SHA512-CRYPT}$6$GiCwDUbXNTOjWBR.$VChcMmUMer5.FeKFKavKxgTTRTXbkzGrqcmBpqoCVVPCMiuTqF4NgL3N2YmKQA0ofeBG7pnqHPjlU1rU/FnHJ1",
    "{SHA256-CRYPT}$5$SOeI1Ykhvf94.rHP$9J2J/MmelWXBczqt.f8W8M8W0Jt.sk3b2bon5lxr2HB",
    "{BLF-CRYPT}$2y$05$.tWOziOAUF..tz3R6lmjv.rFIG4bB2aSfMgHIgb3msTGRTBGdnepO",
    "{MD5-CRYPT}$1$89guFvVQ$tYOw7g9lWJIL44JPOyTm3.",
    "{MD5}$1$/YmwslBE$pVu3e1pKdt7u0gj9AKG7z/",
    "{CRYPT}$2y$05$PDJym4VtGwwxMO93ZZV3geJ.taCX5qRj.IDduKx11.9M1EuU5z.1S",
    "{SHA}QJLmHMkNPcfA0uI3rWt3sDaXS4g=",
    "{SHA1.HEX}4092e61cc90d3dc7c0d2e237ad6b77b036974b88",
    "{SHA256}dhxbhztYk4PBx+qHE3mh5/3DwKS1XuXSqo8CwalaQK0=",
    "{SHA512}XBhV5PvIezwsL3/iD22llioHA4JAT40bRqr0wdGMfuASMXtbjeR13Qiwlk50CH7h5R+tjLAcCz51mlMcmC45Vw==",
    "{SSHA}cAuzy4+mOpsP/uEzItOF+R2uwZKbS74h",
    "{SSHA256}rxtN/XuExfOr0nQb02MGFecC5CifegZvv3s4LVK3YguFvTSX",
    "{SSHA512}sctgWQphh++XBLIy4JnGI8PiOpZdvc4T5KerQ9/9siSjhX6q1YsqmODQzOS6p4S/xRBZAVMfPaz/GAiQIHsT7kK7RPE=",
    "{SSHA256.HEX}5e05e1e56aa185b980f06afbe80bdd41a5349384f01f5d6245db54e693da786dc75fe9b0",
    "{PLAIN-MD5}bc284cd636b7ba5de87604a343216f25",
    "{PLAIN-MD5.B64}vChM1ja3ul3odgSjQyFvJQ==",
    "{LDAP-MD5}vChM1ja3ul3odgSjQyFvJQ==",
    "{SMD5}2EAkg2ZYLrUn+S9MZZohwQq6irE=",
    "{PBKDF2}$1$R6gyf9ur03ATXb.h$5000$d20091ce0a9024d8d1ed102456e8280996ff489a",
    "{ARGON2I}$argon2i$v=19$m=32768,t=4,p=1$3tA/neDuvDBSGB6yVRQTpA$t9n8vNMRKbBNGiaTwVg7+DQJ4ixdjMuvizyQ6ilSFTE",
    "{ARGON2ID}$argon2id$v=19$m=65536,t=3,p=1$XXLfHbyFE6bkNk9gTkst5g$sc4xVe17ZLd2gxPE/v+1FLLUIFnLnJZfitN68miG4vk",
    "{SHA256-CRYPT.B64}JDUkblJsTTExeU9ERW5Oc0VSZyRSTzBiUkcxeDA3U0I0aDlKL1VLWXoxZ0lSTFAybFBMa0s2WFlMZXZYU3cv",
    "{SHA512-CRYPT}$6$rounds=1000$.OxJSp1XarEh9DnH$ltK8nV2nqxQFd2ziHbeQKOp.hM1TJS7OFtYJ7RpqvHKbRBakSjgu5uqUYxMYEd3C1f6bKPdB11KMjqqAhSvj21",
];

fn params() -> Params {
    let argon2 = Argon2Params {
        memory: ByteSize::kib(64),
        passes: 1,
        lanes: 1,
    };
    Params {
        argon2,
        scram_iterations: None,
    }
}

fn plain(password: &str) -> GivenPassword {
    GivenPassword::Plain(Secret::new(password))
}

fn imported(text: &str) -> Credential {
    let given = GivenPassword::parse(text).expect(text);
    given.credential(&params()).expect("a credential")
}

#[test]
fn dovecots_hashes_accept_their_password_only() {
    for text in HASHES {
        let credential = imported(text);
        assert!(plain(PASSWORD).matches(&credential), "{text}");
        assert!(!plain(text).matches(&credential), "{text}");
        assert!(needs_rehash(&credential, &Secret::new(PASSWORD)), "{text}");
    }
}

#[test]
fn a_crypt_hash_needs_no_prefix_and_a_prefix_has_no_case() {
    let bare = HASHES[3].trim_start_matches("{MD5-CRYPT}");
    let hex = HASHES[7].replace("{SHA1.HEX}", "{sha1}");
    for text in [bare, &hex, &format!(" {bare} ")] {
        assert!(plain(PASSWORD).matches(&imported(text)), "{text}");
    }
}

#[test]
fn a_truncated_hash_is_refused() {
    for text in HASHES.iter().filter(|text| !text.starts_with("{ARGON2")) {
        assert!(
            GivenPassword::parse(&text[..text.len() - 9]).is_err(),
            "{text}"
        );
    }
}

#[test]
fn plaintext_is_read_as_it_stands() {
    for (text, expected) in [
        ("secret ", "secret "),
        ("$ecret$", "$ecret$"),
        ("{a b}c", "{a b}c"),
        ("{PLAIN}$6$x ", "$6$x "),
        ("{PLAIN.B64}c2VjcmV0", "secret"),
        ("{CLEARTEXT.HEX}736563726574", "secret"),
    ] {
        let Ok(GivenPassword::Plain(password)) = GivenPassword::parse(text) else {
            panic!("{text}");
        };
        assert_eq!(password.expose(), expected);
    }
}

#[test]
fn unsupported_and_expensive_hashes_are_refused() {
    for (text, expected) in [
        ("{CRAM-MD5}00".to_owned(), "CRAM-MD5 is not supported"),
        ("{CRYPT}abcdefghijklm".to_owned(), "DES-CRYPT is not"),
        ("$y$j9T$a$b".to_owned(), "yescrypt is not"),
        ("{SECRET}word".to_owned(), "unknown password scheme"),
        (HASHES[0].replace("$6$", "$6$rounds=1000001$"), "is 1000001"),
        (HASHES[2].replace("$05$", "$15$"), "bcrypt cost"),
        (HASHES[18].replace("$5000$", "$2000001$"), "PBKDF2 rounds"),
        (HASHES[20].replace("m=65536", "m=262145"), "argon2 memory"),
        (HASHES[20].replace("t=3", "t=11"), "argon2 passes"),
    ] {
        let error = GivenPassword::parse(&text).expect_err(&text).to_string();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn a_rehashed_credential_still_matches_the_hash_it_came_from() {
    let rehashed = Credential {
        import_id: replaced_id(&imported(HASHES[10]), &params()).expect("made"),
        ..plain(PASSWORD).credential(&params()).expect("made")
    };
    let matches = |text| GivenPassword::parse(text).expect("read").matches(&rehashed);
    assert!(matches(HASHES[10]) && matches(PASSWORD) && !matches(HASHES[11]));
    assert!(!needs_rehash(&rehashed, &Secret::new(PASSWORD)));
}

#[test]
fn a_password_that_bcrypt_truncates_is_not_rehashed() {
    let long = Secret::new("x".repeat(BCRYPT_BYTES));
    assert!(!needs_rehash(&imported(HASHES[2]), &long));
    assert!(needs_rehash(&imported(HASHES[0]), &long));
}

#[test]
fn an_import_runs_no_argon2() {
    let mut impossible = params();
    impossible.argon2.passes = 0;
    assert!(plain(PASSWORD).credential(&impossible).is_err());
    let given = GivenPassword::parse(HASHES[10]).expect("read");
    let ids = [(); 2].map(|()| given.credential(&impossible).expect("made").import_id);
    assert_ne!(ids[0], ids[1]);
}

#[test]
fn the_id_of_an_earlier_release_stays_and_still_matches() {
    let mut old = imported(HASHES[10]);
    old.import_id = hash(&old.password_hash, &params().argon2).expect("made");
    assert_eq!(replaced_id(&old, &params()).as_ref(), Ok(&old.import_id));
    old.password_hash.clear();
    assert!(
        GivenPassword::parse(HASHES[10])
            .expect("read")
            .matches(&old)
    );
}
