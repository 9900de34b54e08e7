//! The states of a transactional id, with Kafka's numbers and names.

/// The state of a transactional id.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Status {
    /// A producer has initialized the id, and has not begun a transaction.
    Empty,
    /// A transaction is open.
    Ongoing,
    /// The transaction will be committed. Some of its partitions may lack the marker.
    PrepareCommit,
    /// The transaction will be aborted. Some of its partitions may lack the marker.
    PrepareAbort,
    /// The last transaction is committed.
    CompleteCommit,
    /// The last transaction is aborted.
    CompleteAbort,
}

impl Status {
    /// All states, in the order of their numbers.
    pub(crate) const ALL: [Status; 6] = [
        Status::Empty,
        Status::Ongoing,
        Status::PrepareCommit,
        Status::PrepareAbort,
        Status::CompleteCommit,
        Status::CompleteAbort,
    ];

    /// The names of the states that Kafka's broker only has in memory.
    const TRANSIENT: [&str; 2] = ["Dead", "PrepareEpochFence"];

    /// The state with this number in a record. Kafka writes no other numbers.
    pub(crate) fn from_record(number: i8) -> Option<Status> {
        Self::ALL
            .into_iter()
            .find(|status| status.to_record() == number)
    }

    /// Its number in a record.
    pub(crate) fn to_record(self) -> i8 {
        self as i8
    }

    /// Kafka's name.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Status::Empty => "Empty",
            Status::Ongoing => "Ongoing",
            Status::PrepareCommit => "PrepareCommit",
            Status::PrepareAbort => "PrepareAbort",
            Status::CompleteCommit => "CompleteCommit",
            Status::CompleteAbort => "CompleteAbort",
        }
    }

    /// Whether Kafka has a state of this name.
    pub(crate) fn is_name(name: &str) -> bool {
        Self::TRANSIENT.contains(&name) || Self::ALL.iter().any(|status| status.name() == name)
    }

    /// The decision, if it is made but not complete: true for a commit.
    pub(crate) fn prepared(self) -> Option<bool> {
        match self {
            Status::PrepareCommit => Some(true),
            Status::PrepareAbort => Some(false),
            _ => None,
        }
    }
}
