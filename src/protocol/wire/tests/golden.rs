//! Compares every message at every version with Kafka 4.4.0. `tests/data/golden/Golden.java` wrote the
//! file with Kafka's classes. Its bytes must be decoded to the same values, field by field, and
//! encoded to the same bytes.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use milena_wire::messages::metadata_response::MetadataResponse;
use milena_wire::{Message, MessageVisitor, decode, encode, every_message};

use crate::values::{Names, UNKNOWN_TAGS, Value, actual, differences, expected, names};

const MESSAGES: &str = include_str!("../../../../tests/data/golden/messages.txt");

/// Fields of Kafka's classes that no supported version has.
const IN_NO_VERSION: [&str; 1] = ["ShareFetchRequest.topics.partitions.partitionmaxbytes"];

/// Kafka's results for a message.
struct Golden {
    /// The default values.
    new: Value,
    lines: Vec<Line>,
}

/// Encoded bytes, the versions at which Kafka writes them, and the values that Kafka decodes from
/// them. The values include fields that these versions do not have.
struct Line {
    first: i16,
    last: i16,
    bytes: Bytes,
    value: Value,
}

fn golden() -> BTreeMap<&'static str, Golden> {
    let mut found: BTreeMap<&str, Golden> = BTreeMap::new();
    let mut fields: Option<Names> = None;
    for line in MESSAGES.lines() {
        let words: Vec<&str> = line.split(' ').collect();
        match words[..] {
            [_, "fields", text] => fields = Some(names(text)),
            [name, "new", text] => {
                let new = value_of(name, text, &fields);
                assert!(
                    found
                        .insert(
                            name,
                            Golden {
                                new,
                                lines: Vec::new()
                            }
                        )
                        .is_none(),
                    "{name} is listed twice"
                );
            }
            [name, versions, hex, text] => {
                let (first, last) = versions.split_once('-').expect("versions");
                let number = |text: &str| text.parse().expect("a version");
                let first = number(first);
                let last = number(last);
                let digit = |i: usize| u8::from_str_radix(&hex[i..i + 2], 16).expect("hex");
                let bytes = (0..hex.len()).step_by(2).map(digit).collect();
                let value = value_of(name, text, &fields);
                found.get_mut(name).expect("a message").lines.push(Line {
                    first,
                    last,
                    bytes,
                    value,
                });
            }
            _ => panic!("three or four words: {line:.80}"),
        }
    }

    found
}

fn value_of(name: &str, text: &str, fields: &Option<Names>) -> Value {
    let mut value = expected(text, fields.as_ref().expect("names come first"));
    remove(name, &mut value);
    value
}

/// Removes the fields that no supported version has.
fn remove(path: &str, value: &mut Value) {
    match value {
        Value::One(_) => {}
        Value::Array(elements) => elements
            .iter_mut()
            .for_each(|element| remove(path, element)),
        Value::Struct(fields) => {
            fields.retain(|(name, _)| !IN_NO_VERSION.contains(&&*format!("{path}.{name}")));
            fields
                .iter_mut()
                .for_each(|(name, one)| remove(&format!("{path}.{name}"), one));
        }
    }
}

struct Compare {
    golden: BTreeMap<&'static str, Golden>,
    compared: usize,
    values: usize,
    wrong: Vec<String>,
}

impl MessageVisitor for Compare {
    fn visit<M: Message>(&mut self) {
        let golden = self.golden.remove(M::NAME).expect("Kafka has the message");
        let mut versions: BTreeSet<i16> = BTreeSet::new();
        for line in &golden.lines {
            for version in line.first..=line.last {
                let message: M = decode(line.bytes.clone(), version)
                    .unwrap_or_else(|error| panic!("{error}\nversion {version}: {:?}", line.bytes));
                let place = format!("version {version} {}", M::NAME);
                self.values += differences(&place, &line.value, &actual(&message), &mut self.wrong);

                let again = encode(&message, version).expect("what was decoded can be encoded");
                assert_eq!(again, line.bytes, "{place}: {message:#?}");
                versions.insert(version);
                self.compared += 1;
            }
        }

        assert_eq!(
            versions,
            M::VERSIONS.collect(),
            "{}: Kafka's versions and ours",
            M::NAME
        );
    }
}

#[test]
fn every_message_has_the_same_bytes_and_values_as_in_kafka() {
    let mut compare = Compare {
        golden: golden(),
        compared: 0,
        values: 0,
        wrong: Vec::new(),
    };
    every_message(&mut compare);
    assert!(
        compare.golden.is_empty(),
        "only Kafka has {:?}",
        compare.golden.keys()
    );

    let count = compare.wrong.len();
    assert!(
        count == 0,
        "{count} fields:\n{}",
        compare.wrong[..count.min(40)].join("\n")
    );
    assert!(
        compare.compared > 2_000,
        "only {} were compared",
        compare.compared
    );
    assert!(
        compare.values > 30_000,
        "only {} values were compared",
        compare.values
    );
}

struct Defaults(BTreeMap<&'static str, Golden>);

impl MessageVisitor for Defaults {
    fn visit<M: Message>(&mut self) {
        let golden = &self.0[M::NAME];
        let mut wrong = Vec::new();
        differences(M::NAME, &golden.new, &actual(&M::default()), &mut wrong);
        assert!(wrong.is_empty(), "{wrong:?}");

        for version in M::VERSIONS {
            let expected = golden
                .lines
                .iter()
                .find(|line| (line.first..=line.last).contains(&version));
            let expected = expected.expect("the first line of a version has the defaults");
            let actual = encode(&M::default(), version);
            assert_eq!(
                actual.ok().as_ref(),
                Some(&expected.bytes),
                "{} version {version}",
                M::NAME
            );
        }
    }
}

#[test]
fn every_default_matches_kafka() {
    every_message(&mut Defaults(golden()));
}

/// Collects every struct in `value`, by the path of its field.
fn structs<'a>(
    path: &str,
    value: &'a Value,
    found: &mut BTreeMap<String, Vec<&'a [(String, Value)]>>,
) {
    match value {
        Value::One(_) => {}
        Value::Array(elements) => elements
            .iter()
            .for_each(|element| structs(path, element, found)),
        Value::Struct(fields) => {
            found.entry(path.to_owned()).or_default().push(fields);
            fields
                .iter()
                .for_each(|(name, one)| structs(&format!("{path}.{name}"), one, found));
        }
    }
}

/// The test data must have different values in every field. Otherwise the comparison would not
/// notice two swapped fields, or a lost field with a default value.
#[test]
fn the_test_data_distinguishes_all_fields() {
    let golden = golden();
    let mut found = BTreeMap::new();
    for (name, golden) in &golden {
        golden
            .lines
            .iter()
            .for_each(|line| structs(name, &line.value, &mut found));
    }

    let mut weak = Vec::new();
    let mut pairs = 0;
    for (path, all) in &found {
        let column = |i: usize| all.iter().map(move |fields| &fields[i].1);
        let fields = || {
            all[0]
                .iter()
                .enumerate()
                .filter(|(_, (name, _))| name != UNKNOWN_TAGS)
        };

        for (i, (name, first)) in fields() {
            if column(i).all(|value| value == first) {
                weak.push(format!("{path}.{name}"));
            }

            for (j, (other, _)) in fields().skip(i + 1) {
                pairs += 1;
                if column(i).eq(column(j)) {
                    weak.push(format!("{path}.{name} and {other}"));
                }
            }
        }
    }

    assert!(weak.is_empty(), "{weak:#?}");
    assert!(pairs > 1_000, "only {pairs} pairs");
}

/// Simulates an encoder that swaps fields or has a wrong default.
#[test]
fn swapped_fields_and_wrong_defaults_are_detected() {
    let golden = &golden()["MetadataResponse"];
    let line = golden
        .lines
        .iter()
        .find(|line| line.first == 7)
        .expect("a line of version 7 alone");

    let message: MetadataResponse = decode(line.bytes.clone(), line.last).expect("a message");
    let seen = |message: &MetadataResponse| {
        let mut wrong = Vec::new();
        differences("it", &line.value, &actual(message), &mut wrong);
        wrong
            .iter()
            .map(|line| line.split(':').next().expect("a path").to_owned())
            .collect::<Vec<_>>()
    };
    assert_eq!(seen(&message), [""; 0]);

    let swapped = MetadataResponse {
        throttle_time_ms: message.controller_id,
        controller_id: message.throttle_time_ms,
        ..message.clone()
    };
    assert_eq!(seen(&swapped), ["it.throttletimems", "it.controllerid"]);

    let zero = MetadataResponse {
        cluster_authorized_operations: 0,
        ..message.clone()
    };
    assert_eq!(seen(&zero), ["it.clusterauthorizedoperations"]);

    let mut inner = message.clone();
    inner.topics[1].partitions[0].leader_epoch = 0;
    assert_eq!(seen(&inner), ["it.topics[1].partitions[0].leaderepoch"]);
    inner.topics.pop();
    assert_eq!(seen(&inner), ["it.topics"]);
}
