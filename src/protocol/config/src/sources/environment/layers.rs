//! The settings of each source, while variables are turned into settings.

use crate::{Origin, Setting};

/// The settings of each source, from the weakest to the strongest.
pub(crate) struct Layers {
    defaults: Vec<Setting>,
    file: Vec<Setting>,
    variables: Vec<Setting>,
    flags: Vec<Setting>,
}

impl Layers {
    pub(crate) fn new(file: Vec<Setting>, variables: Vec<Setting>, flags: Vec<Setting>) -> Layers {
        Layers {
            defaults: Vec::new(),
            file,
            variables,
            flags,
        }
    }

    pub(crate) fn all(&self) -> impl DoubleEndedIterator<Item = &Setting> {
        self.defaults
            .iter()
            .chain(&self.file)
            .chain(&self.variables)
            .chain(&self.flags)
    }

    /// The setting of `key` that counts.
    pub(crate) fn get(&self, key: &str) -> Option<&Setting> {
        self.all().rfind(|setting| setting.key == key)
    }

    /// The value of `key`, unless it is blank.
    pub(crate) fn value(&self, key: &str) -> Option<&str> {
        self.get(key)
            .map(|setting| setting.value.trim())
            .filter(|value| !value.is_empty())
    }

    pub(crate) fn has_file(&self) -> bool {
        !self.file.is_empty()
    }

    /// Sets `key` if no source does. Messages name `variable` as its origin.
    pub(crate) fn set_default(&mut self, key: &str, value: &str, variable: &str) {
        if self.get(key).is_none() {
            self.defaults.push(of_variable(key, value, variable));
        }
    }

    /// Overrides the file's `key`, unless a variable with the key's own name does.
    pub(crate) fn set_over_file(&mut self, key: &str, value: &str, variable: &str) {
        let has_own_variable = self
            .variables
            .iter()
            .any(|setting| setting.key == key && !setting.value.trim().is_empty());
        if !has_own_variable {
            self.set_over_variables(key, value, variable);
        }
    }

    /// Overrides the `key` of the file and of other variables.
    pub(crate) fn set_over_variables(&mut self, key: &str, value: &str, variable: &str) {
        self.variables.push(of_variable(key, value, variable));
    }
}

fn of_variable(key: &str, value: &str, variable: &str) -> Setting {
    Setting {
        key: key.to_owned(),
        value: value.to_owned(),
        origin: Origin::Environment(variable.into()),
    }
}
