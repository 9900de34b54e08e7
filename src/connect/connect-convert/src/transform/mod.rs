//! A connector's chain of transforms, each with an optional predicate.

mod debezium;
mod fields;
mod metadata;
mod predicate;
mod shape;
mod values;

use std::collections::BTreeSet;

use milena_connect_api::{Config, Data, Error, Key, KeyType, Origin, Problem, Record, Result};
use predicate::Predicate;

use crate::class::{Class, Invalid, Role, checked, is_named};
use crate::converter::fatal;

/// The most transforms of one connector.
const STAGES_MAX: usize = 100;
const NEGATE: Key = Key::optional(
    "negate",
    KeyType::Boolean,
    "Whether the predicate is negated.",
)
.or("false");
const PREDICATE: Key = Key::optional(
    "predicate",
    KeyType::String,
    "The predicate that selects the records.",
);

/// Changes a record, and returns whether it is kept. After an error the record is unusable.
type Transform = Box<dyn FnMut(&mut Record, Option<&Origin>) -> Result<bool> + Send>;
type Built = std::result::Result<Transform, Invalid>;

fn on_record(
    apply: impl FnMut(&mut Record, Option<&Origin>) -> Result<bool> + Send + 'static,
) -> Built {
    Ok(Box::new(apply))
}

fn on_data(side: Side, mut apply: impl FnMut(&mut Data) -> Result<()> + Send + 'static) -> Built {
    on_record(move |record, _| apply(side.of(record)).map(|()| true))
}

/// The key or the value of a record.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Side {
    Key,
    Value,
}

impl Side {
    fn of(self, record: &mut Record) -> &mut Data {
        if self == Side::Key {
            &mut record.key
        } else {
            &mut record.value
        }
    }
}

#[derive(Clone, Copy)]
enum Build {
    /// One class.
    Record(fn(&Config) -> Built),
    /// The classes `$Key` and `$Value`.
    Sided(fn(&Config, Side) -> Built),
}

/// A class name, its keys, and how it is built.
struct Definition(&'static str, &'static [Key], Build);

const DEFINITIONS: &[Definition] = &[
    debezium::router::BY_LOGICAL_TABLE_ROUTER,
    debezium::unwrap::EXTRACT_NEW_RECORD_STATE,
    debezium::router::TO_LOGICAL_TOPIC_ROUTER,
    debezium::outbox::EVENT_ROUTER,
    values::CAST,
    metadata::DROP_HEADERS,
    fields::EXTRACT_FIELD,
    metadata::FILTER,
    fields::FLATTEN,
    metadata::HEADER_FROM,
    fields::HOIST_FIELD,
    metadata::INSERT_FIELD,
    metadata::INSERT_HEADER,
    values::MASK_FIELD,
    metadata::REGEX_ROUTER,
    fields::REPLACE_FIELD,
    fields::SET_SCHEMA_METADATA,
    values::TIMESTAMP_CONVERTER,
    metadata::TIMESTAMP_ROUTER,
    fields::VALUE_TO_KEY,
];

fn variants() -> impl Iterator<Item = (String, &'static Definition, Side)> {
    DEFINITIONS.iter().flat_map(|definition| {
        let sides: &[_] = match definition.2 {
            Build::Record(_) => &[("", Side::Value)],
            Build::Sided(_) => &[("$Key", Side::Key), ("$Value", Side::Value)],
        };
        sides
            .iter()
            .map(move |(suffix, side)| (format!("{}{suffix}", definition.0), definition, *side))
    })
}

pub fn classes() -> impl Iterator<Item = Class> {
    let class = |(name, definition, _): (String, &Definition, Side)| Class {
        name,
        role: Role::Transformation,
        keys: definition.1.to_vec(),
    };
    variants().map(class).chain(predicate::classes())
}

/// A transform refused a record.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("transform `{alias}` ({class}): {error}")]
pub struct TransformError {
    /// Its name in `transforms`.
    pub alias: String,
    /// The full name of its class.
    pub class: String,
    /// The reason: `Error::Data`.
    pub error: Error,
}

struct Stage {
    alias: String,
    class: String,
    transform: Transform,
    /// With the result for which the transform applies.
    condition: Option<(Predicate, bool)>,
}

/// The transforms of one task, in their order.
pub struct Transforms(Vec<Stage>);

impl Transforms {
    /// Reads `transforms`, `predicates` and the keys under them. Fails with `Error::Fatal` if there
    /// are [`Transforms::problems`].
    pub fn new(connector_config: &Config) -> Result<Transforms> {
        build(connector_config).map(Transforms).map_err(fatal)
    }

    /// What is wrong with the transforms and predicates of a connector, under the full names of the
    /// keys.
    pub fn problems(connector_config: &Config) -> Vec<Problem> {
        build(connector_config).err().unwrap_or_default()
    }

    /// The keys that the configured transforms and predicates have, each with its prefix, for
    /// `config/validate`.
    pub fn keys(connector_config: &Config) -> Vec<(String, Key)> {
        let mut keys = Vec::new();
        for (list, role, common) in [
            ("transforms", Role::Transformation, &[PREDICATE, NEGATE][..]),
            ("predicates", Role::Predicate, &[]),
        ] {
            for alias in connector_config.list(list).into_iter().take(STAGES_MAX) {
                let prefix = format!("{list}.{alias}.");
                let name = connector_config.get(&format!("{prefix}type")).unwrap_or("");
                let own = crate::find_class(role, name)
                    .map(|class| class.keys)
                    .unwrap_or_default();
                let all = [Key::required("type", KeyType::Class, "The class.")]
                    .into_iter()
                    .chain(own);
                keys.extend(
                    all.chain(common.iter().cloned())
                        .map(|key| (prefix.clone(), key)),
                );
            }
        }

        keys
    }

    /// Whether there are no transforms.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The record after all transforms; `None` if one of them dropped it. `origin` is where a sink
    /// read it.
    pub fn apply(
        &mut self,
        mut record: Record,
        origin: Option<&Origin>,
    ) -> std::result::Result<Option<Record>, TransformError> {
        for Stage {
            alias,
            class,
            transform,
            condition,
        } in &mut self.0
        {
            let failed = |error| TransformError {
                alias: alias.clone(),
                class: class.clone(),
                error,
            };
            if let Some((predicate, wanted)) = condition
                && predicate.test(&record).map_err(failed)? != *wanted
            {
                continue;
            }

            match transform(&mut record, origin) {
                Ok(true) => {}
                Ok(false) => return Ok(None),
                Err(error) => return Err(failed(error)),
            }
        }

        Ok(Some(record))
    }
}

type Checked<T> = std::result::Result<T, Vec<Problem>>;

fn build(config: &Config) -> Checked<Vec<Stage>> {
    let mut problems = Vec::new();
    let mut predicates = Vec::new();
    let mut stages = Vec::new();

    for alias in aliases(config, "predicates")? {
        let predicate = Predicate::new(config, &format!("predicates.{alias}."));
        predicates.push((
            alias,
            predicate.map_err(|found| problems.extend(found)).ok(),
        ));
    }

    for alias in aliases(config, "transforms")? {
        let prefix = format!("transforms.{alias}.");
        let condition =
            condition(config, &prefix, &predicates).map_err(|found| problems.extend(found));
        let transform = transform(config, &prefix).map_err(|found| problems.extend(found));
        if let (Ok(condition), Ok((class, transform))) = (condition, transform) {
            stages.push(Stage {
                alias: alias.to_owned(),
                class,
                transform,
                condition,
            });
        }
    }

    if problems.is_empty() {
        Ok(stages)
    } else {
        Err(problems)
    }
}

fn aliases<'a>(config: &'a Config, key: &str) -> Checked<Vec<&'a str>> {
    let aliases = config.list(key);
    let reason = if aliases.len() > STAGES_MAX {
        format!("The limit is {STAGES_MAX} aliases.")
    } else if aliases.iter().collect::<BTreeSet<_>>().len() < aliases.len() {
        "Duplicate alias provided.".to_owned()
    } else {
        return Ok(aliases);
    };

    Err(vec![Problem::invalid(
        key,
        &format!("[{}]", aliases.join(", ")),
        reason,
    )])
}

/// The first of `classes` that the key `type` under `prefix` names.
fn named<T>(
    config: &Config,
    prefix: &str,
    classes: impl IntoIterator<Item = T>,
    name: fn(&T) -> &str,
) -> Checked<T> {
    checked(config, prefix, &[Key::required("type", KeyType::Class, "")])?;
    let key = format!("{prefix}type");
    let wanted = config.get(&key).unwrap_or("");
    let found = classes
        .into_iter()
        .find(|class| is_named(name(class), wanted));
    found.ok_or_else(|| {
        vec![Problem::invalid(
            &key,
            wanted,
            format!("Class {wanted} could not be found."),
        )]
    })
}

fn transform(config: &Config, prefix: &str) -> Checked<(String, Transform)> {
    let (class, Definition(_, keys, build), side) =
        named(config, prefix, variants(), |variant| &variant.0)?;
    let own = checked(config, prefix, keys)?;
    let built = match build {
        Build::Record(build) => build(&own),
        Build::Sided(build) => build(&own, side),
    };
    Ok((
        class,
        built.map_err(|invalid| vec![invalid.problem(config, prefix)])?,
    ))
}

/// A predicate that is `None` has problems of its own.
fn condition(
    config: &Config,
    prefix: &str,
    predicates: &[(&str, Option<Predicate>)],
) -> Checked<Option<(Predicate, bool)>> {
    let is_negated = checked(config, prefix, &[NEGATE])?.flag(NEGATE.name);
    let invalid = |key, reason| vec![Invalid::new(key, reason).problem(config, prefix)];

    match config
        .get(&format!("{prefix}predicate"))
        .filter(|name| !name.is_empty())
    {
        None if is_negated => Err(invalid(NEGATE.name, "There is no predicate to negate.")),
        None => Ok(None),
        Some(name) => match predicates.iter().find(|(alias, _)| *alias == name) {
            Some((_, predicate)) => Ok(predicate.clone().map(|predicate| (predicate, !is_negated))),
            None => Err(invalid(PREDICATE.name, "It is not listed in `predicates`.")),
        },
    }
}
