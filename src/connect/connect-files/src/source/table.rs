//! Finds the separator and the header of a CSV file, and fits rows to its columns.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use milena_connect_api::{Data, Field, Schema, Type, Value};
use milena_text::csv::Stop;

use super::text::Cursor;
use crate::keys::COLUMNS_MAX;

const SEPARATORS: [u8; 4] = *b",;\t|";
/// The rows that decide, unless the file is complete with fewer.
const SAMPLE_ROWS: usize = 30;

/// What the configuration says.
#[derive(Default)]
pub struct Options {
    pub separator: Option<u8>,
    pub header_line: Option<u64>,
    pub columns: Vec<String>,
    pub trims: bool,
}

/// What was found. It is stored with the offset, since a file that has grown might give another
/// answer.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct Layout {
    pub separator: u8,
    /// The position of the header, or of the first row if there is none.
    pub start: usize,
    pub columns: usize,
}

/// Why no layout was found.
pub struct LayoutError {
    /// The number of the line, from 1.
    pub line: u64,
    pub reason: String,
}

struct Row<'a> {
    start: Cursor<'a>,
    fields: Result<Vec<String>, String>,
    follows_empty_row: bool,
}

impl Row<'_> {
    fn fields(&self) -> &[String] {
        self.fields.as_deref().unwrap_or(&[])
    }

    fn width(&self) -> usize {
        width(self.fields())
    }

    fn refusal(&self, reason: &str) -> LayoutError {
        LayoutError {
            line: self.start.lines + 1,
            reason: reason.to_owned(),
        }
    }
}

/// The number of fields without the empty ones at the end.
fn width(fields: &[String]) -> usize {
    fields
        .iter()
        .rposition(|field| !field.trim().is_empty())
        .map_or(0, |last| last + 1)
}

/// The first rows that are not empty.
fn sample(mut cursor: Cursor, separator: u8) -> Vec<Row> {
    let mut rows = Vec::new();
    let mut follows_empty_row = false;
    while rows.len() < SAMPLE_ROWS {
        let start = cursor;
        let fields = match cursor.row(separator, true, COLUMNS_MAX) {
            Err(Stop::Incomplete) => break,
            Err(Stop::Bad(reason)) => Err(reason),
            Ok(fields) => Ok(fields),
        };

        let is_empty = fields.as_ref().is_ok_and(|fields| width(fields) == 0);
        if !is_empty {
            rows.push(Row {
                start,
                fields,
                follows_empty_row,
            });
        }

        follows_empty_row = is_empty;
    }

    rows
}

/// The most frequent number of fields above one, and how many rows have it. A greater value is a
/// better sign that the separator is right.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
struct Agreement {
    rows: usize,
    fields: usize,
}

fn agreement(rows: &[Row]) -> Agreement {
    let mut counts = BTreeMap::new();
    for row in rows.iter().filter(|row| row.fields().len() > 1) {
        *counts.entry(row.fields().len()).or_insert(0) += 1;
    }

    counts
        .into_iter()
        .map(|(fields, rows)| Agreement { rows, fields })
        .max()
        .unwrap_or_default()
}

/// The separator that splits the most rows, and among those the one on whose number of fields most
/// rows agree.
fn find_separator(cursor: Cursor) -> Result<u8, LayoutError> {
    let mut ranked = SEPARATORS.map(|separator| {
        let rows = sample(cursor, separator);
        let split = rows.iter().filter(|row| row.fields().len() > 1).count();
        ((split, agreement(&rows)), separator)
    });
    ranked.sort();

    let [.., (second_score, second), (best_score, best)] = ranked;
    let (split_rows, _) = best_score;
    if split_rows == 0 {
        return Ok(b',');
    }

    if best_score == second_score {
        let second = char::from(second);
        let best = char::from(best);
        return Err(LayoutError {
            line: cursor.lines + 1,
            reason: format!(
                "both {second:?} and {best:?} could separate the fields; set `csv.separator`"
            ),
        });
    }

    Ok(best)
}

fn is_number(field: &str) -> bool {
    field.contains(|next: char| next.is_ascii_digit())
        && field.chars().all(|next| "0123456789+-.,:/ ".contains(next))
}

/// The index of the header: the first row that is not a title. A title is narrower than the table,
/// and is one field, a comment, or above an empty row.
fn find_header(rows: &[Row]) -> Result<usize, LayoutError> {
    let usual_fields = agreement(rows).fields;
    let full_width = rows
        .iter()
        .filter(|row| row.fields().len() == usual_fields)
        .map(Row::width)
        .max()
        .unwrap_or(0);
    let first_full = rows
        .iter()
        .position(|row| row.width() >= full_width)
        .unwrap_or(0);

    // All rows up to the last empty row above the first full one are titles.
    let after_gap = (1..=first_full)
        .rfind(|index| rows[*index].follows_empty_row)
        .unwrap_or(0);
    let is_title = |row: &Row| row.width() <= 1 || row.fields()[0].starts_with('#');
    let index = (after_gap..first_full)
        .find(|index| !is_title(&rows[*index]))
        .unwrap_or(first_full);
    let header = &rows[index];

    // The choice is refused in three doubtful cases. First, the row may be data: all its names are
    // numbers, or after a title just one.
    let mut names = header.fields().iter().filter(|name| !name.is_empty());
    let is_data = if index > 0 {
        names.any(|name| is_number(name))
    } else {
        names.all(|name| is_number(name))
    };

    // Second, in a table of one column, the row may be the one value that contains the separator.
    let split_rows = rows[index..].iter().filter(|row| row.fields().len() > 1);
    let is_outlier = index > 0 && split_rows.count() <= 1;

    // Third, the row may be merged cells above the real names, which leave gaps.
    let has_gaps = header
        .fields()
        .iter()
        .take(full_width)
        .skip(1)
        .any(String::is_empty);
    let is_names = |row: &Row| {
        let mut names = row.fields().iter().take(full_width);
        names.all(|name| !name.is_empty() && !is_number(name))
    };
    let is_upper_row = has_gaps && rows.get(index + 1).is_some_and(is_names);

    if header.fields.is_ok() && (is_data || is_outlier || is_upper_row) {
        return Err(header.refusal(
            "this does not look like a header; set `csv.header.line`, or `csv.columns` if there \
             is none",
        ));
    }

    Ok(index)
}

/// The separator that a first line such as `sep=;` names.
fn separator_hint(line: &str) -> Option<u8> {
    let (key, rest) = line.trim_matches('"').as_bytes().split_at_checked(4)?;
    let (hinted, padding) = rest.split_first()?;
    let is_padding = |byte: &u8| SEPARATORS.contains(byte) || *byte == b' ';

    let is_hint =
        key.eq_ignore_ascii_case(b"sep=") && hinted.is_ascii() && padding.iter().all(is_padding);
    is_hint.then_some(*hinted)
}

/// Finds the separator and the header. Returns `None` if more bytes are needed. `is_all` says that
/// none will come.
pub fn find_layout(
    mut cursor: Cursor,
    options: &Options,
    is_all: bool,
) -> Result<Option<Layout>, LayoutError> {
    let mut separator = options.separator;
    let mut after_hint = cursor;
    if let Ok(line) = after_hint.line()
        && let Some(hinted) = separator_hint(&line)
    {
        cursor = after_hint;
        separator = separator.or(Some(hinted));
    }

    // Skip to the configured line of the header.
    while cursor.lines + 1 < options.header_line.unwrap_or(0) {
        if cursor.raw_line().is_err() {
            return Ok(None);
        }
    }

    if !is_all && sample(cursor, separator.unwrap_or(b',')).len() < SAMPLE_ROWS {
        return Ok(None);
    }

    let separator = match separator {
        Some(separator) => separator,
        None => find_separator(cursor)?,
    };
    let rows = sample(cursor, separator);
    if rows.is_empty() {
        return Ok(None);
    }

    if !options.columns.is_empty() {
        return Ok(Some(Layout {
            separator,
            start: rows[0].start.at,
            columns: options.columns.len(),
        }));
    }

    let index = if options.header_line.is_some() {
        0
    } else {
        find_header(&rows)?
    };
    let header = &rows[index];
    let fields = header
        .fields
        .as_ref()
        .map_err(|reason| header.refusal(reason))?;
    let widest = rows[index..].iter().map(Row::width).max().unwrap_or(0);
    Ok(Some(Layout {
        separator,
        start: header.start.at,
        columns: widest.min(fields.len()),
    }))
}

pub struct Table {
    schema: Arc<Schema>,
    /// The names as the file has them. Empty if it has no header.
    header: Vec<String>,
}

impl Table {
    /// Takes the header at `cursor`, unless the files have none. Configured names replace those of
    /// a header.
    pub fn new(cursor: &mut Cursor, layout: Layout, options: &Options) -> Result<Table, Stop> {
        let has_header = options.columns.is_empty() || options.header_line.is_some();
        let mut header = if has_header {
            cursor.row(layout.separator, true, COLUMNS_MAX)?
        } else {
            Vec::new()
        };
        header.truncate(layout.columns);

        let given = if options.columns.is_empty() {
            &header
        } else {
            &options.columns
        };

        // An empty or repeated name gets a new one, which no other column has.
        let mut taken: BTreeSet<String> = given.iter().map(|name| name.trim().to_owned()).collect();
        let mut uses = BTreeMap::new();
        let text = Arc::new(Schema::new(Type::String).or_null());
        let mut fields = Vec::new();
        for (index, name) in given.iter().enumerate() {
            let name = name.trim();
            let count = uses.entry(name).or_insert(0);
            *count += 1;
            if !name.is_empty() && *count == 1 {
                fields.push(Field::new(name, text.clone()));
                continue;
            }

            let mut unique = if name.is_empty() {
                format!("column_{}", index + 1)
            } else {
                format!("{name}_{count}")
            };
            while !taken.insert(unique.clone()) {
                unique.push('_');
            }
            fields.push(Field::new(unique, text.clone()));
        }

        Ok(Table {
            schema: Arc::new(Schema::new(Type::Struct(fields))),
            header,
        })
    }

    pub fn columns(&self) -> usize {
        self.schema.fields().len()
    }

    /// The row as a struct. Returns `None` for an empty row, and for a repeated header where files
    /// were joined.
    pub fn fit(&self, mut fields: Vec<String>) -> Result<Option<Data>, String> {
        let width = width(&fields);
        let columns = self.columns();
        let is_header =
            columns > 1 && width <= columns && fields.get(..columns) == Some(&self.header);
        if width == 0 || is_header {
            return Ok(None);
        }

        // Spreadsheets leave out empty fields at the end, but a line without a separator is rather
        // a note.
        if width > columns || (fields.len() == 1 && columns > 1) {
            return Err(format!(
                "the row has {width} field(s), but the table has {columns} column(s); check its \
                 quotes, `csv.separator` and `csv.header.line`"
            ));
        }

        fields.resize(columns, String::new());
        let values = fields.into_iter().map(|field| {
            if field.is_empty() {
                Value::Null
            } else {
                Value::String(field)
            }
        });
        let row = Value::Struct(values.collect());
        Ok(Some(Data::new(&self.schema, row)))
    }
}
