//! The records that brokers and controllers store, as Kafka's tools show them. Pure.

use base64::prelude::{BASE64_STANDARD, Engine};
use bytes::Bytes;
use milena_fields::{Message, to_json};
use milena_text::json::Json;
use milena_wire::Decoder;

use super::failure::Outcome;
use super::java::{constant, number, object};

// The folders of the definitions.
pub const GROUPS: &str = "group-coordinator";
pub const TRANSACTIONS: &str = "transaction-coordinator";
pub const SHARE_STATE: &str = "share-coordinator";
pub const METADATA: &str = "metadata";
pub const REMOTE_LOGS: &str = "storage";
/// Control records, and what consumers tell each other in a classic group.
pub const COMMON: &str = "clients";

/// By their numbers in the transaction log.
const TRANSACTION_STATES: [&str; 8] = [
    "Empty",
    "Ongoing",
    "PrepareCommit",
    "PrepareAbort",
    "CompleteCommit",
    "CompleteAbort",
    "Dead",
    "PrepareEpochFence",
];

/// The definitions in one folder.
pub struct Definitions(Vec<Message>);

impl Definitions {
    pub fn of(folder: &str) -> Definitions {
        Definitions(milena_fields::stored(folder))
    }

    /// The fields of a coordinator's key. `None` if its type is unknown.
    pub fn key(&self, key: &Bytes) -> Outcome<Option<Json<'static>>> {
        let Some(definition) = self.of_type("coordinator-key", prefix(key)?.into()) else {
            return Ok(None);
        };
        Ok(Some(to_json(definition, 0, &key.slice(2..))?))
    }

    /// The fields of the value that belongs to a known `key`.
    pub fn value(&self, key: &Bytes, value: &Bytes) -> Outcome<Json<'static>> {
        let definition = self.of_type("coordinator-value", prefix(key)?.into());
        let definition = definition.expect("each key has a value");
        let mut fields = to_json(definition, prefix(value)?, &value.slice(2..))?;

        if let Some(state) = fields.int("transactionStatus")
            && let Some(name) = TRANSACTION_STATES.get(state as usize)
        {
            fields.set("transactionStatus", *name);
        }
        Ok(fields)
    }

    /// A record of the metadata log or of tiered storage, with its type and version.
    pub fn framed(&self, frame: &Bytes) -> Outcome<Json<'static>> {
        let mut decoder = Decoder::new(frame);
        if decoder.unsigned_varint("frame version")? != 1 {
            return Err("the version of its frame is unknown".into());
        }
        let kind = decoder.unsigned_varint("record type")?;
        let version = decoder.unsigned_varint("record version")?;

        let definition = self
            .of_type("metadata", kind.into())
            .ok_or("its type is unknown")?;
        let version = i16::try_from(version).map_err(|_| "its version is unknown")?;
        Ok(object([
            ("type", constant(&definition.name).as_str().into()),
            ("version", number(version)),
            ("data", to_json(definition, version, &decoder.rest())?),
        ]))
    }

    /// The value of a control record, whose first field is its version.
    pub fn control(&self, name: &str, value: &Bytes) -> Outcome<Json<'static>> {
        Ok(to_json(self.named(name), prefix(value)?, value)?)
    }

    /// Decodes the subscriptions and assignments in `fields`, if they describe a classic group of
    /// consumers. Clients choose these bytes, and those that cannot be read stay as they are.
    pub fn expand_members(&self, fields: &mut Json<'static>) {
        let (Some("consumer"), Some(Json::Array(members))) =
            (fields.text("protocolType"), fields.get("members"))
        else {
            return;
        };

        let mut members = members.clone();
        for member in &mut members {
            for (key, name) in [
                ("subscription", "ConsumerProtocolSubscription"),
                ("assignment", "ConsumerProtocolAssignment"),
            ] {
                if let Some(decoded) = member.text(key).and_then(|text| self.embedded(name, text)) {
                    member.set(key, decoded);
                }
            }
        }
        fields.set("members", Json::Array(members));
    }

    fn embedded(&self, name: &str, base64: &str) -> Option<Json<'static>> {
        let bytes = Bytes::from(BASE64_STANDARD.decode(base64).ok()?);
        let version = prefix(&bytes).ok()?;
        to_json(self.named(name), version, &bytes.slice(2..)).ok()
    }

    fn named(&self, name: &str) -> &Message {
        let found = self.0.iter().find(|known| known.name == name);
        found.expect("the folder has this definition")
    }

    fn of_type(&self, role: &str, kind: i64) -> Option<&Message> {
        self.0
            .iter()
            .find(|known| known.role == role && known.key.map(i64::from) == Some(kind))
    }
}

/// The type at the start of a key, or the version at the start of a value.
pub fn prefix(bytes: &Bytes) -> Outcome<i16> {
    let start = bytes
        .first_chunk::<2>()
        .ok_or("it has fewer than two bytes")?;
    Ok(i16::from_be_bytes(*start))
}
