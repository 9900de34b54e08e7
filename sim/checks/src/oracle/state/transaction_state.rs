//! A transaction coordinator has the last record of each transactional id (G11). Each of
//! them fences the producers of earlier epochs (KIP-98).

use std::collections::BTreeMap;

use milena_batch::{Batch, Record};
use milena_machine::Decide;
use milena_transaction::{Request, Transactions};
use milena_types::PartitionIndex;
use milena_wire::Str;
use milena_wire::messages::add_offsets_to_txn_request::AddOffsetsToTxnRequest;
use milena_wire::messages::end_txn_request::EndTxnRequest;
use milena_wire::messages::transaction_log_value::TransactionLogValue;
use milena_wire::transaction_record::TransactionRecord;

use super::replay::{Model, Replays};
use super::{AUDIT, Audit, Verdict, any_time, never_falls};
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::Plan;

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "transaction-state",
    promise: "A transaction coordinator has the last record of each id, and fences old producer \
              epochs",
    guarantees: &["G11", "X1"],
    observes: &[AUDIT],
    holds: WITHIN_PROMISES,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(_: &Plan) -> Box<dyn Oracle> {
    Box::new(TransactionState::default())
}

#[derive(Default)]
struct TransactionState(Replays<LastRecords>);

#[derive(Default)]
struct LastRecords(BTreeMap<Str, TransactionLogValue>);

impl Oracle for TransactionState {
    fn audit(&mut self, audit: &Audit) -> Verdict {
        self.0
            .check_coordinator(audit, |core: &Transactions, model| {
                core.digest().compare(&model.0.iter().collect())?;

                let mut copy = core.clone();
                model
                    .0
                    .iter()
                    .try_for_each(|(id, last)| check_fence(&mut copy, id, last))
            })
    }
}

impl Model for LastRecords {
    fn apply(&mut self, _: &Batch, record: &Record) -> Result<(), String> {
        let key = record.key.clone().unwrap_or_default();
        let decoded = TransactionRecord::decode(&key, record.value.as_ref());
        let TransactionRecord::TransactionLog(key, value) =
            decoded.map_err(|error| error.to_string())?;

        let id = key.transactional_id;
        if let Some((before, after)) = self.0.remove(&id).zip(value.as_ref())
            && before.producer_id == after.producer_id
        {
            let what = format!("the producer epoch of {id}");
            never_falls(&what, before.producer_epoch, after.producer_epoch)?;
        }
        self.0.extend(value.map(|value| (id, value)));
        Ok(())
    }
}

/// Fails if an earlier epoch, or another producer, can change the transaction of `id`.
fn check_fence(
    core: &mut Transactions,
    id: &Str,
    last: &TransactionLogValue,
) -> Result<(), String> {
    let earlier = (last.producer_id, last.producer_epoch - 1);
    let stranger = (i64::MAX, last.producer_epoch);

    for (producer_id, producer_epoch) in [earlier, stranger] {
        let add = Request::AddOffsets {
            version: 4,
            request: AddOffsetsToTxnRequest {
                transactional_id: id.clone(),
                producer_id,
                producer_epoch,
                ..Default::default()
            },
            partition: PartitionIndex(i32::MAX),
        };
        let commit = |version| Request::EndTxn {
            version,
            request: EndTxnRequest {
                transactional_id: id.clone(),
                producer_id,
                producer_epoch,
                committed: true,
                ..Default::default()
            },
        };

        // From version 5 on, EndTxn follows KIP-890.
        for request in [add, commit(4), commit(5)] {
            if !core
                .decide(0, request.clone(), any_time())
                .records
                .is_empty()
            {
                return Err(format!(
                    "a fenced producer could change {id}; {request:?} after {last:?}"
                ));
            }
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use milena_types::{LeaderEpoch, Offset};
    use milena_wire::messages::transaction_log_key::TransactionLogKey;

    use super::*;
    use crate::oracle::state::examples::*;

    #[test]
    fn a_coordinator_that_lacks_a_transaction_is_reported() {
        on_a_node(async |node| {
            let key = TransactionLogKey {
                transactional_id: "a".into(),
            };
            let open = TransactionLogValue {
                transaction_status: 1,
                transaction_partitions: Some(Vec::new()),
                ..Default::default()
            };
            let record = TransactionRecord::TransactionLog(key, Some(open));
            let encoded = record.encode(1).unwrap();
            let written = written("t-0", plain(&encoded.key, &encoded.value.unwrap()));

            let settings = milena_transaction::Settings {
                max_timeout: std::time::Duration::ZERO,
                id_expiration: std::time::Duration::ZERO,
                timeout_check_interval: std::time::Duration::ZERO,
                expiration_check_interval: std::time::Duration::ZERO,
                allows_two_phase_commit: false,
                transaction_version: 2,
            };
            let mut core = Transactions::new(settings, LeaderEpoch(1));
            assert_eq!(
                fires(&node, &written, &[(&core, &loaded("t-0"))]),
                ["transaction-state"]
            );

            core.apply(
                &milena_transaction::Record {
                    record,
                    value_version: 1,
                },
                Offset::ZERO,
            );
            assert!(fires(&node, &written, &[(&core, &loaded("t-0"))]).is_empty());
        });
    }
}
