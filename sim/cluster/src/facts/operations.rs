//! What the operations of clients and the results of audits are about.

use milena_types::Offset;
use serde::{Deserialize, Serialize};

use super::subject::Subject;
use crate::observation::{Awaited, Observation, OfMember, OfQueue, OfTransaction, RecordId};

/// An operation of a client, or its result.
#[derive(Clone, Default, Debug, Serialize, Deserialize)]
pub struct Operation {
    pub(crate) subjects: Vec<Subject>,
    /// The offset in its partition.
    pub(crate) offset: Option<i64>,
    /// The name of the record that is given to a producer.
    pub(crate) sends: Option<String>,
    /// The name of the record whose result this is.
    pub(crate) ends: Option<String>,
}

impl Operation {
    /// An operation on `partition`, at `offset` if that is known.
    pub fn on(partition: impl ToString, offset: Option<Offset>) -> Operation {
        Operation {
            subjects: vec![Subject::Partition(partition.to_string())],
            offset: offset.map(Offset::get),
            ..Operation::default()
        }
    }

    /// It gives the record with this name to a producer.
    #[must_use]
    pub fn sending(mut self, record: impl ToString) -> Operation {
        self.sends = Some(record.to_string());
        self
    }

    /// It is the result of the record with this name.
    #[must_use]
    pub fn ending(mut self, record: impl ToString) -> Operation {
        self.ends = Some(record.to_string());
        self
    }

    fn about(mut self, subject: Subject) -> Operation {
        self.subjects.push(subject);
        self
    }

    /// Its partition, if it has one.
    pub(crate) fn partition(&self) -> Option<&str> {
        self.subjects.iter().find_map(|subject| match subject {
            Subject::Partition(name) => Some(name.as_str()),
            _ => None,
        })
    }
}

pub(super) fn operation_of(seen: &Observation) -> Operation {
    let at = |offset: Option<Offset>| match seen.tp() {
        Some(tp) => Operation::on(tp, offset),
        None => Operation::default(),
    };
    let name = |record: &RecordId| record.to_string();

    match seen {
        Observation::Sent { payload } => at(None).sending(name(&payload.record)),
        Observation::Acked { record, offset, .. } => at(*offset).ending(name(record)),
        Observation::Failed { record, .. } => at(None).ending(name(record)),
        Observation::Fetched { from, .. } | Observation::Damaged { from, .. } => at(Some(*from)),
        Observation::EpochTold { offset, .. } => at(Some(*offset)),
        Observation::Member {
            what: OfMember::Got { records, .. },
            ..
        } => at(records.first().map(|(offset, _)| *offset)).about(Subject::Groups),
        Observation::Member { .. } | Observation::Group { .. } => at(None).about(Subject::Groups),
        Observation::Coordinator { partition, .. } => Operation::on(partition, None),
        Observation::CleanStop { dir, .. } | Observation::Witness { dir, .. } => {
            Operation::on(dir, None)
        }
        Observation::Transaction(what) => of_transaction(what).about(Subject::Transactions),
        Observation::Queue(OfQueue::Got(job, _)) => {
            Operation::on(job.tp, Some(job.offset)).about(Subject::Queues)
        }
        Observation::Quorum { .. } | Observation::Metadata { .. } | Observation::Voter { .. } => {
            at(None).about(Subject::Quorum)
        }
        Observation::Waited(stall) => match stall.what {
            Awaited::Record(tp) => Operation::on(tp, None),
            Awaited::Commit | Awaited::Rebalance(_) => at(None).about(Subject::Groups),
            Awaited::Transaction => at(None).about(Subject::Transactions),
            Awaited::StableOffset(tp, _) => Operation::on(tp, None).about(Subject::Transactions),
        },
        _ => at(None),
    }
}

fn of_transaction(what: &OfTransaction) -> Operation {
    let name = |record: &u64| format!("#{record}");
    match what {
        OfTransaction::Sent { tp, record, .. } => Operation::on(tp, None).sending(name(record)),
        OfTransaction::Appended(record, _) | OfTransaction::OutOfSequence(record) => {
            Operation::default().ending(name(record))
        }
        OfTransaction::Read(read) => Operation::on(read.tp, Some(read.from)),
        _ => Operation::default(),
    }
}
