//! Tells whether the process of a node has ended. No request of Kafka's protocol identifies a
//! process, and a restart can be over between two looks. But it ends all connections, and a broker
//! does not keep its leader epochs.

use std::collections::BTreeMap;
use std::time::Duration;

use milena_client::{Client, RpcClient, RpcConfig};
use milena_healing_rules::placement::Voter;
use milena_types::{LeaderEpoch, TopicPartition};

use super::node::Node;
use crate::error::Error;
use crate::moves::{all_partitions, partition_in};
use crate::quorum;
use crate::request::api_versions;

/// The timeout for connecting to the node, and for its answers.
const ANSWER_MAX: Duration = Duration::from_secs(5);

/// What was true of a node before its restart.
pub struct Watch {
    node: Node,
    /// `None` if the node is down, or is a controller whose listener is closed to this client.
    connection: Option<RpcClient>,
    /// The partitions that it led.
    led: BTreeMap<TopicPartition, LeaderEpoch>,
    /// The epoch of the quorum.
    quorum_epoch: i32,
}

impl Watch {
    /// Begins to watch `node`.
    pub async fn begin(client: &Client, node: &Node) -> Result<Watch, Error> {
        let (_, quorum) = quorum::describe(client).await?;
        let cluster = client.list_topics().await?;
        let led = all_partitions(&cluster)
            .filter(|(_, info)| info.leader == node.id)
            .map(|(partition, info)| (partition, info.leader_epoch))
            .collect();

        let connection = connect(client, node).await;
        if let Err(problem) = &connection
            && node.is_broker
            && node.is_running
        {
            return Err(problem.clone());
        }

        Ok(Watch {
            node: node.clone(),
            connection: connection.ok(),
            led,
            quorum_epoch: quorum.leader_epoch,
        })
    }

    /// Whether only the quorum shows the restart, which may miss a short one.
    pub fn is_indirect(&self) -> bool {
        self.node.is_running && self.connection.is_none()
    }

    /// Checks that the process has ended. Call it often: that keeps the connection from being idle.
    pub async fn check_ended(&self, client: &Client) -> Result<(), Error> {
        // A node that is fenced or lags can still have a process. That could recover before its
        // restart has begun, and then the next node would stop together with it.
        if !self.node.is_running && self.connection.is_none() {
            return Ok(());
        }
        let Some(connection) = &self.connection else {
            return self.check_left_quorum(client).await;
        };

        if connection.call(&api_versions()).await.is_ok() {
            return Err(Error::NotReady("the same process still answers".to_owned()));
        }

        // The network can end a connection too.
        let cluster = client.list_topics().await?;
        for (partition, epoch) in &self.led {
            let info = partition_in(&cluster, partition);
            if info.is_some_and(|info| info.leader == self.node.id && info.leader_epoch == *epoch) {
                return Err(Error::NotReady(format!(
                    "it has not stopped leading {partition}"
                )));
            }
        }
        Ok(())
    }

    async fn check_left_quorum(&self, client: &Client) -> Result<(), Error> {
        let (_, quorum) = quorum::describe(client).await?;
        let was_replaced = self.node.is_active && quorum.leader_epoch > self.quorum_epoch;
        let is_behind = Voter::all_of(&quorum)
            .iter()
            .any(|voter| voter.id == self.node.id && !voter.is_caught_up);

        // After an election, all voters are behind for a moment.
        if was_replaced || (is_behind && quorum.leader_epoch == self.quorum_epoch) {
            Ok(())
        } else {
            Err(Error::NotReady(
                "it has not stopped following the metadata log".to_owned(),
            ))
        }
    }
}

async fn connect(client: &Client, node: &Node) -> Result<RpcClient, Error> {
    let address = node
        .address
        .as_ref()
        .ok_or_else(|| Error::NotReady("its address is unknown".to_owned()))?;
    let config = RpcConfig {
        connect_timeout: ANSWER_MAX,
        request_timeout: ANSWER_MAX,
        ..RpcConfig::new("milena-roll")
    };
    client.connect(address, config).await.map_err(Error::from)
}
