//! Parses a Protobuf file and resolves it against its imports.
//!
//! A client's descriptor is printed and parsed again. So it gets the same checks as source text,
//! and what is stored can be read back.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;

use base64::prelude::{BASE64_STANDARD_NO_PAD, Engine};
use prost_reflect::DescriptorPool;
use prost_reflect::prost::Message;
use prost_reflect::prost_types::field_descriptor_proto::{Label, Type};
use prost_reflect::prost_types::{DescriptorProto, FileDescriptorProto};
use protox::file::{File, FileResolver, GoogleFileResolver};

use super::print::{self, Style};
use super::{Protobuf, builtin, descriptor};
use crate::Dependency;
use crate::error::{Error, Result, check_name_length, excerpt, refuse};

/// The name of the main file in the descriptors that Confluent returns.
const MAIN: &str = "default";
const MAX_IMPORT_DEPTH: usize = 32;
const META: &str = "confluent/meta.proto";

struct Linker<'a> {
    sources: BTreeMap<&'a str, &'a str>,
    pool: DescriptorPool,
    /// The files that wait for an import.
    open: Vec<String>,
    /// The first import that is neither built in nor a reference.
    missing: Option<String>,
}

impl Protobuf {
    /// The schema and its stored text.
    pub fn parse(text: &str, dependencies: &[Dependency]) -> Result<(Protobuf, String)> {
        let sources = dependencies
            .iter()
            .map(|each| (each.name.as_str(), each.text.as_str()))
            .collect();

        let mut linker = Linker {
            sources,
            pool: DescriptorPool::new(),
            open: vec![MAIN.into()],
            missing: None,
        };
        linker.file(MAIN, text)
    }
}

impl Linker<'_> {
    fn import_all(&mut self, names: &[String]) -> Result<()> {
        for name in names {
            self.import(name)?;
        }
        Ok(())
    }

    fn import(&mut self, name: &str) -> Result<()> {
        if self.open.iter().any(|open| open == name) {
            refuse!("the imports of `{name}` form a cycle");
        }

        if self.pool.get_file_by_name(name).is_some() {
            return Ok(());
        }

        if self.open.len() > MAX_IMPORT_DEPTH {
            refuse!("the imports are nested deeper than the limit of {MAX_IMPORT_DEPTH} levels");
        }

        if let Ok(file) = GoogleFileResolver::new().open_file(name) {
            self.import_all(&file.file_descriptor_proto().dependency)?;
            return self
                .pool
                .add_file_descriptor_proto(file.into())
                .map_err(Error::new);
        }

        let text = match self.sources.get(name) {
            Some(text) => Some(text.to_string()),
            None => builtin::source(name),
        };
        let Some(text) = text else {
            // As in Confluent's registry, this is an error only if a type of that file is needed.
            // Many imports serve only options, such as rules for validation.
            self.missing.get_or_insert_with(|| name.to_owned());
            return Ok(());
        };

        self.open.push(name.into());
        self.file(name, &text).map_err(|error| error.within(name))?;
        self.open.pop();
        Ok(())
    }

    /// Links source text, or a descriptor in base64.
    fn file(&mut self, name: &str, text: &str) -> Result<(Protobuf, String)> {
        let Ok(bytes) = BASE64_STANDARD_NO_PAD.decode(text.trim().trim_end_matches('=')) else {
            return self.source(name, text);
        };
        let Ok(sent) = FileDescriptorProto::decode(&*bytes) else {
            return self.source(name, text);
        };

        self.import_all(&sent.dependency)?;
        let source = |pool: &DescriptorPool| {
            let printable = descriptor::printable(&bytes, pool, Style::Stored)?;
            print::file(&printable, Style::Stored)
        };

        let mut text = source(&self.pool)?;
        if text.contains("extend ") {
            // Options that the file itself declares can be read only after it was resolved once.
            let before = self.pool.clone();
            self.source(name, &text)?;
            let with_own_options = std::mem::replace(&mut self.pool, before);
            text = source(&with_own_options)?;
        }

        self.source(name, &text)
    }

    fn source(&mut self, name: &str, text: &str) -> Result<(Protobuf, String)> {
        let written: FileDescriptorProto = File::from_source(name, text)
            .map_err(|error| located(name, error))?
            .into();
        check_name_length(written.package())?;
        for message in &written.message_type {
            check_message(written.package(), message)?;
        }

        // Printing also checks the nesting of options, for which `prost-reflect` has no limit.
        let stored = print::file(&written, Style::Stored)?;
        let mut complete = written.clone();
        let imports_meta = written.dependency.iter().any(|import| import == META);
        if stored.contains("(confluent.") && name != META && !imports_meta {
            complete.dependency.push(META.into());
        }

        self.import_all(&complete.dependency)?;

        let lacks_imports = complete
            .dependency
            .iter()
            .any(|name| self.pool.get_file_by_name(name).is_none());
        drop_unusable_imports(&mut complete, &self.pool);

        let lacks_options = self.add(name, &complete)?;
        let Some(file) = self.pool.get_file_by_name(name) else {
            refuse!("`{name}` is not a valid file name")
        };

        let name = file
            .messages()
            .next()
            .map(|message| message.full_name().to_owned());

        let protobuf = Protobuf {
            file,
            written,
            is_partial: lacks_imports || lacks_options,
            name,
        };
        Ok((protobuf, stored))
    }

    /// Resolves a file whose imports are in the pool. Returns whether options had to be left out:
    /// Confluent keeps those that it cannot resolve, and existing registries hold such schemas.
    fn add(&mut self, name: &str, file: &FileDescriptorProto) -> Result<bool> {
        if self.pool.add_file_descriptor_proto(file.clone()).is_ok() {
            return Ok(false);
        }

        // Confluent's own options say how a field is read, such as the scale of a decimal.
        let with_meta =
            descriptor::without_custom_options(file, |option| option.starts_with("confluent."))?;
        if self.pool.add_file_descriptor_proto(with_meta).is_ok() {
            return Ok(true);
        }

        let plain = descriptor::without_custom_options(file, |_| false)?;
        let Err(error) = self.pool.add_file_descriptor_proto(plain) else {
            return Ok(true);
        };
        let error = located(name, error);
        match &self.missing {
            Some(import) => {
                refuse!(
                    "{error}; the import `{}` is neither built in nor among the references",
                    excerpt(import)
                )
            }
            None => Err(error),
        }
    }
}

/// Clients refuse a descriptor that imports a file twice, or one that they cannot get.
fn drop_unusable_imports(file: &mut FileDescriptorProto, pool: &DescriptorPool) {
    let public: BTreeSet<_> = file
        .public_dependency
        .iter()
        .filter_map(|index| file.dependency.get(*index as usize).cloned())
        .collect();
    let mut seen = BTreeSet::new();
    file.dependency
        .retain(|name| pool.get_file_by_name(name).is_some() && seen.insert(name.clone()));

    file.public_dependency.clear();
    for (index, name) in (0..).zip(&file.dependency) {
        if public.contains(name) {
            file.public_dependency.push(index);
        }
    }
    file.weak_dependency.clear();
}

/// Both libraries give the position only in their debug format, as `file:line:column: message`.
fn located(name: &str, error: impl Debug) -> Error {
    let text = format!("{error:?}");
    let text = text.strip_prefix(&format!("{name}:")).unwrap_or(&text);
    if text.contains("found 'edition") || text.contains("'editions'") {
        return Error::new("Protobuf editions are not supported; use the syntax proto2 or proto3");
    }

    let parts: Vec<&str> = text.splitn(3, ':').collect();
    match parts[..] {
        [line, column, message] if line.parse::<u32>().is_ok() => {
            Error::new(format!("line {line}, column {column}:{message}"))
        }
        _ => Error::new(text.trim()),
    }
}

/// Refuses what `prost-reflect` takes for granted, and would panic on.
fn check_message(scope: &str, message: &DescriptorProto) -> Result<()> {
    let name = format!("{scope}.{}", message.name());
    let name = name.trim_start_matches('.');
    check_name_length(name)?;
    if scope == "google.protobuf" && name.ends_with("Options") {
        refuse!("`{name}` is built in; import google/protobuf/descriptor.proto");
    }

    if declares_map_entry(message) && !is_valid_map_entry(message) {
        refuse!(
            "the map entry `{name}` needs an integer, bool or string key as field 1 and a value \
             as field 2"
        );
    }

    for nested in &message.nested_type {
        check_message(name, nested)?;
    }
    Ok(())
}

fn declares_map_entry(message: &DescriptorProto) -> bool {
    let Some(options) = &message.options else {
        return false;
    };
    options.uninterpreted_option.iter().any(|option| {
        option.name.iter().any(|part| part.name_part == "map_entry")
            && option.identifier_value() != "false"
    })
}

fn is_valid_map_entry(message: &DescriptorProto) -> bool {
    let field = |number| {
        message
            .field
            .iter()
            .find(|field| field.number() == number && field.label() == Label::Optional)
    };
    let Some(key) = field(1) else { return false };
    let has_valid_key = key.type_name.is_none()
        && !matches!(key.r#type(), Type::Float | Type::Double | Type::Bytes);
    message.field.len() == 2 && has_valid_key && field(2).is_some()
}
