//! Replays what Kafka Streams' `TopologyTestDriver` did with random inputs:
//! `qualify streams-golden --record` writes the file, and `Golden.java` there describes it.
//! `STREAMS_GOLDEN` names another file than the one that is checked in.

#![allow(clippy::disallowed_methods, reason = "the test reads its file")]

mod cases;

use std::collections::{BTreeMap, BTreeSet};
use std::io::Read as _;
use std::sync::LazyLock;
use std::time::Duration;

use bytes::Bytes;
use cases::{AGGREGATES, Case, PROCESSORS, STREAM_JOINS, STREAMS, SUPPRESSION, TABLES};
use milena_streams_core::*;
use milena_types::TopicName;

use crate::support::{Raw, topology};

type Written = BTreeMap<String, Vec<Raw>>;

enum Action {
    Send(String, Raw),
    Wait(u64),
}

#[derive(Default)]
struct Recording {
    name: String,
    seed: String,
    layout: BTreeSet<String>,
    steps: Vec<(Action, Written)>,
    dropped: u64,
}

fn bytes(text: &str) -> Option<Bytes> {
    let digits = text.strip_prefix('x')?;
    Some(
        (0..digits.len())
            .step_by(2)
            .map(|at| u8::from_str_radix(&digits[at..at + 2], 16).unwrap())
            .collect(),
    )
}

fn record(line: &str) -> (String, Raw) {
    let words = Vec::from_iter(line.split(' '));
    let header = |word: &&str| {
        let (key, value) = word.split_once('=').unwrap();
        Header {
            key: key.to_owned().into(),
            value: bytes(value),
        }
    };

    let timestamp = words[3].parse().unwrap_or(-1);
    let headers = words[4..].iter().map(header).collect();
    (
        words[0].to_owned(),
        Raw {
            key: bytes(words[1]),
            value: bytes(words[2]),
            timestamp,
            headers,
        },
    )
}

fn recordings() -> Vec<Recording> {
    let file = match std::env::var("STREAMS_GOLDEN") {
        Ok(path) => std::fs::read(path).unwrap(),
        Err(_) => include_bytes!("kafka-streams.txt.gz").to_vec(),
    };
    let mut text = String::new();
    let mut all = Vec::new();
    let mut next = Recording::default();
    flate2::read::GzDecoder::new(&file[..])
        .read_to_string(&mut text)
        .unwrap();

    for (kind, rest) in text.lines().map(|line| line.split_once(' ').unwrap()) {
        match kind {
            "case" => {
                (next.name, next.seed) = rest
                    .split_once(' ')
                    .map(|(a, b)| (a.into(), b.into()))
                    .unwrap()
            }
            "layout" => _ = next.layout.insert(rest.to_owned()),
            "wait" => next
                .steps
                .push((Action::Wait(rest.parse().unwrap()), Written::new())),
            ">" => {
                let (topic, record) = record(rest);
                next.steps
                    .push((Action::Send(topic, record), Written::new()));
            }
            "<" => {
                let (topic, record) = record(rest);
                next.steps
                    .last_mut()
                    .unwrap()
                    .1
                    .entry(topic)
                    .or_default()
                    .push(record);
            }
            _ => all.push(Recording {
                dropped: rest.parse().unwrap(),
                ..std::mem::take(&mut next)
            }),
        }
    }

    all
}

pub fn all_cases() -> Vec<Case> {
    [
        STREAMS,
        AGGREGATES,
        SUPPRESSION,
        STREAM_JOINS,
        TABLES,
        PROCESSORS,
    ]
    .concat()
}

/// Runs `check` on each recording of `cases`, and reports the first difference of each.
fn check_all(cases: &[Case], check: impl Fn(&Recording, &Topology) -> Result<(), String>) {
    static ALL: LazyLock<Vec<Recording>> = LazyLock::new(recordings);

    let all = &*ALL;
    let mut failures = Vec::new();
    assert_eq!(
        BTreeSet::from_iter(all.iter().map(|recording| &*recording.name)),
        all_cases().iter().map(|case| case.0).collect()
    );

    for (name, build) in cases {
        for recording in all.iter().filter(|recording| recording.name == *name) {
            let result = check(recording, &topology(*build));
            failures.extend(
                result
                    .err()
                    .map(|why| format!("{name}, seed {}: {why}", recording.seed)),
            );
        }
    }

    assert!(
        failures.is_empty(),
        "{} differ:\n{}",
        failures.len(),
        failures.join("\n")
    );
}

fn same<T: PartialEq + std::fmt::Debug>(what: &str, ours: T, java: T) -> Result<(), String> {
    if ours == java {
        Ok(())
    } else {
        Err(format!("{what}\n  ours: {ours:?}\n  Java: {java:?}"))
    }
}

fn driver(recording: &Recording, topology: &Topology, mut options: TaskOptions) -> TestDriver {
    if recording.name == "dead_letters" {
        options.on_error =
            ErrorPolicy::always(OnError::DeadLetter(TopicName::new("dead").unwrap()));
    }
    TestDriver::with_options(topology, options)
}

fn act(driver: &mut TestDriver, action: &Action) -> Result<(), String> {
    let result = match action {
        Action::Send(topic, record) => driver.send_raw(topic, record.clone()),
        Action::Wait(ms) => driver.advance_wall_clock(Duration::from_millis(*ms)),
    };
    result.map_err(|error| error.to_string())
}

/// Leaves out what may differ.
fn comparable(case: &str, topic: &str, mut records: Vec<Raw>) -> Vec<Raw> {
    let changelog = topic.ends_with("-changelog");
    let buffer = changelog && (topic.contains("SUPPRESS") || topic.contains("held"));
    if buffer {
        // Java logs the last state of each changed key at the commit, in the order of a hash table
        records = BTreeMap::from_iter(
            records
                .into_iter()
                .map(|record| (record.key.clone(), record)),
        )
        .into_values()
        .collect();
    }

    for record in &mut records {
        // these entries have no time of their own, so restoring ignores that of the record
        if buffer || changelog && case.contains("session") {
            record.timestamp = 0;
        }

        // Java copies the headers of the input to the changelogs of joins, where nothing reads them
        if changelog && !buffer {
            record.headers.clear();
        }

        // Java does not tell the buffer the old value when a session of one instant gets another
        // record
        if buffer && case == "suppress_session" {
            record.value = record.value.as_ref().map(|value| value.slice(..16));
        }

        // three headers of a dead letter describe a Java exception
        let java = |key: &Bytes| {
            ["exception", "message", "stacktrace"]
                .iter()
                .any(|suffix| key.ends_with(suffix.as_bytes()))
        };
        record
            .headers
            .iter_mut()
            .filter(|header| java(&header.key))
            .for_each(|header| header.value = None);
    }

    records
}

/// `restarts` says before which steps the tasks are restored from their changelogs.
fn replay(
    recording: &Recording,
    driver: &mut TestDriver,
    restarts: impl Fn(usize) -> bool,
) -> Result<(), String> {
    for (step, (action, written)) in recording.steps.iter().enumerate() {
        if restarts(step) {
            driver.restart().map_err(|error| error.to_string())?;
        }

        act(driver, action)?;
        let topics = driver
            .topics()
            .into_iter()
            .map(|topic| topic.to_string())
            .chain(written.keys().cloned());

        // the names of the inputs are single letters
        for topic in BTreeSet::from_iter(topics.filter(|topic| topic.len() > 1)) {
            let both = [
                driver.read_raw(&topic),
                written.get(&topic).cloned().unwrap_or_default(),
            ];
            let [ours, java] = both.map(|records| comparable(&recording.name, &topic, records));
            same(&format!("{topic} after step {step}"), ours, java)?;
        }
    }

    Ok(())
}

#[test]
fn outputs_repartition_records_and_changelogs_equal_those_of_kafka_streams() {
    check_all(&all_cases(), |recording, topology| {
        let mut driver = driver(recording, topology, TaskOptions::default());
        replay(recording, &mut driver, |_| false)?;

        // Java does not count null keys before repartition topics, counts outdated responses of
        // foreign-key joins, and counts expired records only after a minute
        if topology
            .subtopologies()
            .iter()
            .any(|part| !part.repartition_sinks.is_empty())
        {
            return Ok(());
        }

        same(
            "dropped records",
            driver.counters().dropped() - driver.counters().expired,
            recording.dropped,
        )
    });
}

#[test]
fn restarts_and_pauses_change_no_output() {
    check_all(&all_cases(), |recording, topology| {
        let mut driver = driver(
            recording,
            topology,
            TaskOptions {
                output_bytes: 0,
                ..TaskOptions::default()
            },
        );

        let period = (recording.steps.len() / 11).max(9);

        // a restart moves wall-clock punctuations, so that case restarts only before the clock
        // moves
        let first_wait = recording
            .steps
            .iter()
            .position(|(action, _)| matches!(action, Action::Wait(_)));
        replay(recording, &mut driver, |step| {
            step % period == 4 && first_wait.is_none_or(|first| step <= first)
        })
    });
}

#[test]
fn internal_topics_and_joined_topics_equal_those_of_kafka_streams() {
    let list = |topics: BTreeSet<&TopicName>| {
        Vec::from_iter(topics.iter().map(|topic| topic.as_str())).join(", ")
    };
    let topic = |name: &TopicName, configs: &BTreeMap<String, String>| {
        let configs = Vec::from_iter(configs.iter().map(|(key, value)| format!("{key}={value}")));
        format!("topic {name} {{{}}}", configs.join(", "))
    };

    check_all(&all_cases(), |recording, topology| {
        let mut layout = BTreeSet::new();
        for part in topology.subtopologies() {
            layout.insert(format!(
                "sources [{}]",
                list(part.sources.iter().map(|source| &source.topic).collect())
            ));
            layout.extend(
                part.copartitioned
                    .iter()
                    .map(|topics| format!("joined [{}]", list(topics.iter().collect()))),
            );
            layout.extend(part.sources.iter().filter_map(|source| {
                Some(topic(&source.topic, &source.repartition.as_ref()?.configs))
            }));
            layout.extend(
                part.stores
                    .iter()
                    .flat_map(|store| &store.changelog)
                    .map(|changelog| topic(&changelog.topic, &changelog.configs)),
            );
        }

        // here Java misses the topics that are really joined
        let joined = match &*recording.name {
            "cogroup" => {
                "joined [a, app-COGROUPKSTREAM-AGGREGATE-STATE-STORE-0000000003-repartition]"
            }
            "suppress_join" => "joined [a, b]",
            _ => "",
        };

        let mut java = recording.layout.clone();
        if !joined.is_empty() {
            java.retain(|line| !line.starts_with("joined"));
            java.insert(joined.to_owned());
        }

        same("layout", &layout - &java, &java - &layout)
    });
}

/// The rows that a stream of updates leaves. An aggregate from which everything was subtracted
/// counts as no row.
fn rows(updates: impl IntoIterator<Item = Raw>) -> BTreeMap<Option<Bytes>, Option<Bytes>> {
    let mut rows =
        BTreeMap::from_iter(updates.into_iter().map(|update| (update.key, update.value)));
    rows.retain(|_, value| value.as_ref().is_some_and(|value| value[..] != [0; 8]));
    rows
}

#[test]
fn a_cache_changes_no_final_row_of_a_table() {
    // its subtractor does not undo its adder, so each update leaves a trace
    let cases = Vec::from_iter(
        [AGGREGATES, TABLES]
            .concat()
            .into_iter()
            .filter(|case| case.0 != "table_reduce"),
    );

    check_all(&cases, |recording, topology| {
        let java = rows(
            recording
                .steps
                .iter()
                .flat_map(|(_, written)| written.get("out"))
                .flatten()
                .cloned(),
        );

        for cache_bytes in [700, 1 << 20] {
            let mut driver = driver(
                recording,
                topology,
                TaskOptions {
                    cache_bytes,
                    ..TaskOptions::default()
                },
            );

            for (step, (action, _)) in recording.steps.iter().enumerate() {
                act(&mut driver, action)?;
                if step > 0 && step % (recording.steps.len() / 3 + 1) == 0 {
                    driver.restart().unwrap();
                }
            }

            driver.flush().unwrap();
            same(
                &format!("rows with a cache of {cache_bytes} bytes"),
                &rows(driver.read_raw("out")),
                &java,
            )?;
        }

        Ok(())
    });
}
