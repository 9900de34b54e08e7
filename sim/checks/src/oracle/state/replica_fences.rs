//! A replica refuses the requests of earlier leader epochs (KIP-320) and of earlier processes of its
//! followers (KIP-903), as soon as it is told of the new ones (L11).

use std::sync::Arc;

use milena_replica::{Acks, ActiveBrokers, Replica};
use milena_types::{BrokerEpoch, LeaderEpoch};

use super::{AUDIT, Audit, Verdict};
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::Plan;

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "replica-fences",
    promise: "A replica refuses old leader epochs and old broker epochs as soon as it is told of \
              new ones",
    guarantees: &["L11"],
    observes: &[AUDIT],
    holds: WITHIN_PROMISES,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(_: &Plan) -> Box<dyn Oracle> {
    Box::new(ReplicaFences)
}

struct ReplicaFences;

impl Oracle for ReplicaFences {
    fn audit(&mut self, audit: &Audit) -> Verdict {
        let (replica, (told, brokers)) =
            audit.of::<Replica, (LeaderEpoch, Arc<ActiveBrokers>)>()?;
        Some(match accepted(replica, *told, brokers) {
            Some(request) => Err(format!(
                "a replica in leader epoch {told} accepts {request}"
            )),
            None => Ok(()),
        })
    }
}

/// A request that `replica` accepts, although it was `told` of a leader epoch and of `brokers`.
fn accepted(replica: &Replica, told: LeaderEpoch, brokers: &ActiveBrokers) -> Option<String> {
    let may_lead = replica.check_leader(LeaderEpoch::UNKNOWN).is_ok()
        || replica.check_append(Acks::Leader).is_ok();
    if may_lead && !replica.is_leader() {
        return Some("an append, although it does not lead".to_owned());
    }

    // A negative epoch in a request means that the sender knows none.
    let old = LeaderEpoch(told.get() - 1);
    if old.get() >= 0 {
        let serves_follower = brokers
            .iter()
            .any(|(id, epoch)| replica.check_follower(old, *id, *epoch).is_ok());
        if serves_follower
            || replica.check_leader(old).is_ok()
            || replica.check_reader(old, true).is_ok()
        {
            return Some(format!("a fetch of leader epoch {old}"));
        }
    }

    for (id, epoch) in brokers {
        let old = BrokerEpoch(epoch.get() - 1);
        if old.get() >= 0 && replica.check_follower(told, *id, old).is_ok() {
            return Some(format!("a fetch of an earlier process of broker {id}"));
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use milena_machine::React;
    use milena_replica::{Event, OpenedLog, ReplicaConfig};
    use milena_types::{HighWatermark, LogEndOffset, NodeId, Offset};

    use super::*;
    use crate::oracle::state::any_time;
    use crate::oracle::state::examples::*;

    #[test]
    fn a_replica_that_stays_in_an_old_epoch_is_reported() {
        let config = ReplicaConfig {
            min_insync_replicas: 1,
            durable_acks: true,
            lag_time_max: Duration::ZERO,
        };
        let log = OpenedLog {
            log_end: LogEndOffset(Offset::ZERO),
            high_watermark: HighWatermark(Offset::ZERO),
        };
        let mut replica = Replica::new(NodeId(1), config, log);
        let follow = Event::Follow {
            leader_epoch: LeaderEpoch(3),
            leader: Some(NodeId(2)),
        };
        replica.on_event(follow, any_time(), &mut Vec::new());

        on_a_node(async move |node| {
            let fired = |epoch| {
                let step = (LeaderEpoch(epoch), Arc::<ActiveBrokers>::default());
                fires(&node, &Default::default(), &[(&replica, &step)])
            };
            assert!(fired(3).is_empty());
            assert_eq!(fired(4), ["replica-fences"]);
        });
    }
}
