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
    let times = [state.observed, state.sequence]
        .into_iter()
        .chain(state.clocks.iter().copied());
    let times = times
        .enumerate()
        .map(|(at, time)| (format!("{store:08x}{at}"), time));
    [(state.spec.name.clone(), state.emitted)]
        .into_iter()
        .chain(times)
        .collect()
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

    pub(crate) fn apply(&self, state: &mut State) {
        let times = marks(state)
            .into_iter()
            .map(|(name, _)| self.marks.get(&name).map_or(-1, |at| (*at).max(-1)));
        let fields = [&mut state.emitted, &mut state.observed, &mut state.sequence];
        fields
            .into_iter()
            .chain(&mut state.clocks)
            .zip(times)
            .for_each(|(field, time)| *field = time);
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
        let newer = other.stream_time > self.stream_time;
        self.stream_time = self.stream_time.max(other.stream_time);
        for (name, time) in other.marks {
            let mark = self.marks.entry(name).or_insert(time);
            *mark = if newer { time } else { *mark };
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
        STANDARD
            .decode(metadata)
            .ok()
            .and_then(|bytes| read(Fields(&bytes)))
            .unwrap_or_default()
    }
}

fn read(mut fields: Fields<'_>) -> Option<Progress> {
    fields
        .byte()
        .filter(|version| (1..=VERSION).contains(version))?;
    let mut progress = Progress {
        stream_time: fields.long()?.max(-1),
        marks: BTreeMap::new(),
    };

    for _ in 0..fields.int().unwrap_or(0) {
        progress.marks.insert(
            String::from_utf8_lossy(fields.sized()?).into_owned(),
            fields.long()?,
        );
    }

    Some(progress)
}
