//! Records that arrive in the last millisecond of a window that includes its end.

use milena_streams_core::*;

use crate::support::{ms, send, stream, topology};

/// Sends `records`, each a topic, a key and a time, and returns the values of `out`. A restart
/// after each record must not change them.
fn results(topology: &Topology, records: &[(&str, &str, i64)]) -> Vec<String> {
    let [plain, restarted] = [false, true].map(|restarts| {
        let mut driver = TestDriver::new(topology);
        for &(topic, key, time) in records {
            send(&mut driver, topic, key, &format!("{key}{time}"), time);
            if restarts {
                driver.restart().unwrap();
            }
        }

        let mut values = Vec::new();
        for value in driver
            .read_raw("out")
            .into_iter()
            .filter_map(|record| record.value)
        {
            values.push(String::from_utf8(value.to_vec()).unwrap());
        }
        values
    });

    assert_eq!(plain, restarted);
    plain
}

fn concatenation<W: Windowing>(windows: W) -> Topology {
    topology(|b| {
        stream(b, "a")
            .group_by_key()
            .windowed_by(windows)
            .reduce(|all, value| format!("{all} {value}"), "all")
            .to_stream()
            .to("out");
    })
}

#[test]
fn a_session_takes_records_until_it_closes() {
    let sessions = concatenation(SessionWindows::with_gap(ms(6)).grace(ms(4)));

    let in_time = [("a", "k", 90), ("a", "x", 100), ("a", "k", 90)];
    assert_eq!(results(&sessions, &in_time), ["k90", "x100", "k90 k90"]);

    let closed = [("a", "k", 90), ("a", "x", 101), ("a", "k", 96)];
    assert_eq!(results(&sessions, &closed), ["k90", "x101", "k96"]);
}

#[test]
fn a_sliding_window_has_the_record_at_its_start() {
    let sliding = concatenation(SlidingWindows::of(ms(10)));

    // The two records of `x` create a window that starts at stream time.
    let records = [
        ("a", "k", 90),
        ("a", "x", 99),
        ("a", "x", 100),
        ("a", "k", 100),
    ];
    assert_eq!(results(&sliding, &records).last().unwrap(), "k90 k100");
}

#[test]
fn a_join_finds_the_partner_at_the_end_of_its_window() {
    let join = topology(|b| {
        let within = JoinWindows::of(ms(10)).before(ms(0));
        stream(b, "a")
            .join(&stream(b, "b"), within, |left, right| {
                format!("{left} {right}")
            })
            .to("out");
    });

    let records = [("a", "k", 90), ("a", "x", 100), ("b", "k", 100)];
    assert_eq!(results(&join, &records), ["k90 k100"]);
}
