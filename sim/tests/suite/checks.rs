//! The guarantees that a scenario can expect. The gallery shows each of them broken and kept; these
//! are the cases at their edges.

use milena_sim::scenario::{Scenario, play};

/// Why the lines of a scenario fail, if `commands` follow the start of a node with the topic `a`.
fn failures(commands: &str) -> Vec<String> {
    let text = format!("start n1; create-topic a partitions=2; {commands}").replace("; ", "\n\n");
    let played = play(&Scenario::read(&text).unwrap());
    assert_eq!(played.failure, None);
    played.broken.into_iter().map(|(_, what)| what).collect()
}

#[test]
fn a_check_that_has_nothing_to_judge_fails() {
    let found = failures(
        "begin p; send p a-0 tea; abort p; expect no-loss b; expect no-loss a; \
         expect no-duplicates a; expect in-order a; expect in-order a group=g; \
         expect exactly-once a group=g; expect no-aborted-reads a; expect progress a",
    );
    insta::assert_snapshot!(found.join("\n"), @r"
    no record was sent to b
    no record was acknowledged
    the topic has no committed record
    the topic has no committed record
    group g has processed no record
    no record was acknowledged
    nobody has read a record
    no transaction has committed
    ");
}

#[test]
fn a_deleted_record_is_not_lost_but_one_of_a_deleted_topic_is() {
    let found = failures(
        "produce a-0 tea; produce a-0 milk; delete-records a-0 before=1; expect no-loss a; \
         delete-topic a; create-topic a; tick 1s; expect no-loss a",
    );
    assert_eq!(
        found,
        ["“tea” was acknowledged at offset 0 of a-0, and is gone"]
    );
}

#[test]
fn a_record_with_acks_0_counts_once_it_is_sent() {
    let found = failures(
        "produce a-0 tea acks=0; tick 1s; expect no-loss a; \
         pause n1; produce a-0 milk acks=0; crash n1; restart n1; tick 1s; expect no-loss a",
    );
    assert_eq!(found, ["“milk” was sent to a-0, and is gone"]);
}

#[test]
fn only_committed_records_are_duplicates() {
    let found = failures(
        "produce a-0 tea; begin p; send p a-1 tea; expect no-duplicates a; \
         abort p; expect no-duplicates a; \
         begin p; send p a-1 tea; commit p; expect no-duplicates a",
    );
    assert_eq!(found, ["“tea” is at offset 0 of a-0, and at 2 of a-1"]);
}

#[test]
fn only_the_records_of_one_client_have_an_order() {
    let found = failures(
        "produce a-0 first; produce a-0 first client=c2; clog c1 n1 for=1s; \
         produce a-0 slow as=slow; produce a-0 fast client=c2; await slow; \
         expect records a-0 first first fast slow; expect in-order a",
    );
    assert!(found.is_empty(), "{found:?}");
}

#[test]
fn a_read_of_an_open_transaction_is_wrong_until_it_commits() {
    let found = failures(
        "begin p; send p a-0 tea; fetch a-0; expect no-aborted-reads a; \
         commit p; expect no-aborted-reads a",
    );
    assert_eq!(
        found,
        ["c1 has read “tea”, whose transaction is still open"]
    );
}

#[test]
fn a_record_is_processed_only_by_process_or_a_commit_of_its_own_group() {
    let found = failures(
        "produce a-0 tea; join m a group=g; poll m; expect at-least-once a group=g; \
         process m; expect exactly-once a group=g; \
         begin p; consume p a group=h; expect at-least-once a group=h; \
         commit p; expect exactly-once a group=h",
    );
    insta::assert_snapshot!(found.join("\n"), @r"
    “tea” was acknowledged at offset 0 of a-0, and nobody in group g has processed it
    “tea” was acknowledged at offset 0 of a-0, and nobody in group h has processed it
    ");
}

#[test]
fn a_record_that_is_gone_or_open_is_no_progress() {
    let found = failures(
        "produce a-0 tea acks=0; tick 1s; expect progress a; \
         begin p timeout=900s; send p a-1 water; expect progress a within=1s; abort p; \
         pause n1; produce a-0 milk acks=0; crash n1; restart n1; tick 1s; expect progress a within=1s",
    );
    assert_eq!(
        found,
        [
            "the transaction of “water” is still open",
            "“milk” was sent to a-0, and is gone"
        ]
    );
}

#[test]
fn a_deletion_hides_no_aborted_read_and_leaves_no_loss_to_judge() {
    let found = failures(
        "produce a-0 milk; begin p; send p a-0 tea; fetch a-0; abort p; tick 1s; \
         delete-records a-0 before=3; expect no-aborted-reads a; expect no-loss a",
    );
    assert_eq!(
        found,
        [
            "c1 has read “tea”, whose transaction has not committed",
            "every acknowledged record is below the log start"
        ]
    );
}

#[test]
fn an_open_record_at_a_reused_offset_is_not_committed() {
    let found = failures(
        "produce a-0 tea; delete-topic a; create-topic a; tick 1s; \
         begin p; send p a-0 milk; fetch a-0; expect no-aborted-reads a",
    );
    assert_eq!(
        found,
        ["c1 has read “milk”, whose transaction is still open"]
    );
}

#[test]
fn a_producer_keeps_its_number_of_requests_in_flight() {
    let found =
        failures("produce a-0 tea in-flight=1; produce a-0 milk; produce a-0 water in-flight=5");
    assert_eq!(
        found,
        ["this producer has begun with in-flight=1; name another one with `producer=`"]
    );
}

#[test]
fn a_paused_leader_makes_no_progress() {
    let found = failures(
        "produce a-0 tea; pause n1; expect progress a within=1s; resume n1; expect progress a",
    );
    assert_eq!(found, ["the leader of a-0 is paused"]);
}
