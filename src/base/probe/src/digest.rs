//! A state as named entries, so that a comparison can say what differs.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{Debug, Display};

/// How many differing entries a comparison describes.
const DIFFERENCES_SHOWN: usize = 3;

/// The state that a component has derived from a log, as named entries.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Digest(BTreeMap<String, String>);

impl Digest {
    /// Adds the entry `name`, or replaces its value.
    pub fn set(&mut self, name: impl Display, value: impl Debug) {
        self.0.insert(name.to_string(), format!("{value:?}"));
    }

    /// Removes the entry `name`, if there is one.
    pub fn remove(&mut self, name: impl Display) {
        self.0.remove(&name.to_string());
    }

    /// Keeps the entries whose names `is_kept` accepts.
    pub fn retain(&mut self, mut is_kept: impl FnMut(&str) -> bool) {
        self.0.retain(|name, _| is_kept(name));
    }

    /// Fails with the first entries that differ from those of `expected`.
    pub fn compare(&self, expected: &Digest) -> Result<(), String> {
        if self == expected {
            return Ok(());
        }

        let names: BTreeSet<&String> = self.0.keys().chain(expected.0.keys()).collect();
        let mut differences = Vec::new();
        for name in names {
            differences.push(match (self.0.get(name), expected.0.get(name)) {
                (Some(value), Some(other)) if value != other => {
                    format!("{name} is {value} instead of {other}")
                }
                (Some(value), None) => format!("{name} is {value} instead of absent"),
                (None, Some(other)) => format!("{name} is absent instead of {other}"),
                _ => continue,
            });
        }

        if differences.len() > DIFFERENCES_SHOWN {
            let others = differences.split_off(DIFFERENCES_SHOWN);
            differences.push(format!("and {} more", others.len()));
        }
        Err(differences.join("; "))
    }
}

impl<N: Display, V: Debug> FromIterator<(N, V)> for Digest {
    fn from_iter<I: IntoIterator<Item = (N, V)>>(entries: I) -> Digest {
        let mut digest = Digest::default();
        for (name, value) in entries {
            digest.set(name, value);
        }
        digest
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_comparison_names_the_first_entries_that_differ() {
        let actual = Digest::from_iter([("a", 1), ("b", 2), ("c", 3), ("e", 5)]);
        let expected = Digest::from_iter([("a", 1), ("b", 7), ("d", 4)]);

        assert_eq!(actual.compare(&actual.clone()), Ok(()));
        assert_eq!(
            actual.compare(&expected).unwrap_err(),
            "b is 2 instead of 7; c is 3 instead of absent; d is absent instead of 4; and 1 more"
        );
    }
}
