//! Prints the records of `milena consume`. A pipe gets their exact bytes. A terminal gets escapes
//! in place of the bytes that could control it.

use std::io::{self, IsTerminal};

use milena_client::{Record, ShareRecord};
use milena_records::{Decoded, Origin, to_hex, to_line};
use milena_runtime::Runtime;
#[cfg(feature = "registry")]
use milena_search::csv;
use milena_terminal::input::time::show_time;
use milena_terminal::{Problem, output};
use milena_types::{TopicName, TopicPartition};

use super::Consume;
#[cfg(feature = "registry")]
use super::decode::{Search, replacement};
use super::template::{Piece, Template};

/// Prints records as the options say.
pub struct Printer {
    /// How many records have passed `--where`.
    pub printed: u64,
    is_csv: bool,
    /// `None` for JSON and CSV.
    template: Option<Template>,
    has_several_topics: bool,
    is_terminal: bool,
    warns_of_uncommitted: bool,
    #[cfg(feature = "registry")]
    search: Option<Search>,
}

impl Printer {
    /// A printer to standard output.
    #[cfg_attr(
        not(feature = "registry"),
        allow(unused_variables, reason = "only a decoder needs the runtime")
    )]
    pub fn new(runtime: &Runtime, consume: &Consume) -> Result<Printer, Problem> {
        #[cfg(not(feature = "registry"))]
        if consume.decodes() {
            return Err(format!(
                "--decode, --where, --csv and decoders: {}",
                milena_terminal::missing_feature("registry")
            ));
        }

        let template = match &consume.format {
            None if consume.json || consume.csv => None,
            None => Some(Template::lines(consume.key_separator.as_ref())),
            given => given.clone(),
        };

        #[cfg(feature = "registry")]
        let search = if consume.decodes() {
            let shows_key = template
                .as_ref()
                .is_none_or(|Template(pieces)| pieces.contains(&Piece::Key));
            Some(Search::new(runtime, consume, shows_key)?)
        } else {
            None
        };

        #[cfg(feature = "registry")]
        if consume.csv {
            output::line(csv::HEADING);
        }

        Ok(Printer {
            printed: 0,
            is_csv: consume.csv,
            template,
            has_several_topics: consume.topics.len() > 1,
            is_terminal: io::stdout().is_terminal(),
            warns_of_uncommitted: !consume.read_committed,
            #[cfg(feature = "registry")]
            search,
        })
    }

    /// Warns of what only the end of the records shows.
    pub fn finish(&mut self) {
        #[cfg(feature = "registry")]
        if let Some(search) = &mut self.search {
            search.finish();
        }
    }

    /// Warns once, because a copy would turn such records into committed ones.
    pub fn warn_of_uncommitted(&mut self, topic: &TopicName) {
        if std::mem::take(&mut self.warns_of_uncommitted) {
            output::problem(format_args!(
                "warning: {topic} has aborted or open transactions; --read-committed leaves out \
                 their records"
            ));
        }
    }

    /// Prints one record. Returns false if standard output is closed.
    pub async fn print(
        &mut self,
        partition: &TopicPartition,
        record: &Record,
    ) -> Result<bool, Problem> {
        self.print_record(partition, record, None).await
    }

    /// Like [`Printer::print`], for a record from a share group.
    pub async fn print_shared(&mut self, shared: &ShareRecord) -> Result<bool, Problem> {
        let record = Record {
            offset: shared.offset,
            timestamp: shared.timestamp,
            key: shared.key.clone(),
            value: shared.value.clone(),
            headers: shared.headers.clone(),
        };
        let delivery_count = Some(shared.delivery_count());
        self.print_record(&shared.topic_partition(), &record, delivery_count)
            .await
    }

    async fn print_record(
        &mut self,
        partition: &TopicPartition,
        record: &Record,
        delivery_count: Option<u16>,
    ) -> Result<bool, Problem> {
        #[cfg(feature = "registry")]
        let [key, value] = match &mut self.search {
            Some(search) => match search.find(partition, record).await? {
                None => return Ok(true),
                Some(found) if self.is_csv => return self.print_row(&csv::row(partition, &found)),
                Some(found) => {
                    [found.key, found.value].map(|data| replacement(data, self.template.is_none()))
                }
            },
            None => [None, None],
        };
        #[cfg(not(feature = "registry"))]
        let [key, value]: [Option<Decoded>; 2] = [None, None];

        self.printed += 1;
        let Some(template) = &self.template else {
            return self.print_json(partition, record, delivery_count, key, value);
        };

        let key = bytes_to_print(key.as_ref(), record.key.as_deref());
        let value = bytes_to_print(value.as_ref(), record.value.as_deref());
        let mut out = Vec::with_capacity(key.len() + value.len() + 2);
        for piece in &template.0 {
            match piece {
                Piece::Text(text) => out.extend_from_slice(text),
                Piece::Topic => put(partition.topic.as_str(), &mut out),
                Piece::Partition => put(&partition.partition.to_string(), &mut out),
                Piece::Offset => put(&record.offset.to_string(), &mut out),
                Piece::Milliseconds => put(&record.timestamp.get().to_string(), &mut out),
                Piece::Date => put(&show_time(record.timestamp), &mut out),
                Piece::Key => self.put_data(key, &mut out),
                Piece::KeyInHex => {
                    put(&to_hex(record.key.as_deref().unwrap_or_default()), &mut out)
                }
                Piece::KeyLength => put(&length(record.key.as_deref()), &mut out),
                Piece::Value => self.put_data(value, &mut out),
                Piece::ValueInHex => {
                    put(
                        &to_hex(record.value.as_deref().unwrap_or_default()),
                        &mut out,
                    );
                }
                Piece::ValueLength => put(&length(record.value.as_deref()), &mut out),
                Piece::Headers => self.put_headers(record, &mut out),
            }
        }
        output::data(&out)
    }

    fn print_row(&mut self, row: &str) -> Result<bool, Problem> {
        self.printed += 1;

        let mut out = Vec::new();
        self.put_data(row.as_bytes(), &mut out);
        out.push(b'\n');
        output::data(&out)
    }

    fn print_json(
        &self,
        partition: &TopicPartition,
        record: &Record,
        delivery_count: Option<u16>,
        key: Option<Decoded>,
        value: Option<Decoded>,
    ) -> Result<bool, Problem> {
        let origin = Origin {
            topic: self.has_several_topics.then_some(&partition.topic),
            partition: partition.partition,
            delivery_count,
        };

        let mut line = to_line(&origin, record, key.as_ref(), value.as_ref());
        if self.is_terminal {
            line = output::printable_json(&line);
        }
        line.push('\n');
        output::data(line.as_bytes())
    }

    /// Appends bytes that a producer has chosen.
    fn put_data(&self, data: &[u8], out: &mut Vec<u8>) {
        if !self.is_terminal {
            return out.extend_from_slice(data);
        }

        for chunk in data.utf8_chunks() {
            put(&output::printable(chunk.valid()), out);
            out.extend(chunk.invalid().escape_ascii());
        }
    }

    /// Appends `KEY=VALUE,…`. A header without a value has no equals sign.
    fn put_headers(&self, record: &Record, out: &mut Vec<u8>) {
        for (index, header) in record.headers.iter().enumerate() {
            if index > 0 {
                out.push(b',');
            }

            self.put_data(&header.key, out);
            if let Some(value) = &header.value {
                out.push(b'=');
                self.put_data(value, out);
            }
        }
    }
}

fn put(text: &str, out: &mut Vec<u8>) {
    out.extend_from_slice(text.as_bytes());
}

/// The number of bytes; -1 for null.
fn length(data: Option<&[u8]>) -> String {
    data.map_or("-1".to_owned(), |data| data.len().to_string())
}

fn bytes_to_print<'a>(decoded: Option<&'a Decoded>, raw: Option<&'a [u8]>) -> &'a [u8] {
    match decoded {
        Some(decoded) => decoded.json.as_bytes(),
        None => raw.unwrap_or_default(),
    }
}
