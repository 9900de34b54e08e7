//! Transactions that time out, and transactional ids that expire.

use std::time::Duration;

use super::{NEW, SETTINGS, World};
use crate::{Request, Settings};

const MINUTE: Duration = Duration::from_secs(60);

#[test]
fn all_transactions_that_are_due_are_aborted_at_once() {
    for version in [1, 2] {
        let mut w = World::new(version);
        for id in ["a", "b", "c"] {
            w.init(id, NEW);
        }

        w.add(3, "a", (100, 0), &[0]);
        w.add(3, "b", (101, 0), &[0]);
        w.pass(MINUTE / 2);
        w.add(3, "c", (102, 0), &[0]);
        w.add(3, "b", (101, 0), &[1]);
        w.pass(MINUTE / 2 - Duration::from_millis(1));
        assert!(w.markers.is_empty());
        w.pass(Duration::from_millis(1));
        assert_eq!(w.describe("a"), "PrepareAbort 100/1 t[0]");
        assert_eq!(
            w.describe("b"),
            "PrepareAbort 101/1 t[0, 1]",
            "another partition gives no more time"
        );
        assert_eq!(w.describe("c"), "Ongoing 102/0 t[0]");
        assert_eq!(w.notes.len(), 2);

        // the partition of `a` is stuck
        let stuck = w.markers.remove(0);
        w.write_markers();
        assert_eq!(w.describe("b"), "CompleteAbort 101/1");
        assert_eq!(w.end(4, "b", (101, 0), true), "PRODUCER_FENCED");
        w.report(&stuck, stuck.partitions());
        assert_eq!(w.describe("a"), "CompleteAbort 100/1");
    }
}

#[test]
fn a_producer_of_version_2_goes_on_after_a_timeout() {
    let mut w = World::new(2);
    w.init("a", NEW);
    w.add(5, "a", (100, 0), &[0]);
    w.pass(MINUTE);
    w.write_markers();
    assert_eq!(w.init("a", (100, 0)), "100/1");
    assert_eq!(w.init("a", NEW), "100/2");
    assert_eq!(w.init("a", (100, 0)), "PRODUCER_FENCED");
}

#[test]
fn a_decided_transaction_does_not_time_out() {
    let mut w = World::new(2);
    w.init("a", NEW);
    w.add(5, "a", (100, 0), &[0]);
    w.end(5, "a", (100, 0), true);
    w.pass(SETTINGS.id_expiration * 2);
    assert_eq!(w.describe("a"), "PrepareCommit 100/1 t[0]");
    w.write_markers();
    assert_eq!(w.describe("a"), "CompleteCommit 100/1");
}

#[test]
fn the_next_coordinator_knows_when_a_transaction_began() {
    let mut w = World::new(2);
    w.init("a", NEW);
    w.add(5, "a", (100, 0), &[0]);
    w.pass(MINUTE / 2);
    w.fail_over();
    w.pass(MINUTE / 2 - Duration::from_millis(1));
    assert_eq!(w.describe("a"), "Ongoing 100/0 t[0]");
    w.pass(Duration::from_millis(1));
    assert_eq!(w.describe("a"), "PrepareAbort 100/1 t[0]");
}

#[test]
fn a_clock_that_jumps_does_not_end_transactions() {
    let mut w = World::new(2);
    w.init("a", NEW);
    w.add(5, "a", (100, 0), &[0]);
    w.now.wall.0 += 86_400_000;
    w.add(5, "a", (100, 0), &[1]);
    w.expire();
    assert_eq!(w.describe("a"), "Ongoing 100/0 t[0, 1]");
    w.now.wall.0 -= 2 * 86_400_000;
    w.add(5, "a", (100, 0), &[2]);
    w.pass(MINUTE);
    assert_eq!(w.describe("a"), "PrepareAbort 100/1 t[0, 1, 2]");
}

#[test]
fn a_timeout_waits_for_a_producer_id_if_the_epochs_are_exhausted() {
    let mut w = World::new(2);
    w.init("a", NEW);
    let last = i16::MAX - 1;
    for epoch in 0..last {
        w.end(5, "a", (100, epoch), false);
    }

    w.fail_over();
    w.add(5, "a", (100, last), &[0]);
    w.pass(MINUTE);
    assert_eq!(
        (w.id_requests, w.describe("a")),
        (1, format!("Ongoing 100/{last} t[0]"))
    );

    let id = w.next_id();
    w.ask(Request::ProducerIds(vec![id]));
    w.pass(Duration::from_secs(1));
    w.write_markers();
    assert_eq!(w.describe("a"), format!("CompleteAbort {id}/0"));
    assert_eq!(w.end(5, "a", (100, last), false), format!("{id}/0"));
    assert_eq!(w.init("a", (100, last)), format!("{id}/0"));
}

#[test]
fn idle_ids_expire_but_open_transactions_never() {
    let mut w = World::new(2);
    w.init("idle", NEW);
    w.init("done", NEW);
    w.add(5, "done", (101, 0), &[0]);
    w.end(5, "done", (101, 0), true);
    w.write_markers();
    w.init("decided", NEW);
    w.add(5, "decided", (102, 0), &[0]);
    w.end(5, "decided", (102, 0), true);
    w.pass(SETTINGS.id_expiration - Duration::from_millis(1));
    assert_eq!(w.init("done", (101, 1)), "101/2", "this id is in use");
    assert_eq!(w.describe("idle"), "Empty 100/0");
    w.pass(Duration::from_millis(1));
    assert_eq!(w.describe("idle"), "TRANSACTIONAL_ID_NOT_FOUND");
    assert_eq!(w.describe("done"), "Empty 101/2");
    assert_eq!(w.describe("decided"), "PrepareCommit 102/1 t[0]");
    w.fail_over();
    assert_eq!(w.describe("idle"), "TRANSACTIONAL_ID_NOT_FOUND");
}

#[test]
fn transactions_and_ids_last_until_the_next_check() {
    let mut w = World::with(Settings {
        id_expiration: MINUTE,
        timeout_check_interval: Duration::from_secs(25),
        expiration_check_interval: Duration::from_secs(100),
        ..SETTINGS
    });
    for id in ["late", "gone", "idle"] {
        w.init(id, NEW);
    }
    w.add(5, "late", (100, 0), &[0]);
    w.add(5, "gone", (101, 0), &[0]);

    w.pass(Duration::from_secs(74));
    assert_eq!(w.end(5, "late", (100, 0), true), "100/1");
    w.pass(Duration::from_secs(1));
    assert_eq!(w.describe("gone"), "PrepareAbort 101/1 t[0]");

    assert_eq!(w.describe("idle"), "Empty 102/0");
    w.pass(Duration::from_secs(25));
    assert_eq!(w.describe("idle"), "TRANSACTIONAL_ID_NOT_FOUND");
}
