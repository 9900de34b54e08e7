//! A coordinator removes a committed offset only with a cause (G6, KIP-211). Either a client has
//! asked to delete the offset, its group or its topic, or the offset has expired:
//!
//! | the group | its offset may expire |
//! | --- | --- |
//! | has a member that subscribes to the topic | never |
//! | is a classic group that has become empty | when the retention has passed since then |
//! | any other | when the retention has passed since the commit |
//!
//! A rebalance changes nothing of this. Removals are judged when they are written, since a live
//! group soon commits again, and a client would hardly ever see that its offset was gone.

use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;

use milena_wire::messages::delete_topics_request::DeleteTopicsRequest;
use milena_wire::{ApiKey, Str};

use super::requests::requests;
use crate::observation::{Call, Observation, OfCoordinator, RemovedOffset};
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::Plan;
use crate::plan::groups::RETENTION;

/// Kafka's retention of offsets, a week.
const RETENTION_DEFAULT_MINUTES: i64 = 7 * 24 * 60;

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "offset-expiry",
    promise: "A committed offset is removed only on request, or after its group has not used it \
              for `offsets.retention.minutes`",
    guarantees: &["G6"],
    observes: &["Asked", "Coordinator"],
    holds: WITHIN_PROMISES,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(plan: &Plan) -> Box<dyn Oracle> {
    let knobs = plan.knobs.iter();
    let configured = knobs.filter_map(|knobs| knobs.find::<i64>(RETENTION).ok().flatten());
    let minutes = configured.fold(RETENTION_DEFAULT_MINUTES, i64::min);

    Box::new(OffsetExpiry {
        retention_ms: minutes.saturating_mul(60_000),
        ..OffsetExpiry::default()
    })
}

#[derive(Default)]
struct OffsetExpiry {
    /// The shortest retention that a broker has at any start.
    retention_ms: i64,
    /// The groups that have committed in observed calls. The others belong to users whose requests,
    /// and so whose deletions, are not observed.
    known_groups: BTreeSet<Str>,
    /// The groups of which a client has asked to delete anything.
    deleted_groups: BTreeSet<Str>,
    /// The topics that a client has asked to delete.
    deleted_topics: BTreeSet<Str>,
    /// Whether a client has asked to delete a topic by its id, which may be any.
    has_deletion_by_id: bool,
    /// Removals that wait for a later call. A call of the same instant may be observed after its
    /// effect.
    removed: VecDeque<RemovedOffset>,
}

impl Oracle for OffsetExpiry {
    fn observe(&mut self, seen: &Observation, _: u64) -> Result<(), String> {
        match seen {
            Observation::Coordinator {
                what: OfCoordinator::Removes(removed),
                ..
            } => self.removed.push_back(removed.clone()),
            Observation::Asked(call) => {
                self.judge_before(call.at)?;
                self.called(call);
            }
            _ => {}
        }
        Ok(())
    }
}

impl OffsetExpiry {
    fn called(&mut self, call: &Call) {
        let groups = || requests(call).into_iter().map(|request| request.group);
        match call.api {
            ApiKey::OffsetCommit | ApiKey::TxnOffsetCommit => self.known_groups.extend(groups()),
            ApiKey::DeleteGroups | ApiKey::OffsetDelete => self.deleted_groups.extend(groups()),
            _ => {}
        }

        if let Some(request) = call.request::<DeleteTopicsRequest>() {
            self.deleted_topics.extend(request.topic_names);
            for topic in request.topics {
                self.has_deletion_by_id |= topic.name.is_none();
                self.deleted_topics.extend(topic.name);
            }
        }
    }

    fn judge_before(&mut self, time: Duration) -> Result<(), String> {
        while let Some(removed) = self.removed.pop_front_if(|removed| removed.at < time) {
            if !self.may_be_requested(&removed)
                && let Some(fact) = self.objection(&removed)
            {
                return Err(format!("{removed} was removed, although {fact}"));
            }
        }
        Ok(())
    }

    fn may_be_requested(&self, removed: &RemovedOffset) -> bool {
        !self.known_groups.contains(&removed.group)
            || self.deleted_groups.contains(&removed.group)
            || self.deleted_topics.contains(&removed.topic)
            || self.has_deletion_by_id
    }

    /// Why the offset cannot have expired.
    fn objection(&self, removed: &RemovedOffset) -> Option<String> {
        let used = &removed.used;
        if let Some(member) = &used.subscriber {
            return Some(format!("member {member} subscribes to its topic"));
        }

        // Old versions of OffsetCommit bring a retention of their own.
        if let Some(expires_at) = used.expires_at {
            return (removed.wall < expires_at).then(|| "its own retention is not over".to_owned());
        }

        let (event, since) = match used.empty_since {
            Some(since) => ("the last member left", since),
            None => ("it was committed", used.committed_at),
        };
        let age_ms = removed.wall.get() - since.get();
        let retention_ms = self.retention_ms;
        (age_ms < retention_ms)
            .then(|| format!("{event} {age_ms} ms before, and the retention is {retention_ms} ms"))
    }
}

#[cfg(test)]
mod tests {
    use milena_types::Timestamp;
    use milena_wire::messages::delete_groups_request::DeleteGroupsRequest;
    use milena_wire::messages::offset_commit_request::OffsetCommitRequest;

    use super::*;
    use crate::observation::OffsetUse;
    use crate::oracle::cause::history::{OK, Wire};

    const FIRES: [&str; 1] = ["offset-expiry"];
    const WEEK_MS: i64 = RETENTION_DEFAULT_MINUTES * 60_000;
    /// An offset that was committed at time 0, in a group that never had members.
    const UNUSED: OffsetUse = OffsetUse {
        committed_at: Timestamp(0),
        expires_at: None,
        subscriber: None,
        empty_since: None,
    };

    fn commit(wire: Wire) -> Wire {
        let request = OffsetCommitRequest {
            group_id: "g".into(),
            generation_id_or_member_epoch: -1,
            ..Default::default()
        };
        wire.exchange(8, &request, &Default::default(), OK)
    }

    fn removed(used: OffsetUse, wall_ms: i64) -> Wire {
        commit(Wire::default()).coordinator(OfCoordinator::Removes(RemovedOffset {
            group: "g".into(),
            topic: "t0".into(),
            partition: 0,
            at: Duration::ZERO,
            wall: Timestamp(wall_ms),
            used,
        }))
    }

    /// The oracles that are broken at a later call.
    fn later(wire: Wire) -> Vec<&'static str> {
        commit(wire.wait(Duration::from_secs(1))).fires()
    }

    #[test]
    fn an_offset_that_expires_early_is_reported() {
        assert_eq!(later(removed(UNUSED, WEEK_MS - 1)), FIRES);
        assert!(later(removed(UNUSED, WEEK_MS)).is_empty());

        let left = OffsetUse {
            empty_since: Some(Timestamp(5)),
            ..UNUSED
        };
        assert_eq!(later(removed(left.clone(), WEEK_MS)), FIRES);
        assert!(later(removed(left, WEEK_MS + 5)).is_empty());
    }

    #[test]
    fn an_offset_with_a_subscriber_never_expires() {
        let subscribed = OffsetUse {
            subscriber: Some("a".into()),
            ..UNUSED
        };
        assert_eq!(later(removed(subscribed, 2 * WEEK_MS)), FIRES);
    }

    #[test]
    fn a_deletion_of_the_same_instant_is_a_cause() {
        let request = DeleteGroupsRequest {
            groups_names: vec!["g".into()],
            ..Default::default()
        };
        let deleted = removed(UNUSED, 0).exchange(2, &request, &Default::default(), OK);
        assert!(later(deleted).is_empty());
    }
}
