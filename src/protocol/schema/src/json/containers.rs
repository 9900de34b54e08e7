//! The compatibility rules for objects and arrays: open, closed and partially open content models.

use super::compatibility::{Judge, KEEP_CONSTRAINT};
use super::{Items, NodeId, Properties, Rest, Shape};
use crate::comparison::Remedies;

const OPEN_MODEL: Remedies = [
    "Properties can be added if the earlier version has \"additionalProperties\": false; \
     otherwise set the subject's compatibilityPolicy to LENIENT, or use the level FORWARD",
    "Keep the property, or set the subject's compatibilityPolicy to LENIENT",
];
const CLOSED_MODEL: Remedies = [
    "Keep the property as an optional one, or allow additionalProperties",
    "Leave the property out, set the subject's compatibilityPolicy to LENIENT, or use the level \
     BACKWARD",
];
const REQUIRED: Remedies = [
    "Leave the property out of `required`, or give it a `default`",
    "Keep the property in `required`",
];
const KEEP_POSITIONS: Remedies = ["Keep the list of items as it was"; 2];
const UNCOVERED: &str = "only one side declares this, and it does not fit the other side's schema \
    for undeclared content";

impl Rest {
    fn or(self, other: Rest) -> Rest {
        if self == Rest::Open { other } else { self }
    }
}

impl Judge<'_> {
    pub fn objects(&mut self, reader: &Properties, writer: &Properties) {
        let property_count = reader.named.len() + writer.named.len();
        let steps_per_property = 4 + reader.patterns.len() + writer.patterns.len();
        if !self.out.spend(property_count * steps_per_property) {
            return;
        }

        for (name, expected) in &reader.named {
            let Some(written) = writer.named.get(name) else {
                self.only_in_reader(name, *expected, reader.required.contains(name), writer);
                continue;
            };

            self.require(&format!("properties/{name}"), *expected, *written);
            let is_newly_required =
                reader.required.contains(name) && !writer.required.contains(name);
            if is_newly_required && !self.reader.nodes[*expected].has_default {
                let problem = "the reader requires this property but the writer may omit it";
                self.out.refuse(
                    &format!("required/{name}"),
                    "REQUIRED_ATTRIBUTE_ADDED",
                    problem,
                    REQUIRED,
                );
            }
        }

        for (name, written) in &writer.named {
            if !reader.named.contains_key(name) {
                self.only_in_writer(name, *written, reader);
            }
        }

        self.dependencies(reader, writer);

        let kinds = [
            "ADDITIONAL_PROPERTIES_REMOVED",
            "ADDITIONAL_PROPERTIES_NARROWED",
        ];
        self.rests(
            "additionalProperties",
            reader.additional,
            writer.additional,
            self.strict().then_some(kinds),
        );

        let kinds = [
            "UNEVALUATED_PROPERTIES_REMOVED",
            "UNEVALUATED_PROPERTIES_NARROWED",
        ];
        self.rests(
            "unevaluatedProperties",
            reader.unevaluated,
            writer.unevaluated,
            self.strict().then_some(kinds),
        );
    }

    /// What `object` allows for a property that it does not declare.
    fn undeclared(&mut self, object: &Properties, name: &str) -> Rest {
        for (pattern, id) in &object.patterns {
            if self.matches(pattern, name) {
                return Rest::Matching(*id);
            }
        }

        match object.additional.or(object.unevaluated) {
            // Confluent takes an object with patterns as closed to other names.
            Rest::Open if !object.patterns.is_empty() => Rest::Closed,
            rest => rest,
        }
    }

    fn only_in_reader(
        &mut self,
        name: &str,
        expected: NodeId,
        required: bool,
        writer: &Properties,
    ) {
        let step = &format!("properties/{name}");
        let node = &self.reader.nodes[expected];
        let rest = self.undeclared(writer, name);
        if rest == Rest::Open && matches!(node.shape, Shape::Anything) {
            return;
        }

        if required && !node.has_default {
            let kind = match rest {
                Rest::Open => "REQUIRED_PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL",
                _ => "REQUIRED_PROPERTY_ADDED_TO_UNOPEN_CONTENT_MODEL",
            };
            self.out.refuse(
                step,
                kind,
                "the reader requires this property but the writer does not have it",
                REQUIRED,
            );
        } else if rest == Rest::Open && self.strict() {
            let kind = if required {
                "REQUIRED_PROPERTY_WITH_DEFAULT_ADDED_TO_OPEN_CONTENT_MODEL"
            } else {
                "OPTIONAL_PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL"
            };
            let problem = "the writer allows additional properties, so its records may contain \
                this one with a value that the reader refuses";
            self.out.refuse(step, kind, problem, OPEN_MODEL);
        }

        if let Rest::Matching(written) = rest {
            self.covered(
                step,
                expected,
                written,
                "PROPERTY_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL",
            );
        }
    }

    fn only_in_writer(&mut self, name: &str, written: NodeId, reader: &Properties) {
        let step = &format!("properties/{name}");
        match self.undeclared(reader, name) {
            Rest::Matching(expected) => {
                self.covered(
                    step,
                    expected,
                    written,
                    "PROPERTY_REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL",
                );
            }
            Rest::Closed
                if self.strict() && !matches!(self.writer.node(written).shape, Shape::Nothing) =>
            {
                let problem =
                    "the writer has this property but the reader allows no additional properties";
                self.out.refuse(
                    step,
                    "PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL",
                    problem,
                    CLOSED_MODEL,
                );
            }
            _ => {}
        }
    }

    /// Requires that content which only one side declares fits the other side's schema for the
    /// rest.
    fn covered(&mut self, step: &str, expected: NodeId, written: NodeId, kind: &'static str) {
        if !self.require(step, expected, written) {
            self.out.refuse(
                step,
                kind,
                UNCOVERED,
                ["Give it the schema that the earlier version applies to it"; 2],
            );
        }
    }

    fn dependencies(&mut self, reader: &Properties, writer: &Properties) {
        let problem = "if this property is present, the reader requires more than the writer";
        for (name, expected) in &reader.dependent_required {
            self.out.spend(4 + expected.len());
            let kind = match writer.dependent_required.get(name) {
                None => "DEPENDENCY_ARRAY_ADDED",
                Some(written) if expected.is_subset(written) => continue,
                Some(written) if written.is_subset(expected) => "DEPENDENCY_ARRAY_EXTENDED",
                Some(_) => "DEPENDENCY_ARRAY_CHANGED",
            };
            self.out.refuse(
                &format!("dependencies/{name}"),
                kind,
                problem,
                KEEP_CONSTRAINT,
            );
        }

        self.out.spend(4 * reader.dependent_schemas.len());
        for (name, expected) in &reader.dependent_schemas {
            let step = &format!("dependencies/{name}");
            match writer.dependent_schemas.get(name) {
                Some(written) => _ = self.require(step, *expected, *written),
                None => self
                    .out
                    .refuse(step, "DEPENDENCY_SCHEMA_ADDED", problem, KEEP_CONSTRAINT),
            }
        }
    }

    /// `kinds` names closing and narrowing the rest; with `None`, both are allowed.
    fn rests(&mut self, step: &str, reader: Rest, writer: Rest, kinds: Option<[&'static str; 2]>) {
        let kind = match (reader, writer, kinds) {
            (Rest::Matching(expected), Rest::Matching(written), _) => {
                self.require(step, expected, written);
                return;
            }
            (Rest::Closed, Rest::Open | Rest::Matching(_), Some([closed, _])) => closed,
            (Rest::Matching(_), Rest::Open, Some([_, narrowed])) => narrowed,
            _ => return,
        };

        self.out.refuse(
            step,
            kind,
            "the writer allows undeclared content that the reader refuses",
            KEEP_CONSTRAINT,
        );
    }

    pub fn arrays(&mut self, reader: &Items, writer: &Items) {
        match (reader.every, writer.every) {
            (Some(expected), Some(written)) => _ = self.require("items", expected, written),
            (Some(_), None) => self.out.refuse(
                "items",
                "SCHEMA_ADDED",
                "only the reader has a schema for all items",
                KEEP_CONSTRAINT,
            ),
            (None, _) => {}
        }

        for index in 0..reader.positions.len().max(writer.positions.len()) {
            self.out.spend(4);
            self.position(index, reader, writer);
        }

        let kinds = ["ADDITIONAL_ITEMS_REMOVED", "ADDITIONAL_ITEMS_NARROWED"];
        self.rests(
            "additionalItems",
            reader.additional,
            writer.additional,
            Some(kinds),
        );

        let kinds = ["UNEVALUATED_ITEMS_REMOVED", "UNEVALUATED_ITEMS_NARROWED"];
        self.rests(
            "unevaluatedItems",
            reader.unevaluated,
            writer.unevaluated,
            Some(kinds),
        );

        if reader.unique && !writer.unique {
            self.out.refuse(
                "uniqueItems",
                "UNIQUE_ITEMS_ADDED",
                "only the reader requires unique items",
                KEEP_CONSTRAINT,
            );
        }
    }

    fn position(&mut self, index: usize, reader: &Items, writer: &Items) {
        let step = &format!("items/{index}");
        // The schema of this position, or else what applies to undeclared items.
        let declared = |items: &Items| match items.positions.get(index) {
            Some(id) => Ok(*id),
            None => Err(items.additional.or(items.unevaluated)),
        };

        match (declared(reader), declared(writer)) {
            (Ok(expected), Ok(written)) => _ = self.require(step, expected, written),
            (Ok(expected), Err(Rest::Matching(written))) => {
                self.covered(
                    step,
                    expected,
                    written,
                    "ITEM_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL",
                );
            }
            (Err(Rest::Matching(expected)), Ok(written)) => {
                self.covered(
                    step,
                    expected,
                    written,
                    "ITEM_REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL",
                );
            }
            (Ok(expected), Err(Rest::Open))
                if !matches!(self.reader.node(expected).shape, Shape::Anything) =>
            {
                let problem =
                    "the writer allows any value in this position but the reader does not";
                self.out.refuse(
                    step,
                    "ITEM_ADDED_TO_OPEN_CONTENT_MODEL",
                    problem,
                    KEEP_POSITIONS,
                );
            }
            (Err(Rest::Closed), Ok(written))
                if !matches!(self.writer.node(written).shape, Shape::Nothing) =>
            {
                let problem = "the writer has an item in this position but the reader allows none";
                self.out.refuse(
                    step,
                    "ITEM_REMOVED_FROM_CLOSED_CONTENT_MODEL",
                    problem,
                    KEEP_POSITIONS,
                );
            }
            _ => {}
        }
    }
}
