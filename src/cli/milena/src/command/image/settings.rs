//! The variables and the properties file of a container, while its defaults are added. Pure.

use std::collections::BTreeMap;

use milena_config::key_of;

use super::messages::Warning;

#[derive(Default)]
pub struct Settings {
    pub variables: BTreeMap<String, String>,
    pub file: PropertiesFile,
    /// The id comes from a variable that earlier releases ignored, so the data may have another.
    pub id_was_ignored: bool,
    pub warnings: Vec<Warning>,
}

#[derive(Default)]
pub struct PropertiesFile {
    pub path: String,
    pub values: BTreeMap<String, String>,
    /// Kafka's images have an example at this path, and this image an empty file.
    pub is_example: bool,
    /// It is mounted where Bitnami's image lets it override the variables.
    pub wins: bool,
    /// Earlier releases did not look for a file at this path.
    pub was_ignored: bool,
}

impl Settings {
    /// The variable `name`, unless it is empty.
    pub fn variable(&self, name: &str) -> Option<&str> {
        self.variables
            .get(name)
            .map(String::as_str)
            .filter(|value| !value.is_empty())
    }

    /// The value that a variable gives `key`. As for the node, the later of two names wins.
    pub fn in_variables(&self, key: &str) -> Option<&str> {
        let names = self.variables.keys().rev();
        names
            .filter(|name| key_of(name).as_deref() == Some(key))
            .find_map(|name| self.variable(name))
    }

    pub fn get(&self, key: &str) -> Option<&str> {
        self.in_variables(key)
            .or(self.file.values.get(key).map(String::as_str))
            .map(str::trim)
    }

    pub fn has(&self, key: &str) -> bool {
        self.get(key).is_some()
    }

    pub fn node_id(&self) -> Option<&str> {
        self.get("node.id").or(self.get("broker.id"))
    }

    /// Replaces the variables for `key` by one with `value`.
    pub fn set(&mut self, key: &str, value: String) {
        self.unset(key);
        let name = format!("KAFKA_{}", key.replace('.', "_").to_uppercase());
        self.variables.insert(name, value);
    }

    pub fn set_default(&mut self, key: &str, value: String) {
        if !self.has(key) {
            self.set(key, value);
        }
    }

    /// Removes the variables for `key`.
    pub fn unset(&mut self, key: &str) {
        self.variables
            .retain(|name, _| key_of(name).as_deref() != Some(key));
    }

    /// From `NAME=VALUE` with spaces between.
    #[cfg(test)]
    pub fn of(variables: &str) -> Settings {
        let pairs = variables.split(' ').filter_map(|pair| pair.split_once('='));
        Settings {
            variables: pairs
                .map(|(name, value)| (name.to_owned(), value.to_owned()))
                .collect(),
            ..Settings::default()
        }
    }
}
