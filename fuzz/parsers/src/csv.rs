//! CSV: both readers take any input, and read a written row back.

use milena_text::csv::{self, Charset, Cursor, Spaces, Stop, Units, Utf8};

const SEPARATORS: [char; 4] = [',', ';', '\t', '→'];
const FIELDS_MAX: usize = 100;

/// Reads the input as a file, and as the fields of one row with `|` between them.
pub fn run(input: &[u8]) {
    for units in [Units::Bytes, Units::Utf16Le, Units::Utf16Be] {
        read_file(input, units, true);
        read_file(input, units, false);
    }

    let Ok(text) = str::from_utf8(input) else {
        return;
    };
    let fields = Vec::from_iter(text.split('|'));
    for separator in SEPARATORS {
        for spaces in [Spaces::Keep, Spaces::Trim] {
            assert!(csv::rows(text, separator, spaces).all(|row| !row.fields.is_empty()));
        }

        let written = write(&fields, separator, |field, index| {
            csv::commons_csv_quotes(field, separator, index == 0)
        });
        assert_eq!(
            csv::first_row(&written, separator, Spaces::Keep).fields,
            fields
        );
    }

    // A cursor gives every line break in a field as LF.
    let written = write(&fields, ',', |field, _| csv::has_any_separator(field));
    let expected = fields
        .iter()
        .map(|field| field.replace("\r\n", "\n").replace('\r', "\n"));
    let mut cursor = Cursor::new(written.as_bytes(), Utf8, true);
    assert_eq!(cursor.row(b',', false, usize::MAX), Ok(expected.collect()));
    assert_eq!(cursor.at, written.len());

    assert_eq!(csv::unescape_formula(&csv::escape_formula(text)), text);
}

fn read_file(input: &[u8], units: Units, is_final: bool) {
    let mut cursor = Cursor::new(input, Ascii(units), is_final);
    loop {
        let start = cursor.at;
        if cursor.row(b',', true, FIELDS_MAX) == Err(Stop::Incomplete) {
            return;
        }
        assert!(
            start < cursor.at && cursor.at <= input.len(),
            "a row, even a bad one, moves the cursor"
        );
    }
}

fn write(fields: &[&str], separator: char, needs_quotes: impl Fn(&str, usize) -> bool) -> String {
    let mut row = String::new();
    for (index, field) in fields.iter().enumerate() {
        if index > 0 {
            row.push(separator);
        }
        csv::push_field(field, needs_quotes(field, index), &mut row);
    }
    row + "\n"
}

/// An encoding that refuses some fields.
#[derive(Clone, Copy)]
struct Ascii(Units);

impl Charset for Ascii {
    fn units(self) -> Units {
        self.0
    }

    fn decode(self, bytes: &[u8]) -> Result<String, String> {
        if bytes.is_ascii() {
            Utf8.decode(bytes)
        } else {
            Err("it is not ASCII".to_owned())
        }
    }
}
