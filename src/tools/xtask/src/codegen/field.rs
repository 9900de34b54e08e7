//! Generates the code that reads and writes the fields of a struct, in the order of the definition.
//! The rules are Kafka's: which versions have a field, where it may be null, and when omitting it
//! is an error.

use std::fmt::Write;

use milena_definitions::{Field, Message, Struct, Type, Versions};

use super::shape::{default_value, has_tags, is_optional, live_fields};
use super::text::{Condition, condition, field_name, local_name, number, scalar, scalar_size};

/// Generates the code for one struct.
pub struct Lines<'a> {
    message: &'a Message,
    structure: &'a Struct,
}

impl<'a> Lines<'a> {
    pub fn new(message: &'a Message, structure: &'a Struct) -> Lines<'a> {
        Lines { message, structure }
    }

    /// The name of the field in errors, as a string literal.
    fn place(&self, field: &Field) -> String {
        format!("\"{}.{}\"", self.structure.name, field.name)
    }

    /// An expression for whether the field is compact in the versions `possible`. A field without
    /// flexible versions of its own uses the variable `flexible`.
    fn compact(&self, field: &Field, possible: Versions) -> String {
        let flexible = field.flexible.unwrap_or(self.message.flexible);
        match condition(flexible, possible) {
            Condition::If(_) if field.flexible.is_none() => "flexible".into(),
            other => other.text(),
        }
    }

    /// Adds `let flexible = …;` if `lines` use it.
    fn with_flexible(&self, lines: String) -> String {
        match condition(self.message.flexible, self.structure.versions) {
            Condition::If(text) if uses_flexible(&lines) => {
                format!("let flexible = {text};\n{lines}")
            }
            _ => lines,
        }
    }

    /// The body of `decode`.
    pub fn read(&self) -> String {
        let mut out = String::new();
        let fields = live_fields(self.structure);
        for field in &fields {
            self.read_field(&mut out, field);
        }

        if has_tags(self.message, self.structure) {
            self.read_tags(&mut out, &fields);
        }

        let mut names: Vec<String> = fields.iter().map(|field| initializer(field)).collect();
        if has_tags(self.message, self.structure) {
            names.push("unknown_tagged_fields".into());
        }

        let _ = writeln!(
            out,
            "Ok({} {{ {} }})",
            self.structure.name,
            names.join(", ")
        );
        self.with_flexible(out)
    }

    fn read_field(&self, out: &mut String, field: &Field) {
        let present = field.versions.and(self.structure.versions);
        let tagged = field.tagged.and(present);
        let untagged = self.untagged(field);
        let name = local_name(&field.name);
        let default = default_value(field, self.structure.versions);
        let mutable = if tagged.is_empty() { "" } else { "mut " };

        let _ = match condition(untagged, self.structure.versions) {
            Condition::Never => writeln!(out, "let {mutable}{name} = {default};"),
            Condition::Always => {
                let value = self.read_value(field, untagged);
                writeln!(out, "let {mutable}{name} = {value};")
            }
            Condition::If(test) => {
                let value = self.read_value(field, untagged);
                writeln!(
                    out,
                    "let {mutable}{name} = if {test} {{ {value} }} else {{ {default} }};"
                )
            }
        };
    }

    fn read_value(&self, field: &Field, possible: Versions) -> String {
        if !is_optional(field, self.structure.versions) {
            return self.read_plain(field, possible);
        }

        let plain = || format!("Some({})", self.read_plain(field, possible));
        match condition(field.nullable, possible) {
            Condition::Never => plain(),
            Condition::Always => self.read_nullable(field, possible),
            Condition::If(test) => {
                let nullable = self.read_nullable(field, possible);
                format!("if {test} {{ {nullable} }} else {{ {} }}", plain())
            }
        }
    }

    fn read_plain(&self, field: &Field, possible: Versions) -> String {
        let place = self.place(field);
        let compact = self.compact(field, possible);

        match &field.kind {
            Type::String => format!("d.string({compact}, {place})?"),
            Type::Bytes => format!("d.bytes({compact}, {place})?"),
            Type::Records => format!("d.records({compact}, {place})?"),
            Type::Struct(name) => format!("{name}::decode(d, version)?"),
            Type::Array(element) => match number(element) {
                Some(number) => format!("d.numbers({compact}, {place}, {})?", number.reader()),
                None => {
                    let read = self.read_element(element, &compact, &place);
                    format!("d.array({compact}, {place}, |d| {read})?")
                }
            },
            kind => {
                let scalar = scalar(kind).expect("the rest are scalars");
                format!("d.{scalar}({place})?")
            }
        }
    }

    fn read_nullable(&self, field: &Field, possible: Versions) -> String {
        let place = self.place(field);
        let compact = self.compact(field, possible);

        match &field.kind {
            Type::String => format!("d.nullable_string({compact}, {place})?"),
            Type::Bytes => format!("d.nullable_bytes({compact}, {place})?"),
            Type::Records => format!("d.nullable_records({compact}, {place})?"),
            Type::Struct(name) => {
                let reader = null_marker(field, possible);
                format!("d.{reader}({place}, |d| {name}::decode(d, version))?")
            }
            Type::Array(element) => match number(element) {
                Some(number) => format!(
                    "d.nullable_numbers({compact}, {place}, {})?",
                    number.reader()
                ),
                None => {
                    let read = self.read_element(element, &compact, &place);
                    format!("d.nullable_array({compact}, {place}, |d| {read})?")
                }
            },
            kind => panic!("{}: {kind:?} is never null", field.name),
        }
    }

    fn read_element(&self, element: &Type, compact: &str, place: &str) -> String {
        match element {
            Type::String => format!("d.string({compact}, {place})"),
            Type::Bytes => format!("d.bytes({compact}, {place})"),
            Type::Struct(name) => format!("{name}::decode(d, version)"),
            kind => {
                let scalar = scalar(kind).expect("no definition has arrays of arrays");
                format!("d.{scalar}({place})")
            }
        }
    }

    fn read_tags(&self, out: &mut String, fields: &[&Field]) {
        let place = format!("\"{}.tags\"", self.structure.name);
        let mut arms = String::new();
        for field in sorted_by_tag(fields, self.structure.versions) {
            let present = field.tagged.and(self.structure.versions);
            let possible = self.message.flexible.and(self.structure.versions);
            let tag = field.tag;
            let name = local_name(&field.name);
            let value = self.read_value(field, present);

            match condition(present, possible) {
                Condition::If(test) => {
                    let _ = writeln!(arms, "{tag} if {test} => {name} = {value},");
                    let _ = writeln!(
                        arms,
                        "{tag} => return Err(d.error({place}, \
                         DecodeProblem::TagNotInVersion({tag}))),"
                    );
                }
                _ => {
                    let _ = writeln!(arms, "{tag} => {name} = {value},");
                }
            }
        }

        let read = if arms.is_empty() {
            format!("d.unknown_tags({place})?")
        } else {
            format!(
                "d.tags({place}, |d, tag| {{\nmatch tag {{\n{arms}_ => return Ok(false),\n}}\n\
                 Ok(true)\n}})?"
            )
        };

        let _ = match condition(self.message.flexible, self.structure.versions) {
            Condition::Always => writeln!(out, "let unknown_tagged_fields = {read};"),
            _ => writeln!(
                out,
                "let unknown_tagged_fields = if flexible {{ {read} }} else {{ UnknownTags::new() \
                 }};"
            ),
        };
    }

    /// The body of `encode`. Consecutive fields of fixed size form a run, which is written at once.
    pub fn write(&self) -> String {
        let mut out = String::new();
        let fields = live_fields(self.structure);
        let mut run = Vec::new();
        for field in &fields {
            if self.is_fixed(field) {
                run.push(*field);
                continue;
            }

            // A field that is only in tags writes nothing here, and does not end the run.
            if !self.untagged(field).is_empty() {
                self.write_run(&mut out, &std::mem::take(&mut run));
            }
            self.write_field(&mut out, field);
        }

        self.write_run(&mut out, &run);
        if has_tags(self.message, self.structure) {
            self.write_tags(&mut out, &fields);
        }

        out.push_str("Ok(())\n");
        self.with_flexible(out)
    }

    /// The versions in which the field is not tagged. Once a field is tagged, it stays so in all
    /// later versions, so the result is a range.
    fn untagged(&self, field: &Field) -> Versions {
        let present = field.versions.and(self.structure.versions);
        let tagged = field.tagged.and(present);
        if tagged.is_empty() {
            return present;
        }

        present.and(Versions {
            low: i16::MIN,
            high: tagged.low - 1,
        })
    }

    /// Whether the field has a fixed size and is never tagged.
    fn is_fixed(&self, field: &Field) -> bool {
        let tagged = field
            .tagged
            .and(field.versions)
            .and(self.structure.versions);
        scalar_size(&field.kind).is_some() && tagged.is_empty()
    }

    /// Writes consecutive fields of fixed size together.
    fn write_run(&self, out: &mut String, run: &[&Field]) {
        if run.len() < 2 {
            for field in run {
                self.write_field(out, field);
            }
            return;
        }

        let mut lines = String::new();
        // The checks that a field has its default value in the versions that lack it.
        let mut lost = String::new();
        for field in run {
            let kind = scalar(&field.kind).expect("only numbers are in a run");
            let line = format!("w.{kind}(self.{});", field_name(&field.name));

            let present = condition(self.untagged(field), self.structure.versions);
            let Condition::If(test) = &present else {
                let _ = writeln!(lines, "{line}");
                continue;
            };

            let _ = writeln!(lines, "if {test} {{ {line} }}");
            if !field.ignorable {
                let absent = present.negated().text();
                let is_default = self.is_default(field);
                let place = self.place(field);
                let _ = writeln!(lost, "if {absent} {{ e.absent({is_default}, {place})?; }}");
            }
        }

        let size: usize = run
            .iter()
            .filter_map(|field| scalar_size(&field.kind))
            .sum();
        let _ = writeln!(out, "e.fixed::<{size}>(|w| {{\n{lines}}});\n{lost}");
    }

    fn write_field(&self, out: &mut String, field: &Field) {
        let present = field.versions.and(self.structure.versions);
        let tagged = field.tagged.and(present);
        let untagged = self.untagged(field);
        let lost = format!(
            "e.absent({}, {})?;",
            self.is_default(field),
            self.place(field)
        );

        let write = self.write_value(field, untagged);

        // In a version that lacks the field, a value other than the default would be lost. That is
        // an error, unless the field is ignorable.
        let is_present = condition(present, self.structure.versions);
        let can_be_lost = is_present != Condition::Always && !field.ignorable;
        let is_absent = is_present.negated().text();

        let _ = match condition(untagged, self.structure.versions) {
            Condition::Always => writeln!(out, "{write}"),
            Condition::Never if !can_be_lost => Ok(()),
            Condition::Never => writeln!(out, "if {is_absent} {{ {lost} }}"),
            Condition::If(test) if !can_be_lost => writeln!(out, "if {test} {{ {write} }}"),
            // A field that is never tagged is absent wherever it is not written here.
            Condition::If(test) if tagged.is_empty() => {
                writeln!(out, "if {test} {{ {write} }} else {{ {lost} }}")
            }
            Condition::If(test) => {
                writeln!(
                    out,
                    "if {test} {{ {write} }} else if {is_absent} {{ {lost} }}"
                )
            }
        };
    }

    /// An expression for whether the field has its default value.
    fn is_default(&self, field: &Field) -> String {
        let name = field_name(&field.name);
        let default = default_value(field, self.structure.versions);
        if default == "None" {
            return format!("self.{name}.is_none()");
        }

        if let Some(inner) = default
            .strip_prefix("Some(")
            .and_then(|text| text.strip_suffix(')'))
        {
            return match &field.kind {
                Type::Struct(_) => format!("self.{name}.as_ref() == Some(&{inner})"),
                Type::String if !field.default.is_empty() => {
                    format!("self.{name}.as_ref() == Some(&{inner})")
                }
                _ => format!("self.{name}.as_ref().is_some_and(|value| value.is_empty())"),
            };
        }

        match &field.kind {
            Type::Bool if default == "true" => format!("self.{name}"),
            Type::Bool => format!("!self.{name}"),
            Type::Uuid => format!("self.{name}.is_zero()"),
            Type::Array(_) | Type::Bytes | Type::Records => format!("self.{name}.is_empty()"),
            Type::String if field.default.is_empty() => format!("self.{name}.is_empty()"),
            _ => format!("self.{name} == {default}"),
        }
    }

    fn write_value(&self, field: &Field, possible: Versions) -> String {
        if possible.is_empty() {
            return String::new();
        }

        let name = field_name(&field.name);
        if !is_optional(field, self.structure.versions) {
            let value = format!("self.{name}");
            return self.write_plain(field, possible, &format!("&{value}"), &value);
        }

        let plain = || {
            let value = format!("e.not_null(&self.{name}, {})?", self.place(field));
            self.write_plain(field, possible, &value, &value)
        };

        match condition(field.nullable, possible) {
            Condition::Never => plain(),
            Condition::Always => self.write_nullable(field, possible),
            Condition::If(test) => {
                let nullable = self.write_nullable(field, possible);
                format!("if {test} {{ {nullable} }} else {{ {} }}", plain())
            }
        }
    }

    /// Writes a value, which is given as the expressions `by_reference` and `value`.
    fn write_plain(
        &self,
        field: &Field,
        possible: Versions,
        by_reference: &str,
        value: &str,
    ) -> String {
        let place = self.place(field);
        let compact = self.compact(field, possible);

        match &field.kind {
            Type::String => format!("e.string({compact}, {by_reference}, {place})?;"),
            Type::Bytes => format!("e.bytes({compact}, {by_reference}, {place})?;"),
            Type::Records => format!("e.records({compact}, {by_reference}, {place})?;"),
            Type::Struct(_) => format!("{value}.encode(e, version)?;"),
            Type::Array(element) => match number(element) {
                Some(number) => {
                    let writer = number.writer();
                    format!("e.numbers({compact}, {by_reference}, {place}, {writer})?;")
                }
                None => {
                    let write = write_element(element, &compact, &place);
                    format!("e.array({compact}, {by_reference}, {place}, |e, item| {write})?;")
                }
            },
            kind => {
                let scalar = scalar(kind).expect("the rest are scalars");
                format!("e.{scalar}({value});")
            }
        }
    }

    fn write_nullable(&self, field: &Field, possible: Versions) -> String {
        let place = self.place(field);
        let compact = self.compact(field, possible);
        let name = field_name(&field.name);

        match &field.kind {
            Type::String => format!("e.nullable_string({compact}, &self.{name}, {place})?;"),
            Type::Bytes => format!("e.nullable_bytes({compact}, &self.{name}, {place})?;"),
            Type::Records => format!("e.nullable_records({compact}, &self.{name}, {place})?;"),
            Type::Struct(_) => {
                let writer = null_marker(field, possible);
                format!("e.{writer}(&self.{name}, |e, value| value.encode(e, version))?;")
            }
            Type::Array(element) => match number(element) {
                Some(number) => {
                    let writer = number.writer();
                    format!("e.nullable_numbers({compact}, &self.{name}, {place}, {writer})?;")
                }
                None => {
                    let write = write_element(element, &compact, &place);
                    format!(
                        "e.nullable_array({compact}, &self.{name}, {place}, |e, item| {write})?;"
                    )
                }
            },
            kind => panic!("{}: {kind:?} is never null", field.name),
        }
    }

    fn write_tags(&self, out: &mut String, fields: &[&Field]) {
        let place = format!("\"{}.tags\"", self.structure.name);
        let possible = self.message.flexible.and(self.structure.versions);

        let mut known = String::new();
        for field in sorted_by_tag(fields, self.structure.versions) {
            let present = field.tagged.and(self.structure.versions);
            let version_test = match condition(present, possible) {
                Condition::If(test) => format!("{test} && "),
                _ => String::new(),
            };

            // The closure must return a result: that of a single fallible call, or `Ok` after other
            // statements.
            let write = self.write_value(field, present);
            let write = match write.strip_suffix("?;") {
                Some(fallible) if !write.starts_with("if ") => fallible.to_owned(),
                _ => format!("{{ {write} Ok(()) }}"),
            };
            let set = is_set(&self.is_default(field));
            let _ = writeln!(
                known,
                "if {version_test}{set} {{ tags.field(e, {}, |e| {write})?; }}",
                field.tag
            );
        }

        let write = if known.is_empty() {
            format!("e.unknown_tags(&self.unknown_tagged_fields, {place})?;")
        } else {
            format!(
                "let mut tags = Tags::begin(e, &self.unknown_tagged_fields, {place});\n\
                 {known}tags.finish(e)?;"
            )
        };

        let _ = match condition(self.message.flexible, self.structure.versions) {
            Condition::Always => writeln!(out, "{write}"),
            _ => writeln!(
                out,
                "if flexible {{\n{write}\n}} else {{\n\
                 e.no_tags(&self.unknown_tagged_fields, {place})?;\n}}"
            ),
        };
    }
}

/// The functions for a nullable struct, whose null marker is different in tagged fields.
fn null_marker(field: &Field, possible: Versions) -> &'static str {
    if field.tagged.covers(possible) {
        "nullable_tagged_struct"
    } else {
        "nullable_struct"
    }
}

fn initializer(field: &Field) -> String {
    let name = field_name(&field.name);
    let local = local_name(&field.name);
    if name == local {
        name
    } else {
        format!("{name}: {local}")
    }
}

fn write_element(element: &Type, compact: &str, place: &str) -> String {
    match element {
        Type::String => format!("e.string({compact}, item, {place})"),
        Type::Bytes => format!("e.bytes({compact}, item, {place})"),
        Type::Struct(_) => "item.encode(e, version)".into(),
        kind => {
            let scalar = scalar(kind).expect("no definition has arrays of arrays");
            format!("{{ e.{scalar}(*item); Ok(()) }}")
        }
    }
}

/// The negation of an `is_default` expression.
fn is_set(is_default: &str) -> String {
    if let Some(inner) = is_default.strip_prefix('!') {
        return inner.to_owned();
    }
    if is_default.contains(" == ") {
        return is_default.replacen(" == ", " != ", 1);
    }

    match is_default.strip_suffix(".is_none()") {
        Some(value) => format!("{value}.is_some()"),
        None => format!("!{is_default}"),
    }
}

fn sorted_by_tag<'a>(fields: &[&'a Field], possible: Versions) -> Vec<&'a Field> {
    let mut tagged: Vec<&Field> = fields
        .iter()
        .filter(|field| !field.tagged.and(possible).is_empty())
        .copied()
        .collect();
    tagged.sort_by_key(|field| field.tag);
    assert!(
        tagged.windows(2).all(|pair| pair[0].tag != pair[1].tag),
        "two fields have the same tag"
    );
    tagged
}

/// Whether the lines use the variable `flexible`, and not only a field with a similar name.
fn uses_flexible(lines: &str) -> bool {
    ["(flexible,", "if flexible "]
        .iter()
        .any(|used| lines.contains(used))
}
