//! Names of subjects and contexts. A full name is `:.context:subject`, or only `subject` in the
//! default context. A *scope* is a full name whose subject may be empty; it then stands for the
//! whole context.

use crate::error::{Code, Result};

pub(crate) const DEFAULT_CONTEXT: &str = ".";
/// Stands for every context in a search.
pub(crate) const ANY_CONTEXT: &str = "*";
/// The scope whose config and mode apply to contexts without their own.
pub(crate) const GLOBAL: &str = ":.__GLOBAL:";
/// The only tenant outside Confluent's cloud.
pub(crate) const TENANT: &str = "default";

/// The context and the rest.
pub(crate) fn split(name: &str) -> (&str, &str) {
    match name.strip_prefix(':') {
        Some(rest) if rest.starts_with('.') || rest.starts_with("*:") => {
            rest.split_once(':').unwrap_or((rest, ""))
        }
        _ => (DEFAULT_CONTEXT, name),
    }
}

pub(crate) fn context(name: &str) -> &str {
    split(name).0
}

/// The full name of `name`, which is in `context` unless it names its own.
pub(crate) fn within(context: &str, name: &str) -> String {
    let (own, rest) = split(name);
    let names_context = rest.len() < name.len();
    let context = if names_context { own } else { context };
    if context == DEFAULT_CONTEXT {
        rest.to_owned()
    } else {
        format!(":{context}:{rest}")
    }
}

/// A context from any of `name`, `.name` and `:.name:`.
pub(crate) fn context_named(text: &str) -> Result<String> {
    let name = text.trim_matches(':');
    if name.contains(':') {
        return Err(Code::BadRequest.with(format!("The context name '{name}' has a colon")));
    }
    Ok(format!(".{}", name.strip_prefix('.').unwrap_or(name)))
}

/// Whether `prefix` selects `name` in a search.
pub(crate) fn has_prefix(name: &str, prefix: &str) -> bool {
    let (context, rest) = split(name);
    let (wanted, start) = split(prefix);
    (wanted == ANY_CONTEXT || wanted == context) && rest.starts_with(start)
}

/// Whether `scope` is `name` itself, its context, or the global scope.
pub(crate) fn is_in(name: &str, scope: &str) -> bool {
    name == scope || scope == GLOBAL || split(scope) == (context(name), "")
}

pub(crate) fn check_scope(scope: &str) -> Result<()> {
    let problem = match split(scope) {
        _ if scope.contains(char::is_control) => "it has a control character",
        (ANY_CONTEXT, _) | (_, "__GLOBAL" | "__EMPTY") => "the name is reserved",
        _ => return Ok(()),
    };
    Err(Code::InvalidSubject.with(format!("{scope:?} is not a valid subject: {problem}")))
}

pub(crate) fn check_subject(name: &str) -> Result<()> {
    if name.starts_with(GLOBAL) || split(name).1.is_empty() {
        return Err(Code::InvalidSubject.with(format!(
            "{name:?} is not a valid subject: it is empty, or its context is reserved"
        )));
    }
    check_scope(name)
}
