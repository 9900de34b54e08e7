//! Any bytes and any timestamps in source, repartition and changelog topics give results or errors,
//! never a panic.

use bytes::Bytes;
use milena_batch::Record;
use milena_streams_core::*;
use milena_types::{Offset, Timestamp};
use proptest::collection::vec;
use proptest::prelude::*;

use crate::support::{Raw, block_on, ms, stream, table, topology};

fn time() -> impl Strategy<Value = i64> {
    prop_oneof![6 => 0..60_i64, 1 => i64::MAX - 30..=i64::MAX, 1 => any::<i64>()]
}

/// Mostly the bytes of which lengths, flags and versions consist.
fn field() -> impl Strategy<Value = Option<Bytes>> {
    let byte = prop_oneof![8 => Just(0), 3 => 0..4_u8, 1 => Just(0xff), 1 => any::<u8>()];
    proptest::option::weighted(0.9, vec(byte, 0..60).prop_map(Bytes::from))
}

fn record() -> impl Strategy<Value = Record> {
    let key = prop_oneof![field(), Just(Some(Bytes::from("k")))];
    (key, field(), time()).prop_map(|(key, value, time)| {
        let headers = vec![Header {
            key: "v".into(),
            value: Some(Bytes::from_static(&[3])),
        }];

        Record {
            offset: Offset(0),
            timestamp: Timestamp(time),
            key,
            value,
            headers,
        }
    })
}

/// Every operator with state, with windows of this size.
fn stateful(size: u64) -> Vec<Topology> {
    let size = ms(size);
    fn windowed<W: Windowing<Key<String> = Windowed<String>>>(windows: W) -> Topology {
        topology(|b| {
            let groups = stream(b, "a").group_by_key().windowed_by(windows);
            groups
                .count("n")
                .suppress_until_window_closes("held")
                .to_stream()
                .to("out");
            groups.emit_on_close().count("closed").to_stream().to("out");
        })
    }

    vec![
        windowed(TimeWindows::hopping(size, size / 2).grace(size)),
        windowed(SlidingWindows::of(size).grace(size)),
        windowed(SessionWindows::with_gap(size).grace(size)),
        topology(|b| {
            stream(b, "a")
                .outer_join(&stream(b, "b"), JoinWindows::of(size).grace(size), |_, _| 1)
                .to("out")
        }),
        topology(|b| {
            _ = table(b, "a").left_join_on(&table(b, "b"), |_, v| Some(v.clone()), |_, _| 1, "link")
        }),
        topology(|b| {
            _ = table(b, "a")
                .suppress_for(size, "held")
                .group_by(|k, v| (v.clone(), k.clone()))
                .count("n")
        }),
        topology(|b| {
            b.stream(
                "a",
                Serde::session_windowed(Serde::string()),
                Serde::<Vec<i32>>::json(),
            )
            .to("out")
        }),
    ]
}

fn forgiving() -> TaskOptions {
    TaskOptions {
        on_error: ErrorPolicy::always(OnError::Continue),
        ..TaskOptions::default()
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 48, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn no_record_fails_a_task_that_continues_after_errors(
        inputs in vec((any::<usize>(), record()), 1..25),
        size in prop_oneof![Just(10), Just(u64::MAX)],
    ) {
        for topology in stateful(size) {
            let mut driver = TestDriver::with_options(&topology, forgiving());
            let sources = Vec::from_iter(topology.subtopologies().iter().flat_map(|part| &part.sources));
            for (source, Record { key, value, timestamp, headers, .. }) in inputs.clone() {
                let record = Raw { key, value, timestamp: timestamp.0, headers };
                prop_assert_eq!(driver.send_raw(sources[source % sources.len()].topic.as_str(), record), Ok(()));
            }
            prop_assert_eq!(driver.restart(), Ok(()));
            prop_assert!(driver.read_raw("out").iter().all(|output| output.timestamp >= 0));
        }
    }

    #[test]
    fn a_damaged_changelog_is_a_store_error(changelog in vec(record(), 1..4), inputs in vec(record(), 1..6)) {
        for topology in stateful(10) {
            for (id, part) in topology.subtopologies().iter().enumerate() {
                let mut open = |spec: &StoreSpec| {
                    let mut store = MemoryStore::default();
                    for record in &changelog {
                        let before = store.clone();
                        assert!(spec.restore(record, &mut store).is_ok() || store == before);
                    }
                    Box::new(store) as _
                };
                let mut task = Task::new(&topology, id, 0, &mut open, forgiving());
                let failure = inputs.iter().enumerate().find_map(|(at, record)| {
                    let input = task.parse(at % part.sources.len(), record.clone());
                    block_on(task.process(input, 0)).err()
                });
                prop_assert!(failure.is_none_or(|error| error.kind == ErrorKind::Store));
            }
        }
    }

    #[test]
    fn any_metadata_gives_a_progress_that_can_be_committed_again(metadata in "(Ag|AQ)?[AAAAAAAAQEB/a-z=]{0,62}") {
        let progress = Progress::decode(&metadata);
        prop_assert_eq!(Progress::decode(&progress.encode()), progress);
    }
}
