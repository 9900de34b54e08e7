//! The cluster of a scenario. Its author names the nodes and the topics, and gives each start its
//! settings. No supervisor starts a node.

use milena_config::ServerConfig;
use milena_world::World;

use super::Cluster;
use crate::plan::Plan;

impl Cluster {
    /// As [`Cluster::new`], with a host name for each node of `plan`. It has no other machines.
    pub fn scripted(world: &World, plan: &Plan, hosts: Vec<String>) -> Cluster {
        assert_eq!(hosts.len(), plan.machines().count());
        Cluster {
            is_scripted: true,
            // An author may call a machine `lab`.
            ..Cluster::on_hosts(world, plan, hosts, "(lab)")
        }
    }

    /// Starts this node of a scripted cluster. With `cluster_id` its disks are formatted first.
    pub fn start_with(&self, config: ServerConfig, cluster_id: Option<String>) {
        assert!(
            self.is_scripted,
            "other nodes are started by the supervisor"
        );
        let is_first = self.member(|member| {
            member.log_dirs.clone_from(&config.log_dirs);
            member.scripted_cluster_id = cluster_id;
            member.end_reasons.clear();
            member.starts == 0
        });

        if is_first {
            self.watch_recovery_points();
        }
        self.start_node(config, None);
    }
}
