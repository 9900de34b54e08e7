//! The newest events of the subjects that changed last.

use std::collections::{BTreeMap, VecDeque};

use milena_machine::Subject;
use milena_types::{NodeId, Timestamp, TopicPartition};

use crate::{Event, NewEvent};

/// The most events of one subject.
pub const EVENTS_MAX: usize = 64;
/// A longer text is cut.
const TEXT_BYTES_MAX: usize = 1024;
/// The memory for all subjects of one kind. So a client that invents groups cannot push out the
/// history of brokers.
const KIND_BYTES_MAX: usize = 4 << 20;
/// The number of kinds of subjects.
const KINDS: usize = 4;
/// The estimated memory of a subject without its name and its events.
const SUBJECT_BYTES: usize = 512;
/// The estimated memory of an event without its text.
const EVENT_BYTES: usize = 128;
/// A week, after which unused groups and transactional ids expire by default.
const QUIET_MS_MAX: i64 = 7 * 24 * 3_600_000;

/// The history of one broker or controller.
#[derive(Debug)]
pub struct History {
    node: NodeId,
    by_kind: BTreeMap<&'static str, Subjects>,
}

/// The subjects of one kind, by name.
#[derive(Default, Debug)]
struct Subjects {
    entries: BTreeMap<String, Entry>,
    /// The names by [`Entry::turn`]. The first one has been unchanged for the longest time.
    order: BTreeMap<u64, String>,
    next_turn: u64,
    bytes: usize,
}

#[derive(Default, Debug)]
struct Entry {
    events: VecDeque<Event>,
    turn: u64,
}

impl History {
    /// The most memory that a history takes.
    pub const BYTES_MAX: usize = KINDS * KIND_BYTES_MAX;

    /// The empty history of `node`.
    pub fn new(node: NodeId) -> History {
        History {
            node,
            by_kind: BTreeMap::new(),
        }
    }

    /// Adds an event, and forgets what no longer fits.
    pub fn record(&mut self, time: Timestamp, new: NewEvent) {
        self.record_about(time, None, new);
    }

    /// Like [`History::record`], for an event that may be about one `log` of a broker.
    pub fn record_about(&mut self, time: Timestamp, log: Option<&TopicPartition>, new: NewEvent) {
        let event = Event {
            time: time.get(),
            last_time: time.get(),
            count: 1,
            node: self.node.get(),
            kind: new.kind,
            broker: new.broker.map(NodeId::get),
            log: log.map(|log| (log.topic.to_string(), log.partition.get())),
            text: new.text[..new.text.floor_char_boundary(TEXT_BYTES_MAX)].to_owned(),
        };

        let subjects = self.by_kind.entry(new.subject.kind()).or_default();
        subjects.add(new.subject.name(), event);
    }

    /// Forgets a subject that was deleted. A new one with its name must not inherit its events.
    pub fn forget(&mut self, subject: &Subject) {
        if let Some(subjects) = self.by_kind.get_mut(subject.kind()) {
            subjects.remove(&subject.name());
        }
    }

    /// Forgets the topics that no longer exist.
    pub fn retain_topics(&mut self, exists: impl Fn(&str) -> bool) {
        self.forget_if(|subject, _| matches!(subject, Subject::Topic(name) if !exists(name)));
    }

    /// Forgets the groups and transactional ids that have had no event for a week. A broker cannot
    /// wait for their deletion, since another one may be their coordinator by then.
    pub fn expire(&mut self, now: Timestamp) {
        self.forget_if(|subject, newest| {
            let is_quiet = now.get().saturating_sub(newest.last_time) >= QUIET_MS_MAX;
            is_quiet && matches!(subject, Subject::Group(_) | Subject::Transaction(_))
        });
    }

    /// `is_over` gets each subject with its newest event.
    fn forget_if(&mut self, is_over: impl Fn(&Subject, &Event) -> bool) {
        let mut over = Vec::new();
        for (kind, subjects) in &self.by_kind {
            for (name, entry) in &subjects.entries {
                let subject = Subject::parse(kind, name).expect("a subject gave both");
                let newest = entry.events.back().expect("an entry has an event");
                if is_over(&subject, newest) {
                    over.push(subject);
                }
            }
        }

        for subject in over {
            self.forget(&subject);
        }
    }

    /// The events of `subject`, oldest first.
    pub fn events(&self, subject: &Subject) -> Vec<Event> {
        let subjects = self.by_kind.get(subject.kind());
        match subjects.and_then(|subjects| subjects.entries.get(&subject.name())) {
            Some(entry) => entry.events.iter().cloned().collect(),
            None => Vec::new(),
        }
    }

    /// The estimated memory in use.
    pub fn bytes(&self) -> usize {
        self.by_kind.values().map(|subjects| subjects.bytes).sum()
    }
}

impl Subjects {
    fn add(&mut self, name: String, event: Event) {
        let mut entry = self.remove(&name).unwrap_or_default();
        entry.push(event);
        entry.turn = self.next_turn;
        self.next_turn += 1;

        self.bytes += entry.bytes(&name);
        self.order.insert(entry.turn, name.clone());
        self.entries.insert(name, entry);

        while self.bytes > KIND_BYTES_MAX
            && let Some((_, oldest)) = self.order.pop_first()
        {
            self.remove(&oldest);
        }
    }

    fn remove(&mut self, name: &str) -> Option<Entry> {
        let entry = self.entries.remove(name)?;
        self.order.remove(&entry.turn);
        self.bytes -= entry.bytes(name);
        Some(entry)
    }
}

impl Entry {
    /// A repetition is only counted, so that a client that retries does not push out the cause.
    fn push(&mut self, event: Event) {
        if let Some(last) = self.events.back_mut()
            && last.text == event.text
        {
            last.count = last.count.saturating_add(1);
            last.last_time = event.time;
            return;
        }

        if self.events.len() == EVENTS_MAX {
            self.events.pop_front();
        }
        self.events.push_back(event);
    }

    /// The name is stored twice.
    fn bytes(&self, name: &str) -> usize {
        let mut texts = 0;
        for event in &self.events {
            texts += event.text.len();
            texts += event.log.as_ref().map_or(0, |(topic, _)| topic.len());
        }
        SUBJECT_BYTES + 2 * name.len() + self.events.len() * EVENT_BYTES + texts
    }
}

#[cfg(test)]
mod tests {
    use milena_machine::EventKind;

    use super::*;

    fn record(history: &mut History, time: i64, subject: &Subject, text: &str) {
        let event = NewEvent {
            subject: subject.clone(),
            kind: EventKind::Other,
            broker: None,
            text: text.to_owned(),
        };
        history.record(Timestamp(time), event);
    }

    #[test]
    fn a_subject_keeps_its_newest_events_and_counts_repetitions() {
        let mut history = History::new(NodeId(1));
        let group = Subject::Group("billing".to_owned());
        for time in 0..100 {
            record(&mut history, time, &group, &time.to_string());
        }
        for time in 100..1000 {
            record(&mut history, time, &group, &"€".repeat(1000));
        }

        let events = history.events(&group);
        assert_eq!(events.len(), EVENTS_MAX);
        assert_eq!(events[0].text, "37");

        let last = &events[EVENTS_MAX - 1];
        assert_eq!((last.time, last.last_time, last.count), (100, 999, 900));
        assert_eq!(last.text, "€".repeat(341));
    }

    #[test]
    fn quiet_groups_and_deleted_topics_are_forgotten() {
        let mut history = History::new(NodeId(1));
        let quiet = Subject::Group("quiet".to_owned());
        let busy = Subject::Group("busy".to_owned());
        let deleted = Subject::Topic("deleted".to_owned());
        let kept = Subject::Topic("kept".to_owned());
        let broker = Subject::Broker(NodeId(2));
        let mut subjects = vec![&quiet, &busy, &deleted, &kept, &broker];
        for subject in &subjects {
            record(&mut history, 0, subject, "changed");
        }
        record(&mut history, 1, &busy, "changed");

        history.expire(Timestamp(QUIET_MS_MAX));
        history.retain_topics(|name| name == "kept");
        subjects.retain(|subject| !history.events(subject).is_empty());
        assert_eq!(subjects, [&busy, &kept, &broker]);
    }

    #[test]
    fn invented_groups_push_out_only_the_groups_that_changed_least_recently() {
        let mut history = History::new(NodeId(1));
        let broker = Subject::Broker(NodeId(2));
        let quiet = Subject::Group("quiet".to_owned());
        let busy = Subject::Group("busy".to_owned());
        record(&mut history, 0, &broker, "fenced");
        record(&mut history, 0, &quiet, "joined");

        for time in 0..500 {
            let invented = Subject::Group(format!("{time:032000}"));
            record(&mut history, time, &invented, "joined");
            record(&mut history, time, &busy, "joined");
            assert!(history.by_kind["group"].bytes <= KIND_BYTES_MAX);
        }

        assert_eq!(history.events(&quiet), []);
        assert_eq!(history.events(&busy)[0].count, 500);
        assert_eq!(history.events(&broker).len(), 1);
    }
}
