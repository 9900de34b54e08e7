//! Validates the batches of a leader's fetch response before any of them is written: they must be
//! complete, intact and in order, with epochs and voter sets that can follow the local log. Invalid
//! bytes of another replica then cannot stop this node. Invalid batches are dropped and fetched
//! again (KAFKA-18723). Pure.

use bytes::Bytes;
use milena_batch::Batch;
use milena_quorum::{Body, ControlRecord, FetchOutcome, Response, VoterSet, Voters, VotersOrigin};
use milena_types::{LeaderEpoch, Offset};

use crate::batches;
use crate::peers::Reply;

/// A valid batch and the voter set that it holds, if any.
#[derive(Debug)]
pub(crate) struct FetchedBatch {
    pub batch: Batch,
    pub voters: Option<Voters>,
}

/// The end of the local log.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LogTail {
    /// The epoch of the last batch.
    pub epoch: LeaderEpoch,
    /// The `kraft.version` in force there.
    pub kraft_version: i16,
}

/// A fetch response after validation.
pub(crate) struct Validated {
    /// `None` if the response should contain batches and has no valid one.
    pub response: Option<Response>,
    /// The batches before the first invalid one.
    pub batches: Vec<FetchedBatch>,
    /// What is wrong with the first invalid batch.
    pub error: Option<String>,
}

/// Validates the batches of `reply`, and narrows the range in its response to the valid ones.
pub(crate) fn validate(reply: Reply, tail: LogTail) -> Validated {
    let Reply {
        mut response,
        records,
    } = reply;

    let Body::Fetch {
        outcome: FetchOutcome::Records { base, end },
        ..
    } = &mut response.body
    else {
        return Validated {
            response: Some(response),
            batches: Vec::new(),
            error: None,
        };
    };

    let (batches, error) = valid_batches(records, tail, response.epoch);
    let (Some(first), Some(last)) = (batches.first(), batches.last()) else {
        let error = error.or(Some("it has no complete batch".to_owned()));
        return Validated {
            response: None,
            batches,
            error,
        };
    };

    *base = first.batch.header.base_offset;
    *end = last.batch.header.next_offset();
    Validated {
        response: Some(response),
        batches,
        error,
    }
}

fn valid_batches(
    mut records: Bytes,
    mut tail: LogTail,
    epoch_max: LeaderEpoch,
) -> (Vec<FetchedBatch>, Option<String>) {
    let mut valid: Vec<FetchedBatch> = Vec::new();

    // The last batch may be cut off. It is fetched again.
    loop {
        let batch = match Batch::split_first(&mut records) {
            Ok(Some(batch)) => batch,
            Ok(None) => return (valid, None),
            Err(error) => return (valid, Some(error.to_string())),
        };

        let expected = valid.last().map(|last| last.batch.header.next_offset());
        match check_batch(&batch, expected, &mut tail, epoch_max) {
            Ok(voters) => valid.push(FetchedBatch { batch, voters }),
            Err(reason) => {
                let base = batch.header.base_offset;
                return (valid, Some(format!("the batch at {base}: {reason}")));
            }
        }
    }
}

/// Checks that `batch` is intact and can follow `tail` at the offset `expected`. Moves `tail` past
/// it, and returns its voter set, if any.
fn check_batch(
    batch: &Batch,
    expected: Option<Offset>,
    tail: &mut LogTail,
    epoch_max: LeaderEpoch,
) -> Result<Option<Voters>, String> {
    let header = &batch.header;
    let epoch = header.partition_leader_epoch;
    let epoch_min = tail.epoch;

    if header.base_offset < Offset::ZERO || expected.is_some_and(|end| end != header.base_offset) {
        return Err(format!(
            "it does not follow the batch that ends at {expected:?}"
        ));
    }
    if header.next_offset() <= header.base_offset {
        return Err("it has no offsets".to_owned());
    }
    if epoch < epoch_min.max(LeaderEpoch(0)) || epoch > epoch_max {
        return Err(format!(
            "its epoch {epoch} is not between the epochs of the log, {epoch_min}, and of the \
             leader, {epoch_max}"
        ));
    }
    batch.check_crc().map_err(|error| error.to_string())?;

    tail.epoch = epoch;
    voters_in(batch, &mut tail.kraft_version)
}

/// The voter set in `batch`, if any. Updates `kraft_version` to the level in force after the batch.
fn voters_in(batch: &Batch, kraft_version: &mut i16) -> Result<Option<Voters>, String> {
    if !batch.header.attributes.is_control() {
        return Ok(None);
    }

    let records = batches::read_control_batch(batch).map_err(|error| error.to_string())?;
    let mut found = None;
    for (offset, record) in records {
        match record {
            ControlRecord::KRaftVersion(record) => *kraft_version = record.k_raft_version,
            ControlRecord::Voters(record) => {
                let set = VoterSet::from_wire(&record).map_err(|error| error.to_string())?;
                found = Some(Voters {
                    set,
                    kraft_version: *kraft_version,
                    origin: VotersOrigin::Log(offset),
                });
            }
            ControlRecord::LeaderChange(_) => {}
        }
    }

    Ok(found)
}

#[cfg(test)]
mod tests {
    use milena_batch::{BatchBuilder, Compression, ControlRecordType};
    use milena_types::{ErrorCode, NodeId, Timestamp};
    use milena_wire::messages::voters_record::VotersRecord;

    use super::*;

    fn batch(base: i64, epoch: i32) -> Bytes {
        batches::data(
            &[Bytes::from_static(b"a"), Bytes::from_static(b"b")],
            Offset(base),
            LeaderEpoch(epoch),
            Timestamp(1),
        )
    }

    /// Validates a response in epoch 5 for a log that ends in epoch 3. Returns how many batches are
    /// valid, their bounds, and the error.
    fn check(batches: &[Bytes]) -> (usize, Option<(i64, i64)>, Option<String>) {
        let outcome = FetchOutcome::Records {
            base: Offset(10),
            end: Offset(99),
        };

        let response = Response {
            error: ErrorCode::None,
            epoch: LeaderEpoch(5),
            leader: Some(NodeId(2)),
            endpoints: Vec::new(),
            body: Body::Fetch {
                high_watermark: None,
                outcome,
            },
        };

        let reply = Reply {
            response,
            records: Bytes::from(batches.concat()),
        };
        let tail = LogTail {
            epoch: LeaderEpoch(3),
            kraft_version: 1,
        };

        let Validated {
            response,
            batches,
            error,
        } = validate(reply, tail);
        let bounds = response.map(|response| match response.body {
            Body::Fetch {
                outcome: FetchOutcome::Records { base, end },
                ..
            } => (base.get(), end.get()),
            other => panic!("{other:?}"),
        });
        (batches.len(), bounds, error)
    }

    #[test]
    fn complete_batches_in_order_are_accepted_without_the_cut_off_last_one() {
        assert_eq!(
            check(&[batch(10, 3), batch(12, 5)]),
            (2, Some((10, 14)), None)
        );
        let cut = batch(12, 5).slice(..40);
        assert_eq!(check(&[batch(10, 3), cut]), (1, Some((10, 12)), None));
    }

    #[test]
    fn an_invalid_batch_and_all_later_ones_are_dropped() {
        let mut corrupted = batch(12, 5).to_vec();
        *corrupted.last_mut().unwrap() ^= 1;

        for second in [
            batch(13, 5),
            batch(11, 5),
            batch(12, 2),
            batch(12, 6),
            Bytes::from(corrupted),
        ] {
            let (count, bounds, error) = check(&[batch(10, 3), second, batch(14, 5)]);
            assert_eq!((count, bounds), (1, Some((10, 12))));
            assert!(error.is_some_and(|error| error.starts_with("the batch at")));
        }

        // the log would reject an epoch lower than its own, and the node would stop
        let (count, bounds, error) = check(&[batch(10, 2)]);
        assert_eq!((count, bounds), (0, None));
        assert_eq!(
            error.unwrap(),
            "the batch at 10: its epoch 2 is not between the epochs of the log, 3, and of the \
             leader, 5"
        );
        assert_eq!(
            check(&[]).1,
            None,
            "a response without the announced batches is invalid"
        );
    }

    #[test]
    fn invalid_voter_sets_are_rejected() {
        let control = |value: &[u8]| {
            let mut batch = BatchBuilder::new(Compression::None).leader_epoch(LeaderEpoch(4));
            batch.append_control(Timestamp(1), ControlRecordType::KRaftVoters, value);
            batch.build(Offset(10))
        };

        // an empty voter set, and bytes that are not a record
        let empty = milena_wire::encode(&VotersRecord::default(), 0).unwrap();
        for value in [&empty[..], b"\0\0\xff\xff\xff"] {
            let (count, bounds, error) = check(&[control(value), batch(11, 5)]);
            assert_eq!((count, bounds), (0, None));
            assert!(error.is_some());
        }
    }
}
