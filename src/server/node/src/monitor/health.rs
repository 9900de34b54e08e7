//! Whether a node is ready. The answer needs no task, disk or other node, and names no topic.

use milena_types::NodeId;

use super::parts::{Parts, Phase};

/// Fails with the reason why `node` cannot do its work.
pub(super) fn check_ready(node: NodeId, parts: &Parts) -> Result<(), &'static str> {
    let knows_leader = parts.member.as_ref().is_some_and(|member| {
        let metalog = &member.metalog;
        metalog.leadership().leader.is_some() && metalog.known_high_watermark().is_some()
    });

    match parts.phase {
        Phase::Recovering => return Err("the node is recovering its metadata log"),
        Phase::StartingBroker if !knows_leader => {
            return Err("the broker is waiting for an active controller");
        }
        Phase::StartingBroker => {
            return Err("the broker is reading the metadata and opening its partitions");
        }
        Phase::Stopping => return Err("the node is stopping"),
        Phase::Serving => {}
    }

    // A broker goes on serving without a controller. If it were not ready then, a failure of the
    // quorum would take every broker out of its load balancer.
    if let Some(broker) = &parts.broker {
        if !broker.snapshot_now().image.is_active(node) {
            return Err("the controller has fenced this broker");
        }
        return Ok(());
    }

    let Some(member) = parts.member.as_ref().filter(|_| knows_leader) else {
        return Err("the controllers' quorum has no leader that this node knows");
    };
    if member.metalog.high_watermark() < member.metalog.known_high_watermark() {
        return Err("the controller is catching up with the metadata log");
    }
    Ok(())
}
