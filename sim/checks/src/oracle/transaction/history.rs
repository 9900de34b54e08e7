//! Constructed histories for tests of the oracles of transactions.

use milena_types::Offset;

pub(crate) use crate::observation::OfTransaction::Committing;
use crate::observation::{CommittedRead, Observation, OfTransaction};
pub(crate) use crate::oracle::history::TP;
use crate::plan::PlanPartition;

pub(crate) fn sent(transaction: u64, record: u64) -> OfTransaction {
    OfTransaction::Sent {
        transaction,
        record,
        tp: TP,
        key: None,
        source: None,
    }
}

pub(crate) fn fetched(tp: PlanPartition, records: &[u64]) -> CommittedRead {
    let records = records
        .iter()
        .map(|record| (Offset(*record as i64), *record))
        .collect();

    let next = Offset(100);
    CommittedRead {
        tp,
        from: Offset::ZERO,
        next,
        stable: next,
        high_watermark: next,
        records,
    }
}

pub(crate) fn read(records: &[u64]) -> OfTransaction {
    OfTransaction::Read(fetched(TP, records))
}

pub(crate) fn end(records: &[u64]) -> OfTransaction {
    OfTransaction::End {
        asked: u64::MAX,
        reads: vec![fetched(TP, records)],
    }
}

pub(crate) fn fires(history: impl IntoIterator<Item = OfTransaction>) -> Vec<&'static str> {
    let history: Vec<_> = history.into_iter().map(Observation::Transaction).collect();
    crate::oracle::history::fires(&history)
}
