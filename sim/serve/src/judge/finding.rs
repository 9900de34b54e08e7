//! A finding: what has happened to which record, the events that led there, why, and the cure.

use std::fmt;
use std::time::Duration;

use milena_batch::Record;
use serde_json::{Value, json};

use super::{Cause, Event, Transcript};
use crate::Note;

/// How many characters of a record are shown.
const RECORD_CHARS_MAX: usize = 200;
/// How many lines of the history a finding shows.
const NOTES_MAX: usize = 8;

#[derive(Clone, Debug)]
pub(crate) struct Finding {
    pub cause: Cause,
    /// What has happened, with the first of the records.
    pub what: String,
    /// To how many records.
    pub count: usize,
    pub client: String,
    pub topic: String,
    pub steps: Vec<Step>,
    /// The records, if a client has written them.
    pub records: Vec<Record>,
    pub cure: String,
}

/// An event of a finding.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Step {
    pub at: Duration,
    /// The lane of the page.
    pub actor: String,
    /// Empty for a line of the history.
    pub partition: String,
    pub text: String,
}

impl Finding {
    /// A finding about the client and the topic of the first of `events`.
    pub fn new(cause: Cause, what: String, events: &[&Event], transcript: &Transcript) -> Finding {
        let mut steps = Vec::new();
        for event in events {
            steps.push(Step {
                at: event.at,
                actor: event.sender.to_string(),
                partition: event.place.partition.to_string(),
                text: event.to_string(),
            });
        }
        steps.sort_by_key(|step| step.at);
        steps.dedup();

        let client = events.first().map_or("", |event| &event.sender.client);
        let topic = events.first().map_or("", |event| event.place.topic());
        Finding {
            cause,
            what,
            count: 1,
            client: client.to_owned(),
            topic: topic.to_owned(),
            steps,
            records: Vec::new(),
            cure: cause.cure(client, events, transcript),
        }
    }

    /// Adds the faults that are nearest in time, and the elections and truncations of its
    /// partitions. The cluster was ready at `started_at`.
    pub fn add_history(&mut self, history: &[Note], started_at: Duration) {
        let mut notes = Vec::new();
        for note in history {
            let is_its_own = |name: &String| self.steps.iter().any(|step| step.partition == *name);
            if note.partition.as_ref().is_none_or(is_its_own) {
                notes.push(Step {
                    at: note.at.saturating_sub(started_at),
                    actor: "world".to_owned(),
                    partition: String::new(),
                    text: note.text.clone(),
                });
            }
        }

        let distance = |note: &Step| {
            self.steps
                .iter()
                .map(|step| step.at.abs_diff(note.at))
                .min()
        };
        notes.sort_by_key(distance);
        notes.truncate(NOTES_MAX);

        self.steps.extend(notes);
        self.steps.sort_by_key(|step| step.at);
    }

    pub fn to_json(&self) -> Value {
        let event = |step: &Step| json!({ "at_ms": step.at.as_millis() as u64, "text": step.text });
        json!({
            "cause": self.cause.word(),
            "client": self.client,
            "topic": self.topic,
            "records": self.count,
            "what": self.what,
            "why": self.cause.why(),
            "cure": self.cure,
            "events": self.steps.iter().map(event).collect::<Vec<_>>(),
        })
    }
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{}: {}\n", self.cause.word(), self.what)?;
        for step in &self.steps {
            writeln!(f, "{:9.3}s  {}", step.at.as_secs_f64(), step.text)?;
        }
        write!(f, "\nwhy:   {}\nfix:   {}", self.cause.why(), self.cure)
    }
}

/// `1 record`, `2 records`.
pub(crate) fn counted(count: usize, noun: &str) -> String {
    let ending = if count == 1 { "" } else { "s" };
    format!("{count} {noun}{ending}")
}

/// A key or a value on one line.
pub(crate) fn text_of(bytes: Option<&[u8]>) -> String {
    let Some(bytes) = bytes else {
        return "(null)".to_owned();
    };
    match str::from_utf8(bytes) {
        Ok(text) if !text.contains(char::is_control) => text.to_owned(),
        _ => bytes.escape_ascii().to_string(),
    }
}

/// The start of a long record.
pub(crate) fn shortened(text: &str) -> String {
    match text.char_indices().nth(RECORD_CHARS_MAX) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.to_owned(),
    }
}

pub(super) fn shown(record: &Record) -> String {
    let value = shortened(&text_of(record.value.as_deref()));
    match record.key.as_deref() {
        Some(key) => format!("{value} with key {}", shortened(&text_of(Some(key)))),
        None => value,
    }
}
