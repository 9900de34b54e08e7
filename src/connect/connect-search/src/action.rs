//! What a record does to a document. Pure.

use milena_connect_api::{Config, Error, Record, Result, SinkRecord, Value};
use milena_connect_convert::{KeptNulls, PlainJson, plain_text};

use crate::document::{self, Style};
use crate::settings::{IdSource, OnTombstone, Settings};

/// The service refuses a whole request for one longer id.
const ID_BYTES_MAX: usize = 512;

/// One change of one document.
pub struct Action {
    /// The place of its record among those that the sink was given.
    pub record: usize,
    /// Empty with [`Mode::Unnamed`].
    pub id: String,
    /// `None` deletes the document.
    pub document: Option<Document>,
    pub mode: Mode,
}

pub struct Document {
    pub value: Value,
    /// The same as one line of JSON.
    pub json: Vec<u8>,
}

/// What keeps a repeated or late action from doing harm.
#[derive(Clone, Copy, PartialEq, Debug)]
pub enum Mode {
    /// No other record has this id, so it can be written again.
    Replace,
    /// The same in a data stream, which refuses an id that it has.
    Append,
    /// Nothing: the id is a key, which a data stream takes only once. A refusal may mean a repeated
    /// record, or another record with that key.
    AppendByKey,
    /// Nothing: the service makes the id.
    Unnamed,
    /// The service applies it only if this number is above the version of the document.
    Versioned(i64),
    /// The service has no versions for updates. It applies the action only if the document has not
    /// changed since the task read its sequence number.
    Conditional,
}

impl Action {
    pub fn bytes(&self) -> usize {
        let json = self.document.as_ref().map(|document| &document.json);
        self.id.len() + json.map_or(0, Vec::len)
    }

    /// Whether this action gives the same document with and without `earlier` before it.
    pub fn overwrites(&self, earlier: &Action) -> bool {
        match (&self.document, &earlier.document) {
            (Some(later), Some(earlier)) => document::overwrites(&later.value, &earlier.value),
            (Some(_), None) => false,
            (None, _) => true,
        }
    }
}

/// Turns records into actions.
pub struct Converter {
    json: PlainJson,
    nulls: KeptNulls,
}

impl Converter {
    pub fn new(config: &Config) -> Converter {
        Converter {
            json: PlainJson::default(),
            nulls: KeptNulls::new(config),
        }
    }

    /// `None` for a tombstone that deletes nothing. `place` becomes [`Action::record`].
    pub fn action(
        &mut self,
        settings: &Settings,
        place: usize,
        sink_record: &SinkRecord,
    ) -> Result<Option<Action>> {
        let sink_record = self.nulls.apply(sink_record)?;
        let SinkRecord { record, origin } = &*sink_record;
        let id_source = if settings.omits_ids && record.value.value != Value::Null {
            IdSource::Service
        } else if settings.ignores_key.holds_for(&record.topic) {
            settings.ids_without_key
        } else {
            IdSource::Key
        };

        let has_key_id = id_source == IdSource::Key && record.key.value != Value::Null;
        let document = match (&record.value.value, settings.on_tombstone) {
            (Value::Null, OnTombstone::Delete) if has_key_id => None,
            (Value::Null, OnTombstone::Delete | OnTombstone::Ignore) => return Ok(None),
            (Value::Null, OnTombstone::Fail) => {
                return Err(invalid(
                    "the value is null, and behavior.on.null.values is `fail`",
                ));
            }
            _ => Some(self.document(settings, record)?),
        };

        let id = match id_source {
            IdSource::Key => key_id(record)?,
            IdSource::Position => {
                // Two topics that a transform has renamed to one would get the same ids.
                format!("{}+{}+{}", origin.topic, origin.partition, origin.offset)
            }
            IdSource::Service => String::new(),
        };

        let is_stream = settings.targets.data_streams.is_some();
        let mode = if id_source == IdSource::Service {
            Mode::Unnamed
        } else if is_stream && id_source == IdSource::Key {
            Mode::AppendByKey
        } else if is_stream {
            Mode::Append
        } else if id_source != IdSource::Key {
            Mode::Replace
        } else if settings.upserts {
            Mode::Conditional
        } else if let Some(name) = &settings.version_header {
            Mode::Versioned(header_version(record, name)?)
        } else {
            Mode::Versioned(origin.offset)
        };

        Ok(Some(Action {
            record: place,
            id,
            document,
            mode,
        }))
    }

    fn document(&mut self, settings: &Settings, record: &Record) -> Result<Document> {
        let mut value = document::plain(&record.value, style(settings, record))?;
        if let (Some(streams), Value::Map(members)) = (&settings.targets.data_streams, &mut value) {
            document::set_timestamp(members, &streams.timestamp, record);
        }

        // In an update, anything but an object would make the service refuse the whole request.
        let mut json = Vec::new();
        self.json.write(None, &value, &mut json)?;
        if !json.starts_with(b"{") {
            return Err(invalid(
                "the value is not a struct or a map with string keys; check value.converter",
            ));
        }
        Ok(Document { value, json })
    }
}

pub fn style(settings: &Settings, record: &Record) -> Style {
    Style {
        is_mapped: !settings.ignores_schema.holds_for(&record.topic),
        has_compact_maps: settings.has_compact_maps,
    }
}

fn key_id(record: &Record) -> Result<String> {
    let id = match &record.key.value {
        Value::String(text) => text.clone(),
        Value::Int8(number) => number.to_string(),
        Value::Int16(number) => number.to_string(),
        Value::Int32(number) => number.to_string(),
        Value::Int64(number) => number.to_string(),
        Value::Null => {
            return Err(invalid(
                "the key is the id of the document and cannot be null; see key.ignore",
            ));
        }
        _ => {
            return Err(invalid(
                "the key is the id of the document and must be a string or an integer; the \
                 transform ExtractField$Key takes one from a struct",
            ));
        }
    };

    if id.is_empty() || id.len() > ID_BYTES_MAX {
        return Err(Error::Data(format!(
            "the key is the id of the document and must have 1 to {ID_BYTES_MAX} bytes"
        )));
    }
    Ok(id)
}

fn header_version(record: &Record, name: &str) -> Result<i64> {
    let header = record.headers.iter().rfind(|header| header.name == name);
    let version = header.and_then(|header| {
        let text = plain_text(header.value.schema.as_deref(), &header.value.value).ok()?;
        text.parse().ok()
    });

    version.filter(|version| *version >= 0).ok_or_else(|| {
        Error::Data(format!(
            "the header `{name}` is missing, or is not a whole number from 0 up"
        ))
    })
}

fn invalid(reason: &str) -> Error {
    Error::Data(reason.to_owned())
}
