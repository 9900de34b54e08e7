//! Reads and writes offsets as CSV. The lines are those of `kafka-consumer-groups --export`: topic,
//! partition and offset, with the group first if there are several. Files that people have saved
//! again with a spreadsheet are read too: other separators, encodings and line ends, headings,
//! titles and empty lines.

use std::collections::BTreeMap;

use milena_terminal::input::text::decode;
use milena_text::csv::{self, Row, Spaces};
use milena_types::{Offset, PartitionIndex, TopicName, TopicPartition};

/// Separators by preference.
const SEPARATORS: [char; 4] = [',', ';', '\t', '|'];
/// Columns that hold the new offset, by preference. The others come from a table of committed
/// offsets.
const OFFSET_NAMES: [&str; 4] = ["newoffset", "offset", "currentoffset", "committed"];

/// How many characters at the beginning decide about the separator.
const SAMPLE: usize = 10_000;
/// The maximum number of lines up to the heading.
const HEADING_MAX: usize = 100;
/// How many characters of a wrong line an error shows.
const SHOWN_MAX: usize = 100;

/// An offset in a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FileOffset {
    /// The group, if the file has a column for it.
    pub group: Option<String>,
    /// The partition.
    pub partition: TopicPartition,
    /// The offset.
    pub offset: Offset,
}

/// The columns of a file.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct Columns {
    group: Option<usize>,
    topic: usize,
    partition: usize,
    offset: usize,
}

/// Reads the offsets in a file. The error names the line.
pub fn read(bytes: &[u8]) -> Result<Vec<FileOffset>, String> {
    let text = decode(bytes).ok_or("it is not text in UTF-8: save it as CSV (UTF-8)")?;

    // The first line of files for Excel may name the separator.
    let named = text
        .strip_prefix("sep=")
        .and_then(|rest| rest.chars().next());
    let separator = named.unwrap_or_else(|| guess_separator(&text));
    let mut rows = Vec::from_iter(csv::rows(&text, separator, Spaces::Trim));
    rows.retain(|row| row.fields.iter().any(|cell| !cell.is_empty()));
    if named.is_some() {
        rows.remove(0);
    }

    let mut columns = None;
    if let Some((index, found)) = heading(&rows) {
        columns = Some(found);
        // a title may stand above the heading
        rows.drain(..=index);
    }

    let mut offsets = Vec::new();
    let mut lines: BTreeMap<(Option<String>, TopicPartition), (u64, Offset)> = BTreeMap::new();
    for row in &rows {
        let found =
            read_row(row, columns).map_err(|error| format!("line {}: {error}", row.line))?;
        let key = (found.group.clone(), found.partition.clone());
        match lines.insert(key, (row.line, found.offset)) {
            Some((_, other)) if other == found.offset => continue,
            Some((line, other)) => {
                return Err(format!(
                    "line {}: {} has the offset {other} in line {line}",
                    row.line, found.partition
                ));
            }
            None => offsets.push(found),
        }
    }

    if offsets.is_empty() {
        Err("it has no line with a topic, a partition and an offset".to_owned())
    } else {
        Ok(offsets)
    }
}

/// The separator with which the most rows at the beginning of `text` can be read.
fn guess_separator(text: &str) -> char {
    let sample = match text.char_indices().nth(SAMPLE) {
        Some((end, _)) => &text[..end],
        None => text,
    };
    let readable_rows = |separator: &char| {
        let rows = Vec::from_iter(csv::rows(sample, *separator, Spaces::Trim));
        let columns = heading(&rows).map(|(_, columns)| columns);
        rows.iter()
            .filter(|row| read_row(row, columns).is_ok())
            .count()
    };

    // Reversed, because `max_by_key` returns the last of several equal ones.
    SEPARATORS
        .into_iter()
        .rev()
        .max_by_key(readable_rows)
        .unwrap_or(',')
}

/// The first row with names of columns, if the file starts with one.
fn heading(rows: &[Row]) -> Option<(usize, Columns)> {
    for (index, row) in rows.iter().take(HEADING_MAX).enumerate() {
        if let Some(columns) = named_columns(row) {
            return Some((index, columns));
        }
    }
    None
}

/// The columns, if `row` has their names. Case, spaces and punctuation do not count.
fn named_columns(row: &Row) -> Option<Columns> {
    let mut names: Vec<String> = Vec::new();
    for cell in &row.fields {
        let letters = cell.chars().filter(|character| character.is_alphanumeric());
        names.push(letters.flat_map(char::to_lowercase).collect());
    }

    let find = |wanted: &str| names.iter().position(|name| name == wanted);
    Some(Columns {
        group: find("group"),
        topic: find("topic")?,
        partition: find("partition")?,
        offset: OFFSET_NAMES.into_iter().find_map(find)?,
    })
}

fn read_row(row: &Row, columns: Option<Columns>) -> Result<FileOffset, String> {
    let used = row
        .fields
        .iter()
        .rposition(|cell| !cell.is_empty())
        .map_or(0, |last| last + 1);

    let columns = match (columns, used) {
        (Some(columns), _) => columns,
        (None, 3) => Columns {
            group: None,
            topic: 0,
            partition: 1,
            offset: 2,
        },
        (None, 4) => Columns {
            group: Some(0),
            topic: 1,
            partition: 2,
            offset: 3,
        },
        _ => {
            let found: String = row
                .fields
                .join(" ")
                .trim_end()
                .chars()
                .take(SHOWN_MAX)
                .collect();
            return Err(format!(
                "expected topic, partition and offset, or group, topic, partition and offset, not \
                 `{found}`"
            ));
        }
    };

    let cell = |index: usize| row.fields.get(index).map_or("", String::as_str);
    let topic = TopicName::new(cell(columns.topic)).map_err(|error| error.to_string())?;
    let partition = cell(columns.partition);
    let index = i32::try_from(read_number("a partition", partition)?)
        .map_err(|_| format!("`{partition}` is not a partition: it is too large"))?;
    let offset = Offset(read_number("an offset", cell(columns.offset))?);
    let group = columns
        .group
        .map(|group| csv::unescape_formula(cell(group)).to_owned());

    Ok(FileOffset {
        group,
        partition: TopicPartition {
            topic,
            partition: PartitionIndex(index),
        },
        offset,
    })
}

fn read_number(what: &str, text: &str) -> Result<i64, String> {
    // Programs that keep numbers as floats write whole numbers like this.
    let text = text.strip_suffix(".0").unwrap_or(text);
    match text.parse() {
        Ok(number) if text.bytes().all(|digit| digit.is_ascii_digit()) => Ok(number),
        _ => Err(format!("`{text}` is not {what}: write it with digits only")),
    }
}

/// Writes a line. Apache Kafka's tool reads it too.
pub fn write(group: Option<&str>, partition: &TopicPartition, offset: Offset) -> String {
    let mut line = String::new();
    if let Some(group) = group.map(csv::escape_formula) {
        let is_plain =
            |character: char| character.is_alphanumeric() || "._-/:'@+=".contains(character);
        csv::push_field(&group, !group.chars().all(is_plain), &mut line);
        line.push(',');
    }
    format!("{line}{},{},{offset}", partition.topic, partition.partition)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shown(bytes: &[u8]) -> Result<Vec<String>, String> {
        let line = |found: &FileOffset| {
            let group = found
                .group
                .as_deref()
                .map(|group| format!("{group}/"))
                .unwrap_or_default();
            format!("{group}{}@{}", found.partition, found.offset)
        };
        Ok(read(bytes)?.iter().map(line).collect())
    }

    #[test]
    fn exports_are_read_as_people_save_them() {
        let expected = Ok(vec!["orders-0@5".to_owned(), "orders-1@1000000".to_owned()]);
        let utf16 = |text: &str| -> Vec<u8> {
            [0xfeff]
                .into_iter()
                .chain(text.encode_utf16())
                .flat_map(u16::to_le_bytes)
                .collect()
        };

        for text in [
            "orders,0,5\norders,1,1000000\n",
            "\"orders\",\"0\",\"5\"\n\"orders\",\"1\",\"1000000\"",
            "\u{feff}orders;0;5\r\norders;1;1000000\r\n\r\n;;\r\n",
            "orders\t0\t5\rorders\t1\t1000000\r",
            "sep=;\r\norders;0;5\r\norders;1;1000000\r\n",
            "My offsets,,,\n\nTopic, Partition, New Offset,\norders , 0, 5,\norders,1,1000000,\n\
             orders,1,1000000,\n",
            "orders,0.0,5.0\norders,1.0,1000000.0\n",
            "PARTITION,TOPIC,CURRENT-OFFSET,NEW-OFFSET\n0,orders,1,5\n1,orders,1,1000000\n",
        ] {
            assert_eq!(shown(text.as_bytes()), expected, "{text:?}");
            assert_eq!(
                shown(&utf16(text.trim_start_matches('\u{feff}'))),
                expected,
                "UTF-16: {text:?}"
            );
        }
    }

    #[test]
    fn files_may_have_several_groups() {
        let text = "\"a,b\",orders,0,5\ng,orders,0,6\n\"say \"\"hi\"\"\nthere\",orders,0,7\n";
        assert_eq!(
            shown(text.as_bytes()).unwrap(),
            [
                "a,b/orders-0@5",
                "g/orders-0@6",
                "say \"hi\"\nthere/orders-0@7"
            ]
        );
    }

    #[test]
    fn wrong_lines_are_named() {
        for (text, said) in [
            (
                "orders,0,5\norders,1,1.5E+06\n",
                "line 2: `1.5E+06` is not an offset",
            ),
            (
                "orders,0,5\norders,1,1.000\n",
                "line 2: `1.000` is not an offset",
            ),
            (
                "orders,0,5\n\norders,1,\"1,000\"\n",
                "line 3: `1,000` is not an offset",
            ),
            (
                "orders,0,5\norders,0,6\n",
                "line 2: orders-0 has the offset 5 in line 1",
            ),
            ("orders,0,5\norders,1,-1\n", "line 2: `-1` is not an offset"),
            (
                "orders,99999999999,5\n",
                "line 1: `99999999999` is not a partition",
            ),
            ("or ders,0,5\n", "line 1: topic name"),
            (
                "orders,0,5\norders 1 6\n",
                "line 2: expected topic, partition and offset",
            ),
            ("", "it has no line"),
            ("topic,partition,offset\n", "it has no line"),
            ("gr\u{fc}n", "line 1: expected"),
        ] {
            let error = read(text.as_bytes()).unwrap_err();
            assert!(error.starts_with(said), "{text:?}: {error}");
        }

        assert!(read(b"gr\xfcn,orders,0,5").unwrap_err().contains("UTF-8"));
        assert!(read(b"\xff\xfea").unwrap_err().contains("UTF-8"));
    }

    #[test]
    fn written_lines_are_read_again_and_are_no_formulas() {
        let at = TopicPartition {
            topic: TopicName::new("orders").unwrap(),
            partition: PartitionIndex(3),
        };
        assert_eq!(write(None, &at, Offset(7)), "orders,3,7");

        for group in [
            "plain", "=1+1", "'=x", "'x", "@a", "-b", "a,b", "a\"b", "x\ny", "größe", " a b ",
        ] {
            let line = write(Some(group), &at, Offset(7));
            assert!(
                !line
                    .trim_start_matches('"')
                    .starts_with(['=', '+', '-', '@']),
                "{line}"
            );

            let expected = FileOffset {
                group: Some(group.to_owned()),
                partition: at.clone(),
                offset: Offset(7),
            };
            assert_eq!(read(line.as_bytes()), Ok(vec![expected]), "{line}");
        }
    }
}
