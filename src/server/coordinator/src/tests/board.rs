//! A small core: texts with names. It also has requests that wait, and a timer.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use milena_machine::{Decide, Now, Outcome};
use milena_probe::verify;
use milena_types::{Instant, Offset};
use milena_wire::KeyValue;

use crate::{Coordinator, Entry, Token};

#[derive(Clone, PartialEq, Debug)]
pub enum Asked {
    /// Writes some texts.
    Set(Vec<(String, String)>),
    Get(String),
    /// Answered with the next text that is written under this name.
    WaitFor(String),
    /// Writes `rung` after a second.
    Ring,
}

#[derive(Clone, PartialEq, Debug)]
pub enum Said {
    Done,
    Value(Option<String>),
}

#[derive(Clone, PartialEq, Debug)]
pub struct Text {
    name: String,
    value: String,
}

#[derive(Clone, Default)]
pub struct Board {
    texts: BTreeMap<String, String>,
    waiting: BTreeMap<String, Vec<Token>>,
    rings_at: Option<Instant>,
    next: Offset,
}

type Decided = Outcome<Text, Token, Said, String>;

impl Board {
    pub fn set(name: &str, value: &str) -> Asked {
        Asked::Set(vec![(name.to_owned(), value.to_owned())])
    }

    pub fn get(name: &str) -> Asked {
        Asked::Get(name.to_owned())
    }

    pub fn wait_for(name: &str) -> Asked {
        Asked::WaitFor(name.to_owned())
    }
}

impl Decide for Board {
    type Request = Asked;
    type Reply = Said;
    type Record = Text;
    type Token = Token;
    type Job = String;

    fn decide(&mut self, token: Token, request: Asked, now: Now) -> Decided {
        match request {
            Asked::Get(name) => Outcome::reply(token, Said::Value(self.texts.get(&name).cloned())),
            Asked::WaitFor(name) => {
                self.waiting.entry(name).or_default().push(token);
                Outcome::nothing()
            }
            Asked::Ring => {
                self.rings_at = Some(now.monotonic.after(Duration::from_secs(1)));
                Outcome::reply(token, Said::Done)
            }
            Asked::Set(texts) => {
                let mut outcome = Outcome::reply(token, Said::Done);
                for (name, value) in texts {
                    let waiting = self.waiting.remove(&name).unwrap_or_default();
                    let told = |token| (token, Said::Value(Some(value.clone())));
                    outcome.replies.extend(waiting.into_iter().map(told));
                    outcome.jobs.push(name.clone());
                    outcome.records.push(Text { name, value });
                }

                outcome
            }
        }
    }

    fn expire(&mut self, _now: Now) -> Decided {
        self.rings_at = None;
        let rung = Text {
            name: "rung".to_owned(),
            value: "yes".to_owned(),
        };
        Outcome {
            records: vec![rung],
            ..Outcome::nothing()
        }
    }

    fn apply(&mut self, record: &Text, offset: Offset) {
        assert!(
            offset >= self.next,
            "{offset:?} is applied after {:?}",
            self.next
        );
        verify!(record.value != "poison", "no text is poison");
        self.next = offset.next();
        self.texts.insert(record.name.clone(), record.value.clone());
    }

    fn next_deadline(&self) -> Option<Instant> {
        self.rings_at
    }
}

/// The connection of the board. `jobs` collects the names whose texts are committed.
pub struct Rules {
    pub jobs: crate::tests::world::World,
}

impl crate::Rules for Rules {
    type Core = Board;

    fn new_core(&self) -> Board {
        Board::default()
    }

    fn activate(&self, _: &mut Board, _: Now) -> Decided {
        Outcome::nothing()
    }

    fn only_writes(&self, request: &Asked) -> bool {
        match request {
            // the waiting requests are soft state
            Asked::Set(texts) => texts.iter().all(|(name, _)| name != "awaited"),
            Asked::Get(_) => true,
            Asked::WaitFor(_) | Asked::Ring => false,
        }
    }

    fn encode(&self, record: &Text) -> Result<Entry, String> {
        let bytes = |text: &str| Bytes::copy_from_slice(text.as_bytes());
        Ok(Entry::Plain(KeyValue {
            key: bytes(&record.name),
            value: Some(bytes(&record.value)),
        }))
    }

    fn decode(&self, entry: Entry) -> Result<Option<Text>, String> {
        let Entry::Plain(KeyValue { key, value }) = entry else {
            return Ok(None);
        };

        let text = |bytes: Bytes| String::from_utf8(bytes.to_vec()).expect("the board writes text");
        Ok(Some(Text {
            name: text(key),
            value: text(value.unwrap_or_default()),
        }))
    }

    fn compare(&self, board: &Board, replayed: &Board) -> Result<(), String> {
        if board.texts == replayed.texts {
            Ok(())
        } else {
            Err(format!("{:?}, not {:?}", board.texts, replayed.texts))
        }
    }

    fn start(&self, job: String, _: &Coordinator<Self>) {
        self.jobs.with(|state| state.jobs.push(job));
    }
}
