//! What a story or a test does to a cluster by hand, where a seed would follow its plan.

use std::time::Duration;

use milena_config::ServerConfig;

use super::Cluster;

impl Cluster {
    /// Adds `lines` to the properties of this node from its next start on. They override those of
    /// the plan, and those that were added before.
    pub fn add_properties(&self, lines: &str) {
        self.member(|member| {
            member.added_properties.push_str(lines);
            member.added_properties.push('\n');
        });
    }

    /// The configuration of this node's next start, for commands that run on its machine.
    pub fn config(&self) -> ServerConfig {
        let starts = self.member(|member| member.starts);
        self.config_at(starts).expect("valid settings")
    }

    /// Keeps the supervisor from starting this node until [`Cluster::let_start`], even after a
    /// repair. A process that runs goes on until it is killed or stopped.
    pub fn keep_down(&self) {
        self.member(|member| member.is_kept_down = true);
    }

    /// Kills this node, and keeps it down.
    pub fn take_down(&self) {
        self.keep_down();
        self.kill(Duration::ZERO);
    }

    /// Lets the supervisor start this node at once.
    pub fn let_start(&self) {
        self.member(|member| member.is_kept_down = false);
        self.end_downtime();
    }
}
