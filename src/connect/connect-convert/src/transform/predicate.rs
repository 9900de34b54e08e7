//! The predicates that select the records of a transform.

use milena_connect_api::{Config, Key, KeyType, Record, Value};
use milena_text::pattern::Pattern;

use super::metadata::{compile, undecided};
use super::{Checked, named};
use crate::class::{Class, Invalid, Role, checked};

#[derive(Clone)]
pub enum Predicate {
    HasHeaderKey(String),
    RecordIsTombstone,
    TopicNameMatches(Pattern),
}

type Build = fn(&Config) -> Result<Predicate, Invalid>;

const DEFINITIONS: &[(&str, &[Key], Build)] = &[
    (
        "org.apache.kafka.connect.transforms.predicates.HasHeaderKey",
        &[Key::required(
            "name",
            KeyType::String,
            "The name of the header.",
        )],
        |config| {
            let name = non_empty(config, "name")?;
            Ok(Predicate::HasHeaderKey(name.to_owned()))
        },
    ),
    (
        "org.apache.kafka.connect.transforms.predicates.RecordIsTombstone",
        &[],
        |_| Ok(Predicate::RecordIsTombstone),
    ),
    (
        "org.apache.kafka.connect.transforms.predicates.TopicNameMatches",
        &[Key::required(
            "pattern",
            KeyType::String,
            "A regular expression for the whole name of the topic.",
        )],
        |config| compile("pattern", non_empty(config, "pattern")?).map(Predicate::TopicNameMatches),
    ),
];

pub fn non_empty<'a>(config: &'a Config, key: &'static str) -> Result<&'a str, Invalid> {
    config
        .get(key)
        .filter(|value| !value.is_empty())
        .ok_or_else(|| Invalid::new(key, "String must be non-empty"))
}

pub fn classes() -> impl Iterator<Item = Class> {
    DEFINITIONS.iter().map(|(name, keys, _)| Class {
        name: (*name).to_owned(),
        role: Role::Predicate,
        keys: keys.to_vec(),
    })
}

impl Predicate {
    pub fn new(config: &Config, prefix: &str) -> Checked<Predicate> {
        let (_, keys, build) = named(config, prefix, DEFINITIONS, |definition| definition.0)?;
        let own = checked(config, prefix, keys)?;
        build(&own).map_err(|invalid| vec![invalid.problem(config, prefix)])
    }

    pub fn test(&self, record: &Record) -> milena_connect_api::Result<bool> {
        Ok(match self {
            Predicate::HasHeaderKey(name) => {
                record.headers.iter().any(|header| header.name == *name)
            }
            Predicate::RecordIsTombstone => matches!(record.value.value, Value::Null),
            Predicate::TopicNameMatches(pattern) => {
                pattern.matches(&record.topic).map_err(undecided)?
            }
        })
    }
}
