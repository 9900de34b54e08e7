//! The entries of a history.

use milena_machine::{EventKind, Note, Subject};
use milena_types::NodeId;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// Something to record.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct NewEvent {
    /// Whose history it belongs to.
    pub subject: Subject,
    /// What has happened.
    pub kind: EventKind,
    /// The other broker that it is about, such as the replica that left an ISR.
    pub broker: Option<NodeId>,
    /// One sentence. It must name only what those may see who may describe the subject.
    pub text: String,
}

impl NewEvent {
    /// The event that `note` reports, if it reports one.
    pub fn of(note: &Note) -> Option<NewEvent> {
        let (subject, kind) = note.event.clone()?;
        Some(NewEvent {
            subject,
            kind,
            broker: None,
            text: note.event_text.as_ref().unwrap_or(&note.line).clone(),
        })
    }
}

/// Something that has happened once, or several times in a row.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Event {
    /// When it happened first, in milliseconds since 1970.
    pub time: i64,
    /// When it happened last.
    pub last_time: i64,
    /// How often it happened.
    pub count: u32,
    /// The node that has recorded it.
    pub node: i32,
    /// What has happened.
    #[serde(serialize_with = "write_kind", deserialize_with = "read_kind")]
    pub kind: EventKind,
    /// As [`NewEvent::broker`].
    pub broker: Option<i32>,
    /// The topic and the partition of the log that it is about, in the history of a broker.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub log: Option<(String, i32)>,
    /// One sentence, which may quote clients.
    pub text: String,
}

fn write_kind<S: Serializer>(kind: &EventKind, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_str(kind.name())
}

fn read_kind<'de, D: Deserializer<'de>>(deserializer: D) -> Result<EventKind, D::Error> {
    Ok(EventKind::from_name(&String::deserialize(deserializer)?))
}
