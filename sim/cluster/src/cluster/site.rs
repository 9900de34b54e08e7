//! Several clusters in one world. Each *site* has its own hosts, cluster id, supervisor and judge.
//! Its topics are not those of a plan, so the checks of its disks learn of them from its metadata.

use std::collections::{BTreeMap, BTreeSet};

use milena_types::Offset;
use milena_world::{DiskControl, World};

use super::{Cluster, METADATA, durable_claims};
use crate::plan::Plan;

impl Cluster {
    /// As [`Cluster::new`], with a cluster id that is made from `name`. The first machines of the
    /// plan are called `hosts`. They may be those of a [retired](Cluster::retire) cluster.
    pub fn at_site(world: &World, plan: &Plan, name: &str, hosts: Vec<String>) -> Cluster {
        let control = format!("lab{}", world.serial());
        Cluster {
            site_id: Some(format!("{name:A<22}").into()),
            ..Cluster::on_hosts(world, plan, hosts, &control)
        }
    }

    /// Ends the history of this cluster: its nodes are no longer restarted or observed.
    pub fn retire(&self) {
        self.lock().judge = None;
        self.control.kill();
    }

    /// Whether it was made by [`Cluster::at_site`]. Only such a cluster holds copies.
    pub fn is_site(&self) -> bool {
        self.site_id.is_some()
    }

    /// Whether the log in `dir` may have gaps between offsets.
    pub(super) fn may_have_holes(&self, dir: &str) -> bool {
        self.plan.may_have_holes(dir)
            || self.is_scripted
            || (self.is_site()
                && self
                    .metadata()
                    .with_topics(|topics| topics.may_have_holes(dir)))
    }

    /// The recovery points on `disk` that promise a log. The logs in `gone` may be missing.
    pub(super) fn binding_claims(
        &self,
        disk: &DiskControl,
        mut gone: BTreeSet<String>,
    ) -> BTreeMap<String, Offset> {
        if self.is_scripted {
            // A scenario may delete or move any log, even while no node reads the metadata to us.
            gone.extend(durable_claims(disk, &gone).into_keys());
        }

        // Mirrors and backups create internal topics that the plan does not list.
        if self.is_site() || self.plan.is_copied() {
            gone.extend(self.metadata().with_topics(|topics| topics.removed.clone()));
        }

        let mut claims = durable_claims(disk, &gone);
        if self.plan.recovers_quorum() && self.member(|member| member.is_kept_down) {
            // The metadata log is lost, and the operator has not replaced it yet.
            claims.remove(METADATA.trim_end_matches('/'));
        }
        claims
    }
}
