//! Each user's rights on the source are those that Dovecot 2.3.19 answers to MYRIGHTS.

use super::*;

/// The owner is Ann. `staff` has Ann, Bob and Ian, and `locked` has Cy.
fn translated(folders: &[Vec<Entry>]) -> (String, Vec<String>) {
    let addresses = |names: &str| -> BTreeSet<String> {
        names.split(' ').map(|it| format!("{it}@a.test")).collect()
    };
    let directory = Directory {
        is_assumed: false,
        accounts: addresses("ann bob cy ian"),
        groups: BTreeMap::from([
            ("staff@a.test".to_owned(), Some(addresses("ann bob ian"))),
            ("locked@a.test".to_owned(), Some(addresses("cy"))),
        ]),
    };
    let folders = Vec::from_iter(folders.iter().map(|it| ("Work".to_owned(), it.clone())));
    let mut differences = Differences::new();
    let acls = shares(&directory, "ann@a.test", &folders, &mut differences);
    let grants = acls["Work"].iter().map(|(to, it)| format!("{to} {it}"));
    let grants = Vec::from_iter(grants).join(", ").replace("@a.test", "");
    (grants, differences.into_iter().map(|it| it.1).collect())
}

fn owner() -> EmailAddress {
    "ann@a.test".parse().unwrap()
}

fn file(text: &str) -> Vec<Entry> {
    Entry::of_file(text, &owner()).unwrap()
}

fn imap(line: &str) -> Vec<Entry> {
    let pairs = line.split(", ").map(|it| it.split_once(' ').unwrap());
    let entries = pairs.map(|(name, letters)| Entry::of_imap(name, letters, &owner(), "alee"));
    entries.collect()
}

#[test]
fn an_acl_whose_rights_add_up_is_copied_without_a_note() {
    for (entries, expected) in [
        (
            file("# a\n\nowner akxeilrwts\nuser=Bob akxeilprwts"),
            "bob lrswipkxtea",
        ),
        (file("\"group=staff\" l :read, admin"), "staff lra"),
        (
            file("group=staff lr\ngroup=locked ls"),
            "locked ls, staff lr",
        ),
        (
            file("group=staff lrs\nuser=ian lr\nuser=ian sw"),
            "ian lrsw, staff lrs",
        ),
        (file("anyone lr\nauthenticated l"), "anyone l"),
        (file("anonymous l\nauthenticated lr"), "anyone lr"),
        (file("user=ian lr\n-anyone r"), "ian l"),
        (file("user=ian lrw\n-user=ian w\n-user=bob r"), "ian lr"),
        (
            imap("alee lrswipkxtecdan, $staff lrtcd0, bob lrcd"),
            "bob lrkxte, staff lrt",
        ),
        (
            imap("alee lrswipkxtea, group:staff lrs, ian l"),
            "ian l, staff lrs",
        ),
        (imap("anyone p, bob lr"), "anyone p, bob lr"),
        (imap("bob lrs, #bob l"), "bob l"),
        (
            Vec::from_iter(imap("staff lrs, ian l").into_iter().map(Entry::additive)),
            "ian l, staff lrs",
        ),
    ] {
        assert_eq!(translated(&[entries]), (expected.to_owned(), Vec::new()));
    }
}

#[test]
fn an_exception_gives_nobody_more_rights() {
    const OWN: &str = "shares of their own";
    const UNKNOWN: &str = "which may be anyone";
    for (entries, expected, note) in [
        (
            file("group=staff lrs\nuser=ian l"),
            "bob lrs, ian l, staff l",
            OWN,
        ),
        (imap("$staff lrs, ian l"), "bob lrs, ian l, staff l", OWN),
        (imap("$staff lrs, #ian l"), "bob lrs, ian l, staff l", OWN),
        (file("group=staff lr\nuser=ian"), "bob lr", OWN),
        (file("group=staff lr\n-user=ian r"), "bob lr, staff l", OWN),
        // Cy may join the group later.
        (
            file("group=staff lr\nuser=cy l"),
            "bob lr, cy l, ian lr, staff l",
            OWN,
        ),
        (
            file("group=staff lr\ngroup-override=locked"),
            "bob lr, ian lr",
            OWN,
        ),
        (
            file("user=bob lr\nuser=cy lr\ngroup-override=locked"),
            "bob lr",
            "does not follow",
        ),
        (
            imap("bob lr, cy lr, -#$locked r"),
            "bob lr, cy l",
            "does not follow",
        ),
        (
            file("authenticated lrw\nuser=bob lr"),
            "anyone lr, bob lr",
            "anyone loses them",
        ),
        (
            file("anyone lr\ngroup=staff l"),
            "anyone l, staff l",
            "anyone loses them",
        ),
        (file("group=staff lr\nuser=ilee l"), "staff l", UNKNOWN),
        (file("user=bob lr\ngroup-override=gone"), "", UNKNOWN),
        (file("user=staff lr"), "", "no account has"),
        (file("group=bob lr"), "", "no group has"),
        (imap("anonymous lr"), "", "no account has"),
        (file("owner lrswipkta"), "", "gains the rights xe,"),
        (
            imap("alee lrswipkxtea, !$staff lrswipkxta"),
            "staff lrswipkxta",
            "gains the rights e,",
        ),
    ] {
        let (grants, notes) = translated(&[entries]);
        assert_eq!(grants, expected, "{notes:?}");
        assert!(notes.iter().any(|it| it.contains(note)), "{notes:?}");
    }
}

#[test]
fn folders_in_one_mailbox_keep_their_common_rights() {
    let (grants, notes) = translated(&[file("user=bob l"), file("user=bob lr\nuser=cy lr")]);
    assert_eq!((grants.as_str(), notes.len()), ("bob l", 1));
}

#[test]
fn a_file_that_dovecot_rejects_is_not_read() {
    for line in [
        "ian l",
        " user=ian l",
        "user=ian\tl",
        "user=ian lZ",
        "user=ian lc",
        "user=ian l r",
        "user=ian l # note",
    ] {
        let read = Entry::of_file(&format!("group=staff lr\n{line}"), &owner());
        assert_eq!(read.unwrap_err(), "line 2 is invalid", "{line}");
    }
}
