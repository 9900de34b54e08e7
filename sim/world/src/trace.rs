//! The events of a run as a rolling hash and, on request, as a list in which each event has its
//! cause. Two runs of one seed must have the same events, and the first difference shows where
//! other state got in. Process-wide state (addresses, thread ids, real time) must never be noted,
//! and what is recorded for readers must not change the hash.

use std::cell::Cell;
use std::fmt::{self, Display};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::{Wake, Waker};

use bytes::Bytes;

/// The most events in a list. The hash continues after that.
pub const EVENTS_MAX: usize = 5_000_000;

/// The kind of the entries of a list that hold facts.
pub const FACT: &str = "fact";

/// An event.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Event {
    /// How many events were before this one. An annotation, which is not part of the hash, has the
    /// step of the event before it.
    pub step: u64,
    /// Nanoseconds of virtual time since the run began.
    pub at_ns: u64,
    /// The node, or `world`.
    pub node: Arc<str>,
    /// The kind of event.
    pub kind: &'static str,
    /// Its arguments and result, for people.
    pub detail: String,
    /// The trace's hash after it.
    pub hash: u64,
    /// The number of the task that ran; 0 is the driver.
    pub task: u64,
    /// The index of the event that led to it: the task's event before, or, if the task was woken,
    /// the event that woke it.
    pub cause: Option<u64>,
    /// What readers may need beside the text.
    pub data: Data,
}

/// What an event carries beside its text.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub enum Data {
    /// Nothing.
    #[default]
    Nothing,
    /// Bytes that were sent or written.
    Bytes(Bytes),
    /// The files of the event.
    Files(Vec<String>),
    /// A log message of a node, with its module.
    Logged(String),
}

impl fmt::Display for Event {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let seconds = self.at_ns / 1_000_000_000;
        let nanos = self.at_ns % 1_000_000_000;
        write!(
            f,
            "{seconds:>6}.{nanos:09} {:<12} {:<10} {}",
            self.node, self.kind, self.detail
        )
    }
}

/// The first difference between two lists of events.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Difference {
    /// How many events are equal before.
    pub index: usize,
    /// The first list's event there, if it has one.
    pub left: Option<Event>,
    /// The second list's event there, if it has one.
    pub right: Option<Event>,
}

impl fmt::Display for Difference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let line = |event: &Option<Event>| {
            event
                .as_ref()
                .map_or("(ended)".to_owned(), Event::to_string)
        };
        let left = line(&self.left);
        let right = line(&self.right);
        write!(
            f,
            "first difference, at event {}:\n  {left}\n  {right}",
            self.index
        )
    }
}

/// The first event in which `left` and `right` differ; `None` if they are equal.
pub fn first_difference(left: &[Event], right: &[Event]) -> Option<Difference> {
    let index = left
        .iter()
        .zip(right)
        .take_while(|(left, right)| left == right)
        .count();
    if index == left.len() && index == right.len() {
        return None;
    }

    Some(Difference {
        index,
        left: left.get(index).cloned(),
        right: right.get(index).cloned(),
    })
}

thread_local! {
    /// The index of the last event of the current turn; [`NO_EVENT`] between turns.
    static LAST: Cell<u64> = const { Cell::new(NO_EVENT) };
}

/// No event.
const NO_EVENT: u64 = u64::MAX;
/// Woken between turns, which only timers do. The task itself has set the timer in its last turn.
const TIMER: u64 = u64::MAX - 1;

/// Remembers which event woke a task first since its last turn. It wraps the executor's waker.
pub(crate) struct WakeSource {
    woken_by: AtomicU64,
    inner: Waker,
}

impl WakeSource {
    /// Wraps `inner`.
    pub(crate) fn new(inner: &Waker) -> Arc<WakeSource> {
        Arc::new(WakeSource {
            woken_by: AtomicU64::new(NO_EVENT),
            inner: inner.clone(),
        })
    }

    /// Whether it wraps `inner`.
    pub(crate) fn wraps(&self, inner: &Waker) -> bool {
        self.inner.will_wake(inner)
    }

    /// The event that woke the task, if any. It is forgotten then.
    pub(crate) fn take(&self) -> Option<u64> {
        let woken_by = self.woken_by.swap(NO_EVENT, Ordering::Relaxed);
        (woken_by < TIMER).then_some(woken_by)
    }
}

impl Wake for WakeSource {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        let last = LAST.with(Cell::get).min(TIMER);
        // the first one counts, since it causes the turn
        let _ =
            self.woken_by
                .compare_exchange(NO_EVENT, last, Ordering::Relaxed, Ordering::Relaxed);
        self.inner.wake_by_ref();
    }
}

/// Exists during the turn of a task.
pub(crate) struct TurnGuard;

impl Drop for TurnGuard {
    fn drop(&mut self) {
        LAST.with(|last| last.set(NO_EVENT));
    }
}

/// The last event of the current turn.
pub(crate) fn last_event() -> Option<u64> {
    Some(LAST.with(Cell::get)).filter(|last| *last < TIMER)
}

/// The hash, its counts, and the list if there is one.
pub(crate) struct Trace {
    hash: u64,
    events: u64,
    polls: u64,
    /// The task whose turn it is.
    task: u64,
    list: Option<Vec<Event>>,
}

impl Trace {
    pub(crate) fn new(record: bool) -> Trace {
        LAST.with(|last| last.set(NO_EVENT));
        Trace {
            hash: 0xcbf2_9ce4_8422_2325,
            events: 0,
            polls: 0,
            task: 0,
            list: record.then(Vec::new),
        }
    }

    pub(crate) fn hash(&self) -> u64 {
        self.hash
    }

    pub(crate) fn events(&self) -> u64 {
        self.events
    }

    pub(crate) fn polls(&self) -> u64 {
        self.polls
    }

    /// Whether events are recorded.
    pub(crate) fn records(&self) -> bool {
        self.list.is_some()
    }

    /// The events recorded so far.
    pub(crate) fn so_far(&self) -> Vec<Event> {
        self.list.clone().unwrap_or_default()
    }

    pub(crate) fn take_list(&mut self) -> Vec<Event> {
        self.list.take().unwrap_or_default()
    }

    /// Notes an event. `numbers` must cover everything in `detail`.
    pub(crate) fn note(
        &mut self,
        at_ns: u64,
        node: &Arc<str>,
        kind: &'static str,
        numbers: &[u64],
        detail: impl FnOnce() -> String,
    ) {
        let mut hash = mix(self.hash, at_ns);
        hash = mix(hash, digest(node.as_bytes()));
        hash = mix(hash, digest(kind.as_bytes()));
        for number in numbers {
            hash = mix(hash, *number);
        }

        self.hash = hash;
        self.events += 1;
        self.keep(at_ns, node, kind, last_event(), || {
            (detail(), Data::Nothing)
        });
    }

    /// Adds an annotation for readers, which is not part of the hash.
    pub(crate) fn annotate(
        &mut self,
        at_ns: u64,
        node: &Arc<str>,
        kind: &'static str,
        reported: impl FnOnce() -> (String, Data),
    ) {
        self.keep(at_ns, node, kind, last_event(), reported);
    }

    /// Adds a fact of the type `name` about the last event. No later event has it as its cause.
    pub(crate) fn describe(&mut self, name: &str, fact: Bytes) {
        if let Some(list) = self.list.as_mut().filter(|list| list.len() < EVENTS_MAX)
            && let Some(last) = list.last()
        {
            list.push(Event {
                node: last.node.clone(),
                kind: FACT,
                detail: name.to_owned(),
                cause: None,
                data: Data::Bytes(fact),
                ..*last
            });
        }
    }

    /// Attaches data to the last event of the list. In a full list that is an earlier event, or a fact.
    pub(crate) fn carries(&mut self, data: impl FnOnce() -> Data) {
        if let Some(list) = self.list.as_mut().filter(|list| list.len() < EVENTS_MAX)
            && let Some(last) = list.last_mut()
        {
            last.data = data();
        }
    }

    /// Sets the cause of the last event of the list.
    pub(crate) fn caused_by(&mut self, cause: Option<u64>) {
        if cause.is_some()
            && let Some(list) = &mut self.list
            && let Some(last) = list.last_mut()
        {
            last.cause = cause;
        }
    }

    fn keep(
        &mut self,
        at_ns: u64,
        node: &Arc<str>,
        kind: &'static str,
        cause: Option<u64>,
        reported: impl FnOnce() -> (String, Data),
    ) {
        let Some(list) = self.list.as_mut().filter(|list| list.len() < EVENTS_MAX) else {
            return;
        };

        let (detail, data) = reported();
        LAST.with(|last| last.set(list.len() as u64));

        list.push(Event {
            step: self.events.saturating_sub(1),
            at_ns,
            node: node.clone(),
            kind,
            detail,
            hash: self.hash,
            task: self.task,
            cause,
            data,
        });
    }

    /// Notes a poll of task `task`, whose turn begins because of `cause`.
    pub(crate) fn poll(
        &mut self,
        at_ns: u64,
        node: &Arc<str>,
        task: u64,
        name: &'static str,
        cause: Option<u64>,
    ) {
        self.polls += 1;
        self.task = task;
        LAST.with(|last| last.set(cause.unwrap_or(NO_EVENT)));
        self.note(at_ns, node, "poll", &[task], || {
            format!("task {task} {name}")
        });
    }
}

/// Adds `word` to `hash`.
pub fn mix(hash: u64, word: u64) -> u64 {
    (hash ^ word)
        .wrapping_mul(0x9e37_79b9_7f4a_7c15)
        .rotate_left(29)
}

/// A digest of `bytes`.
pub fn digest(bytes: &[u8]) -> u64 {
    let mut hash = bytes.len() as u64;
    let (words, rest) = bytes.as_chunks();
    for word in words {
        hash = mix(hash, u64::from_le_bytes(*word));
    }

    let mut last = [0; 8];
    last[..rest.len()].copy_from_slice(rest);
    mix(hash, u64::from_le_bytes(last))
}

/// A digest of the text of `reported`, without building a string. It goes byte by byte, because
/// compilers differ in how they cut a formatted text into pieces.
pub fn digest_of(reported: impl Display) -> u64 {
    struct Sum(u64);
    impl fmt::Write for Sum {
        fn write_str(&mut self, text: &str) -> fmt::Result {
            for byte in text.bytes() {
                self.0 = mix(self.0, byte.into());
            }
            Ok(())
        }
    }

    let mut sum = Sum(1);
    fmt::write(&mut sum, format_args!("{reported}")).expect("a sum takes every text");
    sum.0
}

#[cfg(test)]
mod tests {
    use super::*;

    fn noted(numbers: &[u64]) -> Trace {
        let mut trace = Trace::new(true);
        for number in numbers {
            trace.note(*number, &"n".into(), "test", &[*number], || {
                number.to_string()
            });
        }
        trace
    }

    #[test]
    fn the_first_different_event_is_found() {
        let list = |numbers: &[u64]| noted(numbers).take_list();
        assert_eq!(first_difference(&list(&[1, 2]), &list(&[1, 2])), None);

        let found = first_difference(&list(&[1, 2, 3]), &list(&[1, 4, 3])).unwrap();
        assert_eq!(
            (
                found.index,
                found.left.unwrap().detail,
                found.right.unwrap().detail
            ),
            (1, "2".into(), "4".into())
        );

        assert_eq!(
            first_difference(&list(&[1]), &list(&[1, 2])).unwrap().left,
            None
        );
    }

    #[test]
    fn an_annotation_does_not_change_the_hash() {
        let node: Arc<str> = "n".into();
        let mut trace = Trace::new(true);
        trace.poll(1, &node, 7, "some task", None);
        let before = (trace.hash(), trace.events());
        trace.annotate(1, &node, "info", || {
            ("said".to_owned(), Data::Logged("a".to_owned()))
        });
        assert_eq!((trace.hash(), trace.events()), before);
        trace.note(2, &node, "test", &[2], String::new);

        let list = trace.take_list();
        assert_eq!(
            list.iter().map(|event| event.step).collect::<Vec<_>>(),
            [0, 0, 1]
        );
        assert_eq!(
            list.iter().map(|event| event.cause).collect::<Vec<_>>(),
            [None, Some(0), Some(1)]
        );
        assert!(list.iter().all(|event| event.task == 7));
        drop(TurnGuard);
        assert_eq!(last_event(), None);
    }

    #[test]
    fn the_first_wake_up_is_remembered_until_it_is_taken() {
        let node: Arc<str> = "n".into();
        let mut trace = Trace::new(true);
        let caller = WakeSource::new(Waker::noop());
        let waker = Waker::from(caller.clone());
        waker.wake_by_ref();
        assert_eq!(caller.take(), None, "a timer is not an event");
        trace.poll(1, &node, 1, "one", None);
        waker.wake_by_ref();
        trace.note(1, &node, "test", &[], String::new);
        waker.wake_by_ref();
        assert_eq!((caller.take(), caller.take()), (Some(0), None));
        drop(TurnGuard);
    }

    #[test]
    fn the_digest_of_a_text_does_not_depend_on_its_pieces() {
        let [first, second] = ["lead", "er"].map(String::from);
        let in_pieces = digest_of(format_args!("{first}{second}"));
        assert_eq!(in_pieces, digest_of("leader"));
        assert_ne!(in_pieces, digest_of("leaded"));
    }

    #[test]
    fn the_hash_depends_on_order_and_on_every_byte() {
        assert_eq!(noted(&[1, 2]).hash(), noted(&[1, 2]).hash());
        assert_ne!(noted(&[1, 2]).hash(), noted(&[2, 1]).hash());
        assert_ne!(digest(b"a"), digest(b"a\0"));
        assert_ne!(digest(b"12345678x"), digest(b"12345678y"));
    }
}
