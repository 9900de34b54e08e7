//! The properties of a client, and those of the format of its lines.

use std::collections::BTreeMap;

use milena_client::{PropertyError, SecuritySettings};
use milena_terminal::input::client_file::ClientFile;
use milena_terminal::input::sources;
use milena_terminal::output;

use super::failure::Outcome;
use super::java::addresses;

pub type Values = BTreeMap<String, String>;

/// Its value may name any class of Java.
const ASSIGNORS: &str = "partition.assignment.strategy";

fn pairs(typed: &[String]) -> impl Iterator<Item = (String, String)> {
    typed.iter().map(|text| {
        let (key, value) = text.split_once('=').unwrap_or((text, ""));
        (key.to_owned(), value.to_owned())
    })
}

/// The client's properties: those of `file`, and above them those that were `typed`.
pub fn of_client(
    servers: Option<&str>,
    file: Option<&String>,
    typed: &[String],
) -> Outcome<Values> {
    let mut file = file
        .cloned()
        .map(ClientFile::read)
        .transpose()?
        .unwrap_or_default();
    file.add(pairs(typed))?;

    let mut values = file.values;
    let property = values.remove("bootstrap.servers");
    let servers = servers
        .or(property.as_deref())
        .ok_or("--bootstrap-server must be specified")?;
    values.insert("bootstrap.servers".to_owned(), addresses(servers));
    set_default(&mut values, "allow.auto.create.topics", "true");
    // Kafka's tools replace them too.
    values.retain(|key, _| !key.ends_with("serializer"));
    Ok(values)
}

pub fn set_default(values: &mut Values, key: &str, value: &str) {
    values
        .entry(key.to_owned())
        .or_insert_with(|| value.to_owned());
}

/// The keys of the properties that were `typed`.
pub fn keys(typed: &[String]) -> Vec<String> {
    pairs(typed).map(|(key, _)| key).collect()
}

/// A property that cannot take effect gets a warning. It is refused if it asks for protection and
/// its key is among the `strict` ones.
pub fn parse<T>(
    mut values: Values,
    strict: &[String],
    parse: impl Fn(&Values) -> Result<T, PropertyError>,
) -> Outcome<T> {
    loop {
        let key = match parse(&values) {
            Err(PropertyError::UnknownKey { key, .. }) => key,
            Err(PropertyError::InvalidValue { key, .. }) if key == ASSIGNORS => key,
            result => return Ok(result.map_err(|error| error.to_string())?),
        };
        let value = values
            .remove(&key)
            .expect("the parser names one of the keys");

        if strict.contains(&key) && asks_for_protection(&key, &value) {
            return Err(format!("`{key}` is not supported, and is not safe to ignore").into());
        }
        output::progress(format_args!("WARN: the property `{key}` is ignored"));
    }
}

fn asks_for_protection(key: &str, value: &str) -> bool {
    match key {
        _ if value.is_empty() => false,
        // An interceptor may encrypt records.
        "interceptor.classes" | "transactional.id" => true,
        // The records of a key would go to another partition than those of the application.
        "partitioner.class" => !value.starts_with("org.apache.kafka."),
        _ => SecuritySettings::is_key(key),
    }
}

/// The properties of a format that have not been used yet.
pub struct FormatProperties(pub Values);

impl FormatProperties {
    pub fn read(file: Option<&str>, typed: &[String]) -> Outcome<FormatProperties> {
        let of_file = sources::read_settings(file)?.into_iter();
        let of_file = of_file.map(|setting| (setting.key, setting.value));
        Ok(FormatProperties(of_file.chain(pairs(typed)).collect()))
    }

    pub fn text(&mut self, key: &str, default: &str) -> String {
        self.0.remove(key).unwrap_or_else(|| default.to_owned())
    }

    pub fn flag(&mut self, key: &str, default: bool) -> bool {
        let value = self.0.remove(key);
        value.map_or(default, |text| text.trim().eq_ignore_ascii_case("true"))
    }

    /// Kafka's formats do not know the remaining keys either, and pass over them.
    pub fn warn_of_rest(self) {
        for key in self.0.keys() {
            output::progress(format_args!("WARN: the property `{key}` is ignored"));
        }
    }
}
