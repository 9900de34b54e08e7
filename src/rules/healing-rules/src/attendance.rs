//! What the active controller has heard from the brokers. None of it is stored, so a new controller
//! starts all timers again: it never takes a broker for absent too early.

use std::collections::BTreeMap;
use std::time::Duration;

use milena_metadata::{Comeback, Image, Usage};
use milena_types::{ErrorCode, Instant, NodeId};
use milena_wire::messages::broker_heartbeat_request::BrokerHeartbeatRequest;
use milena_wire::messages::broker_heartbeat_response::BrokerHeartbeatResponse;

/// A broker that has left so many requests for its usage unanswered cannot report it: it is Apache
/// Kafka or an earlier release, or a disk hangs.
const UNANSWERED_MAX: u32 = 5;

/// The brokers, as one active controller knows them.
#[derive(Clone, Debug)]
pub struct Attendance {
    began: Instant,
    brokers: BTreeMap<NodeId, Heard>,
    /// How old a broker's usage may get. Without it, nobody is asked.
    usage_interval: Option<Duration>,
}

#[derive(Clone, Debug, Default)]
struct Heard {
    first_at: Instant,
    epoch: i64,
    /// When it last began or ceased to serve.
    changed_at: Instant,
    is_serving: bool,
    /// The last heartbeat at which it was back.
    served_at: Option<Instant>,
    is_looping: bool,
    usage: Option<(Instant, Usage)>,
    unanswered: u32,
}

impl Attendance {
    /// For a controller that becomes active at `now`.
    pub fn new(now: Instant) -> Attendance {
        Attendance {
            began: now,
            brokers: BTreeMap::new(),
            usage_interval: None,
        }
    }

    /// Notes a heartbeat, which was decided in `image`. Lets its answer ask for the broker's usage
    /// if that is due. Returns whether a round has waited for this heartbeat.
    pub fn hear(
        &mut self,
        image: &Image,
        comeback: Comeback,
        heartbeat: &BrokerHeartbeatRequest,
        answer: &mut BrokerHeartbeatResponse,
        now: Instant,
    ) -> bool {
        if answer.error_code != ErrorCode::None.code() {
            return false;
        }

        let id = NodeId(heartbeat.broker_id);
        let heard = self.brokers.entry(id).or_insert_with(|| Heard {
            first_at: now,
            ..Heard::default()
        });

        // A broker that was fenced between two heartbeats is still fenced in the image.
        let has_stayed =
            heard.is_serving && heard.epoch == heartbeat.broker_epoch && image.is_active(id);
        if !has_stayed {
            heard.epoch = heartbeat.broker_epoch;
            heard.changed_at = now;
            heard.usage = None;
            heard.unanswered = 0;
        }

        // A broker that starts again and again, and never gets far enough to serve, stays away.
        heard.is_serving = !answer.is_fenced;
        if !heard.is_serving {
            return false;
        }

        // So does one that always ends before it has caught up.
        heard.is_looping = comeback == Comeback::Looping;
        if comeback == Comeback::Complete {
            heard.served_at = Some(now);
        }

        let Some(interval) = self.usage_interval else {
            heard.usage = None;
            return false;
        };
        if let Some(usage) = Usage::of(heartbeat) {
            heard.unanswered = 0;
            return heard.usage.replace((now, usage)).is_none();
        }

        if heard
            .usage
            .as_ref()
            .is_none_or(|(received, _)| now.since(*received) >= interval)
        {
            Usage::request(answer);
            heard.unanswered = heard.unanswered.saturating_add(1);
        }
        false
    }

    /// Sets how old a broker's usage may get. With `None`, nobody is asked.
    pub fn ask_every(&mut self, interval: Option<Duration>) {
        self.usage_interval = interval;
    }

    /// The time since which a broker that does not serve has not served, at the latest.
    pub(crate) fn away_since(&self, id: NodeId) -> Instant {
        match self.brokers.get(&id) {
            Some(heard) => heard.served_at.unwrap_or(heard.first_at),
            None => self.began,
        }
    }

    /// Whether the broker starts again and again, and never catches up.
    pub(crate) fn is_looping(&self, id: NodeId) -> bool {
        self.brokers.get(&id).is_some_and(|heard| heard.is_looping)
    }

    /// Whether the broker has served under this controller.
    pub(crate) fn has_served(&self, id: NodeId) -> bool {
        self.brokers
            .get(&id)
            .is_some_and(|heard| heard.served_at.is_some())
    }

    /// When the latest of the serving brokers, or this controller, began its work.
    pub(crate) fn last_start(&self) -> Instant {
        let serving = self.brokers.values().filter(|heard| heard.is_serving);
        serving
            .map(|heard| heard.changed_at)
            .fold(self.began, Instant::max)
    }

    /// The broker's latest usage.
    pub(crate) fn usage(&self, id: NodeId) -> Option<&Usage> {
        let (_, usage) = self.brokers.get(&id)?.usage.as_ref()?;
        Some(usage)
    }

    /// Whether the broker has reported its usage, and no longer does. It may have no room by now.
    pub(crate) fn is_outdated(&self, id: NodeId) -> bool {
        let heard = self.brokers.get(&id);
        heard.is_some_and(|heard| heard.usage.is_some() && heard.unanswered > UNANSWERED_MAX)
    }

    /// Whether the first usage of a serving broker may still come.
    pub(crate) fn awaits_usage(&self, id: NodeId) -> bool {
        let heard = self.brokers.get(&id);
        heard.is_none_or(|heard| heard.usage.is_none() && heard.unanswered <= UNANSWERED_MAX)
    }
}
