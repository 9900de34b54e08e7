//! Reads the next records of one file, and notices when the file was replaced.

use std::sync::Arc;

use encoding_rs::Encoding;
use milena_connect_api::{Data, Error, Result, Schema, Value};
use milena_connect_convert::PlainJson;
use milena_runtime::File;
use milena_text::csv::Stop;
use serde_json::{Value as Json, json};

use super::table::{self, Layout, Table};
use super::text::{Charset, Cursor};
use crate::keys::{COLUMNS_MAX, Format};
use crate::{hash, task_error};

/// The fingerprint covers this many bytes at the start of the file, and as many before the
/// position.
const FINGERPRINT_BYTES: u64 = 1024;
/// A batch ends after this many bytes, unless one line is longer.
const BATCH_BYTES: usize = 512 << 10;
/// Short rows of a wide table take more memory than their bytes.
const BATCH_FIELDS_MAX: usize = 1 << 20;

pub struct Options {
    pub format: Format,
    /// Whether to behave as Kafka's connector: the text is always UTF-8, and an offset has only the
    /// position.
    pub is_stream: bool,
    pub encoding: Option<&'static Encoding>,
    pub batch_size: usize,
    pub line_bytes_max: usize,
    pub requires_line_break: bool,
    pub skips_bad_lines: bool,
    pub csv: table::Options,
    pub line_schema: Arc<Schema>,
}

/// How far a file was read.
#[derive(Clone, PartialEq, Default)]
pub struct Progress {
    pub position: u64,
    /// The line breaks before `position`; unknown after an offset that has only a position.
    lines: Option<u64>,
    fingerprint: Option<String>,
    layout: Option<Layout>,
}

impl Progress {
    pub fn from_offset(offset: &Json) -> Option<Progress> {
        let layout = || {
            Some(Layout {
                separator: *offset["separator"].as_str()?.as_bytes().first()?,
                start: offset["header"].as_u64()?.try_into().ok()?,
                columns: offset["columns"].as_u64()?.try_into().ok()?,
            })
        };

        Some(Progress {
            position: offset["position"].as_u64()?,
            lines: offset["lines"].as_u64(),
            fingerprint: offset["fingerprint"].as_str().map(str::to_owned),
            layout: layout(),
        })
    }

    pub fn to_offset(&self, options: &Options) -> Json {
        let mut offset = json!({ "position": self.position });
        if !options.is_stream {
            offset["lines"] = json!(self.lines);
            offset["fingerprint"] = json!(self.fingerprint);
        }

        if let Some(layout) = self.layout {
            offset["separator"] = json!(char::from(layout.separator));
            offset["header"] = json!(layout.start);
            offset["columns"] = json!(layout.columns);
        }

        offset
    }
}

/// One look at a file.
pub struct Reader<'a> {
    pub options: &'a Options,
    pub path: &'a str,
    pub file: Arc<dyn File>,
    pub length: u64,
    /// Whether it has stopped growing.
    pub is_settled: bool,
}

impl Reader<'_> {
    /// At most `count_max` bytes, and none beyond the length that the file had at this look.
    async fn bytes(&self, from: u64, count_max: u64) -> Result<Vec<u8>> {
        let available = self.length.saturating_sub(from);
        let mut bytes = vec![0; count_max.min(available) as usize];
        let count = self
            .file
            .read_up_to_at(from, &mut bytes)
            .await
            .map_err(task_error)?;
        bytes.truncate(count);
        Ok(bytes)
    }

    fn cursor<'b>(&self, bytes: &'b [u8], from: u64, charset: Charset) -> Cursor<'b> {
        let is_at_end = from + bytes.len() as u64 == self.length;
        // The last line of a file that still grows may be only half written.
        let ends_last_line = is_at_end && self.is_settled && !self.options.requires_line_break;
        Cursor::new(bytes, charset, ends_last_line)
    }

    fn refusal(&self, line: u64, reason: &str) -> Error {
        Error::Data(format!("{}, line {line}: {reason}", self.path))
    }

    /// The next values; `progress` moves past them. `Error::Data` means that the file cannot be
    /// read further.
    pub async fn read(&self, progress: &mut Progress) -> Result<Vec<Data>> {
        // The fingerprint is made of `head` and `before`. Whatever moves the position below also
        // keeps `before` at the bytes in front of it.
        let head = self.bytes(0, FINGERPRINT_BYTES).await?;
        let position = progress.position;
        let before_start = position.saturating_sub(FINGERPRINT_BYTES);
        let mut before = self.bytes(before_start, position - before_start).await?;

        let has_same_fingerprint = progress
            .fingerprint
            .as_ref()
            .is_none_or(|stored| *stored == fingerprint(&head, &before));
        if position > self.length || !has_same_fingerprint {
            tracing::info!(
                "{} was replaced or truncated, and is read from its start",
                self.path
            );
            *progress = Progress::default();
            before = Vec::new();
        }

        if progress.position == self.length {
            return Ok(Vec::new());
        }

        let (charset, bom_length) = if self.options.is_stream {
            (Charset::Lossy, 0)
        } else {
            Charset::of(&head, self.options.encoding).map_err(|reason| self.refusal(1, &reason))?
        };

        // Skip the byte order mark.
        let mut next = progress.clone();
        if next.position <= bom_length as u64 {
            next = Progress {
                position: bom_length as u64,
                lines: Some(0),
                ..Progress::default()
            };
            before = head[..bom_length].to_vec();
        }

        let mut table = None;
        if self.options.format == Format::Csv {
            let Some(found) = self
                .table(charset, bom_length, &mut next, &mut before)
                .await?
            else {
                return Ok(Vec::new());
            };
            table = Some(found);
        }

        // The bytes of text in front of the position, of which the byte order mark is no part.
        let previous = if next.position > bom_length as u64 {
            &before[..]
        } else {
            &[]
        };

        let (values, taken) = self
            .values(charset, table.as_ref(), previous, &mut next)
            .await?;
        if !taken.is_empty() {
            let tail_start = taken.len().saturating_sub(FINGERPRINT_BYTES as usize);
            before.extend_from_slice(&taken[tail_start..]);
            *progress = Progress {
                fingerprint: Some(fingerprint(&head, &before)),
                ..next
            };
        }

        Ok(values)
    }

    /// Reads the header, and moves `next` and `before` past it unless they are there already.
    /// Returns `None` if the file is still too short.
    async fn table(
        &self,
        charset: Charset,
        bom_length: usize,
        next: &mut Progress,
        before: &mut Vec<u8>,
    ) -> Result<Option<Table>> {
        let options = &self.options.csv;
        let limit = (2 * self.options.line_bytes_max).max(BATCH_BYTES) as u64;

        // Read more and more of the start of the file, until the header is certain.
        let mut size = 16 << 10;
        loop {
            let bytes = self.bytes(0, size).await?;
            let mut cursor = self.cursor(&bytes, 0, charset);
            cursor.at = bom_length.min(bytes.len());

            // No more bytes will come if the limit is reached, or the whole file is read and
            // settled.
            let is_all = if size < self.length {
                size >= limit
            } else {
                self.is_settled
            };
            let layout = match next.layout {
                Some(known) => Some(known),
                None => table::find_layout(cursor, options, is_all)
                    .map_err(|error| self.refusal(error.line, &error.reason))?,
            };

            if let Some(layout) = layout {
                // Skip the lines above the header.
                while cursor.at < layout.start && cursor.raw_line().is_ok() {}
                let line = cursor.lines + 1;

                match Table::new(&mut cursor, layout, options) {
                    Ok(table) => {
                        if next.position < cursor.at as u64 {
                            next.position = cursor.at as u64;
                            next.lines = Some(cursor.lines);
                            *before = bytes[..cursor.at].to_vec();
                        }

                        next.layout = Some(layout);
                        return Ok(Some(table));
                    }
                    Err(Stop::Bad(reason)) => return Err(self.refusal(line, &reason)),
                    Err(Stop::Incomplete) => {}
                }
            }

            if size >= self.length {
                return Ok(None);
            }

            if size >= limit {
                let reason =
                    format!("no header ends in the first {size} bytes; see `line.max.bytes`");
                return Err(self.refusal(1, &reason));
            }

            size = (size * 4).min(limit);
        }
    }

    /// The values at `next`, and the bytes that they took. Moves `next` past them. `before` has the
    /// bytes in front of `next`.
    async fn values(
        &self,
        charset: Charset,
        table: Option<&Table>,
        before: &[u8],
        next: &mut Progress,
    ) -> Result<(Vec<Data>, Vec<u8>)> {
        // A line break takes up to four bytes, and a CR needs a look at the unit after it.
        let limit = self.options.line_bytes_max + 8;
        let mut size = self
            .options
            .batch_size
            .saturating_mul(256)
            .clamp(4096, BATCH_BYTES);

        // Read more and more, until at least one line is complete.
        loop {
            let mut bytes = self.bytes(next.position, size as u64).await?;
            let mut cursor = self.cursor(&bytes, next.position, charset);

            // The previous read may have ended without a line break, or inside one.
            let mut after_break = cursor;
            if !self.options.is_stream && after_break.finish_line(before).is_ok() {
                cursor = after_break;
            }

            let values = self.parse(&mut cursor, table, next)?;
            let has_taken_nothing = cursor.at == 0;
            if has_taken_nothing && bytes.len() >= limit {
                return Err(self.bad_line(next, &cursor, &self.too_long()));
            }

            let is_end_of_file = bytes.len() < size;
            if !has_taken_nothing || is_end_of_file {
                next.position += cursor.at as u64;
                next.lines = next.lines.map(|lines| lines.saturating_add(cursor.lines));
                bytes.truncate(cursor.at);
                return Ok((values, bytes));
            }

            size = (size * 4).min(limit);
        }
    }

    /// The values from `cursor` on, which moves past them. A bad line is an error only if it is the
    /// first. Otherwise this stops in front of it, so that the lines before it are delivered.
    fn parse(
        &self,
        cursor: &mut Cursor,
        table: Option<&Table>,
        from: &Progress,
    ) -> Result<Vec<Data>> {
        let columns = table.map_or(1, Table::columns).max(1);
        let values_max = self.options.batch_size.min(BATCH_FIELDS_MAX / columns);

        let mut values = Vec::new();
        while values.len() < values_max {
            let mut after = *cursor;
            // A line that is too long is never skipped.
            let value = match self.value(&mut after, table, from) {
                Err(Stop::Incomplete) => break,
                _ if after.at - cursor.at > self.options.line_bytes_max => Err(self.too_long()),
                Err(Stop::Bad(reason)) if self.options.skips_bad_lines => {
                    tracing::warn!("skipped {}", self.bad_line(from, cursor, &reason));
                    Ok(None)
                }
                Err(Stop::Bad(reason)) => Err(reason),
                Ok(value) => Ok(value),
            };

            match value {
                Ok(value) => values.extend(value),
                Err(reason) if cursor.at == 0 => return Err(self.bad_line(from, cursor, &reason)),
                Err(_) => break,
            }

            *cursor = after;
        }

        Ok(values)
    }

    /// The value of the next line or row. `None` for one that holds no record, such as an empty
    /// row.
    fn value(
        &self,
        cursor: &mut Cursor,
        table: Option<&Table>,
        from: &Progress,
    ) -> std::result::Result<Option<Data>, Stop> {
        if let (Some(table), Some(layout)) = (table, from.layout) {
            let fields = cursor.row(layout.separator, self.options.csv.trims, COLUMNS_MAX)?;
            return table.fit(fields).map_err(Stop::Bad);
        }

        let line = cursor.line()?;
        match self.options.format {
            Format::JsonLines if line.trim().is_empty() => Ok(None),
            Format::JsonLines => match PlainJson::read(&line) {
                Ok(value) => Ok(Some(Data::schemaless(value))),
                Err(error) => Err(Stop::Bad(format!(
                    "{error}; each line must be one JSON value"
                ))),
            },
            _ => {
                let schema = &self.options.line_schema;
                Ok(Some(Data::new(schema, Value::String(line))))
            }
        }
    }

    fn too_long(&self) -> String {
        let hint = if self.options.format == Format::Csv {
            ", or a quote is never closed"
        } else {
            ""
        };
        format!(
            "the line is longer than `line.max.bytes` ({}){hint}",
            self.options.line_bytes_max
        )
    }

    fn bad_line(&self, from: &Progress, cursor: &Cursor, reason: &str) -> Error {
        match from.lines {
            Some(lines) => self.refusal(lines.saturating_add(cursor.lines + 1), reason),
            None => Error::Data(format!(
                "{}, byte {}: {reason}",
                self.path,
                from.position + cursor.at as u64
            )),
        }
    }
}

/// `before` ends at the position, and is all of the file up to there or at least
/// `FINGERPRINT_BYTES` long.
fn fingerprint(head: &[u8], before: &[u8]) -> String {
    let before = &before[before.len().saturating_sub(FINGERPRINT_BYTES as usize)..];
    let head = &head[..head.len().min(before.len())];
    format!("{:016x}", hash([head, before]))
}
