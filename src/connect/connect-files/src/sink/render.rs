//! Values as lines, JSON lines and CSV rows.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Arc;

use milena_connect_api::{Config, Data, Error, Result, Schema, Value};
use milena_connect_convert::{PlainJson, plain_text};
use milena_text::csv;

use crate::keys::{self, COLUMNS_MAX, Format};

/// A value that is known to be writable.
pub enum Rendered<'a> {
    Line(Vec<u8>),
    /// The cells of a CSV row, each after the name of its column.
    Row(Vec<(Cow<'a, str>, String)>),
}

pub struct Renderer {
    format: Format,
    separator: char,
    fixed_columns: Vec<String>,
    escapes_formulas: bool,
    /// Whether a CSV file starts with a byte order mark.
    has_mark: bool,
    json: PlainJson,
}

/// The columns of one CSV file.
#[derive(Default)]
pub struct Columns {
    names: Vec<String>,
    positions: BTreeMap<String, usize>,
}

impl Columns {
    fn new(names: Vec<String>) -> Columns {
        Columns {
            positions: names.iter().cloned().zip(0..).collect(),
            names,
        }
    }
}

impl Renderer {
    pub fn new(config: &Config) -> Result<Renderer> {
        Ok(Renderer {
            format: keys::format(config),
            separator: keys::separator(config)?.unwrap_or(b',').into(),
            fixed_columns: config
                .list("csv.columns")
                .into_iter()
                .map(str::to_owned)
                .collect(),
            escapes_formulas: config.flag("csv.escape.formulas"),
            has_mark: config.flag("csv.bom"),
            json: PlainJson::default(),
        })
    }

    /// `None` for a tombstone, except in JSON.
    pub fn render<'a>(&mut self, data: &'a Data) -> Result<Option<Rendered<'a>>> {
        let schema = data.schema.as_ref();
        // Bytes of a logical type, such as a decimal, are printed as text.
        let is_unnamed = schema.is_none_or(|schema| schema.name.is_none());

        let mut line = Vec::new();
        match (self.format, &data.value) {
            (Format::JsonLines, value) => self.json.write(schema, value, &mut line)?,
            (_, Value::Null) => return Ok(None),
            (Format::Csv, _) => return self.cells(data).map(|cells| Some(Rendered::Row(cells))),
            (_, Value::Bytes(bytes)) if is_unnamed => line.extend_from_slice(bytes),
            (_, value) => line = self.text(schema, value)?.into_bytes(),
        }

        if self.format == Format::Lines && (line.contains(&b'\n') || line.contains(&b'\r')) {
            return Err(Error::Data(
                "the value has a line break; use the `format` jsonl or csv".into(),
            ));
        }

        line.push(b'\n');
        Ok(Some(Rendered::Line(line)))
    }

    fn text(&mut self, schema: Option<&Arc<Schema>>, value: &Value) -> Result<String> {
        match value {
            Value::Null => Ok(String::new()),
            Value::Array(_) | Value::Map(_) | Value::Struct(_) => {
                let mut json = Vec::new();
                self.json.write(schema, value, &mut json)?;
                Ok(String::from_utf8_lossy(&json).into_owned())
            }
            _ => plain_text(schema.map(Arc::as_ref), value),
        }
    }

    fn cells<'a>(&mut self, data: &'a Data) -> Result<Vec<(Cow<'a, str>, String)>> {
        let mut cells = Vec::new();
        match (&data.schema, &data.value) {
            (Some(schema), Value::Struct(values)) => {
                cells.reserve(values.len());
                for (field, value) in schema.fields().iter().zip(values) {
                    let cell = self.text(Some(&field.schema), value)?;
                    cells.push((field.name.as_str().into(), cell));
                }
            }
            (None, Value::Map(entries)) => {
                cells.reserve(entries.len());
                for (key, value) in entries {
                    let name = self.text(None, key)?;
                    cells.push((name.into(), self.text(None, value)?));
                }
            }
            (schema, value) => cells.push(("value".into(), self.text(schema.as_ref(), value)?)),
        }

        if cells.is_empty() || cells.len() > COLUMNS_MAX {
            return Err(Error::Data(format!(
                "the value has {} fields, not 1 to {COLUMNS_MAX}",
                cells.len()
            )));
        }

        Ok(cells)
    }

    /// The columns of a new file, if `value` does not fit those of the current one. The current
    /// ones are kept, so that records with changing fields do not start a file each.
    pub fn wider_columns(&self, current: &Columns, value: &Rendered) -> Option<Columns> {
        let Rendered::Row(cells) = value else {
            return None;
        };

        if !self.fixed_columns.is_empty() {
            let is_first_file = current.names.is_empty();
            return is_first_file.then(|| Columns::new(self.fixed_columns.clone()));
        }

        let mut added = Vec::new();
        for (name, _) in cells {
            if !current.positions.contains_key(&**name) {
                added.push(name.to_string());
            }
        }
        if added.is_empty() {
            return None;
        }

        // If the old columns leave no room for the new ones, they are given up.
        let names = if current.names.len() + added.len() <= COLUMNS_MAX {
            current.names.iter().cloned().chain(added).collect()
        } else {
            cells.iter().map(|(name, _)| name.to_string()).collect()
        };
        Some(Columns::new(names))
    }

    /// Appends the start of a file.
    pub fn start(&self, columns: &Columns, out: &mut Vec<u8>) {
        if self.format != Format::Csv {
            return;
        }

        if self.has_mark {
            out.extend_from_slice("\u{feff}".as_bytes());
        }
        let names: Vec<&str> = columns.names.iter().map(String::as_str).collect();
        self.row(&names, out);
    }

    pub fn append(&self, columns: &Columns, value: &Rendered, out: &mut Vec<u8>) {
        match value {
            Rendered::Line(line) => out.extend_from_slice(line),
            Rendered::Row(cells) => {
                let mut row = vec![""; columns.names.len()];
                for (name, cell) in cells {
                    if let Some(position) = columns.positions.get(&**name) {
                        row[*position] = cell;
                    }
                }
                self.row(&row, out);
            }
        }
    }

    fn row(&self, cells: &[&str], out: &mut Vec<u8>) {
        let mut line = String::with_capacity(cells.iter().map(|cell| cell.len() + 3).sum());
        for (index, cell) in cells.iter().enumerate() {
            if index > 0 {
                line.push(self.separator);
            }
            if self.escapes_formulas && csv::is_formula(cell) && !is_number(cell) {
                csv::push_field(&format!("'{cell}"), true, &mut line);
                continue;
            }

            // Readers trim a cell without quotes, and skip an empty line.
            let would_be_lost = cell.trim().len() < cell.len() || cells == [""];
            let needs_quotes =
                would_be_lost || csv::has_any_separator(cell) || cell.contains(self.separator);
            csv::push_field(cell, needs_quotes, &mut line);
        }

        out.extend_from_slice(line.as_bytes());
        out.push(b'\n');
    }
}

/// A signed number starts like a formula, but is none.
fn is_number(cell: &str) -> bool {
    cell.parse::<f64>().is_ok() && cell.ends_with(|last: char| last.is_ascii_digit())
}
