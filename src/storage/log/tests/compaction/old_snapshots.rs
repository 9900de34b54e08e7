//! Recovery from a producer snapshot that is older than a cleaning.

use super::*;

/// A log whose transaction begins in the first segment, and the base of the second one. Its keys
/// are all different, so that a cleaning merges no segments.
fn with_open_transaction() -> (Test, Offset) {
    let mut test = Test::new(1);
    test.append(&[(5, true)], Some(1), 0);
    let mut keys = 10..;
    while test.log.segment_bases().len() < 2 {
        test.append(&[(keys.next().unwrap(), true)], None, 0);
    }

    let second = test.log.segment_bases()[1];
    (test, second)
}

/// Opens the log without an index of the segment at `base`, so that it is read from the snapshot
/// there.
fn recover_from(test: &mut Test, base: Offset) {
    (100..110).for_each(|key| test.append(&[(key, true)], None, 0));
    sync(test);
    let index = format!("{DIR}/{:020}.index", base.get());
    block_on(test.mounted.remove(&index)).unwrap();
    test.disk.kill();
    test.reopen();
    assert_eq!(test.adopted, 1);
}

#[test]
fn a_transaction_whose_marker_was_removed_is_not_open_again() {
    let (mut test, second) = with_open_transaction();
    test.end(1, false);
    (50..60).for_each(|key| test.append(&[(key, true)], None, 0));

    // the last marker of a known producer stays
    test.log
        .expire_producers(Timestamp(CONFIG.producer_id_expiration_ms + 1));
    (0..4).for_each(|_| assert!(clean_later(&mut test, None)));
    let is_marker =
        |batch: &Batch| batch.header.attributes.is_control() && batch.header.records_count > 0;
    assert!(!test.batches().iter().any(is_marker));
    recover_from(&mut test, second);
    assert_eq!(test.log.producers().transactions().first_open(), None);
}

#[test]
fn an_open_transaction_stays_open() {
    let (mut test, second) = with_open_transaction();
    recover_from(&mut test, second);
    assert_eq!(
        test.log.producers().transactions().first_open(),
        Some(Offset::ZERO)
    );
}
