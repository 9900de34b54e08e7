//! Checks that the surveys cover one whole cluster, and finds its new voters. Pure.

use std::collections::BTreeSet;

use milena_metadata::Image;
use milena_metalog::{Endpoint, ReplicaKey, Voter, VoterSet};
use milena_node::KRAFT_VERSIONS;
use milena_types::NodeId;

use crate::error::{RecoveryError, mismatch};
use crate::survey::Survey;

/// Checks that `surveys`, which are sorted, come from different nodes of one cluster.
pub(crate) fn check_one_cluster(surveys: &[Survey]) -> Result<(), RecoveryError> {
    for (one, other) in surveys.iter().zip(surveys.iter().skip(1)) {
        if one.node == other.node {
            return mismatch(format!("node {} has two surveys", one.node));
        }
        if one.setup.cluster_id != other.setup.cluster_id {
            return mismatch(format!(
                "node {} belongs to cluster {}, but node {} to cluster {}",
                one.node, one.setup.cluster_id, other.node, other.setup.cluster_id
            ));
        }
    }
    Ok(())
}

/// Checks that each node of the old cluster is either surveyed or `lost`. Otherwise a file that was
/// not copied would lose records, or give two machines different plans.
pub(crate) fn check_complete(
    surveys: &[Survey],
    image: &Image,
    old_voters: &[i32],
    lost: &[i32],
) -> Result<(), RecoveryError> {
    let mut missing = BTreeSet::from_iter(old_voters.iter().copied());
    missing.extend(image.brokers().map(|broker| broker.id.get()));
    missing.extend(image.controllers().map(|controller| controller.id.get()));
    for partition in image.topics().flat_map(|topic| topic.partitions.values()) {
        missing.extend(partition.replicas.iter().map(|replica| replica.get()));
    }

    for survey in surveys {
        if lost.contains(&survey.node) {
            return mismatch(format!(
                "node {} has a survey, so leave it out of --lost",
                survey.node
            ));
        }
        missing.remove(&survey.node);
    }

    if missing.iter().all(|node| lost.contains(node)) {
        return Ok(());
    }
    Err(RecoveryError::Unaccounted(list(missing)))
}

/// The surveyed controllers.
pub(crate) fn voters(surveys: &[Survey]) -> Result<VoterSet, RecoveryError> {
    let mut voters = Vec::new();
    for survey in surveys {
        let Some(controller) = &survey.setup.controller else {
            continue;
        };
        if controller.port == 0 && surveys.len() > 1 {
            return mismatch(format!("controller {} needs a fixed port", survey.node));
        }

        voters.push(Voter {
            key: ReplicaKey {
                id: NodeId(survey.node),
                directory: survey.setup.directory,
            },
            endpoints: vec![Endpoint {
                name: controller.listener.clone(),
                host: controller.host.clone(),
                port: controller.port,
            }],
            kraft_versions: KRAFT_VERSIONS,
        });
    }

    if voters.is_empty() {
        return mismatch("no controller has a survey: format a new one, and survey it too");
    }
    Ok(VoterSet::new(voters)?)
}

/// Whether the configuration names the voters. It must name exactly `voters` then: a majority that
/// starts on empty disks would found another cluster.
pub(crate) fn are_fixed(surveys: &[Survey], voters: &VoterSet) -> Result<bool, RecoveryError> {
    let is_controller = |survey: &Survey| survey.setup.controller.is_some();
    let has_list = |survey: &Survey| !survey.setup.fixed_voters.is_empty();
    if !surveys
        .iter()
        .any(|survey| is_controller(survey) && has_list(survey))
    {
        return Ok(false);
    }

    let expected = list(voters.iter().map(|voter| voter.key.id.get()));
    for survey in surveys {
        let named = list(survey.setup.fixed_voters.iter().copied());
        if named != expected && (is_controller(survey) || has_list(survey)) {
            return mismatch(format!(
                "controller.quorum.voters of node {} names [{named}], but the surveyed controllers \
                 are [{expected}]: correct it and survey that node again, or survey the others",
                survey.node
            ));
        }
    }
    Ok(true)
}

fn list(nodes: impl IntoIterator<Item = i32>) -> String {
    Vec::from_iter(nodes.into_iter().map(|node| node.to_string())).join(",")
}
