//! Makes the brokers and voters of the cluster those of the release. A node without a claim is not
//! the chart's, and is left alone.
//!
//! Each claim notes the role of its volume. That is all there is to ask while the cluster is down.

use milena_broker_admin::moves::{Pace, all_partitions, reassignments, settled};
use milena_broker_admin::{brokers, cordon, drain};
use milena_host::Host;
use milena_terminal::output;
use milena_types::NodeId;
use serde_json::json;

use super::api::{Api, CLAIM};
use super::cluster::{Cluster, patiently};
use super::error::{Error, Refusal};
use super::live::{Claim, Live, ROLE};
use super::release::{Member, Release};
use crate::command::cluster::{add, forget, remove};
use crate::command::dry_run::DryRun;
use crate::command::operator::Terminal;

const VOTER: &str = "voter";
const BROKER: &str = "broker";
/// The chart has cordoned the broker, which may still have partitions.
const DRAINING: &str = "draining";
const UNUSED: &str = "unused";

const FOR_REAL: DryRun = DryRun { is_on: false };

pub struct Members<'a> {
    pub api: &'a Api,
    pub release: &'a Release,
    pub live: &'a Live,
}

impl Members<'_> {
    pub fn has_used_volume(&self) -> bool {
        self.live
            .claims
            .iter()
            .any(|claim| [VOTER, BROKER, DRAINING].contains(&claim.role.as_str()))
    }

    /// A claim whose partitions or vote the release has no place for.
    pub fn needed_claim(&self) -> Option<&Claim> {
        self.live.claims.iter().find(|claim| {
            let member = self
                .release
                .members()
                .find(|member| member.pod == claim.pod);
            match claim.role.as_str() {
                VOTER => !member.is_some_and(|member| member.is_voter),
                BROKER | DRAINING => member.is_none(),
                _ => false,
            }
        })
    }

    /// Fails if the remaining brokers cannot take the partitions of those that go.
    pub async fn check_shrink(&self, cluster: &Cluster) -> Result<(), Error> {
        let leaving = self.leaving(cluster).await?.len();
        if leaving == 0 {
            return Ok(());
        }

        let remaining = cluster.brokers().await?.len().saturating_sub(leaving);
        let under_way = reassignments(&cluster.client).await?;
        let topics = cluster.client.list_topics().await?;
        let topics = settled(topics, &under_way);
        for (partition, info) in all_partitions(&topics) {
            if info.replicas.len() > remaining {
                return Err(Error::Refused(Refusal::TooFewBrokers {
                    partition,
                    replicas: info.replicas.len(),
                    remaining,
                }));
            }
        }
        Ok(())
    }

    /// Kubernetes deletes all surplus pods at once, so their partitions and votes must go before.
    pub async fn shrink(&self, host: &Host, cluster: &Cluster) -> Result<(), Error> {
        let runtime = &self.api.runtime;
        let leaving = patiently(runtime, async || self.leaving(cluster).await).await?;

        // An earlier chart has noted no roles, and has left the cordons of the nodes that it removed.
        for (_, claim) in self.claims() {
            if claim.role.is_empty() && self.live.pod(&claim.pod).is_none() {
                self.note(claim, UNUSED).await?;
            }
        }

        let vacate = async {
            // All cordons come first, or partitions would move from one leaving broker to the next.
            for &(id, claim) in &leaving {
                self.note(claim, DRAINING).await?;
                patiently(runtime, async || {
                    let registered = brokers::survey(&cluster.client).await?;
                    cordon::set(&cluster.client, &Terminal(host), &registered, NodeId(id)).await
                })
                .await?;
            }

            for &(id, _) in &leaving {
                patiently(runtime, async || {
                    drain::run(&cluster.client, &Terminal(host), id, Pace::WAIT).await
                })
                .await?;
            }
            patiently(runtime, async || self.remove_voters(cluster).await).await
        };

        let vacated = vacate.await;
        if vacated.is_err() {
            for &(id, _) in &leaving {
                if let Err(problem) = cordon::lift(&cluster.client, NodeId(id)).await {
                    output::problem(format_args!(
                        "broker {id} stays cordoned until the next upgrade: {problem}"
                    ));
                }
            }
        }
        vacated
    }

    /// Once all pods run: completes a shrink, or undoes one that Helm has not carried out.
    pub async fn settle(&self, cluster: &Cluster) -> Result<(), Error> {
        let runtime = &self.api.runtime;

        // A controller joins by itself only once after each start.
        let voters = cluster.voters().await?;
        for member in self.release.members() {
            if member.is_voter && !voters.contains(&member.id) {
                add(runtime, &cluster.bootstrap, &voter_address(&member)?)
                    .await
                    .map_err(Error::Command)?;
            }
        }
        self.remove_voters(cluster).await?;

        for (id, _) in self.leaving(cluster).await? {
            forget(runtime, &cluster.bootstrap, id, FOR_REAL)
                .await
                .map_err(Error::Command)?;
        }

        for (id, claim) in self.claims() {
            let Some(member) = self.release.member(id) else {
                self.note(claim, UNUSED).await?;
                continue;
            };

            // Any other cordon is an operator's.
            if member.group.layout.is_broker && [DRAINING, UNUSED].contains(&claim.role.as_str()) {
                cordon::lift(&cluster.client, NodeId(id)).await?;
            }
            self.note(claim, if member.is_voter { VOTER } else { BROKER })
                .await?;
        }
        Ok(())
    }

    async fn remove_voters(&self, cluster: &Cluster) -> Result<(), Error> {
        let voters = cluster.voters().await?;
        for (id, _) in self.claims() {
            let stays = self
                .release
                .member(id)
                .is_some_and(|member| member.is_voter);
            if voters.contains(&id) && !stays {
                remove(&self.api.runtime, &cluster.bootstrap, id, FOR_REAL)
                    .await
                    .map_err(Error::Command)?;
            }
        }
        Ok(())
    }

    /// The registered brokers that the release does not have.
    async fn leaving(&self, cluster: &Cluster) -> Result<Vec<(i32, &Claim)>, Error> {
        let brokers = cluster.brokers().await?;
        let mut leaving = self.claims();
        leaving.retain(|(id, _)| brokers.contains(id) && self.release.member(*id).is_none());
        Ok(leaving)
    }

    /// Each claim with the id of its node, the highest first.
    fn claims(&self) -> Vec<(i32, &Claim)> {
        let mut claims = Vec::new();
        for claim in &self.live.claims {
            claims.extend(self.release.id_of(&claim.pod).map(|id| (id, claim)));
        }
        claims.sort_by_key(|(id, _)| std::cmp::Reverse(*id));
        claims
    }

    async fn note(&self, claim: &Claim, role: &str) -> Result<(), Error> {
        let change = json!({ "metadata": { "annotations": { ROLE: role } } });
        self.api.patch(CLAIM, &claim.name, change).await
    }
}

fn voter_address(member: &Member) -> Result<String, Error> {
    let layout = &member.group.layout;
    let listener = layout
        .listeners
        .iter()
        .find(|listener| listener.is_of_controller);
    let port = listener.ok_or(Refusal::NoControllerListener)?.port;
    Ok(format!(
        "{}@{}.{}:{port}",
        member.id, member.pod, layout.domain
    ))
}
