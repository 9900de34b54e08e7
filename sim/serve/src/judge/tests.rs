//! Each cause beside the harmless case that looks most like it. A record is a letter.

use milena_batch::Record;
use milena_types::{
    ErrorCode, LeaderEpoch, NodeId, Offset, PartitionIndex, ProducerEpoch, ProducerId, Sequence,
    Timestamp, TopicId, TopicName, TopicPartition,
};

use super::Answer::{Accepted, Missing, Refused};
use super::*;

const RETRY: Answer = Refused(ErrorCode::NotEnoughReplicas);

fn records(letters: &str) -> Vec<Record> {
    let record = |(offset, letter): (i64, char)| Record {
        offset: Offset(offset),
        timestamp: Timestamp(0),
        key: Some("key".into()),
        value: Some(letter.to_string().into()),
        headers: Vec::new(),
    };
    (0..).zip(letters.chars()).map(record).collect()
}

/// A log whose first leader was replaced.
fn log(letters: &str) -> Log {
    let partition = TopicPartition {
        topic: TopicName::new("orders").unwrap(),
        partition: PartitionIndex(0),
    };
    Log {
        place: Place {
            topic_id: TopicId::ZERO,
            partition,
        },
        start: 0,
        stable_end: letters.len() as i64,
        end: letters.len() as i64,
        committed: records(letters),
        uncommitted: Vec::new(),
        is_compacted: false,
        leader: Some((NodeId(2), LeaderEpoch(1))),
    }
}

fn wrote(letters: &str, answer: Answer) -> Action {
    Action::Wrote(Write {
        records: records(letters),
        acks: 1,
        sequence: None,
        is_transactional: false,
        leader_epoch: LeaderEpoch(0),
        answer,
    })
}

/// One action in each second.
fn transcript(actions: &[Action], log: &Log) -> Transcript {
    let mut transcript = Transcript::default();
    for (second, action) in (0..).zip(actions) {
        transcript.add(Event {
            at: Duration::from_secs(second),
            sender: Sender {
                peer: Peer::default(),
                client: "shop".to_owned(),
            },
            node: NodeId(1),
            place: log.place.clone(),
            action: action.clone(),
        });
    }
    transcript
}

/// The names of the causes, and `?` for what is undecided. Only the first action is settled.
fn judged(actions: &[Action], log: Log) -> String {
    let transcript = transcript(actions, &log);
    let evidence = Evidence {
        transcript: &transcript,
        logs: &[log],
        settled_until: Duration::ZERO,
    };
    let judgement = evidence.judge();
    let causes = judgement.findings.iter().map(|found| found.cause.word());
    causes
        .chain(judgement.undecided.iter().map(|_| "?"))
        .collect()
}

#[test]
fn an_acknowledged_record_is_lost_only_if_nothing_else_explains_its_absence() {
    let write = [wrote("ab", Accepted(0))];
    assert_eq!(judged(&write, log("ab")), "");
    assert_eq!(judged(&write, log("a")), "weak-acks");
    assert_eq!(judged(&write, log("ax")), "weak-acks");

    let leader = Some((NodeId(1), LeaderEpoch(0)));
    assert_eq!(judged(&write, Log { leader, ..log("a") }), "?");
    assert_eq!(
        judged(
            &write,
            Log {
                start: 2,
                ..log("")
            }
        ),
        ""
    );

    let mut compacted = log("ab");
    compacted.is_compacted = true;
    compacted.committed.remove(0);
    assert_eq!(judged(&write, compacted), "?");
}

#[test]
fn the_cluster_is_blamed_only_for_a_new_sequence_number_and_a_new_leader() {
    let numbered = |letter, sequence| {
        let mut action = wrote(letter, Accepted(0));
        if let Action::Wrote(write) = &mut action {
            write.acks = -1;
            write.sequence = Some((ProducerId(1), ProducerEpoch(0), Sequence(sequence)));
        }
        action
    };
    let after_a = |second, log| judged(&[numbered("a", 0), second], log);

    assert_eq!(after_a(numbered("a", 0), log("a")), "");
    assert_eq!(after_a(numbered("b", 0), log("a")), "reused-sequence");
    assert_eq!(after_a(numbered("b", 1), log("a")), "lost-by-cluster");

    let leader = Some((NodeId(1), LeaderEpoch(0)));
    let same_leader = Log { leader, ..log("a") };
    assert_eq!(after_a(numbered("b", 1), same_leader), "unknown-cause");
}

#[test]
fn a_failed_write_is_lost_once_no_retry_is_to_come() {
    assert_eq!(judged(&[wrote("a", RETRY)], log("")), "failed-write");
    assert_eq!(
        judged(&[wrote("a", RETRY), wrote("a", RETRY)], log("")),
        "?"
    );
    assert_eq!(judged(&[wrote("a", Missing)], log("a")), "");
}

#[test]
fn equal_records_are_doubled_only_by_a_retry() {
    let retried = [wrote("a", Missing), wrote("a", Accepted(1))];
    assert_eq!(judged(&retried, log("aa")), "no-idempotence");

    let meant = [RETRY, Accepted(0), Accepted(1)].map(|answer| wrote("a", answer));
    assert_eq!(judged(&meant, log("aa")), "");
}

#[test]
fn a_retry_is_overtaken_unless_the_later_record_comes_again() {
    let mut writes = vec![
        wrote("a", RETRY),
        wrote("b", Accepted(0)),
        wrote("a", Accepted(1)),
    ];
    assert_eq!(judged(&writes, log("ba")), "reordered-retry");

    writes.push(wrote("b", Accepted(2)));
    assert_eq!(judged(&writes, log("bab")), "");
}

#[test]
fn a_record_of_an_open_transaction_is_not_aborted() {
    let fetch = |is_read_committed| {
        [Action::Fetched {
            offsets: 0..1,
            is_read_committed,
        }]
    };
    let until = |stable_end| Log {
        uncommitted: records("a"),
        stable_end,
        end: 2,
        ..log("")
    };
    assert_eq!(judged(&fetch(false), until(2)), "aborted-read");
    assert_eq!(judged(&fetch(true), until(2)), "");
    assert_eq!(judged(&fetch(false), until(0)), "");
}

#[test]
fn a_consumer_that_stops_at_deleted_records_skips_none() {
    let then_at = |offset| {
        [
            Action::Began { offset: 1 },
            Action::OutOfRange { offset: 1 },
            Action::Began { offset },
        ]
    };
    let trimmed = || Log {
        start: 5,
        ..log("")
    };
    assert_eq!(judged(&then_at(5), trimmed()), "behind-retention");
    assert_eq!(judged(&then_at(1), trimmed()), "");
}

#[test]
fn the_ledger_has_the_fetches_of_a_record_and_the_first_commit_beyond_it() {
    let fetched = |offsets| Action::Fetched {
        offsets,
        is_read_committed: true,
    };
    let committed = |offset, answer| Action::Committed {
        group: "billing".to_owned(),
        offset,
        answer,
    };
    let actions = [
        fetched(0..2),
        committed(2, Missing),
        committed(1, Accepted(1)),
        fetched(1..2),
        committed(3, Accepted(3)),
        Action::Acknowledged { offsets: 4..5 },
    ];

    let log = log("abcde");
    let transcript = transcript(&actions, &log);
    let evidence = Evidence {
        transcript: &transcript,
        logs: &[],
        settled_until: Duration::ZERO,
    };
    let summary = |entry: &Entry| {
        (
            entry.fetches.len(),
            entry.commit.map(|commit| commit.at.as_secs()),
        )
    };
    let of = |is_member| Vec::from_iter(evidence.ledger(&log, |_| is_member).iter().map(summary));

    assert_eq!(
        of(true),
        [
            (1, Some(2)),
            (2, Some(4)),
            (0, Some(4)),
            (0, None),
            (0, Some(5))
        ]
    );
    assert_eq!(of(false), [(0, None); 5]);
}

#[test]
fn a_stall_is_blamed_on_a_refusal_only_if_nothing_follows_it() {
    let log = log("");
    let retried = transcript(&[wrote("a", RETRY), wrote("a", Accepted(0))], &log);
    assert_eq!(stall_hint(&retried), None);

    let mut refused = transcript(&[wrote("a", RETRY)], &log);
    assert!(stall_hint(&refused).unwrap().contains("was refused"));

    refused.peers.insert(Peer { copy: 0, start: 2 });
    assert_eq!(stall_hint(&refused), None);
}

#[test]
fn a_stall_is_blamed_on_a_transaction_only_if_it_has_no_commit() {
    let mut action = wrote("a", Accepted(0));
    if let Action::Wrote(write) = &mut action {
        write.is_transactional = true;
    }
    let commit = Action::Committed {
        group: "shop".to_owned(),
        offset: 1,
        answer: Accepted(1),
    };
    let hint = |actions: &[Action]| {
        let mut transcript = transcript(actions, &log(""));
        transcript.has_transactional_commits = true;
        stall_hint(&transcript)
    };

    assert_eq!(hint(&[action.clone(), commit.clone()]), None);
    assert!(hint(&[commit, action]).unwrap().contains("never committed"));
}
