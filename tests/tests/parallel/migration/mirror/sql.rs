//! The manual's queries, on SQLite tables with the columns of PostfixAdmin, iRedMail and Mailu.

use anyhow::Result;
use postino_tests::Postino;
use postino_tests::imap::Imap;
use postino_tests::program::python;

use super::{expect, recipients, write};

/// Prints the result of the manual's query that starts with a comment, as `mysql --batch` does.
const QUERY: &str = r#"import sqlite3, sys
page, tables, comment = sys.argv[1:]
query = open(page, encoding="utf-8").read().split(f"-- {comment}\n")[1].split(";")[0]
database = sqlite3.connect(":memory:")
database.create_function("concat", -1, lambda *parts: "".join(parts))
database.executescript(tables)
rows = database.execute(query)
for row in [[column[0] for column in rows.description], *rows]:
    print(*row, sep="\t")"#;
/// Of `old-pässword`.
const HASH: &str = "$5$S6HLX3kXcgh6Phpp$/bYZdFW7pp86awPJxQeaoJqEOrwIUTZBZxrccEHJh58";

/// In each system, Ann has 1 GiB and forwards with a copy, Ben is disabled and gets the catch-all's mail, and
/// `old-$D` is a domain alias.
const SYSTEMS: [(&str, &str); 3] = [
    (
        "PostfixAdmin",
        "CREATE TABLE domain (domain, backupmx, active);
        CREATE TABLE mailbox (username, password, name, quota, domain, active);
        CREATE TABLE alias (address, goto, domain, active);
        CREATE TABLE alias_domain (alias_domain, target_domain, active);
        INSERT INTO domain VALUES ('ALL', 0, 1), ('$D', 0, 1);
        INSERT INTO mailbox VALUES ('ann@$D', '$H', 'Ann Lee', 1073741824, '$D', 1), ('ben@$D', '$H', '', -1, '$D', 0);
        INSERT INTO alias VALUES ('ann@$D', 'ann@$D,x@far.test', '$D', 1), ('ben@$D', 'ben@$D', '$D', 1),
            ('@$D', 'ben@$D', '$D', 1), ('off@$D', 'y@far.test', '$D', 0);
        INSERT INTO alias_domain VALUES ('old-$D', '$D', 1);",
    ),
    (
        "iRedMail",
        "CREATE TABLE domain (domain, backupmx, active);
        CREATE TABLE mailbox (username, password, name, quota, domain, active);
        CREATE TABLE forwardings (address, forwarding, domain, is_maillist, active);
        CREATE TABLE alias_domain (alias_domain, target_domain, active);
        INSERT INTO domain VALUES ('$D', 0, 1);
        INSERT INTO mailbox VALUES ('ann@$D', '{CRYPT}$H', 'Ann Lee', 1024, '$D', 1), ('ben@$D', '{CRYPT}$H', '', 0, '$D', 0);
        INSERT INTO forwardings VALUES ('ann@$D', 'ann@$D', '$D', 0, 1), ('ann@$D', 'x@far.test', '$D', 0, 1),
            ('ann@$D', 'y@far.test', '$D', 0, 0), ('$D', 'ben@$D', '$D', 0, 1), ('list@$D', 'list@$D', '$D', 1, 1);
        INSERT INTO alias_domain VALUES ('old-$D', '$D', 1);",
    ),
    (
        "Mailu",
        "CREATE TABLE user (email, password, displayed_name, quota_bytes, enabled, forward_enabled,
            forward_destination, forward_keep);
        CREATE TABLE alias (email, localpart, domain_name, wildcard, destination);
        CREATE TABLE alternative (name, domain_name);
        INSERT INTO user VALUES ('ann@$D', '$H', 'Ann Lee', 1073741824, 1, 1, 'x@far.test', 1),
            ('ben@$D', '$H', '', 0, 0, 0, 'y@far.test', 0);
        INSERT INTO alias VALUES ('%@$D', '%', '$D', 1, 'ben@$D');
        INSERT INTO alternative VALUES ('old-$D', '$D');",
    ),
];

pub(super) async fn the_manuals_queries_import(postino: &Postino) -> Result<()> {
    let page = std::env::var("CARGO_MANIFEST_DIR")? + "/../deploy/docs/import-accounts.md";
    for (system, tables) in SYSTEMS {
        let domain = format!("{}.test", system.to_lowercase());
        let tables = tables.replace("$D", &domain).replace("$H", HASH);
        expect(postino, &format!("domain add {domain}"), 0, &[]).await?;
        for (file, command, part) in [
            (
                "accounts",
                "account",
                "(Ann Lee), imported hash, quota 1 GiB",
            ),
            ("aliases", "alias", "added domain alias old-"),
        ] {
            let rows = python(QUERY, &[&page, &tables, &format!("{system}: {file}.sql")]).await?;
            write(postino, "rows.tsv", &rows)?;
            expect(
                postino,
                &format!("{command} import ~/rows.tsv --mirror"),
                0,
                &[part],
            )
            .await?;
        }
        let [ann, ben] = ["ann", "ben"].map(|user| format!("{user}@{domain}"));
        assert_eq!(
            recipients(postino, &format!("ann@old-{domain}")).await?,
            [ann.as_str(), "x@far.test"]
        );
        assert_eq!(
            recipients(postino, &format!("off@{domain}")).await?,
            [ben.as_str()]
        );
        Imap::login(postino.imap(), &ann, "old-pässword").await?;
        assert!(
            Imap::login(postino.imap(), &ben, "old-pässword")
                .await
                .is_err()
        );
    }
    Ok(())
}
