//! Which index or data stream gets the records of a topic. Pure.

use std::collections::BTreeMap;

use milena_connect_api::{Error, Result};

/// The time field of a data stream.
pub const TIMESTAMP: &str = "@timestamp";

const NAME_BYTES_MAX: usize = 255;
const NAMESPACE_BYTES_MAX: usize = 100;
/// No name may have these. In a path, `*` and `,` would select other indices.
const FORBIDDEN: [char; 12] = ['\\', '/', '*', '?', '"', '<', '>', '|', ' ', ',', '#', ':'];

pub struct Targets {
    /// If set, nothing is created.
    pub existing: Option<Existing>,
    /// The indices that are not named after their topics.
    pub renamed: BTreeMap<String, String>,
    /// Set if the targets are data streams.
    pub data_streams: Option<DataStreams>,
}

/// Indices, aliases or data streams that the user has created.
pub struct Existing {
    /// The key that lists them.
    pub key: &'static str,
    /// The name for each topic.
    pub names: BTreeMap<String, String>,
}

pub struct DataStreams {
    pub prefix: String,
    /// What follows the prefix, with `${topic}` in it. Without it, the topic follows.
    pub namespace: Option<String>,
    pub timestamp: Timestamp,
    /// Set if the connector creates the index template that a data stream needs.
    pub template: Option<Template>,
}

/// What a document gets as its [`TIMESTAMP`].
pub enum Timestamp {
    OfRecord,
    OfRecordIfMissing,
    /// The first of these fields that it has.
    FirstOf(Vec<String>),
    Unchanged,
}

pub struct Template {
    /// By default it is named after the data stream.
    pub name: Option<String>,
    pub timestamp_field: String,
}

impl Targets {
    /// A transform can take `topic` from a record, so it may be any text.
    pub fn name_for(&self, topic: &str) -> Result<String> {
        if let Some(Existing { key, names }) = &self.existing {
            let missing = || Error::Fatal(format!("the topic `{topic}` is not listed in {key}"));
            return names.get(topic).cloned().ok_or_else(missing);
        }

        if let Some(name) = self.renamed.get(topic) {
            return Ok(name.clone());
        }

        let name = match &self.data_streams {
            Some(streams) => streams.name_for(topic),
            None => index_name(topic),
        };
        check_name(&name)?;
        Ok(name)
    }

    /// The field that each data stream has from the start. `None` for indices.
    pub fn time_field(&self) -> Option<&str> {
        match &self.data_streams.as_ref()?.template {
            Some(template) => Some(&template.timestamp_field),
            None => Some(TIMESTAMP),
        }
    }
}

impl DataStreams {
    fn name_for(&self, topic: &str) -> String {
        let rest = match &self.namespace {
            Some(namespace) => {
                let namespace = namespace.replace("${topic}", topic);
                shortened(&namespace, NAMESPACE_BYTES_MAX).to_owned()
            }
            None => index_name(topic),
        };
        format!("{}{rest}", self.prefix).to_lowercase()
    }
}

/// The name that the Java connectors make of a topic.
fn index_name(topic: &str) -> String {
    let lower = topic.to_lowercase();
    let name = shortened(&lower, NAME_BYTES_MAX);
    match name.strip_prefix(['-', '_']).unwrap_or(name) {
        "." => "dot".to_owned(),
        ".." => "dotdot".to_owned(),
        name => name.to_owned(),
    }
}

pub fn check_name(name: &str) -> Result<()> {
    let is_valid = !matches!(name, "" | "." | "..")
        && name.len() <= NAME_BYTES_MAX
        && !name.starts_with(['-', '_', '+'])
        && !name.contains(FORBIDDEN)
        && !name.contains(char::is_control);
    if is_valid {
        return Ok(());
    }

    let shown = shortened(name, NAME_BYTES_MAX).escape_debug();
    Err(Error::Data(format!("`{shown}` is not a valid index name")))
}

/// The start of `text`, in whole characters.
pub fn shortened(text: &str, bytes_max: usize) -> &str {
    &text[..text.floor_char_boundary(bytes_max)]
}
