//! What the runtime relies on: partitions of outputs, the cache, progress and views.

use std::ops::Bound::{Excluded, Included, Unbounded};

use bytes::Bytes;
use milena_streams_core::*;

use crate::support::{block_on, entries, ms, process, record, send, stream, table, task, topology};

fn text(text: &str) -> String {
    text.to_owned()
}

fn cached(cache_bytes: usize) -> TaskOptions {
    TaskOptions {
        cache_bytes,
        ..TaskOptions::default()
    }
}

fn counts() -> Topology {
    topology(|b| {
        stream(b, "a")
            .group_by_key()
            .count("n")
            .to_stream()
            .to("out")
    })
}

#[test]
fn windowed_keys_are_partitioned_by_the_key_alone() {
    let topology = topology(|b| {
        let groups = stream(b, "a").group_by_key();
        groups
            .windowed_by(TimeWindows::tumbling(ms(10)))
            .count("w")
            .to_stream()
            .to("out");
        groups
            .windowed_by(SessionWindows::with_gap(ms(10)))
            .count("s")
            .to_stream()
            .to("out");
        groups.count("n").to_stream().to("out");
    });
    let (mut task, _) = task(&topology, TaskOptions::default());
    process(&mut task, 0, record("key", "v", 15)).unwrap();

    let keys = Vec::from_iter(
        task.drain()
            .map(|output| (output.key.unwrap().len(), output.partition_key)),
    );

    assert_eq!(
        keys,
        [
            (11, Some("key".into())),
            (19, Some("key".into())),
            (3, None)
        ]
    );
}

#[test]
fn the_response_of_a_foreign_key_join_goes_to_the_partition_that_subscribed() {
    let topology = topology(|b| {
        _ = table(b, "a").left_join_on(&table(b, "b"), |_, v| Some(v.clone()), |_, _| 1, "link")
    });
    let (mut left, _) = task(&topology, TaskOptions::default());
    process(&mut left, 0, record("k", "foreign", 1)).unwrap();
    let subscription = left.drain().next().unwrap();

    let mut right = Task::new(
        &topology,
        1,
        0,
        &mut |_| Box::new(MemoryStore::default()),
        TaskOptions::default(),
    );

    let input = milena_batch::Record {
        key: subscription.key,
        value: subscription.value,
        ..record("", "", 1)
    };
    process(&mut right, 1, input).unwrap();
    process(&mut right, 0, record("foreign", "v", 2)).unwrap();
    assert_eq!(
        Vec::from_iter(right.drain().map(|output| output.partition)),
        [Some(3), Some(3)]
    );
}

/// The last result of an inner join whose row has had the partner `x`, and then gets all of
/// `foreign_keys` before a response arrives. `reorder` may change the order of the responses.
fn result_after_quick_changes(
    foreign_keys: [&str; 2],
    reorder: fn(&mut [Output]),
) -> Option<Bytes> {
    let topology = topology(|b| {
        table(b, "a")
            .join_on(
                &table(b, "b"),
                |_, v| Some(text(&v[..1])),
                |v, _| v.clone(),
                "link",
            )
            .to_stream()
            .to("out")
    });
    let (mut left, _) = task(&topology, TaskOptions::default());
    let mut open = |_: &StoreSpec| Box::new(MemoryStore::default()) as _;
    let mut right = Task::new(&topology, 1, 0, &mut open, TaskOptions::default());
    let as_input = |output: Output| Record {
        key: output.key,
        value: output.value,
        ..record("", "", 1)
    };
    process(&mut right, 0, record("x", "partner", 1)).unwrap();

    let mut result = None;
    for values in [&["x"][..], &foreign_keys] {
        for value in values {
            process(&mut left, 0, record("k", value, 1)).unwrap();
        }

        loop {
            for output in left.drain() {
                if output.topic.as_str() == "out" {
                    result = output.value;
                } else {
                    process(&mut right, 1, as_input(output)).unwrap();
                }
            }

            let mut responses = Vec::from_iter(right.drain());
            if responses.is_empty() {
                break;
            }
            reorder(&mut responses);
            for response in responses {
                process(&mut left, 1, as_input(response)).unwrap();
            }
        }
    }
    result
}

#[test]
fn a_foreign_key_join_ends_right_if_a_row_changes_before_its_response() {
    assert_eq!(result_after_quick_changes(["y1", "y2"], |_| {}), None);

    let overtaken = result_after_quick_changes(["y1", "x2"], <[Output]>::reverse);
    assert_eq!(overtaken, Some("x2".into()));
}

#[test]
fn the_cache_passes_on_the_last_update_of_each_key_in_the_order_of_these_updates() {
    let mut driver = TestDriver::with_options(&counts(), cached(1 << 20));
    ["x", "y", "x"]
        .into_iter()
        .zip(1..)
        .for_each(|(key, time)| send(&mut driver, "a", key, "v", time));
    assert_eq!(
        (driver.read_raw("out"), driver.read_raw("app-n-changelog")),
        (vec![], vec![])
    );
    driver.flush().unwrap();

    let expected = [
        StreamRecord::new(text("y"), 1_i64, 2),
        StreamRecord::new(text("x"), 2, 3),
    ];
    assert_eq!(driver.read("out").unwrap(), expected);
    assert_eq!(driver.read_raw("app-n-changelog").len(), 2);
}

#[test]
fn the_cache_stays_within_its_limit() {
    let (mut task, _) = task(&counts(), cached(20_000));
    let mut most = 0;
    let mut outputs = 0;
    for number in 0..3000 {
        process(&mut task, 0, record(&(number / 2).to_string(), "v", 1)).unwrap();
        most = task.cache_bytes().max(most);
        outputs += task.drain().count();
    }

    assert!((15_000..=20_000).contains(&most), "{most}");
    block_on(task.flush()).unwrap();
    assert_eq!(task.cache_bytes(), 0);
    assert!((1500..1520).contains(&(outputs + task.drain().count())));
}

#[test]
fn a_cache_does_not_repeat_or_falsify_final_results() {
    let topology = topology(|b| {
        let counts = stream(b, "a")
            .group_by_key()
            .windowed_by(TimeWindows::tumbling(ms(10)).grace(ms(5)))
            .count("n");
        counts
            .suppress_until_window_closes("held")
            .to_stream()
            .to("out");
    });
    let mut driver = TestDriver::with_options(&topology, cached(1 << 20));
    send(&mut driver, "a", "x", "v", 1);
    driver.flush().unwrap();

    // the window of y enters the cache before the last update of x, and later closes the window of
    // x
    [("y", 11), ("x", 2), ("y", 19)]
        .into_iter()
        .for_each(|(key, time)| send(&mut driver, "a", key, "v", time));
    driver.flush().unwrap();

    let key = Windowed {
        key: text("x"),
        window: Window { start: 0, end: 10 },
    };
    assert_eq!(
        driver.read("out").unwrap(),
        [StreamRecord::new(key, 2_i64, 2)]
    );
}

#[test]
fn a_cached_count_allocates_only_the_key_and_the_value_of_each_record() {
    let mut task = Task::new(
        &counts(),
        0,
        0,
        &mut |_| Box::new(MemoryStore::default()),
        cached(1 << 20),
    );

    let records =
        || Vec::from_iter((0..1000).map(|number| record(&(number % 10).to_string(), "v", number)));
    let mut run = |records: Vec<_>| {
        records
            .into_iter()
            .for_each(|record| process(&mut task, 0, record).unwrap())
    };
    run(records());
    let records = records();
    assert_eq!(milena_meter::cost(|| run(records)).1.calls, 2000);
}

#[test]
fn aggregates_of_aggregates_subtract_only_what_was_added() {
    let total = |counts: Table<String, i64>| {
        let all = counts.group_by(|_, count| (text("all"), *count + 100));
        all.reduce(|sum, it| sum + it, |sum, it| sum - it, "total");
    };
    let direct = topology(|b| total(stream(b, "a").group_by_key().count("n")));

    let suppressed = topology(|b| {
        total(
            stream(b, "a")
                .group_by_key()
                .count("n")
                .suppress_for(ms(10), "held"),
        )
    });

    for (topology, expected) in [(direct, 103 + 102 + 101), (suppressed, 103 + 102)] {
        let mut driver = TestDriver::new(&topology);
        for (key, time) in [
            ("x", 1),
            ("x", 2),
            ("y", 20),
            ("y", 21),
            ("x", 22),
            ("z", 40),
        ] {
            send(&mut driver, "a", key, "v", time);
        }

        assert_eq!(
            driver.get::<String, i64>("total", &text("all")),
            Ok(Some(expected))
        );
    }
}

#[test]
fn a_join_window_of_zero_joins_equal_timestamps() {
    let topology = topology(|b| {
        stream(b, "a")
            .join(&stream(b, "b"), JoinWindows::of(ms(0)), |_, v| v.clone())
            .to("out")
    });
    let mut driver = TestDriver::new(&topology);
    [("a", 5), ("b", 5), ("b", 6)]
        .into_iter()
        .for_each(|(topic, time)| send(&mut driver, topic, "k", topic, time));
    assert_eq!(
        driver.read("out").unwrap(),
        [StreamRecord::new(text("k"), text("b"), 5)]
    );
}

#[test]
fn progress_is_in_the_format_of_kafka_streams() {
    // version 2, time 1000, and one entry "s" of 7
    let mut progress = Progress::decode("AgAAAAAAAAPoAAAAAQAAAAFzAAAAAAAAAAc=");
    assert_eq!((progress.stream_time, progress.get("s")), (1000, Some(7)));
    assert_eq!(progress.encode(), "AgAAAAAAAAPoAAAAAQAAAAFzAAAAAAAAAAc=");
    assert_eq!(Progress::decode("from another tool"), Progress::default());

    let mut later = Progress::default();
    later.stream_time = 2000;
    later.set("s", 5);
    progress.merge(later.clone());
    assert_eq!(progress, later);
}

#[test]
fn views_read_keys_ranges_windows_and_sessions() {
    let topology = topology(|b| {
        let groups = stream(b, "a").group_by_key();
        groups.count("n");
        groups
            .windowed_by(TimeWindows::tumbling(ms(10)))
            .count(Materialized::named("w").retention(ms(40)));
        groups
            .windowed_by(SessionWindows::with_gap(ms(5)).grace(ms(100)))
            .count("s");
    });

    let mut driver = TestDriver::new(&topology);
    for (key, time) in [
        ("b", 1),
        ("a", 2),
        ("b", 4),
        ("c", 12),
        ("b", 25),
        ("bb", 26),
    ] {
        send(&mut driver, "a", key, "v", time);
    }

    let [a, b, c] = ["a", "b", "c"].map(text);
    let store = |name| driver.store(name).unwrap();
    let view = topology.key_value_view::<String, i64>("n").unwrap();
    assert_eq!(
        block_on(view.entry(store("n"), &b)),
        Ok(Some(Entry {
            key: text("b"),
            value: 3,
            timestamp: Some(25)
        }))
    );

    assert_eq!(view.partition_key(&b), Ok(Bytes::from("b")));
    let keys = |from, to, reverse, limit| {
        Vec::from_iter(
            block_on(view.range(store("n"), from, to, reverse, limit))
                .unwrap()
                .into_iter()
                .map(|entry| entry.key),
        )
    };
    assert_eq!(keys(Excluded(&a), Included(&c), false, 9), ["b", "bb", "c"]);
    assert_eq!(keys(Unbounded, Excluded(&c), true, 2), ["bb", "b"]);
    assert_eq!(keys(Included(&c), Included(&a), false, 9), [""; 0]);

    let spans = |found: Result<Vec<Entry<Windowed<String>, i64>>, QueryError>| {
        Vec::from_iter(
            found
                .unwrap()
                .iter()
                .map(|entry| (entry.key.window.start, entry.key.window.end, entry.value)),
        )
    };

    let view = topology.window_view("w").unwrap();
    assert_eq!(
        spans(block_on(view.fetch(store("w"), &b, -5, 20))),
        [(0, 10, 2), (20, 30, 1)]
    );
    assert_eq!(spans(block_on(view.fetch(store("w"), &b, 1, 19))), []);
    assert_eq!(
        spans(block_on(view.fetch_all(store("w"), 10, 99, 2))),
        [(10, 20, 1), (20, 30, 1)]
    );

    let view = topology.session_view("s").unwrap();
    assert_eq!(
        spans(block_on(view.fetch(store("s"), &b, 3, 24))),
        [(1, 4, 2)]
    );
    assert_eq!(
        spans(block_on(view.fetch_all(store("s"), 5, 12, 9))),
        [(12, 12, 1)]
    );
}

#[test]
fn old_windows_leave_their_stores_also_when_restored() {
    let topology = topology(|b| {
        let a = stream(b, "a");
        let windows = TimeWindows::tumbling(ms(10));
        a.group_by_key().windowed_by(windows).count("w");
        a.group_by_key()
            .windowed_by(windows)
            .emit_on_close()
            .count("closed");
        a.group_by_key()
            .windowed_by(SessionWindows::with_gap(ms(2)))
            .count("s");
        a.join(&a, JoinWindows::of(ms(5)).named("j"), |_, _| 1);
    });
    let mut driver = TestDriver::with_options(&topology, cached(1 << 20));
    (0..200).for_each(|step| send(&mut driver, "a", "k", "v", step * 5));

    for finish in [TestDriver::flush, TestDriver::restart] {
        finish(&mut driver).unwrap();
        let sizes = ["w", "closed", "s", "j-this-join-store"]
            .map(|name| entries(driver.store(name).unwrap()));
        assert!(sizes.iter().all(|size| (1..=4).contains(size)), "{sizes:?}");
    }
}
