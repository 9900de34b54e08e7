//! Writes fields: when they need quotes, and when a spreadsheet would run them as formulas.

/// The starts that [`escape_formula`] marks. The apostrophe is among them, so that the mark can be
/// removed again.
const ESCAPED_STARTS: [char; 7] = ['=', '+', '-', '@', '\t', '\r', '\''];

/// Appends a field, in quotes if it needs them.
pub fn push_field(text: &str, needs_quotes: bool, out: &mut String) {
    if needs_quotes {
        out.extend(["\"", &text.replace('"', "\"\""), "\""]);
    } else {
        out.push_str(text);
    }
}

/// Whether a field has a quote, a line break or a usual separator. A spreadsheet may expect another
/// one than the writer uses, so each of them needs quotes.
pub fn has_any_separator(text: &str) -> bool {
    text.contains([',', ';', '\t', '"', '\n', '\r'])
}

/// Whether Apache Commons CSV puts a field that is not null in quotes. `is_first` says that it
/// starts its row.
pub fn commons_csv_quotes(text: &str, separator: char, is_first: bool) -> bool {
    let Some(first) = text.chars().next() else {
        return is_first;
    };

    let has_odd_start = first <= '#' || (is_first && !first.is_ascii_alphanumeric());
    has_odd_start
        || text.contains([separator, '"', '\n', '\r'])
        || text.ends_with(|last| last <= ' ')
}

/// Whether a spreadsheet might run a field as a formula. An apostrophe before it prevents that.
pub fn is_formula(text: &str) -> bool {
    text.starts_with(['\t', '\r', '\n'])
        || text
            .trim_start()
            .starts_with(['=', '+', '-', '@', '＝', '＋', '－', '＠'])
}

/// Puts an apostrophe before a formula, for files that programs read again. It marks fewer texts
/// than [`is_formula`] finds, and that must stay so: [`unescape_formula`] reads files that were
/// written earlier.
pub fn escape_formula(text: &str) -> String {
    if text.starts_with(ESCAPED_STARTS) {
        format!("'{text}")
    } else {
        text.to_owned()
    }
}

/// Undoes [`escape_formula`].
pub fn unescape_formula(text: &str) -> &str {
    text.strip_prefix('\'')
        .filter(|rest| rest.starts_with(ESCAPED_STARTS))
        .unwrap_or(text)
}
