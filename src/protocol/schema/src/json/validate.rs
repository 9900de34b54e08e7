//! Checks a value against a JSON Schema.

use std::collections::BTreeSet;

use super::{
    Combinator, Items, JsonSchema, Node, NodeId, PATTERN_STEPS_PER_STEP, Pattern, Properties,
    Regex, Rest, Shape, is_multiple,
};
use crate::MAX_DEPTH;
use crate::document::{Json, Object};
use crate::error::{Error, Result, excerpt, refuse};

struct Validator<'a> {
    schema: &'a JsonSchema,
    depth: usize,
    /// Nested alternatives multiply the work. At 0, the check has failed whatever `not` makes of
    /// it.
    steps_left: usize,
    /// Why a pattern could not be applied. Then the check has failed too.
    undecided: Option<String>,
}

impl JsonSchema {
    pub fn check(&self, text: &str) -> Result<()> {
        let steps = 1_000_000 + 100 * text.len();
        let mut validator = Validator {
            schema: self,
            depth: 0,
            steps_left: steps,
            undecided: None,
        };
        let verdict = validator.check(0, &Json::parse(text)?);
        if let Some(reason) = validator.undecided {
            refuse!("the value cannot be checked: {reason}");
        }

        if validator.steps_left == 0 {
            refuse!("checking the value exceeds the limit of {MAX_DEPTH} levels or {steps} steps");
        }

        verdict.map_err(|error| error.within("#"))
    }
}

fn ensure(holds: bool, keyword: &str) -> Result<()> {
    if holds {
        Ok(())
    } else {
        Err(Error::new(format!("the value violates `{keyword}`")))
    }
}

impl Validator<'_> {
    fn check(&mut self, id: NodeId, value: &Json) -> Result<()> {
        self.steps_left = if self.depth < MAX_DEPTH {
            self.steps_left.saturating_sub(1)
        } else {
            0
        };
        if self.steps_left == 0 {
            refuse!("the check was stopped");
        }

        self.depth += 1;
        let verdict = self.node(self.schema.node(id), value);
        self.depth -= 1;
        verdict
    }

    fn node(&mut self, node: &Node, value: &Json) -> Result<()> {
        match (&node.shape, value) {
            (Shape::Nothing, _) => refuse!("the schema allows no value here"),
            (Shape::Null, Json::Null) | (Shape::Boolean, Json::Bool(_)) => Ok(()),
            (Shape::Const(expected), _) => ensure(*expected == value.identity(), "const"),
            (Shape::Enum(expected), _) => ensure(expected.contains(&value.identity()), "enum"),
            (Shape::Not(inner), _) => ensure(self.check(*inner, value).is_err(), "not"),
            (Shape::Combined(Combinator::All, parts), _) => {
                parts.iter().try_for_each(|part| self.check(*part, value))
            }
            (Shape::Combined(combinator, branches), _) => {
                // For `oneOf`, a second branch that fits is a violation.
                let enough = if *combinator == Combinator::One { 2 } else { 1 };
                let fitting = branches
                    .iter()
                    .filter(|branch| self.check(**branch, value).is_ok());
                match fitting.take(enough).count() {
                    0 => refuse!("the value fits none of the alternatives"),
                    fitting => ensure(fitting == 1, "oneOf"),
                }
            }
            (Shape::Conditional([Some(condition), then, otherwise]), _) => {
                let branch = if self.check(*condition, value).is_ok() {
                    then
                } else {
                    otherwise
                };
                branch.map_or(Ok(()), |branch| self.check(branch, value))
            }
            (Shape::String(pattern), Json::String(text)) => {
                if let Some(pattern) = pattern {
                    ensure(self.finds(pattern, text)?, "pattern")?;
                }
                bounds(node, text.chars().count() as f64)
            }
            (
                Shape::Number {
                    integer,
                    multiple_of,
                },
                Json::Number(digits),
            ) => {
                let number: f64 = digits.parse().map_err(Error::new)?;
                ensure(!integer || number.fract() == 0.0, "type: integer")?;
                ensure(
                    multiple_of.is_none_or(|step| is_multiple(number, step)),
                    "multipleOf",
                )?;
                bounds(node, number)
            }
            (Shape::Object(properties), Json::Object(object)) => {
                bounds(node, object.sorted_entries().len() as f64)?;
                self.object(properties, object, value)
            }
            (Shape::Array(items), Json::Array(values)) => self.array(node, items, values),
            (shape, _) if node.typed => refuse!("the schema expects {}", shape.describe()),
            _ => Ok(()),
        }
    }

    /// Whether `pattern` matches a part of `text`. As in Confluent's validator, it has Java's
    /// meaning.
    fn finds(&mut self, pattern: &Pattern, text: &str) -> Result<bool> {
        let outcome = match pattern.compiled.get_or_init(|| Regex::new(&pattern.source)) {
            Ok(regex) => {
                let mut matcher = regex.matcher(text);
                let found = matcher.find();
                self.steps_left = self
                    .steps_left
                    .saturating_sub(matcher.steps() / PATTERN_STEPS_PER_STEP);
                found
                    .map(|found| found.is_some())
                    .map_err(|error| error.to_string())
            }
            Err(error) => Err(format!(
                "in the pattern `{}`, {error}",
                excerpt(&pattern.source)
            )),
        };

        outcome.map_err(|reason| {
            self.undecided = Some(reason);
            self.steps_left = 0;
            Error::new("the check was stopped")
        })
    }

    fn object(&mut self, properties: &Properties, object: &Object, whole: &Json) -> Result<()> {
        require(&properties.required, object)?;
        for (name, required) in &properties.dependent_required {
            if object.has(name) {
                require(required, object)?;
            }
        }

        for (name, value) in object.sorted_entries() {
            self.property(properties, name, value)
                .map_err(|error| error.within(name))?;
            if let Some(id) = properties.dependent_schemas.get(name) {
                self.check(*id, whole)?;
            }
        }

        Ok(())
    }

    fn property(&mut self, properties: &Properties, name: &str, value: &Json) -> Result<()> {
        if let Some(id) = properties.names {
            self.check(id, &name.into())?;
        }

        let mut declared = false;
        if let Some(id) = properties.named.get(name) {
            declared = true;
            self.check(*id, value)?;
        }
        for (pattern, id) in &properties.patterns {
            if self.finds(pattern, name)? {
                declared = true;
                self.check(*id, value)?;
            }
        }

        if declared {
            Ok(())
        } else {
            self.rest(properties.additional, value)
        }
    }

    fn rest(&mut self, rest: Rest, value: &Json) -> Result<()> {
        match rest {
            Rest::Open => Ok(()),
            Rest::Closed => refuse!("the schema allows no additional content"),
            Rest::Matching(id) => self.check(id, value),
        }
    }

    fn array(&mut self, node: &Node, items: &Items, values: &[Json]) -> Result<()> {
        bounds(node, values.len() as f64)?;
        let beyond = if items.positions.is_empty() {
            items.every.map_or(Rest::Open, Rest::Matching)
        } else {
            items.additional
        };

        for (index, value) in values.iter().enumerate() {
            let rule = match items.positions.get(index) {
                Some(id) => Rest::Matching(*id),
                None => beyond,
            };
            self.rest(rule, value)
                .map_err(|error| error.within(index))?;
        }

        if let Some(id) = items.contains {
            let count = values
                .iter()
                .filter(|value| self.check(id, value).is_ok())
                .count() as f64;
            let min = node.bound("minContains").unwrap_or(1.0);
            let max = node.bound("maxContains").unwrap_or(f64::MAX);
            ensure((min..=max).contains(&count), "contains")?;
        }

        if items.unique {
            let mut seen = BTreeSet::new();
            let are_distinct = values.iter().all(|value| seen.insert(value.identity()));
            ensure(are_distinct, "uniqueItems")?;
        }
        Ok(())
    }
}

fn require(names: &BTreeSet<String>, object: &Object) -> Result<()> {
    if let Some(name) = names.iter().find(|name| !object.has(name)) {
        refuse!("the required property `{}` is missing", excerpt(name));
    }
    Ok(())
}

fn bounds(node: &Node, measure: f64) -> Result<()> {
    for (bound, limit) in &node.bounds {
        // These limit the items that fit `contains`, which `array` counts.
        if bound.keyword.ends_with("Contains") {
            continue;
        }

        let outside = if measure == *limit {
            bound.keyword.starts_with("exclusive")
        } else {
            bound.is_beyond(measure, *limit)
        };
        if outside {
            refuse!("the value violates `{}: {limit}`", bound.keyword);
        }
    }

    Ok(())
}
