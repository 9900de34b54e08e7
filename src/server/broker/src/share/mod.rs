//! Delivers records to share groups (KIP-932). The rules are in `milena_share`; this module keeps
//! the share sessions of the broker, and a [`Delivery`] for each group and partition that their
//! members fetch.

pub(crate) mod audit;
mod dead_letters;
pub(crate) mod delivery;
mod delivery_task;
pub(crate) mod inherited_letters;
mod letter_batches;
mod log_batches;
pub(crate) mod metrics;
pub(crate) mod read;

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::{Arc, Weak};

use milena_metrics::Report;
use milena_probe::sometimes;
use milena_rpc::ConnectionInfo;
use milena_runtime::{OffLane, Runtime, Shared};
use milena_share::session::{FetchChanges, PARTITIONS_MAX, Serial, SessionKey, Sessions};
use milena_types::{ErrorCode, LeaderEpoch, TopicIdPartition};
use milena_wire::Str;

use crate::coordinators::persister::Persister;
use crate::metadata_view::MetadataView;
use crate::partition::Partition;
use crate::tier::reads::RemoteReads;
pub(crate) use dead_letters::DeadLetterWriter;
use delivery::Delivery;
pub(crate) use log_batches::BatchPlace;
use metrics::ShareCounters;

/// The share sessions and deliveries of a broker.
pub(crate) struct Shares {
    /// Never lock a delivery while this is locked: a fetch locks them in the other order.
    registry: Shared<Registry>,
    /// `group.share.max.share.sessions`.
    sessions_max: usize,
    runtime: Runtime,
    metadata: MetadataView,
    off_lane: OffLane,
    remote_reads: RemoteReads,
    persister: Persister,
    dead_letters: DeadLetterWriter,
    pub(crate) counters: ShareCounters,
}

/// The parts of the broker that share groups use.
pub(crate) struct ShareServices<'a> {
    pub(crate) runtime: &'a Runtime,
    pub(crate) metadata: &'a MetadataView,
    pub(crate) off_lane: &'a OffLane,
    pub(crate) remote_reads: &'a RemoteReads,
    pub(crate) persister: &'a Persister,
    pub(crate) dead_letters: DeadLetterWriter,
}

/// The session that a request belongs to.
pub(crate) struct Session {
    pub(crate) key: SessionKey,
    serial: Serial,
}

struct Registry {
    sessions: Sessions<ConnectionKey>,
    /// The deliveries of each group. No inner map is empty. A delivery holds the [`Shares`], so it is
    /// owned by its task, which removes it from here when it ends.
    deliveries: BTreeMap<Str, BTreeMap<TopicIdPartition, Weak<Delivery>>>,
}

/// The name of a listener, and the number of a connection on it.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct ConnectionKey(String, u64);

impl ConnectionKey {
    fn of(connection: &ConnectionInfo) -> ConnectionKey {
        ConnectionKey(connection.listener.clone(), connection.id)
    }
}

impl Shares {
    /// No sessions yet, and at most `sessions_max`.
    pub(crate) fn new(services: ShareServices<'_>, sessions_max: usize) -> Arc<Shares> {
        let registry = Registry {
            sessions: Sessions::new(sessions_max),
            deliveries: BTreeMap::new(),
        };

        Arc::new(Shares {
            registry: services.runtime.shared(registry),
            sessions_max,
            runtime: services.runtime.clone(),
            metadata: services.metadata.clone(),
            off_lane: services.off_lane.clone(),
            remote_reads: services.remote_reads.clone(),
            persister: services.persister.clone(),
            dead_letters: services.dead_letters,
            counters: ShareCounters::default(),
        })
    }

    /// The session of a ShareFetch, and its partitions.
    pub(crate) async fn session_for_fetch(
        &self,
        key: SessionKey,
        epoch: i32,
        connection: &ConnectionInfo,
        mut changes: FetchChanges,
    ) -> Result<(Session, Vec<TopicIdPartition>), ErrorCode> {
        let extra = self.metadata.snapshot().await.config.extra_share_sessions;
        changes.user = Str::copy_from(connection.identity.principal.as_str());
        let connection = ConnectionKey::of(connection);
        self.registry
            .with(|Registry { sessions, .. }| {
                sessions.resize(self.sessions_max + extra);
                let serial = sessions.fetch(&key, epoch, connection, changes)?;
                let partitions = sessions.partitions(&key);
                Ok((Session { key, serial }, partitions))
            })
            .await
    }

    /// The session of a ShareAcknowledge.
    pub(crate) async fn session_for_acknowledge(
        &self,
        key: SessionKey,
        epoch: i32,
    ) -> Result<Session, ErrorCode> {
        let serial = self
            .registry
            .with(|registry| registry.sessions.acknowledge(&key, epoch))
            .await?;
        Ok(Session { key, serial })
    }

    /// Whether `session` has been neither closed nor replaced.
    pub(crate) fn is_open(&self, session: &Session) -> bool {
        self.registry
            .with_now(|registry| registry.sessions.is_open(&session.key, session.serial))
    }

    /// Ends `session`, and releases the records that its member holds.
    pub(crate) fn close(&self, session: &Session) {
        let (deliveries, is_last) = self.registry.with_now(|registry| {
            let SessionKey { group_id, .. } = &session.key;
            if !registry.sessions.is_open(&session.key, session.serial) {
                return (Vec::new(), false);
            }

            registry.sessions.close(&session.key);
            let deliveries = registry.deliveries.get(group_id).into_iter().flatten();
            let deliveries = deliveries
                .filter_map(|(_, delivery)| delivery.upgrade())
                .collect();
            (deliveries, !registry.sessions.has_group(group_id))
        });

        for delivery in deliveries {
            delivery.release_member(&session.key.member_id);

            // The offsets of a group without members can be reset, and nobody tells this broker.
            if is_last {
                delivery.mark_stale();
            }
        }
    }

    /// Ends the sessions that `connection` has opened.
    pub(crate) fn disconnected(&self, connection: &ConnectionInfo) {
        let connection = ConnectionKey::of(connection);
        let opened = self
            .registry
            .with_now(|registry| registry.sessions.of_connection(&connection));

        for (key, serial) in opened {
            sometimes!("a share session ended with its connection");
            self.counters.session_evictions.inc();
            self.close(&Session { key, serial });
        }
    }

    /// The delivery of `partition` to a group, if a member has fetched it.
    pub(crate) async fn existing_delivery(
        &self,
        group_id: &Str,
        partition: TopicIdPartition,
    ) -> Option<Arc<Delivery>> {
        self.registry
            .with(|registry| {
                registry
                    .deliveries
                    .get(group_id)?
                    .get(&partition)?
                    .upgrade()
            })
            .await
    }

    /// The delivery of `partition` to a group. A new one begins to load its state. Fails unless this
    /// broker leads the partition.
    pub(crate) async fn delivery(
        self: &Arc<Shares>,
        group_id: &Str,
        partition: &Arc<Partition>,
    ) -> Result<Arc<Delivery>, ErrorCode> {
        partition.check_restored()?;
        let leader_epoch = partition.readable(LeaderEpoch::UNKNOWN).await?.leader_epoch;

        let (delivery, is_new) = self
            .registry
            .with(|registry| {
                let of_group = registry.deliveries.entry(group_id.clone()).or_default();
                if let Some(known) = of_group.get(&partition.id).and_then(Weak::upgrade)
                    && known.leader_epoch >= leader_epoch
                {
                    return (known, false);
                }

                // The task of a delivery from an earlier epoch notices that by itself.
                let new = Delivery::new(self, group_id, partition, leader_epoch);
                of_group.insert(partition.id, Arc::downgrade(&new));
                (new, true)
            })
            .await;

        if is_new {
            delivery_task::start(delivery.clone());
        }
        Ok(delivery)
    }

    /// Reports the limits and the counters.
    pub(crate) fn report_metrics(&self, report: &mut Report) {
        let (slots, partitions, deliveries) = self.registry.with_now(|registry| {
            let deliveries = registry.deliveries.values().flat_map(BTreeMap::values);
            let deliveries: Vec<Arc<Delivery>> = deliveries.filter_map(Weak::upgrade).collect();
            let sessions = &registry.sessions;
            let slots = sessions.slots_in_use();
            (slots, sessions.partition_count(), deliveries)
        });

        report.add_limit("group.share.max.share.sessions", slots.0, slots.1);
        report.add_limit("share.session.partitions", partitions, PARTITIONS_MAX);
        self.counters.report(report, &deliveries);
    }

    /// Whether a member of the group has a session on this broker.
    fn has_sessions(&self, group_id: &Str) -> bool {
        self.registry
            .with_now(|registry| registry.sessions.has_group(group_id))
    }

    /// Forgets `delivery`, so that the next fetch loads the state again.
    fn remove(&self, delivery: &Arc<Delivery>) {
        self.registry.with_now(|registry| {
            let Entry::Occupied(mut group) = registry.deliveries.entry(delivery.group_id.clone())
            else {
                return;
            };

            let partition = delivery.partition.id;
            let known = group.get().get(&partition);
            if known.is_some_and(|known| known.as_ptr() == Arc::as_ptr(delivery)) {
                group.get_mut().remove(&partition);
            }
            if group.get().is_empty() {
                group.remove();
            }
        });
    }
}
