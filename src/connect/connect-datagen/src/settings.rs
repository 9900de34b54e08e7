//! The keys, and the schema that they select.

use milena_connect_api::{Config, Key, KeyType, Problem, Runtime};
use milena_machine::SplitMix64;

use crate::generator::Generator;
use crate::quickstart;

const QUICKSTART: &str = "quickstart";
const SCHEMA_STRING: &str = "schema.string";
const SCHEMA_FILE: &str = "schema.filename";
const KEY_FIELD: &str = "schema.keyfield";

pub const KEYS: &[Key] = &[
    Key::required("kafka.topic", KeyType::String, "The topic to write to."),
    Key::optional(
        "max.interval",
        KeyType::Long,
        "The longest pause between two records, in milliseconds.",
    )
    .or("500"),
    Key::optional(
        "iterations",
        KeyType::Int,
        "The records of each task. Below 1, there is no end.",
    )
    .or("-1"),
    Key::optional(QUICKSTART, KeyType::String, "A built-in schema."),
    Key::optional(SCHEMA_STRING, KeyType::String, "An Avro schema."),
    Key::optional(SCHEMA_FILE, KeyType::String, "A file with an Avro schema."),
    Key::optional(KEY_FIELD, KeyType::String, "The field that is the key."),
    Key::optional(
        "random.seed",
        KeyType::Long,
        "Makes the records repeatable.",
    ),
];

/// What can be checked without reading a file.
pub fn problems(config: &Config) -> Vec<Problem> {
    let problem = match schema_source(config) {
        Ok((SCHEMA_FILE, _)) => None,
        Ok((key, value)) => generator_of(config, key, value).err(),
        Err(problem) => Some(problem),
    };
    problem.into_iter().collect()
}

pub async fn generator(runtime: &Runtime, config: &Config) -> Result<Generator, Problem> {
    let (key, value) = schema_source(config)?;
    if key != SCHEMA_FILE {
        return generator_of(config, key, value);
    }

    let read = milena_tls::read_file(runtime, value).await;
    let bytes = read.map_err(|error| Problem::invalid(key, value, error))?;
    generator_of(config, key, &String::from_utf8_lossy(&bytes))
}

/// The one key that names the schema, with its value.
fn schema_source(config: &Config) -> Result<(&'static str, &str), Problem> {
    let mut given = [QUICKSTART, SCHEMA_STRING, SCHEMA_FILE]
        .into_iter()
        .filter_map(|key| Some((key, text(config, key)?)));

    match (given.next(), given.next()) {
        (Some(source), None) => Ok(source),
        _ => Err(Problem::new(
            QUICKSTART,
            format!("Set exactly one of {QUICKSTART}, {SCHEMA_STRING} and {SCHEMA_FILE}"),
        )),
    }
}

/// `value` is the name of a quickstart, or the text of a schema.
fn generator_of(config: &Config, key: &str, value: &str) -> Result<Generator, Problem> {
    let key_field = text(config, KEY_FIELD);
    let built = if key == QUICKSTART {
        let Some(found) = quickstart::find(value) else {
            let reason = format!("String must be one of: {}", quickstart::NAMES.join(", "));
            return Err(Problem::invalid(key, value, reason));
        };
        let key_field = key_field.or(Some(found.key_field));
        Generator::new(&found.schema.to_string(), key_field)
    } else {
        Generator::new(value, key_field)
    };

    // Some mistakes show only in a record.
    let tried = built.and_then(|generator| {
        generator.record(0, &mut SplitMix64::new(0))?;
        Ok(generator)
    });
    tried.map_err(|reason| Problem::new(key, format!("The schema is unusable: {reason}")))
}

fn text<'a>(config: &'a Config, key: &str) -> Option<&'a str> {
    config.get(key).filter(|value| !value.is_empty())
}
