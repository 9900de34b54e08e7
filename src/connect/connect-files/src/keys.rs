//! The configuration keys of the file connectors.

use std::collections::BTreeSet;

use encoding_rs::{Encoding, UTF_16BE, UTF_16LE};
use milena_connect_api::KeyType::{Boolean, Int, List, Long, String};
use milena_connect_api::{Config, Key, Problem};

/// The highest value of `line.max.bytes`.
const LINE_BYTES_MAX: u64 = 64 << 20;
/// The most columns of a CSV file, as in spreadsheets.
pub const COLUMNS_MAX: usize = 16_384;

const TOPIC: Key = Key::required("topic", String, "The topic to write to.");
const BATCH_SIZE: Key = Key::optional("batch.size", Int, "The most records of one batch.")
    .or("2000")
    .at_least(1);
const LINE_MAX: Key = Key::optional(
    "line.max.bytes",
    Int,
    "The longest line or CSV row in bytes.",
)
.or("1048576")
.at_least(1);
const FORMAT: Key = Key::optional("format", String, "What the files hold.")
    .or("lines")
    .one_of(&["lines", "csv", "jsonl"]);

pub const STREAM_SOURCE: &[Key] = &[
    Key::required("file", String, "The file to read."),
    TOPIC,
    BATCH_SIZE,
    LINE_MAX,
];
pub const STREAM_SINK: &[Key] = &[Key::required("file", String, "The file to append to.")];

pub const DIRECTORY_SOURCE: &[Key] = &[
    Key::required(
        "directory",
        String,
        "The directory to read, without its subdirectories.",
    ),
    TOPIC,
    Key::optional(
        "file.pattern",
        List,
        "The names to read, with * and ?, in any case.",
    )
    .or("*"),
    FORMAT,
    Key::optional(
        "encoding",
        String,
        "auto, or a name such as UTF-8 or windows-1250.",
    )
    .or("auto"),
    BATCH_SIZE,
    LINE_MAX,
    Key::optional(
        "poll.interval.ms",
        Long,
        "The pause between looks at the directory.",
    )
    .or("1000")
    .at_least(1),
    Key::optional(
        "settle.ms",
        Long,
        "A file that has not grown for this long counts as written.",
    )
    .or("2000")
    .at_least(0),
    Key::optional(
        "line.break.required",
        Boolean,
        "Whether a last line always waits for its line break.",
    )
    .or("false"),
    Key::optional("csv.separator", String, "auto, tab, or one character.").or("auto"),
    Key::optional(
        "csv.header.line",
        Int,
        "The line with the column names. By default it is found.",
    )
    .at_least(1),
    Key::optional(
        "csv.columns",
        List,
        "The column names of files without a header.",
    ),
    Key::optional(
        "csv.trim",
        Boolean,
        "Whether spaces around unquoted fields are removed.",
    )
    .or("true"),
];

pub const DIRECTORY_SINK: &[Key] = &[
    Key::required(
        "directory",
        String,
        "The directory to write to. It is created.",
    ),
    FORMAT.one_of(&["lines", "csv", "jsonl", "parquet"]),
    Key::optional(
        "flatten.changes",
        Boolean,
        "Whether a change event is written as its row. By default only in Parquet.",
    ),
    Key::optional(
        "parquet.delay.ms",
        Long,
        "How long a row waits for others that share its Parquet file.",
    )
    .or("10000")
    .at_least(1),
    Key::optional(
        "roll.bytes",
        Long,
        "A file of this size is followed by a new one.",
    )
    .or("134217728")
    .at_least(1),
    Key::optional(
        "roll.ms",
        Long,
        "A file of this age is followed by a new one.",
    )
    .or("86400000")
    .at_least(1),
    Key::optional("csv.separator", String, "tab, or one character.").or(","),
    Key::optional(
        "csv.columns",
        List,
        "The fields to write. By default all are written.",
    ),
    Key::optional(
        "csv.escape.formulas",
        Boolean,
        "Whether text that a spreadsheet would run gets a leading '.",
    )
    .or("true"),
    Key::optional(
        "csv.bom",
        Boolean,
        "Whether files start with the byte order mark that Excel needs.",
    )
    .or("false"),
];

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Format {
    Lines,
    Csv,
    JsonLines,
    Parquet,
}

pub fn format(config: &Config) -> Format {
    let name = config.get("format").unwrap_or("");
    match name.to_ascii_lowercase().as_str() {
        "csv" => Format::Csv,
        "jsonl" => Format::JsonLines,
        "parquet" => Format::Parquet,
        _ => Format::Lines,
    }
}

/// `None` stands for `auto`.
pub fn separator(config: &Config) -> Result<Option<u8>, Problem> {
    let Some(given) = config.0.get("csv.separator") else {
        return Ok(None);
    };

    match given.trim_matches(' ').to_ascii_lowercase().as_bytes() {
        b"auto" => Ok(None),
        b"tab" | b"\t" | br"\t" => Ok(Some(b'\t')),
        [byte] if byte.is_ascii_punctuation() && *byte != b'"' => Ok(Some(*byte)),
        _ => Err(Problem::invalid(
            "csv.separator",
            given,
            "Expected auto, tab or one punctuation character",
        )),
    }
}

/// `None` stands for `auto`.
pub fn encoding(config: &Config) -> Result<Option<&'static Encoding>, Problem> {
    let label = config.get("encoding").unwrap_or("auto");
    if label.eq_ignore_ascii_case("auto") {
        return Ok(None);
    }

    if let Some(found) = Encoding::for_label(label.as_bytes())
        && (found.is_ascii_compatible() || [UTF_16LE, UTF_16BE].contains(&found))
    {
        return Ok(Some(found));
    }

    let reason = "Expected auto or a name such as windows-1250";
    Err(Problem::invalid("encoding", label, reason))
}

pub fn check(config: &Config) -> Vec<Problem> {
    let mut problems = Vec::new();

    for key in ["topic", "directory"] {
        if config.get(key) == Some("") {
            problems.push(Problem::invalid(key, "", "String must be non-empty"));
        }
    }

    if let Some(path) = config.get("file")
        && matches!(path.rsplit('/').next(), Some("" | "." | ".."))
    {
        let reason = "Expected the path of a file; standard input and output are not supported";
        problems.push(Problem::invalid("file", path, reason));
    }

    if let Some(pattern) = config.get("file.pattern")
        && (pattern.contains('/') || pattern.is_empty())
    {
        let reason = "Expected names without a /";
        problems.push(Problem::invalid("file.pattern", pattern, reason));
    }

    if let Some(bytes) = config.get("line.max.bytes")
        && bytes.parse().is_ok_and(|bytes: u64| bytes > LINE_BYTES_MAX)
    {
        let reason = format!("Value must be no more than {LINE_BYTES_MAX}");
        problems.push(Problem::invalid("line.max.bytes", bytes, reason));
    }

    if let Some(value) = config.get("csv.columns") {
        let columns = config.list("csv.columns");
        let distinct: BTreeSet<_> = columns.iter().collect();
        if columns.len() > COLUMNS_MAX || distinct.len() < columns.len() {
            let reason = format!("Expected up to {COLUMNS_MAX} different names");
            problems.push(Problem::invalid("csv.columns", value, reason));
        }
    }

    problems.extend(separator(config).err());
    problems.extend(encoding(config).err());
    problems
}
