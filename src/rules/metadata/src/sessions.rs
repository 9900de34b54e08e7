//! The brokers' sessions: when the controller last heard from each broker. Soft state: after a
//! failover, every unfenced broker gets a full session timeout. Sessions
//! must never influence an image directly.

use std::collections::BTreeMap;
use std::time::Duration;

use milena_types::{BrokerEpoch, Instant, NodeId, Offset, Uuid};

use crate::image::{Broker, Image};

/// Sessions that end within this fraction of the session timeout end together. By default it is
/// longer than a heartbeat interval and shorter than what remains of a live broker's session.
const JOINT_END_DIVISOR: u32 = 4;
/// A broker whose process seems to have ended must also be silent for this long, unless a quarter
/// of its session is shorter.
const ENDED_SILENCE_MIN: Duration = Duration::from_millis(750);

/// What the controller knows about one registration of a broker.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Session {
    /// The registration.
    pub epoch: BrokerEpoch,
    /// The last heartbeat; `None` if the broker has only registered. For a broker that an earlier
    /// controller left unfenced, it starts with the activation of this controller.
    pub last_contact: Option<Instant>,
    /// Whether this controller got a heartbeat from it.
    pub has_heartbeat: bool,
    /// The time between its last two heartbeats.
    pub heartbeat_interval: Duration,
    /// Whether its process seems to have ended since the last heartbeat.
    pub has_ended: bool,
    /// Whether another incarnation has tried to register, which means that this process has ended.
    pub has_successor: bool,
    /// The metadata offset in its last heartbeat; -1 if unknown.
    pub metadata_offset: Offset,
    /// The end of the batch that began its controlled shutdown. Brokers that have read that far
    /// know the new leaders.
    pub shutdown_offset: Option<Offset>,
}

/// The sessions of all brokers.
#[derive(Clone, Debug)]
pub(crate) struct Sessions {
    timeout: Duration,
    brokers: BTreeMap<NodeId, Session>,
    /// The last rejected registration: node and incarnation.
    rejected: Option<(NodeId, Uuid)>,
}

impl Sessions {
    /// Creates an empty set.
    pub(crate) fn new(timeout: Duration) -> Sessions {
        Sessions {
            timeout,
            brokers: BTreeMap::new(),
            rejected: None,
        }
    }

    /// Remembers a rejected registration. Returns whether it is new, because a rejected broker
    /// repeats its request.
    pub(crate) fn reject(&mut self, id: NodeId, incarnation: Uuid) -> bool {
        self.rejected.replace((id, incarnation)) != Some((id, incarnation))
    }

    /// Starts over at `now`, when this controller becomes active: every unfenced broker counts as
    /// just heard from.
    pub(crate) fn restart(&mut self, image: &Image, now: Instant) {
        self.brokers.clear();
        for broker in image.brokers() {
            self.register(broker.id, broker.epoch);
            if !broker.fenced {
                self.get_mut(broker.id, broker.epoch).last_contact = Some(now);
            }
        }
    }

    /// Makes every session last longer by `span`, but no longer than one that begins at `now`.
    pub(crate) fn extend(&mut self, span: Duration, now: Instant) {
        for session in self.brokers.values_mut() {
            if let Some(contact) = &mut session.last_contact {
                *contact = contact.after(span).min(now);
            }
        }
    }

    /// Starts a session for a registration, unless it has one. It replaces the session of an
    /// earlier registration.
    pub(crate) fn register(&mut self, id: NodeId, epoch: BrokerEpoch) {
        if self.get(id, epoch).is_some() {
            return;
        }

        let fresh = Session {
            epoch,
            last_contact: None,
            has_heartbeat: false,
            heartbeat_interval: Duration::ZERO,
            has_ended: false,
            has_successor: false,
            metadata_offset: Offset(-1),
            shutdown_offset: None,
        };
        self.brokers.insert(id, fresh);
    }

    /// The session of a registration. Starts it if it is unknown.
    pub(crate) fn get_mut(&mut self, id: NodeId, epoch: BrokerEpoch) -> &mut Session {
        self.register(id, epoch);
        self.brokers.get_mut(&id).expect("just registered")
    }

    /// The session of a registration.
    pub(crate) fn get(&self, id: NodeId, epoch: BrokerEpoch) -> Option<&Session> {
        self.brokers
            .get(&id)
            .filter(|session| session.epoch == epoch)
    }

    /// Whether the session of that registration is valid.
    pub(crate) fn is_alive(&self, id: NodeId, epoch: BrokerEpoch, now: Instant) -> bool {
        let Some(session) = self.get(id, epoch) else {
            return false;
        };
        let is_recent = session
            .last_contact
            .is_some_and(|contact| now <= contact.after(self.timeout));
        is_recent && !session.has_ended
    }

    /// Whether this controller itself got a heartbeat of that registration within the session
    /// timeout. The grace period after a failover does not count: it keeps a broker unfenced, but
    /// must not keep out its next incarnation when broker and controller restarted together.
    pub(crate) fn is_confirmed_alive(&self, id: NodeId, epoch: BrokerEpoch, now: Instant) -> bool {
        self.has_heartbeat(id, epoch) && self.is_alive(id, epoch, now)
    }

    /// Reports that the process of that registration seems to have ended; this was observed from
    /// `since`. Its session then ends once it has also missed a heartbeat, because
    /// an unreachable broker may still be alive. A heartbeat after `since` proves that the process
    /// lives. Returns whether the report is new.
    pub(crate) fn process_ended(&mut self, id: NodeId, epoch: BrokerEpoch, since: Instant) -> bool {
        let Some(session) = self.brokers.get_mut(&id) else {
            return false;
        };
        if session.epoch != epoch || session.has_ended {
            return false;
        }
        let Some(last_contact) = session.last_contact else {
            return false;
        };
        if session.has_heartbeat && last_contact > since {
            return false;
        }

        session.has_ended = true;
        true
    }

    /// Whether the process of that registration seems to have ended.
    pub(crate) fn has_ended(&self, id: NodeId, epoch: BrokerEpoch) -> bool {
        self.get(id, epoch).is_some_and(|session| session.has_ended)
    }

    /// Whether this controller got a heartbeat of that registration.
    pub(crate) fn has_heartbeat(&self, id: NodeId, epoch: BrokerEpoch) -> bool {
        self.get(id, epoch)
            .is_some_and(|session| session.has_heartbeat)
    }

    /// Reports that another incarnation of that broker has tried to register. Returns whether the
    /// report is new.
    pub(crate) fn add_successor(&mut self, id: NodeId, epoch: BrokerEpoch) -> bool {
        !std::mem::replace(&mut self.get_mut(id, epoch).has_successor, true)
    }

    /// Whether the process of that registration may be alive: its session is valid and it has no
    /// successor.
    pub(crate) fn may_be_alive(&self, id: NodeId, epoch: BrokerEpoch, now: Instant) -> bool {
        self.is_alive(id, epoch, now)
            && self
                .get(id, epoch)
                .is_some_and(|session| !session.has_successor)
    }

    /// Ends the session of that registration at once.
    pub(crate) fn end(&mut self, id: NodeId, epoch: BrokerEpoch) {
        self.get_mut(id, epoch).last_contact = None;
    }

    /// The lowest metadata offset of the unfenced brokers that are not shutting down. `None` if
    /// there are none.
    pub(crate) fn lowest_active_offset(&self, image: &Image) -> Option<Offset> {
        let active = image.brokers().filter(|broker| !broker.fenced);
        let sessions = active.filter_map(|broker| self.get(broker.id, broker.epoch));
        sessions
            .filter(|session| session.shutdown_offset.is_none())
            .map(|session| session.metadata_offset)
            .min()
    }

    /// The unfenced brokers whose sessions end by the next deadline, if `now` is past it.
    pub(crate) fn expired(&self, image: &Image, now: Instant) -> Vec<NodeId> {
        let Some(deadline) = self.next_deadline(image) else {
            return Vec::new();
        };
        if now < deadline {
            return Vec::new();
        }

        let unfenced = image.brokers().filter(|broker| !broker.fenced);
        unfenced
            .filter(|broker| self.end_of(broker) <= deadline)
            .map(|broker| broker.id)
            .collect()
    }

    /// When the next sessions of unfenced brokers end. Sessions that end soon after the first one
    /// end together with it: brokers that lost power at the same moment sent their last heartbeats
    /// within one heartbeat interval, and if they were fenced one by one, the last of them would be
    /// the only eligible leader (decision 0020).
    pub(crate) fn next_deadline(&self, image: &Image) -> Option<Instant> {
        let unfenced = || image.brokers().filter(|broker| !broker.fenced);
        let first = unfenced().min_by_key(|broker| self.end_of(broker))?;
        let first_end = self.end_of(first);
        let joint_end = if first_end == Instant(0) {
            first_end
        } else {
            first_end.after(self.timeout / JOINT_END_DIVISOR)
        };

        // A broker whose process has ended waits only for others in the same state.
        let only_ended = self.has_ended(first.id, first.epoch);
        let mut deadline = first_end;
        for broker in unfenced() {
            if only_ended && !self.has_ended(broker.id, broker.epoch) {
                continue;
            }

            let end = self.end_of(broker);
            if end <= joint_end {
                deadline = deadline.max(end);
            }
        }
        Some(deadline)
    }

    /// When the session of `broker` is over. `Instant(0)` if it has none, or one that was ended.
    fn end_of(&self, broker: &Broker) -> Instant {
        let Some(session) = self.get(broker.id, broker.epoch) else {
            return Instant(0);
        };
        let Some(last_contact) = session.last_contact else {
            return Instant(0);
        };

        let silence = if session.has_ended {
            let missed_heartbeat = ENDED_SILENCE_MIN.max(session.heartbeat_interval * 3 / 2);
            missed_heartbeat.min(self.timeout / JOINT_END_DIVISOR)
        } else {
            self.timeout
        };

        // The session is still valid at the timeout itself, and over one nanosecond later.
        last_contact.after(silence).after(Duration::from_nanos(1))
    }
}
