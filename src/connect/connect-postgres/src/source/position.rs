//! How far the source has come, and the same as an offset in Debezium's format. Pure.

use serde_json::{Value as Json, json};

use super::pgoutput::Lsn;

/// The last delivered change of a transaction that is not completely delivered.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct Change {
    pub xid: u32,
    pub lsn: Lsn,
    /// Its number among the changes at `lsn`, from 1, since COPY logs many rows at once. 0 for the
    /// begin.
    pub number: u64,
    /// Debezium's `messageType`.
    pub kind: &'static str,
    /// Whether only its first record is known to be delivered. Debezium gives one offset to a delete,
    /// its tombstone and the create under a new key, and may end between them.
    pub is_partial: bool,
}

impl Change {
    /// `None` if the offset is not inside a transaction.
    fn from_offset(offset: &Json) -> Option<Change> {
        let name = offset["messageType"].as_str().unwrap_or("INSERT");
        let kinds = ["BEGIN", "INSERT", "UPDATE", "DELETE", "TRUNCATE", "MESSAGE"];
        let kind = kinds.into_iter().find(|kind| *kind == name)?;
        let number = if kind == "BEGIN" {
            0
        } else {
            offset["lsn_events_processed"].as_u64().unwrap_or(1)
        };

        Some(Change {
            xid: offset["txId"].as_i64()?.try_into().ok()?,
            lsn: offset["lsn_proc"].as_i64()?,
            number,
            kind,
            is_partial: offset[BOUNDS_SLOT].is_null() || offset[PARTIAL] == true,
        })
    }
}

/// The field that marks our offsets. We confirm only what is stored, so a slot beyond such an
/// offset has lost changes. Some releases of Debezium advance the slot of a quiet table without
/// storing an offset.
const BOUNDS_SLOT: &str = "bounds_slot";
/// Keeps `Change::is_partial` if we store an offset before the server has sent that change again.
const PARTIAL: &str = "partial";

/// The last transaction that the server has sent, by which `Replay` recognises the log.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct Anchor {
    /// Where the record of its commit starts.
    pub lsn: Lsn,
    /// The time of its commit. `None` if the server has sent no transaction since `lsn`, where the
    /// stream began.
    pub micros: Option<i64>,
}

/// Names the log to which a position belongs.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct LogId {
    /// The system identifier, which a cluster shares with its standbys and copies.
    pub system: u64,
    pub timeline: Option<u32>,
}

/// An offset: a position, and what is known about its origin.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct Stored {
    pub position: Position,
    pub bounds_slot: bool,
    pub log: Option<LogId>,
}

impl Stored {
    /// `None` if the offset has no position in the log.
    pub fn from_offset(offset: &Json, publication: &str) -> Option<Stored> {
        let mut position = Position::from_offset(offset)?;

        // The anchor says which transactions the server sends before the offset. That no longer
        // holds with another publication, or after a user has moved the offset.
        if offset["anchor_for_lsn"] == position.commit
            && offset["anchor_for_publication"] == publication
        {
            let micros = offset["anchor_usec"].as_i64();
            position.anchor = offset["anchor_lsn"]
                .as_i64()
                .map(|lsn| Anchor { lsn, micros });
        }

        let system = offset["system_id"]
            .as_str()
            .and_then(|digits| digits.parse().ok());
        let timeline = offset["timeline"]
            .as_u64()
            .and_then(|timeline| timeline.try_into().ok());
        let log = system.map(|system| LogId { system, timeline });
        Some(Stored {
            position,
            bounds_slot: offset[BOUNDS_SLOT] == true,
            log,
        })
    }

    pub fn to_offset(self, publication: &str) -> Json {
        let mut offset = self.position.to_offset();
        offset[BOUNDS_SLOT] = self.bounds_slot.into();
        if self.position.change.is_some_and(|change| change.is_partial) {
            offset[PARTIAL] = true.into();
        }

        if let Some(anchor) = self.position.anchor {
            offset["anchor_lsn"] = anchor.lsn.into();
            if let Some(micros) = anchor.micros {
                offset["anchor_usec"] = micros.into();
            }
            offset["anchor_for_lsn"] = self.position.commit.into();
            offset["anchor_for_publication"] = publication.into();
        }

        if let Some(log) = self.log {
            // As text, since many tools round numbers of this size.
            offset["system_id"] = log.system.to_string().into();
            if let Some(timeline) = log.timeline {
                offset["timeline"] = timeline.into();
            }
        }
        offset
    }
}

#[derive(Clone, Copy, PartialEq, Debug, Default)]
pub enum Phase {
    InSnapshot,
    AfterSnapshot,
    #[default]
    Streaming,
}

#[derive(Clone, Copy, PartialEq, Debug, Default)]
pub struct Position {
    /// All transactions that were committed before it are delivered. The stream continues here.
    pub commit: Lsn,
    pub change: Option<Change>,
    pub phase: Phase,
    /// The time of the last transaction or of the snapshot, since 1970.
    pub micros: i64,
    pub anchor: Option<Anchor>,
}

impl Position {
    /// From Debezium's fields. `None` if the offset has no position in the log.
    pub fn from_offset(offset: &Json) -> Option<Position> {
        let number = |name: &str| offset[name].as_i64();
        let commit = number("lsn_commit")
            .or(number("lsn_proc"))
            .or(number("lsn"))?;

        // Debezium 2 wrote `true`.
        let is_snapshot = offset["snapshot"] == "INITIAL" || offset["snapshot"] == true;
        let is_completed =
            offset["snapshot_completed"] == true || offset["last_snapshot_record"] == true;
        let phase = match (is_snapshot, is_completed) {
            (true, false) => Phase::InSnapshot,
            (true, true) => Phase::AfterSnapshot,
            (false, _) => Phase::Streaming,
        };

        Some(Position {
            commit,
            change: Change::from_offset(offset),
            phase,
            micros: number("ts_usec").unwrap_or(0),
            anchor: None,
        })
    }

    /// Debezium's fields.
    fn to_offset(self) -> Json {
        let Position { commit, micros, .. } = self;
        match (self.phase, self.change) {
            (Phase::Streaming, Some(change)) => json!({
                "lsn": change.lsn,
                "lsn_proc": change.lsn,
                "lsn_commit": commit,
                "lsn_events_processed": change.number,
                "messageType": change.kind,
                "txId": change.xid,
                "ts_usec": micros,
            }),
            (Phase::Streaming, None) => json!({
                "lsn": commit,
                "lsn_proc": commit,
                "lsn_commit": commit,
                "messageType": "COMMIT",
                "ts_usec": micros,
            }),
            (phase, _) => {
                let is_over = phase == Phase::AfterSnapshot;
                json!({
                    "lsn": commit,
                    "ts_usec": micros,
                    "snapshot": "INITIAL",
                    "snapshot_completed": is_over,
                    "last_snapshot_record": is_over,
                })
            }
        }
    }

    /// Whether records of `change` may be missing, apart from the first.
    pub fn is_within(&self, change: &Change) -> bool {
        self.change.is_some_and(|last| {
            last.is_partial
                && (last.xid, last.lsn, last.number) == (change.xid, change.lsn, change.number)
        })
    }

    /// Whether `change` is delivered. The server sends a transaction again from its begin.
    pub fn covers(&self, change: &Change) -> bool {
        self.change.is_some_and(|last| {
            last.xid == change.xid && (change.lsn, change.number) <= (last.lsn, last.number)
        })
    }
}
