//! Constructed histories for tests of the oracles of queues: one partition, and requests that are
//! each answered before the next one is sent. Members are numbers, and have one session each.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use milena_types::{ErrorCode, LeaderEpoch, NodeId, Offset};

use crate::observation::{
    Job, JobContent, JobLog, Observation, OfQueue, PartitionAnswer, QueueEnd, ShareCall,
    ShareReply, Term, Verdict,
};
use crate::oracle::history::fires_in;
use crate::plan::queues::JOB_TOPICS;
use crate::plan::{Plan, PlanPartition};

/// How long a member may keep a record.
pub(crate) const LOCK: Duration = Duration::from_secs(1);
/// How long a record waits after its first release.
pub(crate) const BACKOFF: Duration = Duration::from_millis(100);
/// No oracle.
pub(crate) const NONE: [&str; 0] = [];

const PLAN: &str = "milena-plan form=2\nworld seed=0\ntopic\n\
    act at_us=0 client=0 kind=queue queue=0 partitions=1 jobs=1 keys=1 burst=1 pause_us=0 \
    lock_ms=1000 limit=3 backoff_ms=100 order=key letters=copied source=plain \
    isolation=committed cleanup=none";
const TP: PlanPartition = PlanPartition {
    topic: JOB_TOPICS,
    partition: 0,
};

/// A queue that orders by key, gives up after three deliveries, and copies records into letters.
#[derive(Default)]
pub(crate) struct Story {
    history: Vec<Observation>,
    now: Duration,
    epoch: i32,
}

impl Story {
    /// The oracles that it breaks.
    pub(crate) fn fires(self) -> Vec<&'static str> {
        let plan: Plan = PLAN.parse().unwrap();
        fires_in(&plan, &self.history)
    }

    pub(crate) fn wait(mut self, span: Duration) -> Story {
        self.now += span;
        self
    }

    /// The leader of `epoch` answers from now on.
    pub(crate) fn led_in(mut self, epoch: i32) -> Story {
        self.epoch = epoch;
        self
    }

    pub(crate) fn deliver(self, member: u64, offset: i64, count: i16) -> Story {
        let acquired = vec![(Offset(offset), count)];
        self.exchange(member, Vec::new(), ErrorCode::None, acquired)
    }

    /// The member fetches and gets nothing.
    pub(crate) fn idle(self, member: u64) -> Story {
        self.exchange(member, Vec::new(), ErrorCode::None, Vec::new())
    }

    pub(crate) fn say(self, member: u64, offset: i64, verdict: Verdict) -> Story {
        self.answer(member, offset, verdict, ErrorCode::None)
    }

    pub(crate) fn answer(self, member: u64, at: i64, verdict: Verdict, code: ErrorCode) -> Story {
        self.exchange(member, vec![(job(at), verdict)], code, Vec::new())
    }

    pub(crate) fn store_release(self, offset: i64, count: i16) -> Story {
        self.with(OfQueue::Released(vec![(job(offset), count)]))
    }

    pub(crate) fn got(self, offset: i64, value: &'static str) -> Story {
        self.with(OfQueue::Got(job(offset), Some(value.into())))
    }

    /// The log has two records with one key, and an aborted one after them. Each has its offset as
    /// its value.
    pub(crate) fn end(self, group_start: i64, letters: &[(i64, &'static str)]) -> Story {
        let record = |offset: i64| {
            let content = JobContent {
                key: Some("key".into()),
                value: Some(offset.to_string().into()),
            };
            (Offset(offset), content)
        };
        let log = JobLog {
            tp: TP,
            group_start: Offset(group_start),
            end: Offset(3),
            whole_from: Offset::ZERO,
            records: [0, 1].map(record).into(),
        };

        let letter =
            |&(offset, value): &(i64, &'static str)| (job(offset), Some(Bytes::from(value)));
        self.with(OfQueue::End(QueueEnd {
            partitions: vec![log],
            letters: letters.iter().map(letter).collect(),
        }))
    }

    /// A member gets the record and accepts it.
    pub(crate) fn finish(self, offset: i64) -> Story {
        self.deliver(9, offset, 1).say(9, offset, Verdict::Accept)
    }

    fn exchange(
        self,
        member: u64,
        verdicts: Vec<(Job, Verdict)>,
        acknowledged: ErrorCode,
        acquired: Vec<(Offset, i16)>,
    ) -> Story {
        let number = self.history.len() as u64;
        let call = Arc::new(ShareCall {
            number,
            at: self.now,
            connection: member,
            member: member.to_string().into(),
            verdicts,
        });

        let term = Term {
            broker: NodeId(self.epoch),
            process: 1,
            earliest: LeaderEpoch(self.epoch),
            latest: LeaderEpoch(self.epoch),
        };
        let reply = ShareReply {
            call: call.clone(),
            number: number + 1,
            at: self.now,
            partitions: vec![PartitionAnswer {
                tp: TP,
                term,
                acknowledged,
                acquired,
            }],
        };
        self.with(OfQueue::Asked(call))
            .with(OfQueue::Answered(reply))
    }

    fn with(mut self, what: OfQueue) -> Story {
        self.history.push(Observation::Queue(what));
        self
    }
}

fn job(offset: i64) -> Job {
    let offset = Offset(offset);
    Job { tp: TP, offset }
}
