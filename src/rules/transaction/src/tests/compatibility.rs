//! Records of Apache Kafka, and clusters with older brokers.

use bytes::Bytes;
use milena_machine::Decide;
use milena_types::Offset;
use milena_wire::transaction_record::TransactionRecord;

use super::{NEW, World};
use crate::transaction::Transaction;
use crate::{Record, Request};

/// Values that Apache Kafka 4.4.0 wrote for the transactional id `x`.
const RECORDED: [&str; 7] = [
    "0001000000000000000000000000ea600000000001a2a20f88a7ffffffffffffffff0100080000000000000000",
    "\
     0001000000000000000000050000ea6001020274020000000000000001a2a20f9e71000001a2a20f9e710100080000000000000000",
    "0001000000000000000000050000ea600401000001a2a20f9f3f000001a2a20f9e710100080000000000000000",
    "\
     0001000000000000000000050000ea6003020274020000000000000001a2a20fa02f000001a2a20fa02a0100080000000000000000",
    "\
     0001000000000000000300010000ea600501000001a2a20fa1e6000001a2a20fa1da020008000000000000000302020002",
    "\
     000100000000000000077fff0000ea6002020274020000000000000001a2a210ae04000001a2a210adfd03000800000000000000070108000000000000000802020002",
    "\
     0001000000000000000800000000ea600401000001a2a210ae05000001a2a210adfd020008000000000000000702020002",
];

fn recorded(hex: &str) -> Record {
    let bytes = (0..hex.len())
        .step_by(2)
        .map(|at| u8::from_str_radix(&hex[at..at + 2], 16).unwrap());
    Record::decode(&Bytes::from_static(b"\0\0\0\x01x"), Some(&bytes.collect())).unwrap()
}

#[test]
fn records_of_apache_kafka_are_written_again_byte_for_byte() {
    for hex in RECORDED {
        let record = recorded(hex);
        let TransactionRecord::TransactionLog(key, Some(value)) = &record.record else {
            panic!("{record:?}")
        };

        let state = Transaction::from_record(value).unwrap();
        let again = TransactionRecord::TransactionLog(key.clone(), Some(state.to_record(1)));
        assert_eq!(again.encode(1), record.encode(), "{state:?}");
    }
}

#[test]
fn transactions_of_apache_kafka_go_on() {
    let mut w = World::new(2);
    w.log = vec![recorded(RECORDED[1]).encode().unwrap()];
    w.now.wall.0 = 0x01a2_a20f_9e71;
    w.fail_over();
    assert_eq!(w.describe("x"), "Ongoing 0/5 t[0]");
    assert_eq!(w.end(4, "x", (0, 5), true), "ok");

    w.log = vec![recorded(RECORDED[5]).encode().unwrap()];
    w.fail_over();
    assert_eq!(
        (
            w.markers[0].marker.producer_id,
            w.markers[0].marker.producer_epoch
        ),
        (7, i16::MAX)
    );
    w.write_markers();
    assert_eq!(w.describe("x"), "CompleteCommit 8/0");
    assert_eq!(w.end(5, "x", (7, i16::MAX - 1), true), "8/0");
}

#[test]
fn old_brokers_can_read_the_records_before_the_upgrade() {
    let mut w = World::new(0);
    w.init("a", NEW);
    w.add(3, "a", (100, 0), &[0]);

    // a client that does not know yet that the cluster has no version 2
    assert_eq!(w.end(5, "a", (100, 0), true), "ok");
    w.write_markers();
    assert_eq!(w.describe("a"), "CompleteCommit 100/0");
    assert!(
        w.log
            .iter()
            .all(|entry| entry.value.as_ref().unwrap()[..2] == [0, 0])
    );
    assert_eq!(w.ask(Request::TransactionVersion(2)), "done");
    w.add(5, "a", (100, 0), &[0]);
    assert_eq!(w.end(5, "a", (100, 0), true), "100/1");
    assert_eq!(w.log.last().unwrap().value.as_ref().unwrap()[..2], [0, 1]);
}

#[test]
fn unknown_states_are_skipped() {
    let mut w = World::new(2);
    w.init("x", NEW);
    let mut record = recorded(RECORDED[1]);
    let TransactionRecord::TransactionLog(_, Some(value)) = &mut record.record else {
        panic!("{record:?}")
    };

    value.transaction_status = 77;
    w.core.apply(&record, Offset(1));
    assert_eq!(w.describe("x"), "Empty 100/0");
}
