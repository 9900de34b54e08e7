//! What clients have written, fetched and committed, in the order of the answers.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::ops::Range;
use std::time::Duration;

use milena_batch::Record;
use milena_types::{
    ErrorCode, LeaderEpoch, NodeId, ProducerEpoch, ProducerId, Sequence, TopicId, TopicPartition,
};

use super::{Dialect, counted};

/// About the most memory that the writes of a transcript take, and again all its other entries.
const BYTES_MAX: usize = 128 << 20;
/// What an entry takes besides its names and records.
const ENTRY_BYTES: usize = 256;

/// The process at the other end of a connection. Only `milena-sim test` can tell processes apart.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Debug)]
pub(crate) struct Peer {
    /// The copy of the program, from 0. Each has ports of its own.
    pub copy: u16,
    /// How often that copy had been started; 0 if the user has started it.
    pub start: u32,
}

/// A client in a process.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct Sender {
    pub peer: Peer,
    /// Its `client.id`.
    pub client: String,
}

/// A partition. The id tells it from one of an earlier topic with the same name.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct Place {
    pub topic_id: TopicId,
    pub partition: TopicPartition,
}

/// Something that a client has done in a partition.
#[derive(Clone, Debug)]
pub(crate) struct Event {
    /// The time since the cluster was ready.
    pub at: Duration,
    pub sender: Sender,
    pub node: NodeId,
    pub place: Place,
    pub action: Action,
}

#[derive(Clone, Debug)]
pub(crate) enum Action {
    Wrote(Write),
    /// It has asked for the end of the log, or for another offset to begin at.
    LookedUp {
        is_end: bool,
    },
    /// Its first fetch, or one beyond the end of the fetch before.
    Began {
        offset: i64,
    },
    Fetched {
        offsets: Range<i64>,
        is_read_committed: bool,
    },
    OutOfRange {
        offset: i64,
    },
    /// Its next fetch after `OutOfRange`, at a later offset.
    Jumped {
        over: Range<i64>,
    },
    /// A commit in a transaction is entered when that transaction commits.
    Committed {
        group: String,
        offset: i64,
        answer: Answer,
    },
    /// A member of a share group has accepted or rejected these records.
    Acknowledged {
        offsets: Range<i64>,
    },
}

/// The records of a Produce for one partition.
#[derive(Clone, Debug)]
pub(crate) struct Write {
    pub records: Vec<Record>,
    pub acks: i16,
    /// By this a broker recognises a retry. Only an idempotent producer has it.
    pub sequence: Option<(ProducerId, ProducerEpoch, Sequence)>,
    pub is_transactional: bool,
    /// The partition's epoch at the time.
    pub leader_epoch: LeaderEpoch,
    pub answer: Answer,
}

/// What a client was told about a write or a commit.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Answer {
    /// It is stored, with this offset.
    Accepted(i64),
    Refused(ErrorCode),
    /// Nothing. It may be stored or not.
    Missing,
}

/// The events, and the state of each client that follows from its requests.
#[derive(Clone, Default, Debug)]
pub(crate) struct Transcript {
    pub events: Vec<Event>,
    /// The next offset that each client fetches.
    pub positions: BTreeMap<(Place, Sender), Position>,
    /// The latest offset that each group has committed.
    pub commits: BTreeMap<(String, Place), i64>,
    /// The commits in the open transaction of each process and producer id.
    pub open_commits: BTreeMap<(Peer, i64), Vec<Event>>,
    /// The clients that have joined each group, or committed for it. A Fetch names no group, so
    /// this is the only link between the two.
    pub clients: BTreeMap<String, BTreeSet<Sender>>,
    /// Each share group with each topic that it fetches.
    pub shares: BTreeSet<(String, String)>,
    /// The process behind each group and member id.
    pub members: BTreeMap<(String, String), Peer>,
    /// The process that has last taken each transactional id.
    pub transactional_ids: BTreeMap<String, Peer>,
    /// The library behind each `client.id`.
    pub dialects: BTreeMap<String, Dialect>,
    /// The processes that have sent a request.
    pub peers: BTreeSet<Peer>,
    /// When a new process has last connected, or a member has joined a group.
    pub joined_at: Duration,
    pub has_classic_members: bool,
    pub has_transactional_commits: bool,
    written_bytes: usize,
    bytes: usize,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Position {
    pub offset: i64,
    is_out_of_range: bool,
}

impl Transcript {
    /// Adds an event, unless it tells nothing new. Each position that a Fetch names comes as
    /// [`Action::Began`].
    pub fn add(&mut self, mut event: Event) {
        let reader = (event.place.clone(), event.sender.clone());
        let at = |offset| Position {
            offset,
            is_out_of_range: false,
        };

        match &event.action {
            Action::Wrote(write) => {
                self.written_bytes += ENTRY_BYTES + event.sender.client.len();
                self.written_bytes += write.records.iter().map(bytes_of).sum::<usize>();
                return self.events.push(event);
            }
            // A client that reads already only measures its lag.
            Action::LookedUp { .. } if self.positions.contains_key(&reader) => return,
            Action::LookedUp { .. } | Action::Jumped { .. } | Action::Acknowledged { .. } => {}
            &Action::Began { offset } => {
                let before = self.positions.get(&reader).copied();
                if before.is_some_and(|before| before.offset == offset) {
                    return;
                }

                self.positions.insert(reader, at(offset));
                match before {
                    None => {}
                    Some(before) if before.is_out_of_range && before.offset < offset => {
                        event.action = Action::Jumped {
                            over: before.offset..offset,
                        };
                    }
                    Some(before) if before.offset < offset => {}
                    Some(_) => return,
                }
            }
            Action::Fetched { offsets, .. } => {
                self.positions.insert(reader, at(offsets.end));
            }
            Action::OutOfRange { offset } => {
                let position = self.positions.entry(reader).or_insert(at(*offset));
                if std::mem::replace(&mut position.is_out_of_range, true) {
                    return;
                }
            }
            Action::Committed {
                group,
                offset,
                answer,
            } => {
                let key = (group.clone(), event.place.clone());
                if self.commits.get(&key) == Some(offset) {
                    return;
                }
                if answer.is_accepted() {
                    self.commits.insert(key, *offset);
                }
                self.bytes += group.len();
            }
        }

        self.count_entry(&event.sender.client);
        self.events.push(event);
    }

    /// Counts the memory of a new entry with this name.
    pub fn count_entry(&mut self, name: &str) {
        self.bytes += ENTRY_BYTES + name.len();
    }

    /// Whether it takes no more writes.
    pub fn is_full(&self) -> bool {
        self.written_bytes >= BYTES_MAX || self.is_closed()
    }

    /// Whether it takes no more entries of any kind.
    pub fn is_closed(&self) -> bool {
        self.bytes >= BYTES_MAX
    }

    /// The library of a client. One that has not told is taken to be that of all the others.
    pub fn dialect(&self, client: &str) -> Dialect {
        let mut known = self.dialects.values();
        let common = known
            .next()
            .filter(|first| known.all(|other| other == *first));
        self.dialects
            .get(client)
            .or(common)
            .copied()
            .unwrap_or_default()
    }

    pub fn is_in(&self, sender: &Sender, group: &str) -> bool {
        self.clients
            .get(group)
            .is_some_and(|clients| clients.contains(sender))
    }

    /// Whether the program under test has joined a new group after a restart.
    pub fn has_changed_group(&self) -> bool {
        let mut first_starts = BTreeSet::new();
        for clients in self.clients.values() {
            first_starts.extend(clients.iter().map(|client| client.peer.start).min());
        }
        first_starts.len() > 1
    }

    /// Whether a share group reads the topic.
    pub fn is_shared(&self, topic: &str) -> bool {
        self.shares.iter().any(|(_, name)| name == topic)
    }

    pub fn writes(&self) -> impl Iterator<Item = (&Event, &Write)> {
        self.events
            .iter()
            .filter_map(|event| Some((event, event.write()?)))
    }

    pub fn events_in(&self, place: &Place) -> impl Iterator<Item = &Event> {
        self.events
            .iter()
            .filter(move |event| event.place == *place)
    }

    /// Each fetch of records that the same `client.id`, or any process of the program under test,
    /// had fetched before. The earlier fetch comes first.
    pub fn redeliveries(&self) -> Vec<[&Event; 2]> {
        let mut by_reader: BTreeMap<_, BTreeMap<i64, (i64, &Event)>> = BTreeMap::new();
        let mut pairs = Vec::new();
        for event in &self.events {
            let Action::Fetched { offsets, .. } = &event.action else {
                continue;
            };

            let client = (event.sender.peer.start == 0).then_some(&event.sender.client);
            let by_start = by_reader.entry((&event.place, client)).or_default();
            if let Some((_, (end, earlier))) = by_start.range(..=offsets.start).next_back()
                && *end > offsets.start
            {
                pairs.push([*earlier, event]);
            }
            by_start.insert(offsets.start, (offsets.end, event));
        }
        pairs
    }
}

fn bytes_of(record: &Record) -> usize {
    let mut bytes = size_of::<Record>();
    for part in record.key.iter().chain(&record.value) {
        bytes += part.len();
    }
    for header in &record.headers {
        bytes += size_of_val(header) + header.key.len();
        bytes += header.value.as_ref().map_or(0, |value| value.len());
    }
    bytes
}

impl Event {
    pub fn write(&self) -> Option<&Write> {
        match &self.action {
            Action::Wrote(write) => Some(write),
            _ => None,
        }
    }

    pub fn is_fetch(&self) -> bool {
        matches!(self.action, Action::Fetched { .. })
    }

    /// Whether it is a fetch with `offset` as its first.
    pub fn begins_at(&self, offset: i64) -> bool {
        matches!(&self.action, Action::Fetched { offsets, .. } if offsets.start == offset)
    }

    /// Whether a group is done with some records by it.
    pub fn is_commit(&self) -> bool {
        match self.action {
            Action::Committed { offset, answer, .. } => offset > 0 && answer.is_accepted(),
            Action::Acknowledged { .. } => true,
            _ => false,
        }
    }
}

impl Answer {
    pub fn is_refused(self) -> bool {
        matches!(self, Answer::Refused(_))
    }

    pub fn is_accepted(self) -> bool {
        matches!(self, Answer::Accepted(_))
    }
}

impl Place {
    pub fn topic(&self) -> &str {
        self.partition.topic.as_str()
    }
}

impl fmt::Display for Peer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "app{}", self.copy + 1)
    }
}

impl fmt::Display for Sender {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.peer.start {
            0 => write!(f, "{:?}", self.client),
            _ => write!(f, "{}", self.peer),
        }
    }
}

impl fmt::Display for Event {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let partition = &self.place.partition;
        let node = self.node;
        write!(f, "{} ", self.sender)?;

        match &self.action {
            Action::Wrote(write) => {
                let records = counted(write.records.len(), "record");
                write!(f, "sends {records} to {partition}")?;
                match write.answer {
                    Answer::Accepted(offset) => write!(f, "; n{node} acknowledges offset {offset}"),
                    Answer::Refused(error) => write!(f, "; n{node} answers {error}"),
                    Answer::Missing => write!(f, ", and gets no answer"),
                }
            }
            Action::LookedUp { is_end: true } => write!(f, "asks for the end of {partition}"),
            Action::LookedUp { is_end: false } => write!(f, "asks where to begin in {partition}"),
            Action::Began { offset } => write!(f, "begins to read at {partition}@{offset}"),
            Action::Fetched { offsets, .. } => write!(f, "fetches {partition}@{}", span(offsets)),
            Action::Acknowledged { offsets } => {
                write!(f, "acknowledges {partition}@{}", span(offsets))
            }
            Action::OutOfRange { offset } => {
                write!(
                    f,
                    "asks for {partition}@{offset}; n{node} answers OFFSET_OUT_OF_RANGE"
                )
            }
            Action::Jumped { over } => write!(f, "goes on at {partition}@{}", over.end),
            Action::Committed {
                group,
                offset,
                answer,
            } => {
                write!(f, "commits {partition}@{offset} for group {group:?}")?;
                match answer {
                    Answer::Accepted(_) => Ok(()),
                    Answer::Refused(error) => write!(f, "; n{node} answers {error}"),
                    Answer::Missing => write!(f, ", and gets no answer"),
                }
            }
        }
    }
}

/// `4`, or `4 to 7`.
fn span(offsets: &Range<i64>) -> String {
    match offsets.end - 1 {
        last if last == offsets.start => last.to_string(),
        last => format!("{} to {last}", offsets.start),
    }
}
