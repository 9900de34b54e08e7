//! Why topics, settings, groups or ACLs of a mirror do not follow.
//!
//! Reports and the metadata log have a list of sentences, which every release reads, and beside it a
//! list of their kinds.

use serde::{Deserialize, Serialize};

/// What a problem means to a command.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ProblemKind {
    /// One group keeps its own offsets or settings. Everything else follows.
    OneGroup,
    /// A broker cannot load the login for the source.
    Login,
    /// Something else does not follow. A kind of a later release is read as this one.
    #[serde(other)]
    Stuck,
}

/// One problem of a mirror.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Problem {
    /// What commands decide by.
    pub kind: ProblemKind,
    /// The sentence for the user.
    pub text: String,
}

impl Problem {
    /// A problem of the kind [`ProblemKind::Stuck`].
    pub fn stuck(text: String) -> Problem {
        Problem {
            kind: ProblemKind::Stuck,
            text,
        }
    }

    /// A problem of the kind [`ProblemKind::OneGroup`].
    pub fn of_one_group(text: String) -> Problem {
        Problem {
            kind: ProblemKind::OneGroup,
            text,
        }
    }

    /// The two lists that are sent and stored.
    pub fn to_lists(problems: Vec<Problem>) -> (Vec<String>, Vec<ProblemKind>) {
        problems
            .into_iter()
            .map(|problem| (problem.text, problem.kind))
            .unzip()
    }

    pub(crate) fn from_lists(texts: &[String], kinds: &[ProblemKind]) -> Vec<Problem> {
        let mut problems = Vec::new();
        for (index, text) in texts.iter().enumerate() {
            let kind = kinds.get(index).copied();
            problems.push(Problem {
                kind: kind.unwrap_or_else(|| kind_in_earlier_release(text)),
                text: text.clone(),
            });
        }
        problems
    }
}

/// Earlier releases send no kinds. Their sentences cannot change any more, so they count as a format.
fn kind_in_earlier_release(text: &str) -> ProblemKind {
    if text.starts_with("group ") {
        ProblemKind::OneGroup
    } else if text.starts_with("the login cannot be used") {
        ProblemKind::Login
    } else {
        ProblemKind::Stuck
    }
}
