//! Markers, and what waits for them.

use std::time::Duration;

use super::{NEW, World, partition};

#[test]
fn a_transaction_is_complete_when_all_partitions_have_the_marker() {
    let mut w = World::new(2);
    w.init("a", NEW);
    w.add(5, "a", (100, 0), &[0, 1]);
    w.add_offsets(3, "a", (100, 0));
    w.end(5, "a", (100, 0), true);
    let markers = w.markers.pop().unwrap();
    let marker = &markers.marker;
    assert_eq!(
        (
            marker.producer_id,
            marker.producer_epoch,
            marker.transaction_result
        ),
        (100, 1, true)
    );
    assert_eq!(
        (marker.coordinator_epoch, marker.transaction_version),
        (1, 2)
    );
    assert_eq!(markers.partitions().len(), 3);

    w.report(&markers, vec![partition("t", 1)]);
    w.report(&markers, vec![partition("t", 1), partition("t", 9)]);
    assert_eq!(
        w.describe("a"),
        "PrepareCommit 100/1 __consumer_offsets[7] t[0]"
    );
    w.report(&markers, vec![partition("t", 0)]);
    w.report(&markers, vec![partition("__consumer_offsets", 7)]);
    assert_eq!(w.describe("a"), "CompleteCommit 100/1");
}

#[test]
fn markers_of_version_1_have_the_epoch_of_the_transaction() {
    let mut w = World::new(2);
    w.init("a", NEW);
    w.add(3, "a", (100, 0), &[0]);
    w.end(4, "a", (100, 0), false);

    let marker = &w.markers[0].marker;
    assert_eq!(
        (
            marker.producer_epoch,
            marker.transaction_result,
            marker.transaction_version
        ),
        (0, false, 0)
    );
}

#[test]
fn reports_about_an_earlier_transaction_do_not_count() {
    let mut w = World::new(1);
    w.init("a", NEW);
    w.add(3, "a", (100, 0), &[0]);
    w.end(4, "a", (100, 0), true);
    let first = w.markers[0].clone();
    w.write_markers();

    // version 1: the same producer id and epoch
    w.add(3, "a", (100, 0), &[0]);
    w.report(&first, first.partitions());
    assert_eq!(w.describe("a"), "Ongoing 100/0 t[0]");
    w.end(4, "a", (100, 0), true);
    w.report(&first, first.partitions());
    assert_eq!(w.describe("a"), "PrepareCommit 100/0 t[0]");
    w.write_markers();
    assert_eq!(w.describe("a"), "CompleteCommit 100/0");
}

#[test]
fn the_next_coordinator_completes_what_was_decided() {
    let mut w = World::new(2);
    for id in ["a", "b", "c"] {
        w.init(id, NEW);
    }
    w.add(5, "a", (100, 0), &[0, 1]);
    w.end(5, "a", (100, 0), true);
    w.add(5, "b", (101, 0), &[0]);
    w.end(5, "b", (101, 0), false);
    w.add(5, "c", (102, 0), &[0]);
    let first = w.markers[0].clone();
    w.report(&first, vec![partition("t", 0)]);

    w.fail_over();
    let results: Vec<bool> = w
        .markers
        .iter()
        .map(|markers| markers.marker.transaction_result)
        .collect();
    assert_eq!(
        results,
        [true, false],
        "the open transaction is not decided"
    );
    assert_eq!(
        w.markers[0].partitions().len(),
        2,
        "it is unknown which markers were written"
    );
    assert_eq!(w.markers[0].marker.coordinator_epoch, 2);
    w.write_markers();
    assert_eq!(w.describe("a"), "CompleteCommit 100/1");
    assert_eq!(w.describe("b"), "CompleteAbort 101/1");
    assert_eq!(w.describe("c"), "Ongoing 102/0 t[0]");
}

#[test]
fn the_next_transaction_waits_for_the_markers_for_a_moment() {
    let mut w = World::new(2);
    w.init("a", NEW);
    w.add(5, "a", (100, 0), &[0]);
    w.end(5, "a", (100, 0), true);
    let add = w.next_token;
    assert_eq!(w.add(5, "a", (100, 1), &[3]), "waits");
    w.write_markers();
    assert_eq!(w.reply(add), "ok");
    assert_eq!(w.describe("a"), "Ongoing 100/1 t[3]");

    w.end(5, "a", (100, 1), true);
    let add = w.next_token;
    assert_eq!(w.add(5, "a", (100, 2), &[3]), "waits");
    w.pass(Duration::from_millis(99));
    assert_eq!(w.reply(add), "waits");
    w.pass(Duration::from_millis(1));
    assert_eq!(w.reply(add), "CONCURRENT_TRANSACTIONS");
    w.write_markers();
    assert_eq!(
        w.describe("a"),
        "CompleteCommit 100/2",
        "a refused request does nothing later"
    );
}

#[test]
fn only_some_requests_wait() {
    let mut w = World::new(2);
    w.init("a", NEW);
    w.add(5, "a", (100, 0), &[0]);
    w.end(5, "a", (100, 0), true);
    for _ in 0..8 {
        assert_eq!(w.add(5, "a", (100, 1), &[3]), "waits");
    }
    assert_eq!(w.add(5, "a", (100, 1), &[3]), "CONCURRENT_TRANSACTIONS");
}

#[test]
fn a_request_that_waited_for_one_decision_never_makes_the_next() {
    let mut w = World::new(2);
    w.init("a", NEW);
    w.add(5, "a", (100, 0), &[0]);
    w.end(5, "a", (100, 0), true);

    let add = w.next_token;
    w.add(5, "a", (100, 1), &[3]);
    let init = w.next_token;
    w.init("a", NEW);
    w.write_markers();
    assert_eq!(
        [w.reply(add), w.reply(init)],
        ["ok", "CONCURRENT_TRANSACTIONS"]
    );
    assert_eq!(w.describe("a"), "Ongoing 100/1 t[3]");
    assert_eq!(w.init("a", NEW), "waits");
    assert_eq!(w.describe("a"), "PrepareAbort 100/2 t[3]");
}
