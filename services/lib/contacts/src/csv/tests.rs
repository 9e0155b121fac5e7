use super::*;
use crate::Card;

const GOOGLE: &str = "First Name,Last Name,Organization Name,Birthday,Notes,Labels,E-mail 1 - Label,E-mail 1 - Value,\
    Phone 1 - Label,Phone 1 - Value,Address 1 - Label,Address 1 - Street,Address 1 - City\n\
    Alice,Example,=1+1,1980-02-01,\"one\n\"\"two\"\"\",Choir ::: * myContacts,Work,a@a.test ::: b@a.test,Boat,+1 555 0100,Home,1 Main St,Zürich\n";

fn cards(text: &str) -> Vec<Card> {
    read(text)
        .unwrap()
        .into_iter()
        .map(|it| it.1.unwrap())
        .collect()
}

fn texts(text: &str) -> Vec<String> {
    cards(text)
        .iter()
        .map(|it| it.to_string().replace("\r\n ", ""))
        .collect()
}

fn assert_has(card: &str, lines: &[&str]) {
    for line in lines {
        assert!(card.contains(&format!("{line}\r\n")), "{line} in {card}");
    }
}

#[test]
fn googles_old_and_new_columns_give_a_card_and_its_group() {
    let found = texts(GOOGLE);
    assert_eq!(found.len(), 2);
    assert_has(
        &found[0],
        &[
            "FN:Alice Example",
            "N:Example;Alice;;;",
            "BDAY:1980-02-01",
            "NOTE:one\\n\"two\"",
            "EMAIL;TYPE=WORK:a@a.test",
            "EMAIL;TYPE=WORK:b@a.test",
            ".TEL:+1 555 0100",
            ":Boat",
            "ADR;TYPE=HOME:;;1 Main St;Zürich;;;",
            "CATEGORIES:Choir",
        ],
    );
    assert_has(&found[1], &["FN:Choir", cards(GOOGLE)[0].uid()]);
    let old = GOOGLE
        .replace("First", "Given")
        .replace("Last", "Family")
        .replace("Labels", "Group Membership")
        .replace("Label", "Type")
        .replace("Organization", "Organization 1 -");
    assert_eq!(texts(&old), found);
}

#[test]
fn outlooks_defaults_are_dropped_and_unknown_columns_are_kept() {
    let found = texts(
        "Title,First Name,Business Street,Business Street 2,Mobile Phone,Anniversary,Gender,Priority,Hobby,\
        E-mail Address,E-mail Type,E-mail Display Name,E-mail 2 Address\n\
        Dr.,Bob,1 Main St,Floor 2,0100,0/0/00,Unspecified,Normal,chess,/o=Org/cn=bob,EX,Bob (bob@a.test),b@b.test",
    );
    assert_has(
        &found[0],
        &[
            "N:;Bob;;Dr.;",
            "ADR;TYPE=WORK:;;1 Main St\\nFloor 2;;;;",
            "TEL;TYPE=CELL:0100",
            "\nEMAIL:bob@a.test",
            "\nEMAIL:b@b.test",
            "NOTE:Hobby: chess",
        ],
    );
    assert_eq!(
        texts("Vorname;Ort privat;Geburtstag\nBob;Bern;1.2.1980"),
        texts("Birthday,First Name,Home City\n1980-02-01,Bob,Bern")
    );
}

#[test]
fn the_way_of_saving_changes_nothing() {
    for text in [
        GOOGLE.replace(',', "\t"),
        GOOGLE.replace(',', " , "),
        GOOGLE.replace('\n', "\r"),
        format!("```csv\n{GOOGLE}# end\n```\n"),
        format!("sep=;\nContacts\n\n{};;;\n", GOOGLE.replace(',', ";")),
    ] {
        assert_eq!(texts(&text), texts(GOOGLE), "{text}");
    }
    read("Subject,Start Date,Categories\nLunch,1/2/2027,x").unwrap_err();
}

#[test]
fn a_bad_row_is_named_and_the_next_is_read() {
    for (row, why) in [
        ("\"open,1,", "quotation mark"),
        ("a,b,,d", "more cells"),
        ("a,4.9E+11,", "spreadsheet"),
        ("a,,1/2/1980", "day or with the month"),
        ("a,,1981-02-29", "does not exist"),
        (",,1980-02-01", "no name"),
    ] {
        let found = read(&format!(
            "Name,Phone,Birthday\n\"two\nlines\"\n\n{row}\n\"Bob\",1,"
        ))
        .unwrap();
        assert!(
            matches!(&found[..], [(2, Ok(_)), (5, Err(error)), (6, Ok(_))] if error.to_string().contains(why)),
            "{found:?}"
        );
    }
}

#[test]
fn other_dates_show_the_order_of_day_and_month() {
    for (other, expected) in [
        ("31/1/1990", "BDAY:1980-02-01"),
        ("1/31/1990", "BDAY:1980-01-02"),
    ] {
        assert_has(
            &texts(&format!("Name,Birthday\na,1/2/1980\nb,{other}"))[0],
            &[expected],
        );
    }
}

#[test]
fn an_export_guards_formulas_and_is_read_back() {
    let file = String::from_utf8(write_csv(&cards(GOOGLE))).unwrap();
    assert!(
        file.contains("\"'=1+1\"") && file.contains("\"'+1 555 0100\""),
        "{file}"
    );
    let lines = |text| {
        BTreeSet::from_iter(
            texts(text)[0]
                .lines()
                .filter(|it| !it.starts_with("UID"))
                .map(str::to_owned),
        )
    };
    assert_eq!(lines(file.trim_start_matches('\u{feff}')), lines(GOOGLE));
}
