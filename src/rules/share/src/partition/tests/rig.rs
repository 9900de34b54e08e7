//! A shell for tests: a log, a share coordinator that stores each record by itself, and a clock.

use std::collections::BTreeMap;
use std::time::Duration;

use milena_machine::{Now, React};
use milena_types::{ErrorCode, Instant, Offset, Timestamp};

use crate::partition::{
    Acknowledgement, AcquireMode, Action, DeadLetters, Event, Fetch, LogBatch, RecordKey, Refusal,
    Settings, SharePartition, StateWrite, WriteId,
};
use crate::state::StateBatch;

pub(super) const GAP: i8 = 0;
pub(super) const ACCEPT: i8 = 1;
pub(super) const RELEASE: i8 = 2;
pub(super) const REJECT: i8 = 3;
pub(super) const RENEW: i8 = 4;

pub(super) const AVAILABLE: i8 = 0;
pub(super) const ACKNOWLEDGED: i8 = 2;
pub(super) const ARCHIVING: i8 = 3;
pub(super) const ARCHIVED: i8 = 4;

pub(super) const DEFAULTS: Settings = Settings {
    lock_duration: Duration::from_secs(30),
    delivery_count_limit: 5,
    max_record_locks: 2000,
    allows_renewal: true,
    has_dead_letter_topic: false,
    orders_by_key: false,
    retry_backoff: Duration::ZERO,
    retry_backoff_max: Duration::from_secs(60),
};

/// The first offset, the last offset and the delivery count of acquired records.
pub(super) type Delivery = (i64, i64, i16);

pub(super) const NOTHING: [Delivery; 0] = [];

pub(super) fn batch(first_offset: i64, last_offset: i64, state: i8, count: i16) -> StateBatch {
    StateBatch {
        first_offset,
        last_offset,
        delivery_state: state,
        delivery_count: count,
    }
}

#[derive(Default)]
pub(super) struct Log {
    pub(super) start: i64,
    pub(super) end: i64,
    pub(super) batches: Vec<LogBatch>,
    /// The records of the deliverable batches, with their keys.
    pub(super) records: BTreeMap<i64, Option<u8>>,
}

impl Log {
    /// Appends a batch with a record for each character, which is its key. `.` is a record without
    /// a key, `?` one whose key cannot be read, and `_` one that compaction has removed.
    pub(super) fn append(&mut self, keys: &str) {
        for (offset, key) in (self.end..).zip(keys.bytes()) {
            if key != b'_' {
                self.records.insert(offset, (key != b'.').then_some(key));
            }
        }
        self.append_batch(keys.len() as i64, true);
    }

    pub(super) fn append_batch(&mut self, count: i64, is_deliverable: bool) {
        self.batches.push(LogBatch {
            first_offset: Offset(self.end),
            last_offset: Offset(self.end + count - 1),
            is_deliverable,
        });
        self.end += count;
    }

    pub(super) fn read(&self, from: Offset, max_batches: usize) -> Vec<LogBatch> {
        let rest = self
            .batches
            .iter()
            .filter(|batch| batch.last_offset >= from);
        rest.take(max_batches).copied().collect()
    }

    fn keys(&self, batch: &LogBatch) -> Vec<RecordKey> {
        let offsets = batch.first_offset.get()..=batch.last_offset.get();
        let mut keys = Vec::new();
        for (&offset, key) in self.records.range(offsets) {
            if *key == Some(b'?') {
                keys.push(RecordKey::unreadable(Offset(offset)));
                continue;
            }

            let key = key.as_ref().map(std::slice::from_ref);
            keys.push(RecordKey::new(Offset(offset), key));
        }
        keys
    }
}

#[derive(Default)]
pub(super) struct Coordinator {
    pub(super) start: i64,
    /// The delivery count and the state of each record. The higher pair wins.
    pub(super) records: BTreeMap<i64, (i16, i8)>,
}

impl Coordinator {
    pub(super) fn store(&mut self, write: &StateWrite) {
        self.start = self.start.max(write.start_offset.get());
        for batch in &write.batches {
            for offset in batch.first_offset..=batch.last_offset {
                let stored = self.records.entry(offset).or_default();
                *stored = (*stored).max((batch.delivery_count, batch.delivery_state));
            }
        }
        self.records = self.records.split_off(&self.start);
    }

    pub(super) fn state(&self, offset: i64) -> i8 {
        let stored = self.records.get(&offset);
        stored.map_or(AVAILABLE, |&(_, state)| state)
    }

    pub(super) fn is_finished(&self, offset: i64) -> bool {
        offset < self.start || matches!(self.state(offset), ACKNOWLEDGED | ARCHIVED)
    }
}

pub(super) struct Rig {
    pub(super) partition: SharePartition,
    pub(super) log: Log,
    pub(super) coordinator: Coordinator,
    pub(super) now: Now,
    pub(super) mode: AcquireMode,
    pub(super) batch_size: u32,
    /// The write in progress.
    pub(super) write: Option<StateWrite>,
    /// The dead letters in progress.
    pub(super) letters: Option<Vec<DeadLetters>>,
    pub(super) wakes: usize,
    pub(super) expired_locks: u64,
    pub(super) key_reads: usize,
}

impl Rig {
    /// A share partition at offset 0 of a log with `batches`.
    pub(super) fn new(settings: Settings, batches: &[&str]) -> Rig {
        let now = Now {
            monotonic: Instant(0),
            wall: Timestamp(0),
        };
        let partition = SharePartition::load(Offset::ZERO, &[], settings, now, &mut Vec::new());

        let mut log = Log::default();
        for keys in batches {
            log.append(keys);
        }

        Rig {
            partition: partition.unwrap(),
            log,
            coordinator: Coordinator::default(),
            now,
            mode: AcquireMode::RecordLimit,
            batch_size: 0,
            write: None,
            letters: None,
            wakes: 0,
            expired_locks: 0,
            key_reads: 0,
        }
    }

    pub(super) fn execute(&mut self, actions: Vec<Action>) {
        for action in actions {
            match action {
                Action::WriteState(write) => assert_eq!(self.write.replace(write), None),
                Action::WriteDeadLetters(letters) => {
                    assert_eq!(self.letters.replace(letters), None);
                }
                Action::WakeFetches => self.wakes += 1,
                Action::LocksExpired(count) => self.expired_locks += count,
            }
        }
        assert!(self.partition.ranges.is_consistent());
    }

    pub(super) fn send(&mut self, event: Event) {
        let mut actions = Vec::new();
        self.partition.on_event(event, self.now, &mut actions);
        self.execute(actions);
    }

    /// Reads the log until the member has records, or can get none.
    pub(super) fn fetch(&mut self, member: &str, max_records: u32) -> Vec<Delivery> {
        while let Some(from) = self.partition.fetch_offset() {
            if from.get() < self.log.start {
                self.send(Event::LogStartMoved(Offset(self.log.start)));
            } else {
                let batches = self.log.read(from, usize::MAX);
                let acquired = self.acquire(member, max_records, from, &batches);
                if batches.is_empty() || !acquired.is_empty() {
                    return acquired;
                }
            }
            assert_ne!(self.partition.fetch_offset(), Some(from), "a fetch spins");
        }
        Vec::new()
    }

    pub(super) fn acquire(
        &mut self,
        member: &str,
        max_records: u32,
        read_from: Offset,
        batches: &[LogBatch],
    ) -> Vec<Delivery> {
        let fetch = Fetch {
            member: member.into(),
            read_from,
            max_records,
            mode: self.mode,
            batch_size: self.batch_size,
        };
        let read_keys = |index: usize| {
            self.key_reads += 1;
            Ok(self.log.keys(&batches[index]))
        };

        let mut actions = Vec::new();
        let acquired = self
            .partition
            .acquire(&fetch, batches, read_keys, self.now, &mut actions);
        self.execute(actions);

        let mut deliveries = Vec::new();
        for records in acquired.unwrap() {
            let first = records.first_offset.get();
            deliveries.push((first, records.last_offset.get(), records.delivery_count));
        }
        deliveries
    }

    /// Sends acknowledgements, and leaves their write in progress.
    pub(super) fn try_acknowledge(
        &mut self,
        member: &str,
        batches: &[(i64, i64, &[i8])],
    ) -> Result<Option<WriteId>, ErrorCode> {
        let mut acknowledgements = Vec::new();
        for &(first, last, types) in batches {
            acknowledgements.push(Acknowledgement {
                first_offset: Offset(first),
                last_offset: Offset(last),
                types,
            });
        }

        let mut actions = Vec::new();
        let outcome = self
            .partition
            .acknowledge(member, &acknowledgements, self.now, &mut actions);
        self.execute(actions);
        outcome.map_err(|refusal: Refusal| refusal.code)
    }

    /// Acknowledges records, and completes all writes.
    pub(super) fn acknowledge(&mut self, member: &str, first: i64, last: i64, verdict: i8) {
        self.try_acknowledge(member, &[(first, last, &[verdict])])
            .unwrap();
        self.complete_writes();
    }

    pub(super) fn release_member(&mut self, member: &str) {
        let mut actions = Vec::new();
        self.partition
            .release_member(member, self.now, &mut actions);
        self.execute(actions);
    }

    pub(super) fn complete_write(&mut self) -> StateWrite {
        let write = self.write.take().expect("a write is in progress");
        self.coordinator.store(&write);
        self.send(Event::StateWritten);
        write
    }

    pub(super) fn complete_writes(&mut self) {
        while self.write.is_some() {
            self.complete_write();
        }
    }

    pub(super) fn fail_write(&mut self) -> StateWrite {
        let write = self.write.take().expect("a write is in progress");
        self.send(Event::StateWriteFailed);
        write
    }

    pub(super) fn end_letters(&mut self, outcome: Event) -> Vec<DeadLetters> {
        let letters = self.letters.take().expect("letters are in progress");
        self.send(outcome);
        letters
    }

    /// Lets time pass, and fires the timer at each deadline.
    pub(super) fn wait(&mut self, millis: u64) {
        let end = self.now.monotonic.after(Duration::from_millis(millis));
        while let Some(deadline) = self.partition.next_deadline()
            && deadline <= end
        {
            self.now.monotonic = self.now.monotonic.max(deadline);
            self.send(Event::Timer);
            assert_ne!(self.partition.next_deadline(), Some(deadline));
        }
        self.now.monotonic = end;
    }

    /// Replaces the share partition by one that knows only what the coordinator has.
    pub(super) fn fail_over(&mut self) {
        let mut batches = Vec::new();
        for (&offset, &(count, state)) in &self.coordinator.records {
            batches.push(batch(offset, offset, state, count));
        }
        self.load(self.coordinator.start, &batches);
    }

    pub(super) fn load(&mut self, start: i64, batches: &[StateBatch]) {
        let settings = *self.partition.settings();
        let mut actions = Vec::new();
        let loaded = SharePartition::load(Offset(start), batches, settings, self.now, &mut actions);

        self.partition = loaded.unwrap();
        self.write = None;
        self.letters = None;
        self.execute(actions);
    }
}
