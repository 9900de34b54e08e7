//! EndTxn. The answers are those of Apache Kafka 4.4.0, except where a comment says so.

use super::{NEW, World};

#[test]
fn version_1_keeps_the_epoch() {
    let mut w = World::new(2);
    w.init("a", NEW);
    let p = (100, 0);
    assert_eq!(w.end(4, "a", p, true), "INVALID_TXN_STATE");
    assert_eq!(w.end(4, "a", p, false), "INVALID_TXN_STATE");
    w.add(3, "a", p, &[0]);
    assert_eq!(w.end(4, "a", (100, 1), true), "PRODUCER_FENCED");
    assert_eq!(w.end(1, "a", (100, 1), true), "INVALID_PRODUCER_EPOCH");
    assert_eq!(w.end(4, "a", (999, 0), true), "INVALID_PRODUCER_ID_MAPPING");
    assert_eq!(w.end(4, "b", p, true), "INVALID_PRODUCER_ID_MAPPING");
    assert_eq!(w.end(4, "", p, true), "INVALID_REQUEST");
    assert_eq!(w.end(4, "a", p, true), "ok");
    assert_eq!(w.describe("a"), "PrepareCommit 100/0 t[0]");
    w.write_markers();
    assert_eq!(w.describe("a"), "CompleteCommit 100/0");
    assert_eq!(w.end(4, "a", p, true), "ok", "sent again");
    assert_eq!(w.end(4, "a", p, false), "INVALID_TXN_STATE");

    w.add(3, "a", p, &[0]);
    assert_eq!(w.end(4, "a", p, false), "ok");
    w.write_markers();
    assert_eq!(w.end(4, "a", p, false), "ok", "sent again");
    assert_eq!(w.end(4, "a", p, true), "INVALID_TXN_STATE");
}

#[test]
fn version_2_raises_the_epoch_at_each_end() {
    let mut w = World::new(2);
    w.init("a", NEW);
    w.add(5, "a", (100, 0), &[0]);
    assert_eq!(w.end(5, "a", (100, 0), true), "100/1");
    assert_eq!(w.describe("a"), "PrepareCommit 100/1 t[0]");
    w.write_markers();
    assert_eq!(w.end(5, "a", (100, 0), true), "100/1", "sent again");
    w.fail_over();
    assert_eq!(
        w.end(5, "a", (100, 0), true),
        "100/1",
        "sent again to the next coordinator"
    );
    assert_eq!(
        w.end(5, "a", (100, 0), false),
        "INVALID_TXN_STATE",
        "it is committed"
    );
    assert_eq!(
        w.end(5, "a", (100, 1), true),
        "INVALID_TXN_STATE",
        "there is no transaction"
    );
    assert_eq!(w.end(5, "a", (100, 2), true), "PRODUCER_FENCED");
    assert_eq!(w.end(5, "a", (999, 0), true), "INVALID_PRODUCER_ID_MAPPING");
}

#[test]
fn a_late_end_cannot_end_the_next_transaction() {
    let mut w = World::new(2);
    w.init("a", NEW);
    w.add(5, "a", (100, 0), &[0]);
    w.end(5, "a", (100, 0), true);
    w.write_markers();
    w.add(5, "a", (100, 1), &[0]);
    for committed in [true, false] {
        assert_eq!(w.end(5, "a", (100, 0), committed), "PRODUCER_FENCED");
    }
    assert_eq!(w.describe("a"), "Ongoing 100/1 t[0]");
}

#[test]
fn version_2_may_abort_without_partitions() {
    let mut w = World::new(2);
    w.init("a", NEW);
    assert_eq!(w.end(5, "a", (100, 0), true), "INVALID_TXN_STATE");
    assert_eq!(w.end(5, "a", (100, 0), false), "100/1");
    assert_eq!(
        w.describe("a"),
        "CompleteAbort 100/1",
        "there is nothing to mark"
    );
    assert_eq!(w.end(5, "a", (100, 0), false), "100/1", "sent again");
    assert_eq!(w.end(5, "a", (100, 1), false), "100/2");
    assert!(w.markers.is_empty());
}

#[test]
fn a_commit_after_the_timeout_fences_the_producer() {
    let mut w = World::new(2);
    w.init("a", NEW);
    w.add(5, "a", (100, 0), &[0]);
    w.pass(std::time::Duration::from_secs(60));
    w.write_markers();

    // INVALID_TXN_STATE in 4.4.0, which ends Kafka Streams; 4.3.2 and 4.5 answer this (KAFKA-20785)
    assert_eq!(w.end(5, "a", (100, 0), true), "PRODUCER_FENCED");
    assert_eq!(w.end(5, "a", (100, 0), false), "100/1");
}

#[test]
fn a_fenced_producer_never_gets_the_epoch_of_a_client_of_version_1() {
    let mut w = World::new(2);
    w.init("a", NEW);
    assert_eq!(w.init("a", NEW), "100/1");
    w.add(3, "a", (100, 1), &[0]);
    w.end(4, "a", (100, 1), false);
    w.write_markers();

    // 4.4.0 takes this for a retry and answers 100/1, so that two producers have the same epoch
    assert_eq!(w.end(5, "a", (100, 0), false), "PRODUCER_FENCED");
}

#[test]
fn the_last_epoch_leads_to_a_new_producer_id() {
    let mut w = World::new(2);
    w.init("a", NEW);

    let last = i16::MAX - 1;
    for epoch in 0..last {
        assert_eq!(
            w.end(5, "a", (100, epoch), false),
            format!("100/{}", epoch + 1)
        );
    }

    w.fail_over();
    w.add(5, "a", (100, last), &[0]);
    assert_eq!(
        w.end(5, "a", (100, last), true),
        "COORDINATOR_LOAD_IN_PROGRESS",
        "there is no producer id"
    );
    assert_eq!(w.id_requests, 1);

    let id = w.next_id();
    w.ask(crate::Request::ProducerIds(vec![id]));
    assert_eq!(w.end(5, "a", (100, last), true), format!("{id}/0"));
    assert_eq!(
        w.describe("a"),
        format!("PrepareCommit 100/{} t[0]", i16::MAX)
    );
    assert_eq!(w.end(5, "a", (id.0, 0), false), "waits");
    assert_eq!(
        w.add(5, "a", (id.0, 0), &[1]),
        "waits",
        "the producer has its new id already"
    );
    w.fail_over();
    w.write_markers();
    assert_eq!(w.describe("a"), format!("CompleteCommit {id}/0"));
    assert_eq!(
        w.end(5, "a", (100, last), true),
        format!("{id}/0"),
        "sent again"
    );
    assert_eq!(w.add(5, "a", (id.0, 0), &[1]), "ok");
    assert_eq!(
        w.end(5, "a", (100, last), true),
        "INVALID_PRODUCER_ID_MAPPING"
    );
}
