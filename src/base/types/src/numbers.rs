//! Newtypes for offsets, epochs, ids and sequences. There are no implicit conversions between them.

use std::fmt;

macro_rules! number {
    ($(#[$doc:meta])* $name:ident($raw:ty)) => {
        $(#[$doc])*
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
        #[repr(transparent)]
        pub struct $name(pub $raw);

        impl $name {
            /// The value on the wire.
            #[inline]
            pub const fn get(self) -> $raw {
                self.0
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                self.0.fmt(f)
            }
        }

        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, "{}({})", stringify!($name), self.0)
            }
        }
    };
}

macro_rules! position {
    ($(#[$doc:meta])* $name:ident) => {
        $(#[$doc])*
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
        #[repr(transparent)]
        pub struct $name(pub Offset);

        impl $name {
            /// The value as a plain offset.
            #[inline]
            pub const fn offset(self) -> Offset {
                self.0
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                self.0.fmt(f)
            }
        }

        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, "{}({})", stringify!($name), self.0.0)
            }
        }
    };
}

number! {
    /// The offset of a record in a partition's log.
    Offset(i64)
}
number! {
    /// The leader epoch of a partition or of the metadata log. Never falls along a log.
    LeaderEpoch(i32)
}
number! {
    /// A producer id, which is never assigned twice. -1: none.
    ProducerId(i64)
}
number! {
    /// The epoch of a producer id. Producers with an older epoch are fenced. -1: none.
    ProducerEpoch(i16)
}
number! {
    /// The sequence number of a producer's record in a partition; wraps from `i32::MAX` to 0. -1:
    /// none.
    Sequence(i32)
}
number! {
    /// The id of a broker or controller. -1: none or unknown.
    NodeId(i32)
}
number! {
    /// The broker epoch: the offset of the broker's registration record. It identifies an
    /// incarnation of the broker. -1: not registered.
    BrokerEpoch(i64)
}
number! {
    /// The index of a partition in its topic.
    PartitionIndex(i32)
}
number! {
    /// The partition epoch. Rises by one with each change of the partition's registration.
    PartitionEpoch(i32)
}

position! {
    /// The high watermark: all records below it are committed.
    HighWatermark
}
position! {
    /// The log end offset: the offset of the next record.
    LogEndOffset
}
position! {
    /// The log start offset: the first offset that can be read.
    LogStartOffset
}
position! {
    /// The last stable offset: the first offset of the oldest open transaction, or the high
    /// watermark if there is none.
    LastStableOffset
}

impl Offset {
    /// The first offset of a log.
    pub const ZERO: Offset = Offset(0);

    /// This offset plus `count`. Panics on overflow, which no real log reaches.
    #[inline]
    pub fn plus(self, count: i64) -> Offset {
        Offset(self.0.checked_add(count).expect("an offset fits 63 bits"))
    }

    /// The next offset.
    #[inline]
    pub fn next(self) -> Offset {
        self.plus(1)
    }

    /// The distance from `earlier` to this offset; negative if this offset is lower.
    #[inline]
    pub fn since(self, earlier: Offset) -> i64 {
        self.0
            .checked_sub(earlier.0)
            .expect("a distance between offsets fits 64 bits")
    }
}

impl LeaderEpoch {
    /// The epoch is unknown.
    pub const UNKNOWN: LeaderEpoch = LeaderEpoch(-1);

    /// The next epoch.
    pub fn next(self) -> LeaderEpoch {
        let next = self.0.checked_add(1);
        LeaderEpoch(next.expect("fewer than 2^31 leader changes"))
    }
}

impl PartitionEpoch {
    /// The next epoch.
    pub fn next(self) -> PartitionEpoch {
        let next = self.0.checked_add(1);
        PartitionEpoch(next.expect("fewer than 2^31 partition changes"))
    }
}

impl NodeId {
    /// No node, or an unknown one.
    pub const NONE: NodeId = NodeId(-1);
}

impl ProducerId {
    /// The producer is not idempotent.
    pub const NONE: ProducerId = ProducerId(-1);

    /// Whether the producer is idempotent.
    pub fn is_idempotent(self) -> bool {
        self.0 >= 0
    }
}

impl ProducerEpoch {
    /// The producer is not idempotent.
    pub const NONE: ProducerEpoch = ProducerEpoch(-1);
}

impl Sequence {
    /// The producer is not idempotent.
    pub const NONE: Sequence = Sequence(-1);

    /// The sequence after `count` more records. Sequences wrap from `i32::MAX` to 0 (KIP-98).
    pub fn plus(self, count: i32) -> Sequence {
        assert!(
            self.0 >= 0 && count >= 0,
            "invalid sequence arithmetic: {self:?} + {count}"
        );
        let sum = i64::from(self.0) + i64::from(count);
        Sequence((sum % (i64::from(i32::MAX) + 1)) as i32)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sequences_wrap_to_zero() {
        assert_eq!(Sequence(i32::MAX).plus(1), Sequence(0));
        assert_eq!(Sequence(i32::MAX - 1).plus(3), Sequence(1));
        assert_eq!(Sequence(5).plus(0), Sequence(5));
    }

    #[test]
    #[should_panic(expected = "fits 63 bits")]
    fn offsets_never_wrap() {
        let _ = Offset(i64::MAX).next();
    }
}
