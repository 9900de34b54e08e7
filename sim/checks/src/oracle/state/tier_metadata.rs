//! Every broker knows the remote segments that the records of `__remote_log_metadata` describe (T2).

use std::collections::BTreeMap;
use std::sync::Arc;

use milena_batch::Batch;
use milena_probe::Digest;
use milena_tiering::{Catalogue, Record, RemoteSegment, SegmentId, SegmentState};
use milena_types::{Offset, TopicIdPartition};

use super::replay::{Model, Replays};
use super::{AUDIT, Audit, Verdict};
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::Plan;

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "tier-metadata",
    promise: "Every broker knows the remote segments that their metadata records describe, and \
              reads only the finished ones",
    guarantees: &["T2"],
    observes: &[AUDIT],
    holds: WITHIN_PROMISES,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(_: &Plan) -> Box<dyn Oracle> {
    Box::new(TierMetadata::default())
}

/// A broker's catalogues are compared again after this many records, and after its restart.
const RECORDS_PER_COMPARISON: i64 = 16;

type Catalogues = BTreeMap<TopicIdPartition, Arc<Catalogue>>;

#[derive(Default)]
struct TierMetadata {
    replays: Replays<Segments>,
    /// The offset of the next comparison, by machine, process and partition.
    due_at: BTreeMap<(usize, u64, TopicIdPartition), Offset>,
}

#[derive(Default)]
struct Segments(BTreeMap<SegmentId, RemoteSegment>);

impl Oracle for TierMetadata {
    fn audit(&mut self, audit: &Audit) -> Verdict {
        let (catalogues, &(source, end)) = audit.of::<Catalogues, (TopicIdPartition, Offset)>()?;
        let reader = (audit.node.index(), audit.node.incarnation(), source);
        let due_at = self.due_at.entry(reader).or_default();
        if end < *due_at {
            return None;
        }
        *due_at = end.plus(RECORDS_PER_COMPARISON.max(end.get() / 4));

        let history = audit.written.get(source)?;
        Some(
            self.replays
                .check(audit, history, history.read_to(end)?, |model| {
                    let known = catalogues
                        .values()
                        .flat_map(|catalogue| catalogue.segments());
                    digest(known.map(Arc::as_ref)).compare(&digest(model.0.values()))?;

                    let readable = catalogues
                        .values()
                        .flat_map(|catalogue| catalogue.finished());
                    let finished = model
                        .0
                        .values()
                        .filter(|segment| segment.state == SegmentState::CopyFinished);
                    digest(readable.map(Arc::as_ref)).compare(&digest(finished))
                }),
        )
    }
}

fn digest<'a>(segments: impl Iterator<Item = &'a RemoteSegment>) -> Digest {
    segments
        .map(|segment| (&segment.id, (segment.start..segment.end, segment.state)))
        .collect()
}

impl Model for Segments {
    /// A segment only moves forward, and an upload cannot be given up once it has finished.
    fn apply(&mut self, _: &Batch, record: &milena_batch::Record) -> Result<(), String> {
        let value = record.value.clone().unwrap_or_default();
        match Record::decode(value).map_err(|error| error.to_string())? {
            Record::Segment(segment) => {
                self.0.entry(segment.id.clone()).or_insert(segment);
            }
            Record::Change(change) => {
                let Some(segment) = self.0.get_mut(&change.id) else {
                    return Ok(());
                };
                if !change.only_if_unfinished || segment.state != SegmentState::CopyFinished {
                    segment.state = segment.state.max(change.state);
                }
                if segment.state == SegmentState::DeleteFinished {
                    self.0.remove(&change.id);
                }
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use milena_types::{LeaderEpoch, NodeId, Timestamp, TopicName, Uuid};

    use super::*;
    use crate::oracle::state::examples::*;

    fn segment(state: SegmentState) -> Record {
        Record::Segment(RemoteSegment {
            id: SegmentId {
                topic: TopicName::new("t").unwrap(),
                topic_id: PARTITION.topic_id,
                partition: PARTITION.partition,
                id: Uuid([1; 16]),
            },
            start: Offset(0),
            end: Offset(9),
            epochs: vec![(LeaderEpoch(0), Offset(0))],
            size: 100,
            max_timestamp: Timestamp(0),
            has_aborted: false,
            broker: NodeId(1),
            event_time: Timestamp(0),
            custom_metadata: None,
            store: None,
            state,
            metadata_offset: Offset(0),
            source: None,
        })
    }

    #[test]
    fn a_segment_in_another_state_is_reported() {
        on_a_node(async |node| {
            let written = written(
                "t-0",
                plain(b"", &segment(SegmentState::CopyStarted).encode()),
            );
            let fired = |state| {
                let mut catalogue = Catalogue::default();
                catalogue.apply(segment(state));
                let catalogues = Catalogues::from([(PARTITION, Arc::new(catalogue))]);
                fires(&node, &written, &[(&catalogues, &(PARTITION, Offset(1)))])
            };

            assert!(fired(SegmentState::CopyStarted).is_empty());
            assert_eq!(fired(SegmentState::CopyFinished), ["tier-metadata"]);
        });
    }
}
