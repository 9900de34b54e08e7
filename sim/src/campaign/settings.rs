//! Reads the TOML of floors and planted bugs: strings, whole numbers and lists of strings, in sections.

use std::collections::BTreeMap;

use serde::Deserialize;

/// A value.
#[derive(Clone, PartialEq, Eq, Debug, Deserialize)]
#[serde(untagged, expecting = "not a string, number or list")]
enum Value {
    Text(String),
    Number(u64),
    List(Vec<String>),
    Section(BTreeMap<String, Value>),
}

/// Sections of keys. Keys before the first section are in section `""`.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Settings(BTreeMap<String, BTreeMap<String, Value>>);

impl Settings {
    /// Reads `text`. The error names the line.
    pub fn read(text: &str) -> Result<Settings, String> {
        let values = toml::from_str(text).map_err(|error: toml::de::Error| {
            let start = error.span().map_or(0, |span| span.start);
            let number = text[..start].split('\n').count();
            format!("line {number}: {}", error.message())
        })?;

        let mut settings = Settings::default();
        settings.add("", values);
        Ok(settings)
    }

    /// The name of a section within another one has both names, with a dot between them.
    fn add(&mut self, section: &str, values: BTreeMap<String, Value>) {
        for (key, value) in values {
            match value {
                Value::Section(inner) if section.is_empty() => self.add(&key, inner),
                Value::Section(inner) => self.add(&format!("{section}.{key}"), inner),
                value => {
                    let keys = self.0.entry(section.to_owned()).or_default();
                    keys.insert(key, value);
                }
            }
        }
    }

    /// The text `key` of `section`.
    pub fn text(&self, section: &str, key: &str) -> Option<&str> {
        match self.0.get(section)?.get(key)? {
            Value::Text(text) => Some(text),
            _ => None,
        }
    }

    /// The number `key` of `section`.
    pub fn number(&self, section: &str, key: &str) -> Option<u64> {
        match self.0.get(section)?.get(key)? {
            Value::Number(number) => Some(*number),
            _ => None,
        }
    }

    /// The list `key` of `section`; empty if there is none.
    pub fn list(&self, section: &str, key: &str) -> &[String] {
        match self.0.get(section).and_then(|section| section.get(key)) {
            Some(Value::List(list)) => list,
            _ => &[],
        }
    }

    /// The keys of `section`.
    pub fn keys(&self, section: &str) -> impl Iterator<Item = &str> + use<'_> {
        self.0
            .get(section)
            .into_iter()
            .flat_map(BTreeMap::keys)
            .map(String::as_str)
    }

    /// The numbers of `section`, by name.
    pub fn numbers(&self, section: &str) -> impl Iterator<Item = (&str, u64)> + use<'_> {
        self.0
            .get(section)
            .into_iter()
            .flatten()
            .filter_map(|(key, value)| match value {
                Value::Number(number) => Some((key.as_str(), *number)),
                _ => None,
            })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn strings_numbers_and_lists_are_read() {
        let text = "a = \"b c\" # d\n# e\nlist = [\"x\", \"y\"]\n[per.run]\n\"k: l\" = 1_000 # m\n";
        let settings = Settings::read(text).unwrap();
        assert_eq!(settings.text("", "a"), Some("b c"));
        assert_eq!(settings.list("", "list"), ["x", "y"]);
        assert_eq!(
            settings.numbers("per.run").collect::<Vec<_>>(),
            [("k: l", 1000)]
        );
        assert_eq!(settings.number("", "a"), None);
    }

    #[test]
    fn other_text_is_rejected_with_its_line() {
        for wrong in ["a = b", "a = -1", "b = 2"] {
            let error = Settings::read(&format!("b = 1\n{wrong}")).unwrap_err();
            assert!(error.starts_with("line 2: "), "{wrong}: {error}");
        }
    }
}
