//! `account import` and `alias import` with the exports of other systems.

use std::os::unix::fs::PermissionsExt as _;

use anyhow::{Context, Result};
use postino_tests::Postino;
use postino_tests::imap::Imap;
use postino_tests::process::binary;
use postino_tests::program::run_with;
use serde_json::{Value, json};

const EXPORT: &str = "\
Display name,Block credential,Proxy addresses,Quota (MB),User principal name
Nora Example,False,SMTP:nora@example.org+smtp:sales@example.org,500,nora@example.org
Omar Example,True,,500,omar@example.org
";
const MAILBOXES: &str = "\u{feff}#TYPE Selected.Mailbox\r
DisplayName;Alias;PrimarySmtpAddress;RecipientTypeDetails;AccountDisabled;EmailAddresses;ForwardingAddress;DeliverToMailboxAndForward\r
Hill, Zoë;zhill;zoe@example.org;UserMailbox;FALSCH;SMTP:zoe@example.org smtp:z@example.org;desk@t.onmicrosoft.com;WAHR\r
Desk;desk;desk@example.org;SharedMailbox;WAHR;SMTP:desk@example.org smtp:desk@t.onmicrosoft.com;;FALSCH\r
Van;van;van@example.org;EquipmentMailbox;WAHR;SMTP:van@example.org;;FALSCH\r
";

#[tokio::test]
async fn an_export_without_passwords_gets_generated_ones_in_a_private_file() -> Result<()> {
    let builder = Postino::builder().set("access.imap.login_failure_delay", "0s");
    let postino = builder.start().await?;
    postino.until_risen().await?;
    let directory = tempfile::tempdir()?;
    let path = |name: &str| directory.path().join(name).to_string_lossy().into_owned();
    let (export, list, taken) = (path("users.csv"), path("passwords.csv"), path("taken"));
    std::fs::write(&export, EXPORT)?;
    std::fs::write(&taken, "earlier passwords")?;

    let import = async |more: &[&str]| {
        let command = [&["account", "import", &export], more].concat();
        postino.command(&command).await
    };
    for (more, cause) in [
        (&[][..], "no password column"),
        (&["--generate-passwords", &taken], "the file exists"),
    ] {
        let refused = import(more).await?;
        let is_named = refused.code == 1 && refused.stderr.contains(cause);
        assert!(is_named, "{refused:?}");
    }
    assert_eq!(std::fs::read_to_string(&taken)?, "earlier passwords");
    let dry_run = import(&["--generate-passwords", &list, "--dry-run"]).await?;
    assert!(dry_run.success()?.contains("would add 2 accounts"));
    assert!(!std::fs::exists(&list)?);

    let imported = import(&["--generate-passwords", &list]).await?;
    assert_eq!(imported.code, 0, "{imported:?}");
    let mode = std::fs::metadata(&list)?.permissions().mode();
    assert_eq!(mode & 0o777, 0o600);
    let passwords = std::fs::read_to_string(&list)?;
    for (user, is_enabled) in [("nora@example.org", true), ("omar@example.org", false)] {
        let mut rows = passwords.lines().filter_map(|line| line.split_once(','));
        let (_, password) = rows.find(|row| row.0 == user).context("a password")?;
        let login = Imap::login(postino.imap(), user, password).await;
        assert_eq!(login.is_ok(), is_enabled, "{user}");
        for shown in [&imported.text(), &imported.stderr, &postino.output()] {
            assert!(!shown.contains(password));
        }
    }
    let accounts = postino.done(&["account", "list"]).await?;
    assert_eq!(accounts.matches("500 MiB").count(), 2, "{accounts}");

    postino.done(&["alias", "import", &export]).await?;
    let aliases = postino.done(&["alias", "list", "--json"]).await?;
    let aliases: Vec<Value> = serde_json::from_str(&aliases)?;
    let sales = json!({"address": "sales@example.org", "targets": ["nora@example.org"]});
    assert!(aliases.contains(&sales), "{aliases:?}");
    an_exchange_export_serves_both_imports(&postino).await?;
    a_weak_password_is_set_with_a_warning(&postino).await?;
    a_second_import_adds_missing_names(&postino).await
}

async fn an_exchange_export_serves_both_imports(postino: &Postino) -> Result<()> {
    let path = |name: &str| postino.data().with_file_name(name).display().to_string();
    let (export, list) = (path("mailboxes.csv"), path("new-passwords.csv"));
    let bytes = MAILBOXES.encode_utf16().flat_map(u16::to_le_bytes);
    std::fs::write(&export, Vec::from_iter(bytes))?;
    let accounts = ["account", "import", &export, "--generate-passwords", &list];
    postino.done(&accounts).await?;
    let passwords = std::fs::read_to_string(&list)?;
    assert_eq!(passwords.matches('@').count(), 1, "only the user has one");
    let listed = postino.done(&["account", "list", "--json"]).await?;
    let listed: Vec<Value> = serde_json::from_str(&listed)?;
    for (name, state) in [("Hill, Zoë", "active"), ("Desk", "shared"), ("Van", "room")] {
        let account = listed.iter().find(|it| it["name"] == name).context(name)?;
        assert_eq!(account["state"], state);
    }
    let added = postino.done(&["alias", "import", &export]).await?;
    assert!(added.contains("added 2 entries"), "{added}");

    let again = postino.command(&accounts).await?;
    assert!(
        again.text().contains("added 0 accounts, skipped 3"),
        "{again:?}"
    );
    let again = postino.done(&["alias", "import", &export]).await?;
    for line in [
        "unchanged alias z@example.org -> zoe@example.org",
        "unchanged forwarding zoe@example.org -> desk@example.org, keeping a copy",
    ] {
        assert!(again.contains(line), "{again}");
    }
    Ok(())
}

async fn a_weak_password_is_set_with_a_warning(postino: &Postino) -> Result<()> {
    let file = postino.data().with_file_name("weak.csv");
    std::fs::write(&file, "email,password\nvera@example.org,vera2026\n")?;
    let import = ["account", "import", &file.to_string_lossy()];
    let imported = postino.command(&import).await?;
    let is_warned = imported
        .stderr
        .contains("line 2: vera@example.org gets a weak password");
    assert!(imported.code == 0 && is_warned, "{imported:?}");
    Imap::login(postino.imap(), "vera@example.org", "vera2026").await?;
    Ok(())
}

async fn a_second_import_adds_missing_names(postino: &Postino) -> Result<()> {
    let (binary, data) = (
        binary()?.display().to_string(),
        postino.data().display().to_string(),
    );
    let import = ["account", "import", "-", "--data", &data];
    let file = "email,name,password\nvera@example.org,Vera Lee,other\nzoe@example.org,Z,other\n";
    let imported = run_with(&binary, &import, file.as_bytes()).await?;
    assert!(
        imported.text().contains("changed 1, skipped 1"),
        "{imported:?}"
    );
    let listed = postino.done(&["account", "list", "--json"]).await?;
    assert!(
        listed.contains("Vera Lee") && listed.contains("Hill, Zoë"),
        "{listed}"
    );
    Imap::login(postino.imap(), "vera@example.org", "vera2026").await?;
    let empty = run_with(&binary, &import, b"").await?;
    assert!(
        empty.code == 1 && empty.stderr.contains("need -i"),
        "{empty:?}"
    );
    Ok(())
}
