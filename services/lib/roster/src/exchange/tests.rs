//! Exports of Exchange, read as accounts and as aliases.

use crate::accounts::file::read_all;
use crate::{AccountOptions, Mapping, Notes, Problem, read_aliases};

const EXPORT: &str = r#""DisplayName","Alias","PrimarySmtpAddress","RecipientTypeDetails","AccountDisabled","EmailAddresses","ForwardingSmtpAddress","DeliverToMailboxAndForward"
"Hill, Zoë","zhill","zoe@example.org","UserMailbox","False","SIP:chat@example.org SMTP:zoe@example.org smtp:z@example.org","smtp:home@far.test","True"
"Ex","ex","ex@example.org","UserMailbox","True","SMTP:ex@example.org","smtp:z@example.org","False"
"Desk","desk","desk@example.org","SharedMailbox","True","SMTP:desk@example.org","","False"
"Room 4","r4","r4@example.org","RoomMailbox","True","SMTP:r4@example.org","","False"
"Van","van","van@example.org","EquipmentMailbox","True","SMTP:van@example.org","","False"
"Discovery","d","d@example.org","DiscoveryMailbox","True","smtp:d2@example.org","","False"
"#;

/// The results, the skipped rows and the warnings, with `example.org` left out.
fn told(read: Result<(Vec<String>, Notes), Problem>) -> Vec<String> {
    let (mut all, notes) = match read {
        Ok(read) => read,
        Err(problem) => return vec![format!("error: {}", problem.for_command_line())],
    };
    all.extend(notes.skipped.iter().map(|it| format!("skipped: {it}")));
    all.extend(notes.warnings.iter().map(|it| format!("warning: {it}")));
    Vec::from_iter(all.iter().map(|it| it.replace("@example.org", "@")))
}

fn mappings(columns: &[&str]) -> Vec<Mapping> {
    columns.iter().map(|it| it.parse().unwrap()).collect()
}

fn accounts(bytes: impl AsRef<[u8]>, columns: &[&str]) -> Vec<String> {
    let options = AccountOptions {
        generate_passwords: true,
        columns: mappings(columns),
        ..AccountOptions::default()
    };
    told(read_all(bytes.as_ref(), &options, &|_| true).map(|file| {
        let all = file.accounts.iter().map(|it| {
            let quota = it.quota.map(|it| format!(" {it}")).unwrap_or_default();
            let disabled = if it.disabled { " disabled" } else { "" };
            format!(
                "{:?} {} [{}]{quota}{disabled}",
                it.kind, it.address, it.name
            )
        });
        (all.collect(), file.notes)
    }))
}

fn aliases(bytes: impl AsRef<[u8]>) -> Vec<String> {
    told(read_aliases(bytes.as_ref(), &[]).map(|file| {
        let all = file.entries.iter();
        let all = all.map(|it| format!("{:?} {} -> {}", it.kind, it.name, it.targets.join(" ")));
        (all.collect(), file.notes)
    }))
}

#[test]
fn one_export_gives_accounts_and_aliases_however_it_was_saved() {
    let typed =
        format!("#TYPE Selected.Microsoft.Exchange.Data.Directory.Management.Mailbox\n{EXPORT}");
    let german = typed.replace("\",\"", "\";\"").replace('"', "");
    let german = german.replace("True", "WAHR").replace("False", "FALSCH");
    let polish = EXPORT.replace("True", "PRAWDA").replace("False", "FAŁSZ");
    let wide = |text: &str| Vec::from_iter(text.encode_utf16().flat_map(u16::to_le_bytes));
    for bytes in [
        EXPORT.into(),
        format!("\u{feff}{}", typed.replace('\n', "\r\n")).into_bytes(),
        wide(&format!("\u{feff}{typed}")),
        wide(&format!("\u{feff}{}", german.replace(';', "\t"))),
        format!("sep=;\n{german}").into_bytes(),
        german.into_bytes(),
        polish.into_bytes(),
    ] {
        let expected = [
            "User zoe@ [Hill, Zoë]",
            "User ex@ [Ex] disabled",
            "Shared desk@ [Desk]",
            "Room r4@ [Room 4]",
            "Room van@ [Van]",
            r#"warning: left for postino alias import: "EmailAddresses", "ForwardingSmtpAddress", "DeliverToMailboxAndForward""#,
            r#"warning: ignored columns: "Alias""#,
            "warning: a system mailbox of Exchange is left out",
        ];
        assert_eq!(accounts(&bytes, &[]), expected);
        let expected = [
            "Address z@ -> zoe@",
            "Forwarding zoe@ -> home@far.test zoe@",
            "Forwarding ex@ -> zoe@",
            r#"warning: ignored columns: "Alias""#,
            "warning: addresses of other protocols, such as X500 and SIP, are left out",
            "warning: a system mailbox of Exchange is left out",
        ];
        assert_eq!(aliases(&bytes), expected);
    }
}

#[test]
fn proxy_addresses_are_read_with_any_separator() {
    let proxies = [
        "X500:/o=ExchangeLabs/ou=Exchange Administrative Group (FYD)/cn=1-Bob bob@old.test",
        "smtp:robert@example.org",
        "X400:C=US;A= ;P=Org;S=Hill;",
        "SMTP:bob@example.org",
        "smtp:o'b+x@example.org",
        "SPO:SPO_1@SPO_2",
    ];
    for separator in [" ", ",", ";", ", ", "|", "+", "\n"] {
        let cell = proxies.join(separator);
        let text =
            format!("Alias,PrimarySmtpAddress,EmailAddresses\nbhill,bob@example.org,\"{cell}\"");
        let mut read = aliases(text);
        read.retain(|it| !it.starts_with("warning"));
        assert_eq!(read, ["Address robert@ -> bob@", "Address o'b+x@ -> bob@"]);
    }
}

#[test]
fn a_list_that_the_export_has_lost_is_named() {
    for (cell, expected) in [
        ("System.Collections.ArrayList", "error: the column"),
        (
            "Microsoft.Exchange.Data.ProxyAddressCollection",
            "error: the column",
        ),
        ("{smtp:b@example.org, smtp:c@exa...}", "skipped: the list"),
    ] {
        let text = format!("PrimarySmtpAddress,EmailAddresses\na@example.org,\"{cell}\"");
        let read = aliases(&text);
        assert!(
            read[0].starts_with(expected) && read[0].contains("-join"),
            "{read:?}"
        );
        assert_eq!(accounts(&text, &[])[0], "User a@ []");
    }
    let nicknames = aliases("Alias,PrimarySmtpAddress\nbhill,bob@example.org");
    assert!(
        nicknames[0].contains("Alias is no address"),
        "{nicknames:?}"
    );
}

#[test]
fn forwarding_goes_only_where_the_file_clearly_says() {
    let read = |forwarding: &str| {
        let mut read = aliases(format!(
            "Identity,DisplayName,PrimarySmtpAddress,RecipientTypeDetails,ExternalEmailAddress,\
             ForwardingSmtpAddress,ForwardingAddress,DeliverToMailboxAndForward\n\
             corp/Users/Ann,Ann A,ann@example.org,UserMailbox,,,,False\n\
             corp/Contacts/h@x,H,h@far.test,MailContact,SMTP:h@far.test,,,\n\
             corp/Users/Bob,Bob B,bob@example.org,UserMailbox,,{forwarding}"
        ));
        read.retain(|it| !it.contains("no aliases"));
        read.join("; ")
    };
    for (forwarding, expected) in [
        (
            ",home@far.test,True",
            "Forwarding bob@ -> home@far.test bob@",
        ),
        (",corp/Users/Ann,False", "Forwarding bob@ -> ann@"),
        (",corp/Contacts/h@x,False", "Forwarding bob@ -> h@far.test"),
        (
            "smtp:x@far.test,ann@example.org,False",
            r#"Forwarding bob@ -> ann@; warning: "ForwardingSmtpAddress" is ignored, because "ForwardingAddress" is set"#,
        ),
        (
            "smtp:x@far.test,,",
            "Forwarding bob@ -> x@far.test bob@; warning: without DeliverToMailboxAndForward, the mailbox keeps a copy",
        ),
        (
            "smtp:x@far.test,,perhaps",
            r#"skipped: the column "DeliverToMailboxAndForward" must be True or False"#,
        ),
    ] {
        assert_eq!(read(forwarding), expected);
    }
    for name in [
        "Ann A",
        "ann",
        "corp/Contacts/Ann",
        "corp/C/x@far.test",
        "X (x@far.test)",
    ] {
        let read = read(&format!("smtp:x@far.test,{name},False"));
        assert!(read.starts_with("skipped: the forwarding is not"), "{read}");
    }
}

#[test]
fn recipients_without_a_mailbox_get_no_login() {
    let text = "PrimarySmtpAddress,RecipientTypeDetails,ExternalEmailAddress,EmailAddresses\n\
                all@example.org,MailUniversalDistributionGroup,,smtp:staff@example.org\n\
                temp@example.org,MailUser,SMTP:t@far.test,SMTP:temp@example.org\n\
                new@example.org,FutureMailbox,,\n\
                SystemMailbox{1f05}@example.org,,,";
    let read = accounts(text, &[]).join("\n");
    assert!(read.starts_with("skipped: a group"), "{read}");
    for cause in [
        "must be user, shared",
        "gets no account",
        "a system mailbox",
    ] {
        assert!(read.contains(cause), "{read}");
    }
    let read = aliases(text);
    assert_eq!(read[0], "Address temp@ -> t@far.test");
    assert!(read[1].starts_with("skipped: a group"), "{read:?}");
}

#[test]
fn the_admin_centers_and_whole_objects_are_read() {
    for (text, expected) in [
        (
            "DISPLAY NAME,MAILBOX TYPE,EMAIL ADDRESS\nA,User (Archive),a@example.org",
            "User a@ [A]",
        ),
        (
            "Display name,Email address,Recipient type\nA,a@example.org,SharedMailbox",
            "Shared a@ [A]",
        ),
        ("Email,Mailbox type\na@example.org,Premium", "User a@ []"),
        (
            "Display name,Proxy addresses,User principal name\n\
             A,smtp:a@t.onmicrosoft.com+SMTP:a@example.org,a@t.onmicrosoft.com",
            "User a@ [A]",
        ),
        (
            "PrimarySmtpAddress,LitigationHoldEnabled,UseDatabaseQuotaDefaults,ProhibitSendReceiveQuota\n\
             a@example.org,True,True,Unlimited",
            "User a@ []",
        ),
        (
            "PrimarySmtpAddress,IsValid,AccountDisabled,ProhibitSendReceiveQuota,ExchangeVersion,ObjectCategory\n\
             a@example.org,True,True,\"2 GB (2,147,483,648 bytes)\",0.20,Person",
            "User a@ [] quota 2 GiB disabled",
        ),
    ] {
        assert_eq!(accounts(text, &[])[0], expected, "{text}");
    }
    let mapped = accounts(
        "Email,Nom,Art\na@example.org,A,room",
        &["Nom=name", "Art=type"],
    );
    assert_eq!(mapped, ["Room a@ [A]"]);
    let unknown = accounts("PrimarySmtpAddress,Zablokowany\na@example.org,True", &[]);
    assert!(unknown[0].contains("may say who is blocked"), "{unknown:?}");
}

#[test]
fn a_name_that_has_lost_letters_is_not_stored_silently() {
    let read = |name: &str| accounts(format!("Email,DisplayName\na@example.org,{name}"), &[]);
    for name in ["J?rg", "Ren? Roy", "??"] {
        let read = read(name);
        assert!(read[0].starts_with("skipped") && read[0].contains("-Encoding UTF8"));
    }
    let read = read("Questions?");
    assert!(read[0] == "User a@ [Questions?]" && read[1].contains("-Encoding UTF8"));
}

#[test]
fn a_shared_mailbox_needs_and_gets_no_password() {
    for text in [
        "Email,Mailbox type\na@example.org,Shared",
        "Email,Mailbox type,Password\na@example.org,Shared,secret",
    ] {
        let file = read_all(text.as_bytes(), &AccountOptions::default(), &|_| true);
        assert!(file.unwrap().accounts[0].password.is_none());
    }
}

#[test]
fn an_address_has_one_living_holder() {
    let text = "PrimarySmtpAddress,EmailAddresses,ForwardingSmtpAddress,WhenSoftDeleted\n\
                ann@example.org,smtp:sales@example.org,smtp:home@far.test,2026-01-02\n\
                ann@example.org,smtp:info@example.org,,\n\
                ben@example.org,smtp:sales@example.org smtp:info@example.org,,";
    let twice = "skipped: an address that another row has too is not imported";
    let deleted = "warning: a deleted mailbox is left out";
    assert_eq!(
        aliases(text),
        ["Address sales@ -> ben@", twice, twice, deleted]
    );
}
