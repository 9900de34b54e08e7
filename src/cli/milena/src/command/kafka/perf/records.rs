//! The records that `kafka-producer-perf-test` sends.

use bytes::Bytes;
use clap::{ArgGroup, Args, ValueEnum, value_parser};
use milena_client::ProducerRecord;
use milena_machine::{Choose, Rng, SplitMix64};
use milena_terminal::output;
use milena_text::pattern::Pattern;
use milena_types::TopicName;

use crate::command::kafka::failure::Outcome;
use crate::command::kafka::json_file::read_text;

const RECORD_BYTES_MAX: i64 = 1 << 30;
/// Limits the search for delimiters.
const STEPS_PER_BYTE: usize = 100;

#[derive(Args)]
#[command(group(ArgGroup::new("payload").required(true)))]
pub struct RecordOptions {
    /// The topic
    #[arg(long)]
    topic: String,
    /// Send values of this many random letters
    #[arg(long, group = "payload", value_name = "BYTES")]
    #[arg(value_parser = value_parser!(u32).range(1..=RECORD_BYTES_MAX))]
    record_size: Option<u32>,
    /// Send random lines of this file
    #[arg(long, group = "payload", value_name = "FILE")]
    payload_file: Option<String>,
    /// Send the numbers from 0
    #[arg(long, group = "payload")]
    payload_monotonic: bool,
    /// What ends a line of the file
    #[arg(long, value_name = "PATTERN", default_value = "\\n")]
    payload_delimiter: String,
    /// Give records no key, the numbers in turn, or random numbers
    #[arg(long, value_name = "KEYS", default_value = "none", ignore_case = true)]
    key_distribution: Keys,
    /// The number of different keys
    #[arg(long, value_name = "COUNT", value_parser = value_parser!(u64).range(1..))]
    record_key_range: Option<u64>,
    /// The seed of random keys and values
    #[arg(long, value_name = "NUMBER", default_value_t = 0)]
    random_seed: i64,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Keys {
    None,
    Range,
    Random,
}

pub struct Records {
    options: RecordOptions,
    topic: TopicName,
    lines: Vec<Bytes>,
    random: SplitMix64,
}

impl Records {
    pub fn new(options: RecordOptions) -> Outcome<Records> {
        if options.record_key_range.is_none() != (options.key_distribution == Keys::None) {
            return Err("keys need both --record-key-range and --key-distribution".into());
        }

        let lines = match &options.payload_file {
            Some(path) => read_lines(path, &options.payload_delimiter)?,
            None => Vec::new(),
        };
        Ok(Records {
            topic: TopicName::new(&options.topic).map_err(|error| error.to_string())?,
            lines,
            random: SplitMix64::new(options.random_seed as u64),
            options,
        })
    }

    pub fn make(&mut self, number: u64) -> ProducerRecord {
        let value: Bytes = if self.options.payload_monotonic {
            number.to_string().into()
        } else if let Some(size) = self.options.record_size {
            let mut letters = vec![0u8; size as usize];
            self.random.fill_bytes(&mut letters);
            for letter in &mut letters {
                *letter = b'A' + *letter % 26;
            }
            letters.into()
        } else {
            self.lines[self.random.index(self.lines.len())].clone()
        };

        let record = ProducerRecord::new(self.topic.clone(), value);
        match (self.options.key_distribution, self.options.record_key_range) {
            (Keys::Range, Some(count)) => record.key((number % count).to_string()),
            (Keys::Random, Some(count)) => record.key(self.random.below(count).to_string()),
            _ => record,
        }
    }
}

fn read_lines(path: &str, delimiter: &str) -> Outcome<Vec<Bytes>> {
    let absolute = std::path::absolute(path).map_err(|error| format!("--payload-file: {error}"))?;
    output::line(format_args!(
        "Reading payloads from: {}",
        absolute.display()
    ));
    let text = read_text(path)?;
    let delimiter =
        Pattern::new(delimiter).map_err(|error| format!("--payload-delimiter: {error}"))?;

    // Like Java's `Scanner`, this finds no empty line at either end of the file.
    let mut matcher = delimiter
        .matcher(&text)
        .limited_to(STEPS_PER_BYTE * (text.len() + 1));
    let mut lines = Vec::new();
    let mut start = 0;
    while let Some(found) = matcher
        .find()
        .map_err(|error| format!("--payload-delimiter: {error}"))?
    {
        let range = found.range();
        if range.start > 0 {
            lines.push(Bytes::copy_from_slice(&text.as_bytes()[start..range.start]));
        }
        start = range.end;
    }
    if start < text.len() {
        lines.push(Bytes::copy_from_slice(&text.as_bytes()[start..]));
    }

    if lines.is_empty() {
        return Err(format!("{path} has no payloads").into());
    }
    output::line(format_args!("Number of records read: {}", lines.len()));
    Ok(lines)
}
