//! A problem, its cause, and what to do about it.

use milena_history::Event;
use serde::Serialize;

/// How urgent a finding is. The more urgent one sorts first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Severity {
    /// Something does not work now.
    Error,
    /// Something works badly, or is about to fail.
    Warning,
}

/// A problem. Its sentences are plain text, and may quote clients.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct Finding {
    /// The kind of the problem, for programs.
    pub code: &'static str,
    /// How urgent it is.
    pub severity: Severity,
    /// What is wrong.
    pub what: String,
    /// When it began, in milliseconds since 1970, if that is known.
    pub since: Option<i64>,
    /// What has caused it, if that is known.
    pub cause: Option<String>,
    /// What to do. Commands are in backticks.
    pub advice: String,
    /// Where to look next. Not every finding has such a place.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub about: Option<About>,
}

/// The resource that a finding is about, or the first of several.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct About {
    /// `topic`, `group`, `broker` or `connector`.
    pub kind: &'static str,
    /// Its name or id.
    pub name: String,
}

impl Finding {
    pub(crate) fn error(code: &'static str, what: String, advice: impl Into<String>) -> Finding {
        Finding {
            code,
            severity: Severity::Error,
            what,
            since: None,
            cause: None,
            advice: advice.into(),
            about: None,
        }
    }

    pub(crate) fn warning(code: &'static str, what: String, advice: impl Into<String>) -> Finding {
        Finding {
            severity: Severity::Warning,
            ..Finding::error(code, what, advice)
        }
    }

    pub(crate) fn about(self, kind: &'static str, name: impl ToString) -> Finding {
        let name = name.to_string();
        let about = Some(About { kind, name });
        Finding { about, ..self }
    }

    pub(crate) fn since(self, since: Option<i64>) -> Finding {
        Finding { since, ..self }
    }

    pub(crate) fn because(self, cause: Option<String>) -> Finding {
        Finding { cause, ..self }
    }

    /// Takes the time and the cause from `event`.
    pub(crate) fn caused_by(self, event: Option<&Event>) -> Finding {
        self.since(event.map(|event| event.time))
            .because(event.map(|event| event.text.clone()))
    }
}
