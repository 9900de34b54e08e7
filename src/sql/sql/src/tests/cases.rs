//! Runs the cases in `src/sql/sql/cases`, whose README describes them, and compares the table in
//! `src/sql/sql/cases/coverage.md`.

use std::path::{Path, PathBuf};

use bytes::Bytes;
use milena_client::{Header, TopicName};
use milena_schema::Schema;
use milena_sql_core::ast::ColumnRole;
use milena_sql_core::{SqlType, Value};
use milena_sql_formats::json_read::Parser;
use milena_sql_formats::json_write::{Times, to_json};
use milena_sql_formats::{Format, Part, Writer};
use milena_streams::StreamRecord;

use crate::Sandbox;
use crate::prepare::row_writer;
use crate::sandbox::run_now;
use crate::source::Source;

type Outcome<T = ()> = Result<T, String>;

fn text(error: impl ToString) -> String {
    error.to_string()
}

/// `TOPIC KEY VALUE [@TIME] [wSTART..END] [h{"KEY":"TEXT"}]`
struct Line<'a> {
    topic: &'a str,
    parts: [&'a [u8]; 2],
    time: Option<i64>,
    window: Option<[i64; 2]>,
    headers: Vec<Header>,
}

fn line(line: &str) -> Outcome<Line<'_>> {
    let (topic, rest) = line
        .split_once(' ')
        .ok_or("a record needs a key and a value")?;
    let mut parser = Parser::new(rest.as_bytes());
    let parts = [parser.raw()?, parser.raw()?];
    let end = parts[1].as_ptr() as usize - rest.as_ptr() as usize + parts[1].len();

    let mut it = Line {
        topic,
        parts,
        time: None,
        window: None,
        headers: Vec::new(),
    };

    for word in rest[end..].split_whitespace() {
        match word.split_at(1) {
            ("@", time) => it.time = Some(time.parse().map_err(text)?),
            ("w", span) => {
                it.window = span
                    .split_once("..")
                    .and_then(|(a, b)| Some([a.parse().ok()?, b.parse().ok()?]))
            }
            ("h", json) => Parser::new(json.as_bytes()).object(|parser, key| {
                let value = parser
                    .value(&SqlType::String)?
                    .as_str()
                    .map(|text| Bytes::from(text.to_owned()));
                it.headers.push(Header {
                    key: Bytes::copy_from_slice(key),
                    value,
                });
                Ok(())
            })?,
            _ => return Err(format!("what is {word}?")),
        }
    }

    Ok(it)
}

/// The values of the columns of `part` in `json`. A DELIMITED part is a string.
fn values(part: &Part, json: &[u8]) -> Outcome<Vec<Value>> {
    Ok(match Parser::new(json).value(&part.ty())? {
        Value::Struct(values) if !part.is_bare() => values.to_vec(),
        value => vec![value],
    })
}

fn is_text(part: &Part) -> bool {
    part.encoding.format == Format::Delimited
        || part.fields.is_empty() && part.encoding.format != Format::Json
}

fn encode(part: &Part, writer: &Writer, json: &[u8]) -> Outcome<Option<Bytes>> {
    Ok(match part.encoding.format {
        _ if json == b"null" => None,
        Format::Json => Some(Bytes::copy_from_slice(json)),
        _ if is_text(part) => Some(
            Parser::new(json)
                .value(&SqlType::String)?
                .to_string()
                .into(),
        ),
        _ => writer.write(&values(part, json)?)?,
    })
}

/// Doubles may differ in their last digits.
fn is_close(one: &Value, other: &Value) -> bool {
    let all = |one: &[Value], other: &[Value]| {
        one.len() == other.len() && one.iter().zip(other).all(|(a, b)| is_close(a, b))
    };
    match (one, other) {
        (Value::Double(a), Value::Double(b)) => one == other || (a - b).abs() <= 1e-12 * a.abs(),
        (Value::Array(a), Value::Array(b)) => all(a, b),
        (Value::Struct(a), Value::Struct(b)) => all(a, b),
        _ => one == other,
    }
}

struct Case {
    sandbox: Sandbox,
    /// The positions of the records that `>` lines have sent or `<` lines have seen.
    seen: std::collections::BTreeSet<usize>,
    checked_topics: Vec<String>,
    rows: std::collections::VecDeque<Vec<String>>,
    checks: usize,
}

impl Case {
    fn source(&self, topic: &str) -> Option<Source> {
        self.sandbox
            .catalogue
            .sources
            .values()
            .find(|source| source.topic.as_str() == topic)
            .map(|source| Source::clone(source))
    }

    fn send(&mut self, it: Line) -> Outcome {
        let [key, value] = match self.source(it.topic) {
            Some(source) => {
                let writer = run_now(row_writer(&*self.sandbox.surroundings.services, &source))
                    .map_err(text)?;
                let mut key = encode(&source.key_part(), &writer.key, it.parts[0])?;
                if let Some((window, bounds)) = source.window.zip(it.window) {
                    key = key.map(|key| window.join(&key, bounds).into());
                }

                [
                    key,
                    encode(&source.value_part(), &writer.value, it.parts[1])?,
                ]
            }
            None => it.parts.map(
                |json| match serde_json::from_slice::<Option<String>>(json) {
                    Ok(text) => text.map(Bytes::from),
                    Err(_) => Some(Bytes::copy_from_slice(json)),
                },
            ),
        };

        self.seen.insert(self.sandbox.records.len());
        let record = StreamRecord {
            key,
            value,
            timestamp: it.time.unwrap_or(0),
            headers: it.headers,
        };
        self.sandbox
            .send(&TopicName::new(it.topic).map_err(text)?, record)
            .map_err(text)
    }

    fn unseen(&self, topic: &str) -> Option<usize> {
        (0..self.sandbox.records.len())
            .find(|at| self.sandbox.records[*at].0.as_str() == topic && !self.seen.contains(at))
    }

    fn expect(&mut self, it: Line) -> Outcome {
        let at = self.unseen(it.topic).ok_or("there is no record")?;
        let source = self.source(it.topic).ok_or("no source")?;
        let record = self.sandbox.records[at].1.clone();
        let (row, _) = self.sandbox.read(&source, &record).map_err(text)?;
        self.seen.insert(at);
        self.checked_topics.push(it.topic.to_owned());

        let key = source
            .window
            .and_then(|window| window.split(record.key.as_ref()?))
            .map(|entry| entry.0)
            .or(record.key.as_deref());

        let parts = [
            (source.key_part(), ColumnRole::Key, key),
            (
                source.value_part(),
                ColumnRole::Value,
                record.value.as_deref(),
            ),
        ];

        for ((part, role, bytes), json) in parts.into_iter().zip(it.parts) {
            let own = Vec::from_iter(source.slots(role).into_iter().map(|slot| row[slot].clone()));
            let (actual, ty) = match bytes {
                None => (Value::Null, SqlType::Any),
                Some(bytes) if is_text(&part) => (
                    Value::string(String::from_utf8_lossy(bytes)),
                    SqlType::String,
                ),
                Some(_) => (
                    if part.is_bare() {
                        own[0].clone()
                    } else {
                        Value::structure(own)
                    },
                    part.ty(),
                ),
            };

            // the reader skips fields that are no columns
            let mut names_exist = true;
            _ = Parser::new(json).object(|parser, name| {
                names_exist &= part.is_bare()
                    || part
                        .fields
                        .iter()
                        .any(|field| field.name.as_bytes().eq_ignore_ascii_case(name));
                parser.skip()
            });

            if !names_exist
                || !Parser::new(json)
                    .value(&ty)
                    .is_ok_and(|expected| is_close(&expected, &actual))
            {
                return Err(format!(
                    "the {} is {}",
                    part.name(),
                    to_json(&actual, &ty, Times::Numbers)
                ));
            }
        }

        let window = source
            .window
            .and_then(|_| Some([row[3].as_i64()?, row[4].as_i64()?]));
        if it.time.is_some_and(|time| time != record.timestamp.get())
            || it.window.is_some_and(|bounds| Some(bounds) != window)
        {
            return Err(format!(
                "the time is {} and the window {window:?}",
                record.timestamp.get()
            ));
        }

        Ok(())
    }

    /// `next` is the line after it.
    fn step(&mut self, step: &str, next: &str) -> Outcome {
        self.checks += usize::from(step.starts_with(['<', '=', '!']) || step.starts_with("ASSERT"));
        match step.split_once(' ').unwrap_or((step, "")) {
            (">", rest) => self.send(line(rest)?),
            ("<", rest) if !rest.contains(' ') => {
                self.checked_topics.push(rest.to_owned());
                Ok(())
            }
            ("<", rest) => self.expect(line(rest)?),
            ("=", "") => self
                .rows
                .is_empty()
                .then_some(())
                .ok_or_else(|| format!("there are rows: {:?}", self.rows)),
            ("=", rest) => match self.rows.pop_front().map(|cells| cells.join(", ")) {
                Some(row) if row == rest => Ok(()),
                row => Err(format!(
                    "the row is {}",
                    row.unwrap_or_else(|| "missing".into())
                )),
            },
            ("!", _) => Ok(()),
            ("$", rest) => {
                let [subject, format, schema] = rest
                    .splitn(3, ' ')
                    .collect::<Vec<_>>()
                    .try_into()
                    .map_err(|_| "no schema")?;
                let format = Format::parse(format)
                    .map_err(text)?
                    .in_registry()
                    .ok_or("no format of the registry")?;

                run_now(
                    self.sandbox
                        .surroundings
                        .services
                        .register(subject, &Schema::parse(format, schema, &[]).map_err(text)?),
                )
                .map(drop)
                .map_err(text)
            }
            _ if !self.rows.is_empty() => {
                Err(format!("the query before has more rows: {:?}", self.rows))
            }
            _ => match (
                self.sandbox.run(step).map_err(text),
                next.strip_prefix('!').map(str::trim),
            ) {
                (Ok(rows), None) => {
                    self.rows = rows.into();
                    Ok(())
                }
                (Ok(_), Some(_)) => Err("it does not fail".to_owned()),
                (Err(error), expected) => expected
                    .filter(|part| error.contains(part))
                    .map(drop)
                    .ok_or(error),
            },
        }
    }
}

fn run(runtime: &milena_runtime::Runtime, steps: &[String]) -> Outcome {
    let (seen, checked_topics, rows) = Default::default();
    let mut case = Case {
        sandbox: Sandbox::new(runtime, 1_700_000_000_000),
        seen,
        checked_topics,
        rows,
        checks: 0,
    };

    for (at, step) in steps.iter().enumerate() {
        case.step(step, steps.get(at + 1).map_or("", String::as_str))
            .map_err(|why| format!("{step}\n    {why}"))?;
    }

    match case
        .checked_topics
        .iter()
        .find_map(|topic| case.unseen(topic))
    {
        Some(at) => Err(format!("one more record: {:?}", case.sandbox.records[at])),
        None if !case.rows.is_empty() => Err(format!("more rows: {:?}", case.rows)),
        None if case.checks == 0 => Err("the case checks nothing".to_owned()),
        None => Ok(()),
    }
}

/// The names and steps of the cases in a file. What stands before the first case starts each of
/// them.
fn cases(file: &str) -> Vec<(String, Vec<String>)> {
    let mut all = vec![(String::new(), Vec::<String>::new())];
    for line in file
        .lines()
        .filter(|line| !line.trim().is_empty() && !line.starts_with('#'))
    {
        let shared = all[0].1.clone();
        let steps = &mut all.last_mut().unwrap().1;
        match (line.strip_prefix("== "), steps.last_mut()) {
            (Some(name), _) => all.push((name.to_owned(), shared)),
            (None, Some(step)) if line.starts_with(' ') => *step = format!("{step}\n{line}"),
            _ => steps.push(line.trim_end().to_owned()),
        }
    }

    all.split_off(1)
}

fn table(counts: &[(String, usize)]) -> String {
    let rows = String::from_iter(
        counts
            .iter()
            .map(|(name, count)| format!("| {name} | {count} |\n")),
    );
    format!(
        "| topic | passing cases |\n| --- | --- |\n{rows}| **{} topics** | **{}** |\n",
        counts.len(),
        counts.iter().map(|entry| entry.1).sum::<usize>()
    )
}

/// `SQL_CASES` names another file or folder of cases. `SQL_COVERAGE=write` updates the table.
#[test]
fn the_cases_pass_and_the_docs_count_them() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let chosen = std::env::var("SQL_CASES").ok().map(PathBuf::from);
    let place = chosen.clone().unwrap_or(root.join("cases"));
    let mut files = std::fs::read_dir(&place).map_or(vec![place], |all| {
        all.map(|entry| entry.unwrap().path()).collect()
    });
    files.sort();
    let host = milena_host::Host::new(Default::default()).unwrap();

    let mut counts = Vec::new();
    let mut failed = String::new();
    for file in files
        .iter()
        .filter(|file| file.extension().is_none_or(|extension| extension != "md"))
    {
        let topic = file.file_stem().unwrap().to_string_lossy().into_owned();
        let mut passed = 0;
        for (name, steps) in cases(&std::fs::read_to_string(file).unwrap()) {
            match run(&host.runtime(), &steps) {
                Ok(()) => passed += 1,
                Err(why) => failed += &format!("FAILED {topic}: {name}\n  {why}\n"),
            }
        }
        counts.push((topic, passed));
    }

    println!(
        "{} cases pass",
        counts.iter().map(|entry| entry.1).sum::<usize>()
    );
    assert!(failed.is_empty(), "\n{failed}");

    if chosen.is_none() {
        let path = root.join("../../../src/sql/sql/cases/coverage.md");
        let page = std::fs::read_to_string(&path).unwrap();
        let updated = page[..page.find("| topic | passing").unwrap()].to_owned() + &table(&counts);

        if std::env::var("SQL_COVERAGE").is_ok_and(|mode| mode == "write") {
            std::fs::write(&path, updated).unwrap();
        } else {
            assert!(
                page == updated,
                "src/sql/sql/cases/coverage.md is outdated: run this test with SQL_COVERAGE=write"
            );
        }
    }
}
