//! Control records: their keys, and the markers that end a transaction. KRaft's control records
//! have messages of `milena-wire` as values, which are plain bytes here.

use crate::{BatchError, Record};

/// The version of the keys, and of the values that have one.
const VERSION: i16 = 0;

/// The type of a control record.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum ControlRecordType {
    /// The transaction was aborted (KIP-98).
    Abort,
    /// The transaction was committed (KIP-98).
    Commit,
    /// A KRaft leader was elected (KIP-595).
    LeaderChange,
    /// The first record of a snapshot (KIP-630).
    SnapshotHeader,
    /// The last record of a snapshot (KIP-630).
    SnapshotFooter,
    /// The new version of the KRaft protocol (KIP-853).
    KRaftVersion,
    /// The new voter set (KIP-853).
    KRaftVoters,
    /// A type that this version does not know. Readers skip it.
    Unknown(i16),
}

impl ControlRecordType {
    /// The type with this number.
    pub const fn from_wire(number: i16) -> ControlRecordType {
        match number {
            0 => ControlRecordType::Abort,
            1 => ControlRecordType::Commit,
            2 => ControlRecordType::LeaderChange,
            3 => ControlRecordType::SnapshotHeader,
            4 => ControlRecordType::SnapshotFooter,
            5 => ControlRecordType::KRaftVersion,
            6 => ControlRecordType::KRaftVoters,
            other => ControlRecordType::Unknown(other),
        }
    }

    /// The number of the type.
    pub const fn number(self) -> i16 {
        match self {
            ControlRecordType::Abort => 0,
            ControlRecordType::Commit => 1,
            ControlRecordType::LeaderChange => 2,
            ControlRecordType::SnapshotHeader => 3,
            ControlRecordType::SnapshotFooter => 4,
            ControlRecordType::KRaftVersion => 5,
            ControlRecordType::KRaftVoters => 6,
            ControlRecordType::Unknown(number) => number,
        }
    }

    /// The key of a control record of this type: version 0, then the number.
    pub const fn key(self) -> [u8; 4] {
        let [v0, v1] = VERSION.to_be_bytes();
        let [n0, n1] = self.number().to_be_bytes();
        [v0, v1, n0, n1]
    }
}

/// The decoded key of a control record.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ControlKey {
    /// The version of the key; newer versions may have more fields.
    pub version: i16,
    /// The type.
    pub kind: ControlRecordType,
}

/// The marker that ends a transaction.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct EndMarker {
    /// Whether the transaction was committed or aborted.
    pub committed: bool,
    /// The epoch of the transaction coordinator that wrote the marker.
    pub coordinator_epoch: i32,
}

impl EndMarker {
    /// The type of the control record.
    pub const fn kind(self) -> ControlRecordType {
        if self.committed {
            ControlRecordType::Commit
        } else {
            ControlRecordType::Abort
        }
    }

    /// The value of the control record: version 0, then the coordinator epoch.
    pub const fn value(self) -> [u8; 6] {
        let [v0, v1] = VERSION.to_be_bytes();
        let [e0, e1, e2, e3] = self.coordinator_epoch.to_be_bytes();
        [v0, v1, e0, e1, e2, e3]
    }
}

/// Decodes the key of a control record. Newer versions may have more than the first four bytes.
pub fn read_control(record: &Record) -> Result<ControlKey, BatchError> {
    let Some(key) = &record.key else {
        return Err(BatchError::Control("it has no key"));
    };
    let Some(key) = key.first_chunk::<4>() else {
        return Err(BatchError::Control("its key is shorter than four bytes"));
    };

    let version = i16::from_be_bytes([key[0], key[1]]);
    if version < 0 {
        return Err(BatchError::Control("the version of its key is negative"));
    }

    Ok(ControlKey {
        version,
        kind: ControlRecordType::from_wire(i16::from_be_bytes([key[2], key[3]])),
    })
}

/// Decodes the end marker of a transaction; `None` if `record` is another control record.
pub fn read_end_marker(record: &Record) -> Result<Option<EndMarker>, BatchError> {
    let committed = match read_control(record)?.kind {
        ControlRecordType::Abort => false,
        ControlRecordType::Commit => true,
        _ => return Ok(None),
    };

    let Some(value) = &record.value else {
        return Err(BatchError::Control("the marker has no value"));
    };
    let Some(value) = value.first_chunk::<6>() else {
        return Err(BatchError::Control("the marker is shorter than six bytes"));
    };

    let version = i16::from_be_bytes([value[0], value[1]]);
    if version < 0 {
        return Err(BatchError::Control("the version of the marker is negative"));
    }

    let coordinator_epoch = i32::from_be_bytes([value[2], value[3], value[4], value[5]]);
    Ok(Some(EndMarker {
        committed,
        coordinator_epoch,
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn type_numbers_match_kafka_and_unknown_ones_are_kept() {
        for number in -1..9 {
            assert_eq!(ControlRecordType::from_wire(number).number(), number);
        }

        assert_eq!(ControlRecordType::LeaderChange.key(), [0, 0, 0, 2]);
        assert_eq!(
            ControlRecordType::from_wire(7),
            ControlRecordType::Unknown(7)
        );
    }
}
