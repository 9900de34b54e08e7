//! One more event costs about the same in an old log as in a new one, and a log reads whatever it
//! has written.

use milena_log::producers::{ProducerBatch, Producers};
use milena_meter::cost;
use milena_types::{LeaderEpoch, Offset, ProducerId, Sequence, Timestamp};
use milena_world::{CrashDisk, block_on};

use crate::support::{DIR, batch, commit, create, produced, transaction};

const NOW: Timestamp = Timestamp(0);

#[test]
fn replaying_transactions_takes_linear_work() {
    let allocations = |count: i64| {
        let [data, marker] = transaction(0, 0, true).map(|batch| ProducerBatch::of(&batch));
        let mut producers = Producers::default();

        // All are open at once, and then all are ended but not replicated.
        let ((), cost) = cost(|| {
            for offset in 0..2 * count {
                let mut batch = if offset < count { data } else { marker };
                batch.producer_id = ProducerId(offset % count);
                producers.learn(&batch, Offset(offset), NOW);
            }
        });
        cost.calls
    };

    let few = allocations(1000);
    let many = allocations(8000);
    assert!(many < 12 * few, "{few} and {many} allocations");
}

#[test]
fn a_roll_does_not_copy_the_list_of_segments() {
    let disk = CrashDisk::new(1);
    let mounted = disk.mount();
    let mut log = create(&mounted, DIR).unwrap();

    let mut kept = Vec::new();
    for tag in 0..1000 {
        let _reader = log.view();
        let batches = vec![batch(tag, 1, 1500, 1000)];
        let (_, cost) = cost(|| block_on(log.append(batches, LeaderEpoch(0), NOW)).unwrap());
        kept.push(cost.kept);
        commit(&mut log, &mounted);
    }
    assert_eq!(log.segment_bases().len(), 1000);

    // The minimum leaves out the steps in which a table of the simulated disk grows.
    let early = kept[50..100].iter().min().unwrap();
    let late = kept[950..].iter().min().unwrap();
    assert!(*late < early + 2000, "{early} and {late} bytes");
}

#[test]
fn a_snapshot_may_have_more_producers_than_a_request_has_elements() {
    let count = milena_wire::ARRAY_LENGTH_MAX as i64 + 1;
    let mut batch = ProducerBatch::of(&produced(0, 1, 1000, 0, 0, 0));
    let mut producers = Producers::default();
    for id in 0..count {
        batch.producer_id = ProducerId(id);
        producers.learn(&batch, Offset(id), NOW);
    }
    let snapshot = producers.encode_snapshot();
    drop(producers);

    let decoded = Producers::decode_snapshot(&snapshot, Offset(count), NOW).unwrap();
    assert_eq!(decoded.entries().len() as i64, count);
}

#[test]
fn a_snapshot_may_have_a_batch_without_sequences() {
    let batch = produced(0, 3, 1000, 7, 0, Sequence::NONE.get());
    let mut producers = Producers::default();
    producers.learn(&ProducerBatch::of(&batch), Offset(0), NOW);

    let decoded = Producers::decode_snapshot(&producers.encode_snapshot(), Offset(3), NOW);
    assert_eq!(decoded, Ok(producers));
}
