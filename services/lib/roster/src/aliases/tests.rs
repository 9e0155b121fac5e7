use super::*;

/// The entries and problems, with `example.org` left out.
fn read_with(text: &str, columns: &[&str]) -> Vec<String> {
    let columns: Vec<Mapping> = columns.iter().map(|it| it.parse().unwrap()).collect();
    let file = match read_aliases(text.replace('@', "@example.org").as_bytes(), &columns) {
        Ok(file) => file,
        Err(problem) => return vec![format!("error {}: {problem}", problem.line)],
    };
    let entries = file.entries.iter();
    let entries = entries.map(|it| format!("{} -> {}", it.name, it.targets.join(" ")));
    let skipped = file.notes.skipped.iter();
    let skipped = skipped.map(|it| format!("skipped {}: {it}", it.line));
    let all = entries.chain(skipped);
    all.map(|line| line.replace("@example.org", "@")).collect()
}

#[test]
fn each_layout_gives_the_same_alias() {
    for text in [
        "team@ ann@, ben@",
        "team@\tann@,ben@",
        "team@: ann@,\n  ben@",
        "team@,ann@,ben@",
        "\"team@\";\"ann@, ben@\"",
        "team@, ann@\nTEAM@, ben@",
        "Alias,Targets\nteam@,ann@,ben@",
        "Lists\n\nalias\ttarget\nteam@\tAnn A <ann@>; ben@",
        "sep=;\nZiel;Alias\n\"ann@\nben@\";team@",
        "alias,Member 1,Member 2,note\nteam@,ann@,ben@,text",
        "address,goto,domain,active\nteam@,\"ann@,ben@\",x.test,1\nold@,ann@,x.test,0",
        "Group Email [Required],Member Email,Member Type,Member Role\n\
         team@,ann@,USER,OWNER\nteam@,ben@,USER,MEMBER",
        "email,aliases\nann@,team@\nben@,team@\ncarl@,",
    ] {
        assert_eq!(read_with(text, &[]), ["team@ -> ann@ ben@"], "{text}");
    }
}

#[test]
fn proxy_addresses_of_microsoft_365_become_aliases() {
    let text = "Block credential,Proxy addresses,User principal name\n\
                True,SMTP:ann@+smtp:a+b@+SIP:chat@+X500:/o=x/cn=y+smtp:sales@,ann@\nFalse,,ben@";
    assert_eq!(read_with(text, &[]), ["a+b@ -> ann@", "sales@ -> ann@"]);
}

#[test]
fn a_postfix_entry_is_no_header() {
    let expected = ["mail -> root", "list -> ann@"];
    assert_eq!(read_with("mail\troot\nlist\tann@", &[]), expected);
}

#[test]
fn unknown_headings_are_named_and_can_be_mapped() {
    let text = "Odbiorca;Skrót\nann@;team@";
    let expected = ["error 1: the heading \"Odbiorca\" of column 1 is unknown"];
    assert_eq!(read_with(text, &[]), expected);
    for columns in [["skrót=alias", "Odbiorca=target"], ["2=alias", "1=target"]] {
        assert_eq!(read_with(text, &columns), ["team@ -> ann@"]);
    }
    let accounts = read_with("email,password\nann@,secret", &[]);
    assert!(accounts[0].contains("do not name both"), "{accounts:?}");
}

#[test]
fn a_row_that_was_split_wrongly_is_skipped() {
    let read = read_with("target,alias\nann@,ben@,team@", &[]);
    assert!(
        read[0].starts_with("skipped 2: too many fields"),
        "{read:?}"
    );
}

#[test]
fn a_column_that_may_block_a_member_is_not_ignored() {
    let text = "Group Email,Member Email,Member Status\nteam@,ann@,Active\nteam@,ben@,Suspended";
    assert!(read_with(text, &[])[0].contains("\"Member Status\" may say who is blocked"));
    assert_eq!(
        read_with(text, &["Member Status=status"]),
        ["team@ -> ann@"]
    );
}

#[test]
fn every_repeated_column_is_read() {
    for (text, columns) in [
        ("email,alias,alias\nann@,a@,b@", &[][..]),
        ("email,alias,alias,alias,alias\nann@,,a@,b@,A@", &[]),
        ("Email;Alias 1;Alias 2\nann@;a@;b@", &[]),
        ("alias,alias.1,target\na@,b@,ann@", &[]),
        ("email,x,x\nann@,a@,b@", &["x=alias"]),
        ("email,x,y\nann@,a@,b@", &["x=alias", "y=alias"]),
        ("email,alias,alias,alias\nann@,a@,c@,b@", &["3=ignore"]),
        ("PrimarySmtpAddress,alias,alias\nann@,a@,b@", &[]),
    ] {
        let read = read_with(text, columns);
        assert_eq!(read, ["a@ -> ann@", "b@ -> ann@"], "{text}");
    }
    let read = read_with("alias,x,x\nteam@,ann@,ben@", &["x=target"]);
    assert_eq!(read, ["team@ -> ann@ ben@"]);
    let read = read_with("email,email\na@,ann@", &["email=alias"]);
    assert_eq!(read, ["a@ -> ann@"]);
}

#[test]
fn a_file_that_may_hide_entries_says_so() {
    let hidden = read_aliases(
        b"alias,target\na@x.test,\"b@x.test\nc@x.test,d@x.test\n",
        &[],
    );
    let names = hidden.unwrap().context.skipped_names;
    assert!(names.contains(&"c@x.test".to_owned()), "{names:?}");
    let doubt = |text: &str| {
        let file = read_aliases(text.replace('@', "@example.org").as_bytes(), &[]).unwrap();
        file.context.doubt.map(|it| it.line)
    };
    assert_eq!(doubt("a@ b@\nann@ ann@,\n"), Some(2));
    assert_eq!(doubt("alias,target\na@,\"b@\n"), Some(2));
    assert_eq!(doubt("alias,target\na@,\"b@\nc@,d@\"\n"), Some(2));
    assert_eq!(doubt("alias,target\na@,\"b@,\nc@,\nd@\"\n"), None);
}
