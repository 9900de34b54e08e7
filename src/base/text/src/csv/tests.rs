//! Both readers on wrong quotes, and on what the writer writes.

use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use super::*;

/// The fields of each row with `|` between them, or the reason of its refusal.
fn strict_rows(bytes: &[u8], is_final: bool) -> Vec<String> {
    let mut cursor = Cursor::new(bytes, Utf8, is_final);
    let mut rows = Vec::new();
    loop {
        match cursor.row(b',', true, 3) {
            Ok(fields) => rows.push(fields.join("|")),
            Err(Stop::Bad(reason)) => rows.push(reason),
            Err(Stop::Incomplete) => return rows,
        }
    }
}

#[test]
fn a_cursor_refuses_a_bad_row_and_goes_on() {
    let rows = strict_rows(b"\"a\"b,c\n1,2,3,4\n x , \"y\r\n\" \n\"open\nlast", true);
    let expected = [
        "text follows a closing quote; write a quote within quotes as \"\"",
        "the row has more than 3 fields",
        "x|y\n",
        "a quote is opened and never closed",
        "last",
    ];
    assert_eq!(rows, expected);
}

#[test]
fn a_cursor_waits_for_the_end_of_a_row() {
    for unfinished in ["b", "b\r", "\"b\n", "\"b\""] {
        assert_eq!(
            strict_rows(format!("a\n{unfinished}").as_bytes(), false),
            ["a"],
            "{unfinished:?}"
        );
    }
}

#[test]
fn a_whole_text_has_rows_whatever_its_quotes() {
    let shown = |spaces| {
        let row = |row: Row| {
            format!(
                "{} {} {}",
                row.line,
                row.fields.join("|"),
                row.has_open_quote
            )
        };

        Vec::from_iter(
            rows(
                " a § \"b\" §\"§\"\r\n\"c\n\"\"\" d\r\r\"open\n",
                '§',
                spaces,
            )
            .map(row),
        )
    };

    assert_eq!(
        shown(Spaces::Keep),
        [
            "1  a | \"b\" |§ false",
            "2 c\n\" d false",
            "4  false",
            "5 open\n true"
        ]
    );

    assert_eq!(
        shown(Spaces::Trim),
        [
            "1 a|b|§ false",
            "2 c\n\"d false",
            "4  false",
            "5 open\n true"
        ]
    );
}

#[test]
fn formulas_are_found_behind_spaces_and_in_full_width() {
    for formula in ["=1", "+1", "-1", "@a", "\ta", "\na", "  =1", "＝1"] {
        assert!(is_formula(formula), "{formula:?}");
    }
    for text in ["", "a=1", "'=1", " a"] {
        assert!(!is_formula(text), "{text:?}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn every_reader_reads_what_is_written(fields in prop::collection::vec("[aé#,;\"\n ]{0,5}", 1..4)) {
        let mut line = String::new();
        for (index, field) in fields.iter().enumerate() {
            line.push_str(if index == 0 { "" } else { "," });
            push_field(field, commons_csv_quotes(field, ',', index == 0), &mut line);
        }

        prop_assert_eq!(strict_rows(line.as_bytes(), true), [fields.join("|")]);
        prop_assert_eq!(&first_row(&line, ',', Spaces::Keep).fields, &fields);
        prop_assert_eq!(&first_row(&line, ',', Spaces::Trim).fields, &fields);
    }

    #[test]
    fn an_escaped_formula_is_restored(text in "['=a -]{0,4}") {
        let escaped = escape_formula(&text);
        prop_assert!(!escaped.starts_with(['=', '-']));
        prop_assert_eq!(unescape_formula(&escaped), text);
    }
}
