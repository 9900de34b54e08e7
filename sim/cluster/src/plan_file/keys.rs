//! Finds out which arguments a line has by letting the reader of plans read it, so that one message
//! can name all that a line lacks.

use super::saved::SavedPlan;
use crate::plan::key::{Key, KeyWatcher};
use crate::plan::{Args, Plan, PlanError};

/// The argument that decides which others a line has.
pub const KIND: &str = "kind";

/// The arguments of a line that begins with `word`, in the order in which they are read. Without
/// `kind` they end at the argument that names the kind, if the line must have one.
pub fn keys_of(word: &str, kind: Option<&str>) -> Vec<Key> {
    let mut args = match kind {
        Some(kind) => Args::new().with(KIND, kind),
        None => Args::new(),
    };
    let mut required = Vec::new();

    // The reader stops at the first argument that is missing. Add it, and read again.
    loop {
        let watcher = KeyWatcher::new();
        let result = read_alone(word, args.clone().watched(&watcher));
        let mut keys = watcher.keys();

        if let Some(last) = keys.last()
            && result.is_err()
            && last.is_required
            && !args.has(&last.name)
        {
            required.push(last.name.clone());

            // No kind has this name, so the reader does not go on to the arguments of one.
            let value = if last.name == KIND {
                "?"
            } else {
                last.example()
            };
            args = args.with(&last.name, value);
            continue;
        }

        // A reader may add an argument itself before it asks for it, for the sake of older plans.
        for key in keys.iter_mut().filter(|key| key.name != KIND) {
            key.is_required = required.contains(&key.name);
        }
        return keys;
    }
}

/// The error for a line that failed with `error`: all arguments that it lacks, and what else is
/// wrong with it.
pub(super) fn with_all_missing(word: &str, args: &Args, error: PlanError) -> PlanError {
    let kind: Option<String> = args.find(KIND).ok().flatten();
    let mut missing = keys_of(word, kind.as_deref());
    missing.retain(|key| key.is_required && !args.has(&key.name));
    if missing.is_empty() {
        return error;
    }

    let listed: Vec<String> = missing.iter().map(Key::to_string).collect();
    let verb = if missing.len() == 1 { "is" } else { "are" };
    let what = format!("`{}` {verb} missing", listed.join(" "));

    // Once nothing is missing, the reader gets to other mistakes, such as a misspelt key.
    let mut completed = args.clone();
    for key in &missing {
        completed = completed.with(&key.name, key.example());
    }
    let Err(other) = read_alone(word, completed) else {
        return PlanError::new(what);
    };

    // An example may be rejected itself. Then the error tells which values are allowed.
    let is_about_example = missing
        .iter()
        .any(|key| other.what.contains(&format!("`{}=", key.name)))
        || other.what.ends_with("`1`");
    if is_about_example {
        return PlanError {
            expected: other.expected,
            ..PlanError::new(what)
        };
    }

    PlanError {
        what: format!("{what}, and {}", other.what),
        ..other
    }
}

/// Reads a line as the only one of a plan.
fn read_alone(word: &str, args: Args) -> Result<(), PlanError> {
    let mut saved = SavedPlan {
        plan: Plan::default(),
        broke: None,
    };
    saved.read(word, args).map(drop)
}
