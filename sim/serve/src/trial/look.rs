//! What a round has seen at one moment: the wire, the logs, the commits and the results.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::time::Duration;

use milena_types::{TopicId, TopicPartition};

use super::results::{Item, QUERY, Results};
use crate::judge::{Action, Event, Evidence, Log, Peer, Transcript};

/// The item for each topic and content.
pub(super) type Decoded = HashMap<(TopicId, u64), Item>;

#[derive(Default)]
pub(super) struct Look {
    pub transcript: Transcript,
    pub logs: Vec<Log>,
    /// The records in all topics that the program writes to, whether or not they are compared.
    pub stored: Vec<Stored>,
    /// Each attempt to write a record.
    pub sent: Vec<Sent>,
    pub results: Results,
    /// What the driving script has said to be accepted.
    pub accepted: Option<Vec<Item>>,
    pub endings: BTreeMap<Peer, Ending>,
    /// When the registry has last refused a request.
    pub registry_refused_at: Option<Duration>,
    pub silence: Duration,
    pub query_took: Duration,
    /// Why the results cannot be complete, such as input that no living process has fetched.
    pub pending: Option<String>,
    /// Whether the program has committed all that it reads, or has exited for good.
    pub is_done: bool,
}

pub(super) struct Stored {
    pub item: Item,
    pub partition: TopicPartition,
    pub offset: i64,
}

pub(super) struct Sent {
    pub item: Item,
    pub content: u64,
    /// The index of its event in the transcript.
    pub event: usize,
}

/// How a process was cut short.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Ending {
    Killed,
    /// It got SIGTERM at this time.
    Terminated(Duration),
    Failed,
}

impl Look {
    pub fn evidence(&self) -> Evidence<'_> {
        Evidence {
            transcript: &self.transcript,
            logs: &self.logs,
            settled_until: Duration::MAX,
        }
    }

    pub fn has(&self, is_meant: impl Fn(&Action) -> bool) -> bool {
        self.transcript
            .events
            .iter()
            .any(|event| is_meant(&event.action))
    }

    /// Each group with each topic that it commits or acknowledges.
    pub fn subscriptions(&self) -> BTreeSet<(String, String)> {
        let mut subscriptions = self.transcript.shares.clone();
        for (group, place) in self.transcript.commits.keys() {
            subscriptions.insert((group.clone(), place.topic().to_owned()));
        }
        subscriptions
    }

    pub fn reads(&self, topic: &str) -> bool {
        self.transcript
            .positions
            .keys()
            .any(|(place, _)| place.topic() == topic)
    }

    pub fn written_topics(&self) -> BTreeSet<&str> {
        self.transcript
            .writes()
            .map(|(event, _)| event.place.topic())
            .collect()
    }

    /// The stored records and the lines of the query.
    pub fn all_items(&self) -> Vec<&Item> {
        let lines = self
            .results
            .items
            .iter()
            .filter(|item| item.source == QUERY);
        self.stored
            .iter()
            .map(|stored| &stored.item)
            .chain(lines)
            .collect()
    }

    /// The attempts to write `item`, in their order.
    pub fn writes_of(&self, item: &Item) -> Vec<&Event> {
        let attempts = self.sent.iter().filter(|sent| sent.item == *item);
        attempts
            .map(|sent| &self.transcript.events[sent.event])
            .collect()
    }

    /// Whether each committed offset is that of the last record, and not the one after it.
    pub fn commits_one_short(&self) -> bool {
        let commits = &self.transcript.commits;
        !commits.is_empty()
            && commits.iter().all(|((_, place), offset)| {
                let log = self.logs.iter().find(|log| log.place == *place);
                log.and_then(Log::records_end).map(|end| end - 1) == Some(*offset)
            })
    }
}
