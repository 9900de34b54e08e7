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

/// A transform that a configuration can name.
struct Definition {
    class: &'static str,
    keys: &'static [Key],
    build: Build,
}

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

/// One class of a definition.
struct Variant {
    class: String,
    definition: &'static Definition,
    side: Side,
}

fn variants() -> Vec<Variant> {
    let mut variants = Vec::new();
    for definition in DEFINITIONS {
        let sides: &[_] = match definition.build {
            Build::Record(_) => &[("", Side::Value)],
            Build::Sided(_) => &[("$Key", Side::Key), ("$Value", Side::Value)],
        };
        for (suffix, side) in sides {
            variants.push(Variant {
                class: format!("{}{suffix}", definition.class),
                definition,
                side: *side,
            });
        }
    }
    variants
}

pub fn classes() -> impl Iterator<Item = Class> {
    let transforms = variants().into_iter().map(|variant| Class {
        name: variant.class,
        role: Role::Transformation,
        keys: variant.definition.keys.to_vec(),
    });
    transforms.chain(predicate::classes())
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

/// Selects the records that a transform applies to.
struct Condition {
    predicate: Predicate,
    is_negated: bool,
}

impl Condition {
    fn holds(&self, record: &Record) -> Result<bool> {
        let matches = self.predicate.test(record)?;
        Ok(if self.is_negated { !matches } else { matches })
    }
}

struct Stage {
    alias: String,
    class: String,
    transform: Transform,
    condition: Option<Condition>,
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

                let mut of_alias = vec![Key::required("type", KeyType::Class, "The class.")];
                if let Some(class) = crate::find_class(role, name) {
                    of_alias.extend(class.keys);
                }
                of_alias.extend_from_slice(common);
                keys.extend(of_alias.into_iter().map(|key| (prefix.clone(), key)));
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
        for stage in &mut self.0 {
            let failed = |error| TransformError {
                alias: stage.alias.clone(),
                class: stage.class.clone(),
                error,
            };
            if let Some(condition) = &stage.condition
                && !condition.holds(&record).map_err(failed)?
            {
                continue;
            }

            let is_kept = (stage.transform)(&mut record, origin).map_err(failed)?;
            if !is_kept {
                return Ok(None);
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
        match Predicate::new(config, &format!("predicates.{alias}.")) {
            Ok(predicate) => predicates.push((alias, Some(predicate))),
            Err(found) => {
                problems.extend(found);
                predicates.push((alias, None));
            }
        }
    }

    for alias in aliases(config, "transforms")? {
        let prefix = format!("transforms.{alias}.");
        let condition = condition(config, &prefix, &predicates);
        let transform = transform(config, &prefix);
        match (condition, transform) {
            (Ok(condition), Ok((class, transform))) => stages.push(Stage {
                alias: alias.to_owned(),
                class,
                transform,
                condition,
            }),
            (condition, transform) => {
                problems.extend(condition.err().unwrap_or_default());
                problems.extend(transform.err().unwrap_or_default());
            }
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

    let value = format!("[{}]", aliases.join(", "));
    Err(vec![Problem::invalid(key, &value, reason)])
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
    for class in classes {
        if is_named(name(&class), wanted) {
            return Ok(class);
        }
    }

    let reason = format!("Class {wanted} could not be found.");
    Err(vec![Problem::invalid(&key, wanted, reason)])
}

fn transform(config: &Config, prefix: &str) -> Checked<(String, Transform)> {
    let variant = named(config, prefix, variants(), |variant| &variant.class)?;
    let own = checked(config, prefix, variant.definition.keys)?;
    let built = match variant.definition.build {
        Build::Record(build) => build(&own),
        Build::Sided(build) => build(&own, variant.side),
    };

    let transform = built.map_err(|invalid| vec![invalid.problem(config, prefix)])?;
    Ok((variant.class, transform))
}

/// The condition of the transform whose keys start with `prefix`. A predicate is `None` in
/// `predicates` if it has problems of its own, which are not reported again.
fn condition(
    config: &Config,
    prefix: &str,
    predicates: &[(&str, Option<Predicate>)],
) -> Checked<Option<Condition>> {
    let is_negated = checked(config, prefix, &[NEGATE])?.flag(NEGATE.name);
    let invalid = |key, reason| vec![Invalid::new(key, reason).problem(config, prefix)];

    let name = config.get(&format!("{prefix}predicate")).unwrap_or("");
    if name.is_empty() {
        if is_negated {
            return Err(invalid(NEGATE.name, "There is no predicate to negate."));
        }
        return Ok(None);
    }

    let Some((_, predicate)) = predicates.iter().find(|(alias, _)| *alias == name) else {
        return Err(invalid(PREDICATE.name, "It is not listed in `predicates`."));
    };
    Ok(predicate.clone().map(|predicate| Condition {
        predicate,
        is_negated,
    }))
}
