//! An operator unregisters a broker that runs. It loses its leaderships and its places in all ISRs,
//! and must register again by itself.

use std::time::Duration;

use milena_metadata::Image;
use milena_rpc::RpcConfig;
use milena_wire::messages::unregister_broker_request::UnregisterBrokerRequest;

use crate::cluster::Cluster;
use crate::fault::impact::Impact;
use crate::fault::{Chance, Family, Kind, Target};
use crate::plan::{Args, DataLoss, PORT};

const NAME: &str = "unregister";

/// How long the operator waits for a connection, and between two looks at the cluster.
const CONNECT: Duration = Duration::from_millis(100);
/// Within this time the broker has sent a heartbeat, registered again and caught up.
const BACK: Duration = Duration::from_secs(8);

/// The family.
pub(crate) const FAMILY: Family = Family {
    name: NAME,
    what: "an operator unregisters a running broker of a healthy cluster",
    counter: "did: unregister",
    chance: Chance::Aimed,
    draw: |schedule| {
        let at = schedule.moment() / 2;
        schedule.add(at, NAME, Args::new());
    },
    kinds: &[Kind {
        data_loss: DataLoss::Unclean,
        target: Target::PartOfPlan,
        impact: |_| Impact::Brief(BACK),
        ..Kind::new(NAME, |cluster, _| Box::pin(unregister(cluster)))
    }],
};

async fn unregister(cluster: Cluster) {
    // The broker must be back before the last checks.
    let latest = cluster.plan().safety() * 3 / 4;
    while !(cluster.serves() && cluster.metadata().with_image(can_spare_a_broker)) {
        if cluster.world.now() > latest {
            return;
        }
        cluster.world.sleep(CONNECT).await;
    }

    let runtime = cluster.spare_runtime();
    let host = cluster.node.name();
    let connect = cluster.connect(&runtime, &host, PORT, RpcConfig::new("alter"));
    let Ok(Ok(connection)) = runtime.timeout(CONNECT, connect).await else {
        return;
    };

    let request = UnregisterBrokerRequest {
        broker_id: cluster.node_id().get(),
        ..Default::default()
    };
    if connection
        .call(&request)
        .await
        .is_ok_and(|reply| reply.error_code == 0)
    {
        cluster.did(NAME);
    }
}

/// Without its last replica in sync, a partition would need an unclean election.
fn can_spare_a_broker(image: &Image) -> bool {
    let partitions = image.topics().flat_map(|topic| topic.partitions.values());
    partitions.map(|partition| partition.isr.len()).min() > Some(2)
}
