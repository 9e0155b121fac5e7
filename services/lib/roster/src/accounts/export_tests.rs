//! Files whose columns are not simply address and password.

use super::tests::{options, read, read_with};
use super::*;

fn generating(columns: &[&str]) -> AccountOptions {
    AccountOptions {
        generate_passwords: true,
        columns: columns.iter().map(|it| it.parse().unwrap()).collect(),
        ..AccountOptions::default()
    }
}

/// The accounts and problems, without the warnings.
fn generate(text: &str, columns: &[&str]) -> Vec<String> {
    let mut read = read_with(text, &generating(columns));
    read.retain(|line| !line.starts_with("warning"));
    read
}

#[test]
fn a_name_never_becomes_a_password() {
    let text = "email,name\nnora@example.org,Nora Example";
    let refused = read(text);
    assert!(refused[0].starts_with("error 1: the file has no password column"));
    assert!(refused[0].contains("--generate-passwords"), "{refused:?}");
    assert_eq!(generate(text, &[]), ["account nora@example.org, generated"]);
    for value in [
        "Nora Example",
        "\"Example, Nora\"",
        "Sales",
        "山田",
        "active",
        "2 GB",
        "2021-03-04",
        "+49 30 1234567",
    ] {
        let text = format!("nora@example.org,{value}");
        assert!(
            read(&text)[0].starts_with("error 1: no heading says"),
            "{value}"
        );
        let ignored = generate(&text, &["2=ignore"]);
        assert_eq!(ignored, ["account nora@example.org, generated"]);
    }
}

#[test]
fn name_is_the_display_name_beside_an_address_column() {
    for (text, columns, name, warnings) in [
        ("email,name,password\nA@,Ann Lee,x", "", "Ann Lee", 0),
        ("Name;E-Mail\n山田;A@", "", "山田", 0),
        ("name,email,Display name\nLee,A@,Ann Lee", "", "Ann Lee", 1),
        ("name,email\na.lee,A@", "", "", 1),
        ("name,email\na.lee,A@", "name=name", "a.lee", 0),
        ("name,password\nA@,x", "name=address", "", 0),
        ("email,name\nA@,Ann", "name=ignore", "", 0),
        ("Vorname;Name;E-Mail\nAnn;Lee;A@", "", "", 1),
        ("email,name\nA@,J?rg", "", "", 1),
    ] {
        let text = text.replace("A@", "a@example.org");
        let options = generating(&Vec::from_iter(columns.split_whitespace()));
        let file = super::file::read_all(text.as_bytes(), &options, &|_| true).unwrap();
        assert_eq!(file.accounts[0].name, name, "{text}");
        assert_eq!(file.notes.warnings.len(), warnings, "{text}");
    }
}

#[test]
fn plaintext_without_a_heading_needs_the_option_or_a_mapping() {
    let text = "a@example.org,pw-1-Zq8x";
    let expected = [
        "account a@example.org [pw-1-Zq8x]",
        "warning 1: the file has no header row; column 2 is read as the password",
    ];
    assert_eq!(read_with(text, &options()), expected);
    assert!(generate(text, &[])[0].starts_with("error 1: no heading says"));
    assert_eq!(generate(text, &["2=password"]), expected[..1]);
    let hashed = generate("a@example.org,HASH\nb@example.org", &[]);
    let expected = [
        "account a@example.org, imported hash",
        "account b@example.org, generated",
    ];
    assert_eq!(hashed, expected);
}

#[test]
fn a_column_of_guessable_values_is_not_taken_for_passwords() {
    for values in [
        ["HR", "IT"],
        ["sales", "marketing"],
        ["jdoe", "asmith"],
        ["j.doe-1984@far.test", "h2@example.org"],
        ["HR", "research & development"],
    ] {
        let text = format!("h1@example.org,{}\nh2@example.org,{}", values[0], values[1]);
        let refused = read(&text);
        assert!(refused[0].starts_with("error 1: no heading says that column 2"));
        assert!(refused[0].contains("--column"), "{refused:?}");
        assert_eq!(generate(&text, &["2=password"]).len(), 2);
    }
    let text =
        "a@example.org,Zq8x@v4Kp.7\nb@example.org,summer\nc@example.org,quiet marble lantern";
    assert_eq!(read(text)[1], "account b@example.org [summer]");
}

#[test]
fn a_weak_password_without_a_heading_is_imported() {
    for password in [
        "Welcome2026!",
        "summer24",
        "123456",
        "changeme",
        "ChangeMe",
        "secret",
        "ann1",
    ] {
        let read = read_with(&format!("ann@example.org,{password}"), &options());
        assert_eq!(read[0], format!("account ann@example.org [{password}]"));
        assert!(read[1].contains("is read as the password"), "{read:?}");
    }
    for value in ["HR", "sales", "R&D", "j.doe", "Ann Lee", "ann@far.test"] {
        let refused = read(&format!("ann@example.org,{value}"));
        assert!(refused[0].starts_with("error 1: no heading"), "{value}");
    }
}

#[test]
fn a_microsoft_365_export_keeps_blocked_and_deleted_users_out() {
    let text = "\
Block credential,City,DirSyncEnabled,Display name,Password never expires,Soft deletion time stamp,State,Street address,Strong password required,Usage location,User principal name
False,Bergen,True,Ann A,True,,WA,\"1 Main St\nFloor 2\",True,NO,ann@example.org
True,Bergen,False,Ben B,False,,WA,,True,NO,ben@example.org
False,,False,Cy C,False,2026-01-02 10:00:00Z,,,True,NO,cy@example.org
False,,False,Guest,False,,,,True,,g_far.test#EXT#@example.org";
    let expected = [
        "account ann@example.org, generated",
        "account ben@example.org, generated, disabled",
        "account cy@example.org, generated, disabled",
        "skipped 6: the user is a guest from another organisation",
    ];
    assert_eq!(generate(text, &[]), expected);
}

#[test]
fn the_other_layouts_of_microsoft_are_read() {
    for text in [
        "userPrincipalName,displayName,mail,accountEnabled\na@example.org,A,,False",
        "userPrincipalName,mail,accountEnabled\nx@far.test,a@example.org,False",
        "Username,Address,Sign-in status\na@example.org,1 Main St,Blocked",
        "#TYPE Selected.Mailbox\n\"PrimarySmtpAddress\",\"AccountDisabled\"\n\"a@example.org\",\"True\"",
        "version:v1.0\nUser name [userPrincipalName] Required,Block sign in (Yes/No) [accountEnabled] Required\na@example.org,Yes",
        "Anzeigename;Benutzerprinzipalname;Gesperrt\nA;a@example.org;WAHR",
    ] {
        let expected = ["account a@example.org, generated, disabled"];
        assert_eq!(generate(text, &[]), expected, "{text}");
    }
}

#[test]
fn a_google_export_has_masked_passwords_and_a_status() {
    let text = "\
First Name [Required],Email Address [Required],Password [Required],Password Hash Function [UPLOAD ONLY],Status [READ ONLY],Recovery Email,2sv Enrolled [READ ONLY],Change Password at Next Sign-In,New Status [UPLOAD ONLY]
Ann,ann@example.org,****,,Active,ann@far.test,True,False,
Ben,ben@example.org,****,,Suspended,,False,False,
Cy,cy@example.org,e5e9fa1ba31ecd1ae84f75caaa474f3a663f05f4,SHA-1,Active,,False,True,Archived
Di,di@example.org,****,,On leave,,False,False,";
    let read = generate(text, &[]);
    let expected = [
        "account ann@example.org, generated",
        "account ben@example.org, generated, disabled",
        "account cy@example.org, imported hash, disabled",
    ];
    assert_eq!(read[..3], expected);
    assert!(read[3].starts_with("skipped 5: the column \"Status [READ ONLY]\" must be"));
}

#[test]
fn a_column_that_may_block_a_user_is_never_just_ignored() {
    for (heading, first, second, field) in [
        ("Zablokowany", "TRUE", "FALSE", "disabled"),
        ("flag", "0", "1", "active"),
        ("State", "Suspended", "Active", "status"),
        ("Locked since", "2026-01-02", "", "deleted"),
    ] {
        let text = format!("email,{heading}\na@example.org,{first}\nb@example.org,{second}");
        let refusal = format!("error 1: the column {heading:?} may say who is blocked");
        assert!(generate(&text, &[])[0].starts_with(&refusal), "{heading}");
        let mapped = generate(&text, &[&format!("{heading}={field}")]);
        assert!(mapped[0].ends_with("disabled") && mapped[1].ends_with("generated"));
        let ignored = read_with(&text, &generating(&[&format!("{heading}=ignore")]));
        assert!(ignored.iter().all(|line| line.ends_with("generated")));
    }
}

#[test]
fn unknown_headings_are_named_and_can_be_mapped() {
    let text = "Nom;Bústia;Clau\nA;a@example.org;pw-1";
    assert!(read(text)[0].starts_with("error 1: the heading \"Bústia\" of column 2 is unknown"));
    for columns in [
        ["bustia=email", "Clau=password"],
        ["2=address", "3=password"],
    ] {
        assert_eq!(generate(text, &columns), ["account a@example.org [pw-1]"]);
    }
    let mistyped = generate(text, &["Bústia=address", "Klau=password"]);
    assert!(mistyped[0].starts_with("error 0: the file has no column \"Klau\""));
    assert!(read("Bústia,password\na@example.org,x")[0].contains("unknown headings: \"Bústia\""));
    assert!("Clau=secret".parse::<Mapping>().is_err());
}

#[test]
fn a_heading_gives_the_unit_of_a_quota() {
    for heading in ["Quota (MB)", "quota_mb", "QuotaMB", "Mailbox quota in MiB"] {
        let text = format!("email,password,{heading}\na@example.org,x,500");
        assert_eq!(read(&text), ["account a@example.org, quota 500 MiB [x]"]);
    }
}

#[test]
fn a_space_after_every_comma_is_not_part_of_the_password() {
    for text in [
        "name, email, password\nA, a@example.org, Zq8x v4Kp",
        "email         , password, name\na@example.org , Zq8x v4Kp     , \"A, B\"",
        "email, password\na@example.org, \"Zq8x v4Kp\"",
        "a@example.org, Zq8x v4Kp",
    ] {
        let read = read(text);
        assert_eq!(read[0], "account a@example.org [Zq8x v4Kp]", "{text}");
        assert!(!read.iter().any(|line| line.contains("space")), "{read:?}");
    }
}

#[test]
fn an_open_quote_does_not_hide_rows() {
    let read = read("email,password,name\na@example.org,x,\"A\nb@example.org,y,B");
    assert!(read[0].starts_with("skipped 2: a quoted field"), "{read:?}");
}

#[test]
fn a_remark_is_no_password() {
    for remark in ["(unchanged)", "(not set)", "<hidden>", "[REDACTED]"] {
        let text = format!("email,password\nnora@example.org,{remark}");
        assert_eq!(
            generate(&text, &[]),
            ["account nora@example.org, generated"]
        );
    }
}

#[test]
fn a_quote_in_a_name_hides_no_column_or_row() {
    let file = |first: &str, second: &str| {
        format!(
            "address\thash\tname\tactive\na@example.org\tHASH\t{first}\t0\nb@example.org\tHASH\t{second}\t0\n"
        )
    };
    let expected =
        ["a", "b"].map(|it| format!("account {it}@example.org, imported hash, disabled"));
    for (first, second) in [
        ("\"A", "B"),
        ("A", "\"B"),
        ("\"A", "B\""),
        ("\"A", "\"B\" C"),
    ] {
        assert_eq!(read(&file(first, second)), expected, "{first} {second}");
    }
    let commas = read(&file("A", "\"B").replace('\t', ","));
    assert!(commas[1].starts_with("skipped 3: a quote"), "{commas:?}");
}
