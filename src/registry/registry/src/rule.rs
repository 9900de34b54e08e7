//! The permissions that a request needs. Pure. A request without a rule is refused.

use std::collections::BTreeSet;

use milena_access::{Grants, Need, Operation, SubjectUse};

use crate::call::Call;
use crate::error::{Code, Result};

#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Rule {
    /// The user needs each of these. With none, every user is allowed.
    All(Vec<Need>),
    /// The user needs one of these, which the text describes. The answer shows only subjects that
    /// the user may read.
    Any(Vec<Need>, String),
    /// Every user is allowed, and sees only the subjects for which these are granted.
    Filter(Vec<Need>),
    /// The path is not served.
    NoRoute,
}

impl Rule {
    pub const ANYONE: Rule = Rule::All(Vec::new());

    pub fn cluster(operation: Operation) -> Rule {
        Rule::All(vec![Need::cluster(operation)])
    }

    pub fn subject(usage: SubjectUse, subject: &str) -> Rule {
        Rule::All(vec![Need::subject(usage, subject)])
    }

    /// What the brokers must be asked about.
    pub fn needs(&self) -> &[Need] {
        match self {
            Rule::All(needs) | Rule::Any(needs, _) | Rule::Filter(needs) => needs,
            Rule::NoRoute => &[],
        }
    }

    /// The message of `Forbidden` is what the user lacks.
    pub fn check(&self, call: &Call) -> Result<()> {
        let grants: &Grants = &call.grants;

        // The state may have changed since the brokers were asked. On the last attempt, a need that
        // they were not asked about counts as denied.
        let are_all_known = self.needs().iter().all(|need| grants.knows(need));
        if !are_all_known && !call.is_last_attempt {
            return Err(Code::Undecided.with("the subjects of the request have changed"));
        }

        match self {
            Rule::All(needs) => match needs.iter().find(|need| !grants.allows(need)) {
                Some(lacking) => Err(Code::Forbidden.with(lacking.to_string())),
                None => Ok(()),
            },
            Rule::Any(needs, _) if needs.iter().any(|need| grants.allows(need)) => Ok(()),
            Rule::Any(_, text) => Err(Code::Forbidden.with(text)),
            Rule::Filter(_) => Ok(()),
            // Serialisers probe paths that are not served, and expect this answer.
            Rule::NoRoute => Err(call.not_found()),
        }
    }
}

/// What reading each of `subjects` needs, without repetitions.
pub(crate) fn reading<'a>(subjects: impl IntoIterator<Item = &'a str>) -> Vec<Need> {
    let subjects = BTreeSet::from_iter(subjects);
    subjects
        .into_iter()
        .map(|subject| Need::subject(SubjectUse::Read, subject))
        .collect()
}
