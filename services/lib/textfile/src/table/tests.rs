use super::*;

fn cells(record: &Record) -> Vec<String> {
    Vec::from_iter((0..record.width()).map(|column| record.cell(column).to_owned()))
}

fn shown(text: &str, style: Style) -> Vec<String> {
    let show = |it: Record| {
        let open = if it.has_open_quote { " open" } else { "" };
        format!("{}{open}: {}", it.line, cells(&it).join("|"))
    };
    records(text, b',', style).map(show).collect()
}

#[test]
fn the_exact_style_agrees_with_the_csv_crate() {
    let mut random = fastrand::Rng::with_seed(4180);
    let pieces = ["a", "é", " ", ",", ",", "\"", "\"", "\n", "=", ";"];
    for _ in 0..5000 {
        let length = random.usize(..16);
        let text = String::from_iter((0..length).map(|_| pieces[random.usize(..pieces.len())]));
        let mut reader = csv::ReaderBuilder::new();
        let reader = reader.has_headers(false).flexible(true);
        let expected = reader.from_reader(text.as_bytes()).into_records();
        let expected = expected.map(|row| Vec::from_iter(row.unwrap().iter().map(str::to_owned)));
        let mut expected = Vec::from_iter(expected);
        expected.retain(|row| row.iter().any(|cell| !cell.trim().is_empty()));
        let found = records(&text, b',', Style::Exact).map(|it| cells(&it));
        assert_eq!(Vec::from_iter(found), expected, "{text:?}");
    }
}

#[test]
fn styles_differ_in_spaces_and_stray_quotes() {
    let text = "a , \" b,\" \n\n,,\n\"c\"d,=\"007\"\n\"e\nf";
    for (style, expected) in [
        (
            Style::Exact,
            &["1: a | \" b| \n\n,,\nc\"d|=\"007\"", "5 open: e\nf"][..],
        ),
        (
            Style::Padded,
            &["1: a| b,", "4: cd|=\"007\"", "5 open: e\nf"],
        ),
        (
            Style::Prose,
            &["1: a| b,", "4: \"c\"d|007", "5 open: \"e", "6: f"],
        ),
    ] {
        assert_eq!(shown(text, style), expected, "{style:?}");
    }
    let record = records("\"a\",\"b\"c", b',', Style::Exact).next().unwrap();
    assert!(!record.is_partly_quoted(0) && record.is_partly_quoted(1));
}

#[test]
fn the_best_delimiter_wins_and_a_tie_goes_to_the_comma() {
    for (text, expected) in [
        ("a;b,c;d", b';'),
        ("a\tb", b'\t'),
        ("a|b,c", b','),
        ("a", b','),
        ("sep=:\na:b", b':'),
    ] {
        let width = |delimiter| Some(records(text, delimiter, Style::Exact).next()?.width());
        assert_eq!(best_delimiter(text, width), Some(expected), "{text}");
    }
}
