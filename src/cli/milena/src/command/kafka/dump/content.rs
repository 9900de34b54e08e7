//! Shows the key and the value of a record. Pure.

use bytes::Bytes;
use clap::Args;
use milena_batch::{ControlRecordType, Record, read_control, read_end_marker};

use crate::command::kafka::failure::Outcome;
use crate::command::kafka::java::object;
use crate::command::kafka::stored::{self, Definitions, prefix};

#[derive(Args)]
pub struct ContentOptions {
    /// Print keys and values as text
    #[arg(long)]
    print_data_log: bool,
    /// Decode the records of __consumer_offsets
    #[arg(long)]
    offsets_decoder: bool,
    /// Decode the records of __transaction_state
    #[arg(long)]
    transaction_log_decoder: bool,
    /// Decode the records of __cluster_metadata
    #[arg(long)]
    cluster_metadata_decoder: bool,
    /// Decode the records of __remote_log_metadata
    #[arg(long)]
    remote_log_metadata_decoder: bool,
    /// Decode the records of __share_group_state
    #[arg(long)]
    share_group_state_decoder: bool,
}

pub struct Content {
    format: Option<Format>,
    common: Definitions,
}

enum Format {
    Text,
    Coordinator(Definitions),
    Framed(Definitions),
}

impl Content {
    pub fn new(options: &ContentOptions) -> Content {
        let format = if options.offsets_decoder {
            Some(Format::Coordinator(Definitions::of(stored::GROUPS)))
        } else if options.transaction_log_decoder {
            Some(Format::Coordinator(Definitions::of(stored::TRANSACTIONS)))
        } else if options.cluster_metadata_decoder {
            Some(Format::Framed(Definitions::of(stored::METADATA)))
        } else if options.remote_log_metadata_decoder {
            Some(Format::Framed(Definitions::of(stored::REMOTE_LOGS)))
        } else if options.share_group_state_decoder {
            Some(Format::Coordinator(Definitions::of(stored::SHARE_STATE)))
        } else {
            options.print_data_log.then_some(Format::Text)
        };

        let common = Definitions::of(stored::COMMON);
        Content { format, common }
    }

    pub fn is_shown(&self) -> bool {
        self.format.is_some()
    }

    /// The end of the line of a record. One that cannot be decoded does not end the dump.
    pub fn of_data(&self, record: &Record) -> String {
        let offset = record.offset;
        match &self.format {
            None => String::new(),
            Some(Format::Text) => {
                text("key", record.key.as_ref()) + &text("payload", record.value.as_ref())
            }
            Some(Format::Coordinator(definitions)) => {
                match self.of_coordinator(definitions, record) {
                    Ok(shown) => shown,
                    Err(failure) => format!(" key: Error at offset {offset}, skipping. {failure}"),
                }
            }
            Some(Format::Framed(definitions)) => {
                match definitions.framed(&record.value.clone().unwrap_or_default()) {
                    Ok(json) => format!(" payload: {json}"),
                    Err(failure) => format!(" payload: Error at {offset}, skipping. {failure}"),
                }
            }
        }
    }

    /// The end of the line of a control record.
    pub fn of_control(&self, record: &Record) -> Outcome<String> {
        if let Some(marker) = read_end_marker(record)? {
            let end = if marker.committed { "COMMIT" } else { "ABORT" };
            let epoch = marker.coordinator_epoch;
            return Ok(format!(" endTxnMarker: {end} coordinatorEpoch: {epoch}"));
        }

        let (label, name) = match read_control(record)?.kind {
            ControlRecordType::LeaderChange => ("LeaderChange:", "LeaderChangeMessage"),
            ControlRecordType::SnapshotHeader => ("SnapshotHeader", "SnapshotHeaderRecord"),
            ControlRecordType::SnapshotFooter => ("SnapshotFooter", "SnapshotFooterRecord"),
            ControlRecordType::KRaftVersion => ("KRaftVersion", "KRaftVersionRecord"),
            ControlRecordType::KRaftVoters => ("KRaftVoters", "VotersRecord"),
            other => return Ok(format!(" controlType: UNKNOWN({})", other.number())),
        };
        let value = record.value.clone().unwrap_or_default();
        Ok(format!(" {label} {}", self.common.control(name, &value)?))
    }

    fn of_coordinator(&self, definitions: &Definitions, record: &Record) -> Outcome<String> {
        let key = record.key.as_ref().ok_or("it has no key")?;
        let kind = prefix(key)?.to_string();
        let Some(fields) = definitions.key(key)? else {
            let offset = record.offset;
            return Ok(format!(
                " key: Unknown record type {kind} at offset {offset}, skipping."
            ));
        };
        let shown_key = object([("type", kind.as_str().into()), ("data", fields)]);

        let Some(value) = &record.value else {
            return Ok(format!(" key: {shown_key} payload: <DELETE>"));
        };
        let version = prefix(value)?.to_string();
        let mut fields = definitions.value(key, value)?;
        self.common.expand_members(&mut fields);

        let payload = object([("version", version.as_str().into()), ("data", fields)]);
        Ok(format!(" key: {shown_key} payload: {payload}"))
    }
}

fn text(label: &str, bytes: Option<&Bytes>) -> String {
    let shown = bytes.map(|bytes| format!(" {label}: {}", String::from_utf8_lossy(bytes)));
    shown.unwrap_or_default()
}
