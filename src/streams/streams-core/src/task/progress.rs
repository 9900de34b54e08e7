//! The times that a task commits with its offsets, so that it makes the same decisions after a
//! restart.

use std::collections::BTreeMap;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::BufMut;
use siphasher::sip::SipHasher13;

use crate::fields::{Fields, length, put_nullable};
use crate::store::State;

const VERSION: u8 = 2;

/// The stream time of a task, and the times at which its operators have closed windows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Progress {
    /// The latest timestamp of any record that was processed; -1 if there was none.
    pub stream_time: i64,
    marks: BTreeMap<String, i64>,
}

impl Default for Progress {
    fn default() -> Progress {
        Progress {
            stream_time: -1,
            marks: BTreeMap::new(),
        }
    }
}

/// Each number of a store that is committed, by name; -1 where it is not used. The time of the last
/// emission has the name that Kafka Streams gives it. The others are short, since brokers limit the
/// metadata of an offset to 4 KiB.
fn marks(state: &State) -> Vec<(String, i64)> {
    let store = SipHasher13::new().hash(state.spec.name.as_bytes()) as u32;
    let mut times = vec![state.observed, state.sequence];
    times.extend(&state.clocks);

    let mut marks = vec![(state.spec.name.clone(), state.emitted)];
    for (index, time) in times.into_iter().enumerate() {
        marks.push((format!("{store:08x}{index}"), time));
    }
    marks
}

impl Progress {
    pub(crate) fn of(stream_time: i64, stores: &[State]) -> Progress {
        Progress {
            stream_time,
            marks: stores
                .iter()
                .flat_map(marks)
                .filter(|(_, time)| *time >= 0)
                .collect(),
        }
    }

    /// Sets the numbers of a store to those that were committed.
    pub(crate) fn apply(&self, state: &mut State) {
        let marks = marks(state);

        // The fields are in the order of `marks`.
        let mut fields = vec![&mut state.emitted, &mut state.observed, &mut state.sequence];
        fields.extend(&mut state.clocks);
        for (field, (name, _)) in fields.into_iter().zip(marks) {
            *field = self.get(&name).unwrap_or(-1).max(-1);
        }
    }

    /// Adds a number of the caller's own. The name must not be that of a store.
    pub fn set(&mut self, name: &str, number: i64) {
        self.marks.insert(name.to_owned(), number);
    }

    /// A number that was added with `set`.
    pub fn get(&self, name: &str) -> Option<i64> {
        self.marks.get(name).copied()
    }

    /// Combines the progress that was committed with the offsets of different topics of one task.
    pub fn merge(&mut self, other: Progress) {
        // Where both have a mark, that of the later stream time counts.
        let is_newer = other.stream_time > self.stream_time;
        self.stream_time = self.stream_time.max(other.stream_time);
        for (name, time) in other.marks {
            if is_newer || !self.marks.contains_key(&name) {
                self.marks.insert(name, time);
            }
        }
    }

    /// The metadata for a committed offset, in the format of Kafka Streams.
    pub fn encode(&self) -> String {
        let mut bytes = vec![VERSION];
        bytes.put_i64(self.stream_time);
        if !self.marks.is_empty() {
            bytes.put_i32(length(self.marks.len()));
        }

        for (name, time) in &self.marks {
            put_nullable(&mut bytes, Some(name.as_bytes()));
            bytes.put_i64(*time);
        }
        STANDARD.encode(bytes)
    }

    /// Reads the metadata of a committed offset. Any other text gives the progress of a new task,
    /// as in Kafka Streams.
    pub fn decode(metadata: &str) -> Progress {
        let Ok(bytes) = STANDARD.decode(metadata) else {
            return Progress::default();
        };
        read(Fields(&bytes)).unwrap_or_default()
    }
}

fn read(mut fields: Fields<'_>) -> Option<Progress> {
    let version = fields.byte()?;
    if !(1..=VERSION).contains(&version) {
        return None;
    }

    let mut progress = Progress {
        stream_time: fields.long()?.max(-1),
        marks: BTreeMap::new(),
    };

    // Without marks, their count is left out too.
    let count = fields.int().unwrap_or(0);
    for _ in 0..count {
        let name = String::from_utf8_lossy(fields.sized()?).into_owned();
        progress.marks.insert(name, fields.long()?);
    }

    Some(progress)
}
