//! Follows references and parses schemas.

use std::collections::BTreeSet;
use std::fmt::Display;

use milena_schema::{
    Dependency, Format, MAX_DEPENDENCIES, MAX_TEXT_BYTES, MAX_TOTAL_BYTES, Schema,
};

use super::record::{Config, Reference, Version};
use super::state::{Schemas, Stored};
use crate::error::{ApiError, Code, Result};
use crate::subject;

/// A version on the way from the root to the reference that is being followed.
struct Visit<'a> {
    /// The name under which it is referred to; `None` for the root.
    name: Option<&'a str>,
    version: &'a Version,
    remaining: std::slice::Iter<'a, Reference>,
}

pub(super) fn invalid(reason: impl Display) -> ApiError {
    Code::InvalidSchema.with(format!("Invalid schema: {reason}"))
}

impl Schemas {
    pub(super) fn parse(&self, version: &Version) -> Result<Schema> {
        let format: Format = version.schema_type.parse().map_err(invalid)?;
        Schema::parse(format, &version.schema, &self.dependencies(version)?).map_err(invalid)
    }

    /// Parses a schema from a request, and gives it the form in which it is stored and compared.
    pub(super) fn canonicalize(&self, draft: &mut Version, normalize: bool) -> Result<Schema> {
        if draft.schema.trim().is_empty() {
            return Err(invalid("the field 'schema' is empty or missing"));
        }

        let context = subject::context(&draft.subject);
        for reference in &mut draft.references {
            // A reference to the latest version gets its number.
            reference.version = self.target(context, reference, true)?.version;
        }

        check_size(&draft.schema)?;
        let mut parsed = self.parse(draft)?;
        if normalize {
            draft.references.sort();
            draft.references.dedup();
            draft.schema = parsed.normalized();
            parsed = self.parse(draft)?;
        } else {
            draft.schema = parsed.text().to_owned();
        }

        // The stored text can be longer, and must be parsed again for the next version.
        check_size(&draft.schema)?;
        draft.schema_type = parsed.format().name().to_owned();
        Ok(parsed)
    }

    /// The checks that only new schemas must pass: valid defaults, and no references to deleted
    /// versions.
    pub(super) fn validate(&self, config: &Config, draft: &Version, parsed: &Schema) -> Result<()> {
        if config.validate_new_schemas == Some(false) {
            return Ok(());
        }

        for reference in &draft.references {
            self.target(draft.context(), reference, false)?;
        }
        parsed.validate().map_err(invalid)
    }

    /// The version that `reference` names.
    fn target(&self, context: &str, reference: &Reference, with_deleted: bool) -> Result<&Stored> {
        let Reference { name, version, .. } = reference;
        let subject = subject::within(context, &reference.subject);
        if name.is_empty() {
            return Err(invalid(format!(
                "the reference to subject '{subject}' has no name"
            )));
        }

        self.version(&subject, *version, with_deleted).ok_or_else(|| {
            invalid(format!(
                "reference '{name}' needs version {version} of subject '{subject}', which is not \
                 registered"
            ))
        })
    }

    /// All that `root` refers to, each after its own dependencies. Chains can be long, so there is
    /// no recursion.
    fn dependencies(&self, root: &Version) -> Result<Vec<Dependency>> {
        let mut found = Vec::new();
        let mut seen = BTreeSet::new();
        let mut bytes = 0;
        let mut path = vec![Visit {
            name: None,
            version: root,
            remaining: root.references.iter(),
        }];
        let mut on_path = BTreeSet::new();
        while let Some(visit) = path.last_mut() {
            let version = visit.version;
            let Some(reference) = visit.remaining.next() else {
                // All dependencies of this version are found, so it comes next.
                if let Some(name) = visit.name {
                    found.push(Dependency {
                        name: name.to_owned(),
                        text: version.schema.clone(),
                    });
                }
                on_path.remove(&(&version.subject, version.version));
                path.pop();
                continue;
            };

            let target = &self.target(version.context(), reference, true)?.value;
            if on_path.contains(&(&target.subject, target.version)) {
                return Err(invalid(format!(
                    "the references of subject '{}' form a cycle",
                    target.subject
                )));
            }

            if seen.insert(&reference.name) {
                bytes += target.schema.len();
                on_path.insert((&target.subject, target.version));
                path.push(Visit {
                    name: Some(&reference.name),
                    version: target,
                    remaining: target.references.iter(),
                });
            }

            if seen.len() > MAX_DEPENDENCIES || bytes > MAX_TOTAL_BYTES {
                return Err(invalid(format!(
                    "it refers to more than {MAX_DEPENDENCIES} schemas or {MAX_TOTAL_BYTES} bytes"
                )));
            }
        }

        Ok(found)
    }

    /// Whether `stored` is the schema whose [`resolved`] text is `text`, with the hash `hash`.
    /// Another registry may have stored it with another layout, so it is parsed, but only once
    /// unless it matches.
    pub(super) fn resolves_to(&self, stored: &Stored, text: &str, hash: [u8; 16]) -> bool {
        let stored_text = || match self.parse(stored) {
            Ok(parsed) => resolved(&parsed),
            Err(_) => String::new(),
        };
        let fingerprint = stored
            .fingerprint
            .get_or_init(|| md5::compute(stored_text()).0);
        *fingerprint == hash && stored_text() == text
    }
}

/// The canonical text; for Avro with the referenced types in it, as generated classes send it.
pub(super) fn resolved(schema: &Schema) -> String {
    schema.formatted("resolved")
}

fn check_size(text: &str) -> Result<()> {
    match text.len() {
        ..=MAX_TEXT_BYTES => Ok(()),
        size => Err(Code::TooLarge.with(format!(
            "The schema has {size} bytes; the limit is {MAX_TEXT_BYTES}"
        ))),
    }
}
