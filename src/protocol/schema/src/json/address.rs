//! Finds the target of a `$ref` in a schema and its dependencies. Nothing is downloaded.

use std::collections::BTreeMap;
use std::rc::Rc;

use crate::document::Json;
use crate::error::{Result, check_name_length};

/// What the keywords of a schema are relative to.
#[derive(Clone, Default)]
pub(super) struct Scope {
    base: Rc<str>,
    /// Draft 2019-09 or later.
    pub modern: bool,
}

/// A schema and the scope inside it.
pub(super) type Target<'a> = (&'a Json, Scope);

#[derive(Default)]
pub(super) struct Addresses<'a>(BTreeMap<String, Target<'a>>);

fn id(json: &Json) -> Option<&str> {
    json.as_object()
        .and_then(|object| object.text("$id").or(object.text("id")))
}

impl Scope {
    /// The scope inside `json`.
    pub fn enter(&self, json: &Json) -> Scope {
        let mut scope = self.clone();
        if let Some(id) = id(json) {
            let (document, _) = split(id);
            scope.base = join(&self.base, document).into();
        }
        if let Some(object) = json.as_object()
            && let Some(draft) = object.text("$schema")
        {
            scope.modern = draft.contains("/draft/20");
        }
        scope
    }
}

impl<'a> Addresses<'a> {
    /// Makes a document known under `name` and under the ids in it. Returns the scope inside it.
    pub fn add(&mut self, name: &str, json: &'a Json, outer: &Scope) -> Result<Scope> {
        let (document, _) = split(name);
        let located = Scope {
            base: join(&outer.base, document).into(),
            modern: outer.modern,
        };

        let scope = located.enter(json);
        for address in [document, &located.base] {
            self.0
                .entry(address.into())
                .or_insert((json, scope.clone()));
        }
        self.index(json, &located)?;
        Ok(scope)
    }

    fn index(&mut self, json: &'a Json, outer: &Scope) -> Result<()> {
        let object = match json {
            Json::Array(items) => return items.iter().try_for_each(|item| self.index(item, outer)),
            Json::Object(object) => object,
            _ => return Ok(()),
        };
        let scope = outer.enter(json);
        check_name_length(&scope.base)?;

        let anchors = [
            id(json).map(|id| split(id).1),
            object.text("$anchor"),
            object.text("$dynamicAnchor"),
        ];

        for anchor in anchors.into_iter().flatten() {
            let address = if anchor.is_empty() {
                scope.base.to_string()
            } else {
                format!("{}#{anchor}", scope.base)
            };
            self.0.entry(address).or_insert((json, scope.clone()));
        }

        object
            .entries()
            .try_for_each(|(_, inner)| self.index(inner, &scope))
    }

    pub fn find(&self, reference: &str, from: &Scope) -> Option<Target<'a>> {
        let (document, fragment) = split(reference);
        let found = self
            .0
            .get(&join(&from.base, document))
            .or_else(|| self.0.get(document));

        let Some((mut json, mut scope)) = found.cloned() else {
            // A meta-schema counts as one that allows every value.
            let (_, location) = document.split_once("://")?;
            let is_meta_schema = location.starts_with("json-schema.org/");
            return is_meta_schema.then(|| (&Json::Bool(true), from.clone()));
        };

        if !fragment.is_empty() && !fragment.starts_with('/') {
            return self.0.get(&format!("{}#{fragment}", scope.base)).cloned();
        }

        // The fragment is a JSON pointer.
        for step in percent_decode(fragment).split('/').skip(1) {
            let step = step.replace("~1", "/").replace("~0", "~");
            json = match (json, step.as_str()) {
                (Json::Array(items), index) => items.get(index.parse::<usize>().ok()?)?,
                // Confluent takes either name for the other.
                (Json::Object(object), key @ ("$defs" | "definitions")) => object
                    .get(key)
                    .or(object.get("$defs"))
                    .or(object.get("definitions"))?,
                (other, key) => other.as_object()?.get(key)?,
            };

            scope = scope.enter(json);
        }

        Some((json, scope))
    }
}

/// The document and the fragment.
fn split(address: &str) -> (&str, &str) {
    address.split_once('#').unwrap_or((address, ""))
}

/// Resolves an address against a base as RFC 3986 does, but the base may be relative too.
fn join(base: &str, address: &str) -> String {
    if address.is_empty() {
        return base.into();
    }

    let (first_step, _) = address.split_once('/').unwrap_or((address, ""));
    let has_scheme = first_step.contains(':');
    if has_scheme {
        return address.into();
    }

    let mut steps: Vec<&str> = base.split('/').collect();
    // `scheme://host` takes three steps.
    let authority = if base.contains("://") { 3 } else { 0 };
    if address.starts_with('/') {
        steps.truncate(authority);
    } else {
        steps.truncate((steps.len() - 1).max(authority));
    }

    for step in address.trim_start_matches('/').split('/') {
        match step {
            "." => {}
            ".." if steps.len() > authority && steps.last() != Some(&"..") => _ = steps.pop(),
            step => steps.push(step),
        }
    }

    steps.join("/")
}

fn percent_decode(text: &str) -> String {
    let mut parts = text.split('%');
    let mut bytes = Vec::from(parts.next().unwrap_or_default());
    for part in parts {
        let escaped = part
            .get(..2)
            .and_then(|hex| u8::from_str_radix(hex, 16).ok());
        match escaped {
            Some(byte) => {
                bytes.push(byte);
                bytes.extend(&part.as_bytes()[2..]);
            }
            None => {
                bytes.push(b'%');
                bytes.extend(part.as_bytes());
            }
        }
    }

    String::from_utf8_lossy(&bytes).into_owned()
}
