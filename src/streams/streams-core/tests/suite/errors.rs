//! Records that fail or are skipped: policies, counters and messages.

use std::sync::atomic::Ordering;

use bytes::Bytes;
use milena_batch::Record;
use milena_streams_core::*;
use milena_types::TopicName;

use crate::support::{
    Raw, block_on, ms, process, raw, record, send, stream, table, task, topology,
};

/// Cannot write odd numbers.
struct Even;

impl Format<i64> for Even {
    fn serialize(&self, topic: &str, value: &i64, out: &mut Vec<u8>) -> Result<(), BoxError> {
        out.push(
            u8::try_from(*value)
                .ok()
                .filter(|number| number % 2 == 0)
                .ok_or(format!("{value} is odd in {topic}"))?,
        );
        Ok(())
    }

    fn deserialize(&self, _: &str, bytes: &[u8]) -> Result<i64, BoxError> {
        Ok(bytes[0].into())
    }
}

/// "x" does not parse, "-1" fails in the function, and "1" cannot be written.
fn fragile() -> Topology {
    topology(|b| {
        let numbers = b.stream("a", Serde::string(), Serde::<i64>::json());
        let checked = numbers.try_map_values(|number| {
            if number < 0 {
                Err("negative".into())
            } else {
                Ok(number)
            }
        });
        checked.with_value_serde(Serde::new(Even)).to("out");
    })
}

const FAILURES: [(&str, ErrorKind); 3] = [
    ("x", ErrorKind::Deserialization),
    ("-1", ErrorKind::Processing),
    ("1", ErrorKind::Serialization),
];

fn options(on_error: ErrorPolicy) -> TaskOptions {
    TaskOptions {
        on_error,
        ..TaskOptions::default()
    }
}

fn dead_letters() -> ErrorPolicy {
    ErrorPolicy::always(OnError::DeadLetter(TopicName::new("dead").unwrap()))
}

#[test]
fn by_default_a_task_fails_and_names_the_record() {
    for (value, kind) in FAILURES {
        let error = process(
            &mut task(&fragile(), TaskOptions::default()).0,
            0,
            record("k", value, 5),
        )
        .unwrap_err();
        assert_eq!(error.kind, kind);
        assert!(
            error
                .to_string()
                .contains(" at topic a, partition 3, offset 7: "),
            "{error}"
        );
    }

    let error = process(
        &mut task(&fragile(), TaskOptions::default()).0,
        0,
        record("k", "2", -1),
    )
    .unwrap_err();
    assert_eq!(
        (error.kind, &*error.message),
        (ErrorKind::Deserialization, "it has no timestamp")
    );
}

#[test]
fn an_error_names_the_same_operator_after_other_records() {
    for (value, _) in FAILURES {
        let (mut new, _) = task(&fragile(), TaskOptions::default());
        let (mut used, _) = task(&fragile(), TaskOptions::default());
        process(&mut used, 0, record("k", "2", 5)).unwrap();

        let first = process(&mut new, 0, record("k", value, 5)).unwrap_err();
        let later = process(&mut used, 0, record("k", value, 5)).unwrap_err();
        assert_eq!(later.operator, first.operator);
    }
}

#[test]
fn each_policy_covers_only_its_own_step() {
    let policies = [
        ErrorPolicy {
            deserialization: OnError::Continue,
            ..ErrorPolicy::default()
        },
        ErrorPolicy {
            processing: OnError::Continue,
            ..ErrorPolicy::default()
        },
        ErrorPolicy {
            serialization: OnError::Continue,
            ..ErrorPolicy::default()
        },
    ];

    for (covered, policy) in policies.into_iter().enumerate() {
        for (step, (value, _)) in FAILURES.into_iter().enumerate() {
            let (mut task, _) = task(&fragile(), options(policy.clone()));
            assert_eq!(
                process(&mut task, 0, record("k", value, 5)).is_ok(),
                step == covered
            );
            assert_eq!(task.drain().count(), 0);
        }
    }
}

#[test]
fn a_dead_letter_is_the_record_as_it_was_read_and_processing_goes_on() {
    let mut driver = TestDriver::with_options(&fragile(), options(dead_letters()));
    for (offset, (value, kind)) in FAILURES.into_iter().enumerate() {
        send(&mut driver, "a", "k", value, 5);
        let mut letters = driver.read_raw("dead");
        let headers = std::mem::take(&mut letters[0].headers);
        assert_eq!(letters, [raw("k", value, 5)]);

        let header = |name| {
            headers
                .iter()
                .find(|header| header.key == format!("__streams.errors.{name}"))?
                .value
                .clone()
        };

        let expected = [kind.to_string(), "a".into(), "0".into(), offset.to_string()]
            .map(|text| Some(Bytes::from(text)));
        assert_eq!(
            ["exception", "topic", "partition", "offset"].map(header),
            expected
        );
    }

    send(&mut driver, "a", "k", "2", 5);
    assert_eq!(
        driver.read("out").unwrap(),
        [StreamRecord::new("k".to_owned(), 2_i64, 5)]
    );

    let errors = Counters {
        deserialization_errors: 1,
        processing_errors: 1,
        serialization_errors: 1,
        ..Counters::default()
    };

    assert_eq!(
        driver.counters(),
        Counters {
            processed: 4,
            dead_letters: 3,
            ..errors
        }
    );
}

#[test]
fn the_dead_letter_of_a_record_without_a_timestamp_has_the_present_time() {
    let mut driver = TestDriver::with_options(&fragile(), options(dead_letters()));
    driver.advance_wall_clock(ms(70)).unwrap();
    send(&mut driver, "a", "k", "2", -1);
    assert_eq!(driver.read_raw("dead")[0].timestamp, 70);
}

#[test]
fn a_cached_update_that_fails_is_its_own_dead_letter() {
    let topology = topology(|b| {
        table(b, "a")
            .materialize("t")
            .to_stream()
            .try_map_values(|_| Err::<i64, _>("no".into()))
            .to("out")
    });

    let mut driver = TestDriver::with_options(
        &topology,
        TaskOptions {
            cache_bytes: 1 << 20,
            ..options(dead_letters())
        },
    );
    send(&mut driver, "a", "k", "v", 5);
    driver.flush().unwrap();

    assert_eq!(
        Raw {
            headers: Vec::new(),
            ..driver.read_raw("dead").remove(0)
        },
        raw("k", "v", 5)
    );
}

#[test]
fn sessions_stay_if_their_merger_cannot_be_written() {
    let topology = topology(|b| {
        let sessions = b
            .stream("a", Serde::string(), Serde::long())
            .group_by_key()
            .windowed_by(SessionWindows::with_gap(ms(5)));
        sessions.reduce(
            |sum, value| sum + value,
            Materialized::named("s").serde(Serde::new(Even)),
        );
    });
    let mut driver = TestDriver::with_options(&topology, options(dead_letters()));
    driver.send("a", "k".to_owned(), 2_i64, 1).unwrap();
    driver.send("a", "k".to_owned(), 1_i64, 2).unwrap();

    let left = driver
        .sessions::<String, i64>("s", &"k".to_owned())
        .unwrap();
    assert_eq!(
        Vec::from_iter(left.iter().map(|entry| (entry.key.window.end, entry.value))),
        [(1, 2)]
    );
}

#[test]
fn skipped_records_are_counted_and_named() {
    let topology = topology(|b| {
        let timed = stream(b, "a").timestamps(|_, _, time| time - 10);
        timed
            .group_by_key()
            .windowed_by(TimeWindows::tumbling(ms(10)))
            .reduce(|first, _| first, "w");
    });
    let (mut task, _) = task(&topology, TaskOptions::default());
    process(&mut task, 0, record("k", "v", 50)).unwrap();
    assert_eq!(task.last_warning(), None);

    for (input, reason) in [
        (
            Record {
                key: None,
                ..record("k", "v", 50)
            },
            "its key is null",
        ),
        (
            Record {
                value: None,
                ..record("k", "v", 50)
            },
            "its value is null",
        ),
        (
            record("k", "v", 45),
            "its window from 30 to 40 is closed at stream time 40",
        ),
        (record("k", "v", 9), "its timestamp is -1"),
    ] {
        process(&mut task, 0, input).unwrap();
        let warning = task.last_warning().unwrap();
        assert!(
            warning.ends_with(&format!(
                "skips the record at topic a, partition 3, offset 7: {reason}"
            )),
            "{warning}"
        );
    }

    let skipped = Counters {
        null_keys: 1,
        null_values: 1,
        late: 1,
        invalid_timestamps: 1,
        ..Counters::default()
    };

    assert_eq!(
        *task.counters(),
        Counters {
            processed: 5,
            ..skipped
        }
    );
}

/// Ignores what its store answers, and forwards each record with its value as the timestamp.
#[derive(Clone)]
struct Careless(KeyValueStore<String, String>);

impl Processor<String, String> for Careless {
    type Key = String;
    type Value = String;

    async fn process(
        &mut self,
        record: StreamRecord<String, String>,
        context: &mut ProcessorContext<'_, String, String>,
    ) -> Result<(), BoxError> {
        let answer = format!("{:?}", self.0.get(context, &String::new()).await);
        context.forward(StreamRecord::new(
            String::new(),
            answer,
            record.value.unwrap().parse()?,
        ));
        Ok(())
    }
}

fn careless() -> Topology {
    topology(|b| {
        let store = b.key_value_store("s", Serde::string(), Serde::string());
        let first = Careless(store.clone());
        let second = Careless(store.clone());
        stream(b, "a")
            .process(&[&store], move || first.clone())
            .to("out");
        stream(b, "b")
            .process(&[], move || second.clone())
            .to("out");
    })
}

#[test]
fn no_policy_and_no_processor_continues_after_a_store_has_failed() {
    for topology in [
        careless(),
        topology(|b| _ = stream(b, "a").group_by_key().count("n")),
    ] {
        let (mut task, probe) = task(&topology, options(ErrorPolicy::always(OnError::Continue)));
        process(&mut task, 0, record("k", "1", 1)).unwrap();
        probe.broken.store(true, Ordering::Relaxed);
        let error = process(&mut task, 0, record("k", "1", 1)).unwrap_err();
        assert_eq!(
            (error.kind, &*error.message),
            (ErrorKind::Store, "the disk is gone")
        );
    }
}

#[test]
fn a_processor_needs_its_store_connected_and_a_valid_timestamp() {
    let mut driver = TestDriver::new(&careless());
    send(&mut driver, "b", "k", "1", 1);
    let answer = driver
        .read::<String, String>("out")
        .unwrap()
        .remove(0)
        .value
        .unwrap();
    assert!(
        answer.contains("the store s is not connected to KSTREAM-PROCESSOR"),
        "{answer}"
    );

    let error = driver
        .send_raw("a", raw("k", "-5", 1))
        .unwrap_err()
        .to_string();
    assert!(error.ends_with("it forwarded the timestamp -5"), "{error}");
    assert_eq!(driver.read_raw("out"), []);
}

#[test]
fn a_full_buffer_that_may_not_emit_fails_the_task() {
    let topology =
        topology(|b| _ = table(b, "a").suppress_for(ms(100), Buffer::named("held").max_records(2)));
    let (mut task, _) = task(&topology, options(ErrorPolicy::always(OnError::Continue)));
    ["a", "b", "a"]
        .into_iter()
        .for_each(|key| process(&mut task, 0, record(key, "v", 1)).unwrap());

    let error = process(&mut task, 0, record("c", "v", 1)).unwrap_err();
    assert!(
        error
            .message
            .starts_with("the buffer held-store is over its limit, with 3 records"),
        "{error}"
    );
}

#[test]
fn a_global_table_refuses_records_that_do_not_parse() {
    let topology = topology(|b| _ = b.global_table("g", Serde::string(), Serde::long(), "all"));
    let spec = &topology.global_stores()[0];
    let mut store = MemoryStore::default();
    let error = spec
        .restore(&record("k", "short", 1), &mut store)
        .unwrap_err();
    assert_eq!(
        error.0,
        "the value does not parse: a long has 8 bytes, not 5"
    );
    assert_eq!(block_on(store.get(b"k")), Ok(None));
}
