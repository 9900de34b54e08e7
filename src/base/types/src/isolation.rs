//! The isolation level of consumers.

/// `isolation.level` (KIP-98).
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Isolation {
    /// All records below the high watermark.
    #[default]
    ReadUncommitted,
    /// Without records of open and aborted transactions.
    ReadCommitted,
}

impl Isolation {
    /// The value on the wire.
    pub fn code(self) -> i8 {
        match self {
            Isolation::ReadUncommitted => 0,
            Isolation::ReadCommitted => 1,
        }
    }

    /// Decodes the value from the wire. Unknown values, which make Kafka fail, mean
    /// `ReadUncommitted`.
    pub fn from_code(code: i8) -> Isolation {
        match code {
            1 => Isolation::ReadCommitted,
            _ => Isolation::ReadUncommitted,
        }
    }
}
