//! A cluster for clients outside the simulation. Its topics are not those of a plan, nobody judges
//! it, and it has faults again after a repair.

use milena_runtime::Lane;
use milena_types::TopicPartition;
use milena_world::{DiskControl, World};

use super::Cluster;
use crate::plan::Plan;

impl Cluster {
    /// As [`Cluster::new`]. `properties` has further lines for each node, which override the plan's.
    pub fn served(world: &World, plan: &Plan, properties: Vec<String>, disk_bytes: u64) -> Cluster {
        let cluster = Cluster {
            is_served: true,
            disk_capacity: Some(disk_bytes),
            ..Cluster::new(world, plan)
        };

        for (node, lines) in cluster.nodes().zip(properties) {
            node.add_properties(&lines);
        }
        for member in cluster.members() {
            member.disks().for_each(|disk| cluster.limit_disk(&disk));
        }
        cluster
    }

    /// Whether its clients are outside the simulation.
    pub(crate) fn is_served(&self) -> bool {
        self.is_served
    }

    /// The size of a disk without faults; `None` if it has no limit.
    pub(crate) fn disk_capacity(&self) -> Option<u64> {
        self.disk_capacity
    }

    /// Gives a new disk its size.
    pub(super) fn limit_disk(&self, disk: &DiskControl) {
        if self.disk_capacity.is_some() {
            disk.set_capacity(self.disk_capacity);
        }
    }

    /// Whether `rot` may strike the file at `path`. A served cluster spares its internal topics: the
    /// user means the records of the application, and a node cannot start without its metadata log.
    pub(crate) fn may_rot(&self, path: &str) -> bool {
        !self.is_served() || !path.starts_with("__")
    }

    /// The properties of this node at its start `start`, counted from 0.
    pub(super) fn properties(&self, start: u64) -> String {
        let mut text = self.plan.properties_on(&self.hosts, self.index, start);
        self.member(|member| text.push_str(&member.added_properties));

        // The faults of saved plans and scenarios are timed for this session.
        let session_keys = ["broker.heartbeat.interval.ms", "broker.session.timeout.ms"];
        if !session_keys.iter().any(|key| text.contains(key)) {
            text.push_str("\nbroker.session.timeout.ms=3000\n");
        }
        text
    }

    /// What the path of each file of the clients' topics starts with.
    pub(crate) fn topic_prefix(&self) -> &'static str {
        if self.is_served() || self.is_site() {
            ""
        } else {
            "t"
        }
    }

    /// Whether a replica of `partition` may leave its node. The checks of a run allow that only for
    /// partitions that its plan moves anyway.
    pub(crate) fn may_move(&self, partition: &TopicPartition) -> bool {
        self.is_served() || self.moved.contains(&partition.to_string())
    }

    /// Repairs all faults. Unlike after [`Cluster::heal`], there may be new ones.
    pub fn repair(&self) {
        // The round of a drill drops its faults, so a sickness cannot end itself.
        for member in self.nodes() {
            if member.member(|state| std::mem::take(&mut state.is_sick)) {
                member.node.unblock_lane(Lane::Data);
            }
        }

        self.heal();
        self.power_on_all();
        for node in self.world.nodes() {
            node.set_drift(0);
        }
        self.lock().healed = false;
    }
}
