//! Tests of compaction against a model: the newest record of each key stays, at its offset and in
//! order; consumers can continue from any offset; and a cleaning that is interrupted at any disk
//! operation leaves either the old or the new log.

mod deleted_log;
mod old_snapshots;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crate::support::{DIR, SMALL, commit, runtime};
use milena_batch::{Batch, BatchBuilder, Compression, EndMarker, Limits, Record};
use milena_log::clean::{CleanError, CleanRules, KeyMemory, KeySecret, TaskContext, Throttle};
use milena_log::txn_index::AbortedTxn;
use milena_log::{Log, LogConfig, RecoveryPoints};
use milena_runtime::Disk;
use milena_types::{LeaderEpoch, Offset, ProducerEpoch, ProducerId, Sequence, Timestamp, Uuid};
use milena_world::{CrashDisk, block_on};
use proptest::prelude::*;

const CONFIG: LogConfig = LogConfig {
    compacted: true,
    segment_bytes: 700,
    ..SMALL
};
const RULES: CleanRules = CleanRules {
    min_dirty_ratio: 0.0,
    min_lag_ms: 0,
    max_lag_ms: i64::MAX,
    delete_retention_ms: 100,
};
/// Enough memory for all keys of a test.
const ROOMY: usize = 1 << 16;

#[derive(Clone, Debug)]
enum Op {
    /// The key of each record, and whether it has a value or is a tombstone.
    Append {
        records: Vec<(u8, bool)>,
        producer: Option<u8>,
        codec: u8,
    },
    /// The end of a transaction.
    End {
        producer: u8,
        commit: bool,
    },
    Clean {
        memory: usize,
        later: i64,
    },
    /// Everything is synced, and the process is killed and restarted.
    Restart,
}

fn op() -> impl Strategy<Value = Op> {
    let records = prop::collection::vec((0u8..6, prop::bool::weighted(0.8)), 1..4);
    prop_oneof![
        8 => (records, prop::option::of(0u8..3), 0u8..5)
            .prop_map(|(records, producer, codec)| Op::Append { records, producer, codec }),
        3 => (0u8..3, any::<bool>()).prop_map(|(producer, commit)| Op::End { producer, commit }),
        2 => (prop_oneof![Just(ROOMY), 24usize..200], 0i64..120)
            .prop_map(|(memory, later)| Op::Clean { memory, later }),
        1 => Just(Op::Restart),
    ]
}

/// A record in the model. Producers 1 and 2 are transactional, 0 is not.
#[derive(Clone, Debug, PartialEq)]
struct Known {
    record: Record,
    producer: Option<u8>,
    /// Whether its transaction was committed; `None` if it has no transaction, or an open one.
    committed: Option<bool>,
}

struct Test {
    disk: CrashDisk,
    mounted: Arc<dyn Disk>,
    points: RecoveryPoints,
    log: Log,
    known: Vec<Known>,
    open: BTreeMap<u8, Offset>,
    sequences: BTreeMap<u8, i32>,
    cleaned_to: Option<Offset>,
    now: i64,
    tag: u32,
    /// The number of segments that were adopted when the log was last opened.
    adopted: usize,
}

impl Test {
    fn new(seed: u64) -> Test {
        let disk = CrashDisk::new(seed);
        let mounted = disk.mount();
        let points = crate::support::points(&mounted).unwrap();
        let log = block_on(Log::create_with(&mounted, &points, DIR, Uuid::ONE, CONFIG)).unwrap();
        Test {
            disk,
            mounted,
            points,
            log,
            known: Vec::new(),
            open: BTreeMap::new(),
            sequences: BTreeMap::new(),
            cleaned_to: None,
            now: 1000,
            tag: 0,
            adopted: 0,
        }
    }

    fn append(&mut self, records: &[(u8, bool)], producer: Option<u8>, codec: u8) {
        let mut builder =
            BatchBuilder::new(Compression::ALL[codec as usize % Compression::ALL.len()]);
        if let Some(id) = producer {
            let sequence = self.sequences.entry(id).or_default();
            builder = builder
                .producer(
                    ProducerId(i64::from(id)),
                    ProducerEpoch(0),
                    Sequence(*sequence),
                )
                .transactional(id > 0);

            *sequence += records.len() as i32;
        }

        for (key, has_value) in records {
            self.tag += 1;
            let value = [self.tag.to_be_bytes().as_slice(), &[7; 30]].concat();
            builder.append(
                Timestamp(self.now),
                Some(&[*key]),
                has_value.then_some(&value[..]),
                &[],
            );
        }

        let batch = Batch::parse(builder.build(Offset::ZERO)).unwrap();
        let placed = block_on(
            self.log
                .append(vec![batch.clone()], LeaderEpoch(1), Timestamp(0)),
        )
        .unwrap();
        let is_open = producer.is_some_and(|id| id > 0);
        if let Some(id) = producer
            && is_open
        {
            self.open.entry(id).or_insert(placed.base_offset);
        }

        for record in batch.records(&Limits::default()).unwrap() {
            let record = record.unwrap();
            let offset = placed.base_offset.plus(record.offset.get());
            let record = Record { offset, ..record };
            self.known.push(Known {
                record,
                producer,
                committed: (!is_open).then_some(true),
            });
        }
    }

    fn end(&mut self, producer: u8, commit: bool) {
        let Some(first) = self.open.remove(&producer) else {
            return;
        };

        let marker = EndMarker {
            committed: commit,
            coordinator_epoch: 1,
        };

        let mut builder = BatchBuilder::new(Compression::None)
            .producer(
                ProducerId(i64::from(producer)),
                ProducerEpoch(0),
                Sequence::NONE,
            )
            .transactional(true);
        builder.append_control(Timestamp(self.now), marker.kind(), &marker.value());
        let batch = Batch::parse(builder.build(Offset::ZERO)).unwrap();
        block_on(self.log.append(vec![batch], LeaderEpoch(1), Timestamp(0))).unwrap();

        for known in self
            .known
            .iter_mut()
            .filter(|known| known.record.offset >= first)
        {
            if known.producer == Some(producer) {
                known.committed = Some(commit);
            }
        }
    }

    /// The last stable offset.
    fn stable(&self) -> Offset {
        self.open
            .values()
            .min()
            .copied()
            .unwrap_or(self.log.log_end_offset().offset())
    }

    fn clean(&mut self, memory: usize) -> Result<(), CleanError> {
        let stable = self.stable();
        let (from, end) = clean(&mut self.log, self.cleaned_to, stable, memory, self.now)?;
        assert!(end >= from && end <= stable.max(from));
        self.cleaned_to = Some(end);
        Ok(())
    }

    fn reopen(&mut self) {
        self.mounted = self.disk.mount();
        self.points = crate::support::points(&self.mounted).unwrap();
        let opened = Log::open_with(&self.mounted, &self.points, DIR, CONFIG, Timestamp(0));
        let (log, report) = block_on(opened).unwrap();
        self.log = log;
        self.adopted = report.segments_adopted;
    }

    /// All batches of the log, read in the way that a consumer does.
    fn batches(&self) -> Vec<Batch> {
        let view = self.log.view();
        let end = view.log_end_offset.offset();
        let mut from = Offset::ZERO;
        let mut batches: Vec<Batch> = Vec::new();
        while from < end {
            let slice = block_on(view.read(from, 400, end, true)).unwrap();
            if slice.is_empty() {
                break;
            }

            let mut bytes = block_on(slice.bytes()).unwrap();
            while let Some(batch) = Batch::split_first(&mut bytes).unwrap() {
                batch.check_crc().unwrap();
                assert!(
                    batch.header.next_offset() > from,
                    "a consumer makes progress"
                );
                from = batch.header.next_offset();
                batches.push(batch);
            }
        }

        batches
    }

    /// The records that a read_committed (or read_uncommitted) consumer gets, if transactions end
    /// at their markers.
    fn visible(&self, only_committed: bool) -> Vec<Record> {
        let mut open: BTreeMap<ProducerId, Vec<Record>> = BTreeMap::new();
        let mut seen = Vec::new();
        for batch in self.batches() {
            let header = batch.header;
            let records: Vec<Record> = batch
                .records(&Limits::default())
                .unwrap()
                .map(Result::unwrap)
                .collect();

            if header.attributes.is_control() {
                let held = open.remove(&header.producer_id).unwrap_or_default();
                let marker = records
                    .first()
                    .map(|record| milena_batch::read_end_marker(record).unwrap());
                assert!(
                    marker.is_some() || held.is_empty(),
                    "a marker is removed after its records"
                );
                if marker.flatten().is_some_and(|marker| marker.committed) {
                    seen.extend(held);
                }
            } else if header.attributes.is_transactional() && only_committed {
                open.entry(header.producer_id).or_default().extend(records);
            } else {
                seen.extend(records);
            }
        }

        assert!(
            !only_committed
                || open
                    .keys()
                    .all(|id| self.open.contains_key(&(id.get() as u8))),
            "{open:?}"
        );

        seen.sort_by_key(|record| record.offset);
        seen
    }

    /// The records that a read_committed consumer gets from fetches of at most `bytes`, up to the
    /// last stable offset, with the aborted transactions from the transaction indexes.
    fn served(&self, bytes: usize) -> Vec<Record> {
        let view = self.log.view();
        let stable = self.stable();
        let mut from = Offset::ZERO;
        let mut seen = Vec::new();
        while from < stable {
            let slice = block_on(view.read(from, bytes, stable, true)).unwrap();
            if slice.is_empty() {
                break;
            }

            let mut batches = Vec::new();
            let mut content = block_on(slice.bytes()).unwrap();
            while let Some(batch) = Batch::split_first(&mut content).unwrap() {
                batches.push(batch);
            }

            let upto = batches.last().unwrap().header.next_offset();
            seen.extend(consumed(
                &batches,
                block_on(view.aborted_transactions(from, upto)).unwrap(),
            ));
            from = upto;
        }

        seen
    }

    /// Checks that the transaction indexes agree with the markers, wherever a fetch begins and
    /// ends.
    fn check_served(&self) {
        let stable = self.stable();
        let seen = self
            .visible(true)
            .into_iter()
            .filter(|record| record.offset < stable);
        let seen: Vec<Record> = seen.collect();
        for bytes in [1, 400, 100_000] {
            assert_eq!(self.served(bytes), seen, "fetches of {bytes} bytes");
        }
    }

    fn check(&self) {
        self.check_served();
        let committed: Vec<&Known> = self
            .known
            .iter()
            .filter(|known| known.committed == Some(true))
            .collect();
        let seen = self.visible(true);
        let by_offset: BTreeMap<Offset, &Record> = self
            .known
            .iter()
            .map(|known| (known.record.offset, &known.record))
            .collect();

        let newest = |records: &[Record]| -> BTreeMap<Vec<u8>, Option<Vec<u8>>> {
            let pairs = records.iter().map(|record| {
                (
                    record.key.clone().unwrap().to_vec(),
                    record.value.clone().map(|value| value.to_vec()),
                )
            });

            // a removed tombstone and a remaining one mean the same
            pairs
                .collect::<BTreeMap<_, _>>()
                .into_iter()
                .filter(|(_, value)| value.is_some())
                .collect()
        };

        let all: Vec<Record> = committed.iter().map(|known| known.record.clone()).collect();
        assert_eq!(
            newest(&seen),
            newest(&all),
            "the newest value of each key survives, and no old value comes back"
        );
        let committed: BTreeSet<Offset> =
            committed.iter().map(|known| known.record.offset).collect();

        for record in &seen {
            assert_eq!(
                Some(&record),
                by_offset.get(&record.offset),
                "a remaining record is unchanged"
            );
            assert!(
                committed.contains(&record.offset),
                "no aborted record is returned"
            );
        }

        let dirty = self.cleaned_to.unwrap_or(Offset::ZERO);
        let head = |record: &&Record| record.offset >= dirty;
        assert!(
            seen.iter().filter(head).eq(all.iter().filter(head)),
            "all committed records above the cleaned section exist"
        );

        let uncommitted = self.visible(false);
        let known = self.known.iter().map(|known| &known.record).filter(head);
        assert!(
            uncommitted.iter().filter(head).eq(known),
            "all uncommitted records exist too"
        );
    }
}

/// Processes a fetch like a Kafka consumer: skips the batches of an aborted transaction from its
/// first offset to its marker.
fn consumed(batches: &[Batch], mut aborted: Vec<AbortedTxn>) -> Vec<Record> {
    aborted.sort_by_key(|txn| std::cmp::Reverse(txn.first_offset));
    let mut skipped = BTreeSet::new();
    let mut seen = Vec::new();
    for batch in batches {
        let header = &batch.header;
        while let Some(txn) = aborted.pop_if(|txn| txn.first_offset <= header.last_offset()) {
            skipped.insert(txn.producer_id);
        }

        let mut records = batch
            .records(&Limits::default())
            .unwrap()
            .map(Result::unwrap);

        if header.attributes.is_control() {
            let marker = records
                .next()
                .and_then(|record| milena_batch::read_end_marker(&record).unwrap());
            if marker.is_some_and(|marker| !marker.committed) {
                skipped.remove(&header.producer_id);
            }
        } else if !header.attributes.is_transactional() || !skipped.contains(&header.producer_id) {
            seen.extend(records);
        }
    }

    seen
}

fn clean(
    log: &mut Log,
    cleaned_to: Option<Offset>,
    stable: Offset,
    memory: usize,
    now: i64,
) -> Result<(Offset, Offset), CleanError> {
    let runtime = runtime();
    let throttle = Throttle::new(&runtime, f64::MAX);
    let context = TaskContext {
        runtime: &runtime,
        throttle: &throttle,
        is_stopped: &|| false,
    };
    let memory = KeyMemory {
        bytes: memory,
        load_factor: 0.9,
        secret: KeySecret([1, 2]),
    };

    let dirt = log.dirty_section(cleaned_to, stable, &RULES, Timestamp(now));
    block_on(async {
        let mut cleaning = log.begin_cleaning(dirt, stable, RULES, Timestamp(now));
        let end = cleaning.prepare(&context, memory).await?;
        let before = (
            log.log_start_offset(),
            log.log_end_offset(),
            log.producers().clone(),
        );
        while let Some(new) = cleaning.next_group(&context).await? {
            log.swap_in(new).await?;
        }

        assert_eq!(
            before,
            (
                log.log_start_offset(),
                log.log_end_offset(),
                log.producers().clone()
            )
        );

        Ok((dirt.first_dirty, end))
    })
}

/// The key map covers the dirty section only, and the abort marker may be below it.
#[test]
fn a_tombstone_counts_after_an_earlier_transaction_of_its_producer_was_aborted() {
    let mut test = Test::new(1);
    let fill = |test: &mut Test| (0..8).for_each(|_| test.append(&[(5, true)], None, 0));
    test.append(&[(1, true)], Some(1), 0);
    test.end(1, false);
    test.append(&[(2, true)], None, 0);
    fill(&mut test);
    test.clean(ROOMY).unwrap();
    assert!(
        test.cleaned_to.unwrap() > Offset(3),
        "the value is in the clean section"
    );
    test.append(&[(2, false)], Some(1), 0);
    test.end(1, true);

    for _ in 0..2 {
        fill(&mut test);
        test.clean(ROOMY).unwrap();
        test.check();
        test.now += RULES.delete_retention_ms;
    }
}

#[test]
fn a_log_with_holes_opens_after_its_topic_is_no_longer_compacted() {
    for at in 0..200 {
        let mut test = Test::new(at);
        for key in 0..30 {
            test.append(&[(key % 3, true)], None, 0);
        }

        sync(&mut test);
        test.disk.fail_in(at);
        let is_whole = test.clean(ROOMY).is_ok();
        test.disk.heal();
        test.disk.kill();
        test.mounted = test.disk.mount();
        test.points = crate::support::points(&test.mounted).unwrap();

        let config = LogConfig {
            compacted: false,
            ..CONFIG
        };
        let opened = Log::open_with(&test.mounted, &test.points, DIR, config, Timestamp(0));
        test.log = block_on(opened)
            .unwrap_or_else(|error| panic!("interrupted at {at}: {error}"))
            .0;

        // the cleaning may have been partly done
        test.cleaned_to = Some(test.log.log_end_offset().offset());
        test.check();
        if is_whole {
            assert!(at > 5, "a cleaning has several operations");
            return;
        }
    }

    panic!("the cleaning did not end");
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 300, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn the_newest_record_of_each_key_survives_every_cleaning(
        ops in prop::collection::vec(op(), 1..80),
    ) {
        let mut test = Test::new(1);
        for op in ops {
            match op {
                Op::Append { records, producer, codec } => test.append(&records, producer, codec),
                Op::End { producer, commit } => test.end(producer, commit),
                Op::Clean { memory, later } => {
                    test.now += later;
                    test.clean(memory).unwrap();
                    test.check();
                }
                Op::Restart => restart(&mut test),
            }
        }
        restart(&mut test);
        let producers = test.log.producers().clone();
        block_on(async { test.log.take_unsynced() });
        test.disk.kill();
        test.reopen();
        test.check();
        for (id, entry) in producers.entries() {
            let again = test.log.producers().get(id).expect("every producer is still known");
            prop_assert_eq!(again.last_sequence(), entry.last_sequence());
            prop_assert_eq!(again.epoch(), entry.epoch());
            prop_assert_eq!(again.transaction_start(), entry.transaction_start());
        }
    }

    #[test]
    fn an_interrupted_cleaning_leaves_the_old_or_the_new_log(
        ops in prop::collection::vec(op(), 20..60),
        seed in any::<u64>(),
        at in 0u64..80,
        memory in prop_oneof![Just(ROOMY), 24usize..200],
        lose_power in any::<bool>(),
        fail_only in any::<bool>(),
    ) {
        let mut test = Test::new(seed);
        for op in ops {
            match op {
                Op::Append { records, producer, codec } => test.append(&records, producer, codec),
                Op::End { producer, commit } => test.end(producer, commit),
                Op::Clean { .. } | Op::Restart => test.now += 60,
            }
        }
        sync(&mut test);
        test.clean(ROOMY).unwrap();
        let before = test.visible(false);
        let cleaned_to = test.cleaned_to;
        test.now += 200;
        test.disk.fail_in(at);
        // reset the cleaner checkpoint, so that there is something to clean
        test.cleaned_to = None;
        let outcome = test.clean(memory);
        let failed = test.disk.heal() > 0;
        prop_assert!(failed || outcome.is_ok());
        if !failed {
            return Ok(());
        }
        test.cleaned_to = cleaned_to;
        if !(fail_only && test.log.fenced().is_none()) {
            if lose_power { test.disk.power_loss() } else { test.disk.kill() }
            test.reopen();
            let paths = test.disk.paths();
            prop_assert!(!paths.iter().any(|path| path.ends_with(".cleaned") || path.ends_with(".swap")));
        }
        test.check();
        // records that were removed by an earlier cleaning do not come back
        for record in test.visible(false) {
            prop_assert!(before.contains(&record));
        }
        test.cleaned_to = None;
        test.clean(ROOMY).unwrap();
        test.check();
    }

    #[test]
    fn a_second_cleaning_changes_no_records_and_leaves_one_per_key(
        records in prop::collection::vec((0u8..6, Just(true)), 30..120),
    ) {
        let mut test = Test::new(3);
        for record in &records {
            test.append(&[*record], None, 0);
        }
        test.clean(ROOMY).unwrap();
        let once = test.batches();
        test.cleaned_to = None;
        test.clean(ROOMY).unwrap();
        let twice = test.batches();
        // the second cleaning merges other segments, so the empty batches at their ends differ
        let records = |batches: &[Batch]| -> Vec<Record> {
            batches.iter().flat_map(|batch| batch.records(&Limits::default()).unwrap()).map(Result::unwrap).collect()
        };
        prop_assert_eq!(records(&once), records(&twice));
        let active = *test.log.segment_bases().last().unwrap();
        let mut keys = BTreeSet::new();
        for record in records(&twice).iter().filter(|record| record.offset < active) {
            prop_assert!(keys.insert(record.key.clone()), "one record per key");
        }
    }
}

/// Makes everything durable, as below a high watermark, and raises the recovery point, so that the
/// segments are adopted when the log is opened again.
fn sync(test: &mut Test) {
    commit(&mut test.log, &test.mounted);
    block_on(test.points.flush()).unwrap();
}

#[test]
fn readers_of_the_old_segments_can_continue() {
    let mut test = Test::new(4);
    for _ in 0..60 {
        test.append(&[(1, true)], None, 0);
    }

    let view = test.log.view();
    let before = test.batches();
    test.clean(ROOMY).unwrap();
    assert!(test.batches().len() < before.len());

    let mut read = 0;
    while read < 30 {
        let slice = block_on(view.read(Offset(read), 1, Offset(60), true)).unwrap();
        assert_eq!(slice.base_offset, Offset(read), "the view is unchanged");
        block_on(slice.bytes()).unwrap();
        read += 1;
    }
}

/// No checksum covers the first bytes of a batch. If they are corrupted during a cleaning, after
/// the headers were read, they must not be copied as if they were correct.
#[test]
fn a_header_that_is_corrupted_during_a_cleaning_is_not_copied() {
    for bit in 0..16 * 8 {
        let mut test = Test::new(7);
        for n in 0..60 {
            test.append(&[(n % 7, true)], None, 0);
        }

        let runtime = runtime();
        let throttle = Throttle::new(&runtime, f64::MAX);
        let context = TaskContext {
            runtime: &runtime,
            throttle: &throttle,
            is_stopped: &|| false,
        };
        let memory = KeyMemory {
            bytes: ROOMY,
            load_factor: 0.9,
            secret: KeySecret([1, 2]),
        };
        let dirt = test
            .log
            .dirty_section(None, test.stable(), &RULES, Timestamp(0));
        let mut cleaning = test
            .log
            .begin_cleaning(dirt, test.stable(), RULES, Timestamp(0));
        block_on(cleaning.prepare(&context, memory)).unwrap();

        let second = test.batches()[0].bytes.len();
        let file = format!("{DIR}/00000000000000000000.log");
        test.disk
            .tamper(&file, |bytes| bytes[second + bit / 8] ^= 1 << (bit % 8));

        match block_on(cleaning.next_group(&context)) {
            Err(CleanError::Damaged { offset, .. }) => assert_eq!(offset, Offset(1), "bit {bit}"),
            other => panic!("bit {bit}: {:?}", other.map(|new| new.is_some())),
        }

        assert!(
            !test
                .disk
                .paths()
                .iter()
                .any(|path| path.ends_with(".cleaned")),
            "bit {bit}"
        );
    }
}

#[test]
fn a_cleaning_is_discarded_if_the_log_was_truncated() {
    // truncate inside the cleaned segments, and far above them: then the newer value of a key may
    // be lost too
    for cut in [3, 40] {
        truncate_during_cleaning(Offset(cut));
    }
}

fn truncate_during_cleaning(cut: Offset) {
    let mut test = Test::new(5);
    for _ in 0..60 {
        test.append(&[(1, true)], None, 0);
    }

    sync(&mut test);
    let runtime = runtime();
    let throttle = Throttle::new(&runtime, f64::MAX);
    let context = TaskContext {
        runtime: &runtime,
        throttle: &throttle,
        is_stopped: &|| false,
    };
    let memory = KeyMemory {
        bytes: ROOMY,
        load_factor: 0.9,
        secret: KeySecret([1, 2]),
    };
    let stable = test.stable();
    let dirt = test.log.dirty_section(None, stable, &RULES, Timestamp(0));
    let mut cleaning = test.log.begin_cleaning(dirt, stable, RULES, Timestamp(0));
    let new = block_on(async {
        cleaning.prepare(&context, memory).await.unwrap();
        cleaning.next_group(&context).await.unwrap().unwrap()
    });
    assert!(cut < dirt.end);
    block_on(test.log.truncate_to(cut)).unwrap();

    let refused = block_on(test.log.swap_in(new));
    assert!(
        matches!(refused, Err(CleanError::Stopped(_))),
        "{refused:?}"
    );
    assert!(test.log.fenced().is_none() && test.log.log_end_offset().offset() == cut);

    assert!(
        !test
            .disk
            .paths()
            .iter()
            .any(|path| path.ends_with(".cleaned"))
    );

    assert!(
        !test.log.note_cleaned(dirt.end),
        "records that are appended there were never cleaned"
    );

    let cleaned = || test.points.cleaned().get(DIR);
    assert_eq!(cleaned(), None);
    assert!(test.log.note_cleaned(Offset::ZERO));
    assert_eq!(cleaned(), Some(Offset::ZERO));
}

/// The caller must be able to distinguish a failed write, after which the disk cannot be trusted,
/// from a failed read.
#[test]
fn write_errors_of_a_cleaning_differ_from_read_errors() {
    let mut reads = 0;
    let mut writes = 0;
    for step in 0.. {
        let mut test = Test::new(3);
        for n in 0..40 {
            test.append(&[(n % 3, true)], None, 0);
        }

        sync(&mut test);
        test.disk.fail_in(step);
        let outcome = test.clean(ROOMY);
        if test.disk.heal() == 0 {
            outcome.unwrap();
            break;
        }

        match outcome {
            Err(CleanError::Read(_)) => {
                let is_left = test
                    .disk
                    .paths()
                    .iter()
                    .any(|path| path.ends_with(".cleaned"));
                assert!(!is_left, "step {step}: no file is left");
                assert!(test.log.fenced().is_none());
                reads += 1;
            }
            Err(CleanError::Write(_)) => writes += 1,
            // a file of an unchanged segment stays until the next start
            Ok(()) => {}
            other => panic!("step {step}: {other:?}"),
        }
    }

    assert!(reads > 3 && writes > 8, "{reads} {writes}");
}

/// Restarts the process. The log adopts its synced segments.
fn restart(test: &mut Test) {
    sync(test);
    test.disk.kill();
    test.reopen();
    assert_eq!(test.adopted, test.log.segment_bases().len() - 1);
    test.check();
}

/// Segments with transactions of three producers that commit and abort in turn, completely synced.
fn transactions(test: &mut Test, rounds: u8) {
    for round in 0..rounds {
        test.append(
            &[(round % 6, true), (5, round % 3 > 0)],
            Some(1 + round % 2),
            round,
        );
        test.append(&[(round % 4, true)], Some(2 - round % 2), 0);
        test.append(&[(round % 5, round % 4 > 0)], Some(0), 1);
        test.end(1 + round % 2, round % 3 == 0);
        if round % 4 == 3 {
            test.end(2 - round % 2, round % 8 == 3);
        }
    }

    sync(test);
}

/// What fails at the interrupted disk operation.
#[derive(Clone, Copy, Debug)]
enum Ending {
    Survives,
    Killed,
    PowerLoss,
    LosesAll,
}

/// Interrupts operation `at` of the cleaning numbered `cleaning`. Returns false if there is no such
/// operation.
fn cut_short(memory: usize, cleaning: usize, at: u64, ending: Ending) -> bool {
    let mut test = Test::new(at);
    for _ in 0..cleaning {
        transactions(&mut test, 7);
        test.clean(memory).unwrap();
        test.now += RULES.delete_retention_ms;
    }

    transactions(&mut test, 7);
    let cleaned_to = test.cleaned_to;
    let active = *test.log.segment_bases().last().unwrap();
    test.disk.fail_in(at);

    let outcome = test.clean(memory);
    if test.disk.heal() == 0 {
        outcome.unwrap();
        return false;
    }

    match ending {
        Ending::Survives if test.log.fenced().is_none() => {}
        Ending::Survives | Ending::Killed => test.disk.kill(),
        Ending::PowerLoss => test.disk.power_loss(),
        Ending::LosesAll => test.disk.power_loss_losing_all(),
    }

    if test.log.fenced().is_some() || !matches!(ending, Ending::Survives) {
        test.reopen();
    }

    // the swapped segments are clean, although no checkpoint says so
    test.cleaned_to = Some(active);
    test.check();
    test.cleaned_to = cleaned_to;

    for _ in 0..2 {
        test.now += RULES.delete_retention_ms;
        test.clean(ROOMY).unwrap();
        test.check();
    }

    // the index files match the open log
    restart(&mut test);
    true
}

#[test]
fn aborted_records_stay_hidden_after_a_cleaning_is_interrupted_anywhere() {
    let mut operations = 0;
    for (memory, cleaning) in [(100, 0), (160, 2)] {
        for ending in [
            Ending::Survives,
            Ending::Killed,
            Ending::PowerLoss,
            Ending::LosesAll,
        ] {
            // until an operation does not exist
            let ends = (0..)
                .find(|at| !cut_short(memory, cleaning, *at, ending))
                .unwrap();
            assert!(ends > 50, "a cleaning has more than {ends} operations");
            operations += ends;
        }
    }

    assert!(operations > 500, "{operations}");
}

/// An aborted transaction, and a committed one of the same producer. If the marker between them is
/// removed but not the index entry, the entry hides the committed transaction. The log was cleaned
/// once, so the entry exists but is no longer needed.
fn aborted_then_committed(seed: u64) -> Test {
    let mut test = Test::new(seed);
    test.append(&[(1, true)], Some(1), 0);
    test.end(1, false);
    test.append(&[(2, true)], Some(1), 0);
    test.end(1, true);
    clean_later(&mut test, None);

    let told = block_on(test.log.view().aborted_transactions(Offset(0), Offset(4))).unwrap();
    assert_eq!(told.len(), 1);
    assert!(has_abort_marker(&test));
    test
}

fn has_abort_marker(test: &Test) -> bool {
    test.batches()
        .iter()
        .any(|batch| batch.header.base_offset == Offset(1) && batch.header.records_count > 0)
}

/// Cleans after all delete horizons have passed. Operation `cut_at` is the last one of the process.
/// Returns false if there is no such operation.
fn clean_later(test: &mut Test, cut_at: Option<u64>) -> bool {
    (0..8).for_each(|_| test.append(&[(5, true)], None, 0));
    sync(test);
    test.now += RULES.delete_retention_ms;
    let Some(at) = cut_at else {
        test.clean(ROOMY).unwrap();
        test.check();
        return true;
    };

    let active = *test.log.segment_bases().last().unwrap();
    test.disk.fail_in(at);
    let outcome = test.clean(ROOMY);
    let is_cut = test.disk.heal() > 0;
    assert!(is_cut || outcome.is_ok());
    test.disk.kill();
    test.reopen();

    // the swapped segments are clean, although no checkpoint says so
    test.cleaned_to = Some(active);
    test.check();
    is_cut
}

#[test]
fn committed_records_are_visible_after_an_earlier_abort_marker_is_removed() {
    let mut test = aborted_then_committed(1);
    let mut cleanings = 1;
    while has_abort_marker(&test) {
        clean_later(&mut test, None);
        cleanings += 1;
        assert!(cleanings < 5, "the marker is removed");
    }

    assert!(
        cleanings > 2,
        "its delete horizon is set when its transaction has no other records"
    );
    restart(&mut test);
    test.append(&[(3, true)], Some(1), 0);
    test.end(1, true);
    restart(&mut test);
}

#[test]
fn a_marker_and_its_index_entry_are_removed_together_despite_interruptions() {
    let mut gone = 0;
    let mut second = 1;
    for first in 0.. {
        let mut is_first_cut = true;
        for at in 0.. {
            let mut test = aborted_then_committed(first);
            is_first_cut = clean_later(&mut test, Some(first));
            let is_cut = clean_later(&mut test, Some(at));
            gone += u32::from(!has_abort_marker(&test));
            restart(&mut test);
            if !is_cut {
                break;
            }
            second += 1;
        }

        if !is_first_cut {
            assert!(
                first > 20 && second > 400,
                "a cleaning has more operations than {first} and {second}"
            );
            break;
        }
    }

    assert!(gone > 20, "the marker was removed in {gone} runs");
}

#[test]
fn the_scrub_of_a_segment_does_not_apply_to_its_cleaned_copy() {
    let mut test = Test::new(1);
    for key in [0, 1, 1, 1, 2, 2, 3, 3, 4, 4] {
        test.append(&[(key, true)], None, 0);
    }
    commit(&mut test.log, &test.mounted);

    // Only the scrub reads a wrong bit.
    let first = format!("{DIR}/{:020}.log", 0);
    test.disk.tamper(&first, |bytes| bytes[80] ^= 1);
    let scrubbed = crate::scrub::scrub(&test.log, 0);
    test.disk.tamper(&first, |bytes| bytes[80] ^= 1);
    assert_eq!(scrubbed.damage.len(), 1);

    test.clean(ROOMY).unwrap();
    test.log.apply_scrub(scrubbed);
    test.check();
}
