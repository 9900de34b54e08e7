//! An AlterPartition request arrives twice or late. Its connection is reset, so that the leader
//! sends it again, and the first copy arrives afterwards, as from a proxy that had buffered it.

use std::time::Duration;

use bytes::Bytes;
use milena_runtime::io::{AsyncReadExt, AsyncWriteExt};
use milena_runtime::select;
use milena_types::{PartitionEpoch, PartitionIndex};
use milena_wire::messages::alter_partition_request::AlterPartitionRequest;
use milena_wire::messages::alter_partition_response::AlterPartitionResponse;
use milena_wire::{ApiKey, frame};
use milena_world::Frame;

use crate::cluster::Cluster;
use crate::fault::{Chance, Family, Kind, Target, kind};
use crate::observation::{Observation, OfMetadata};
use crate::plan::typed::arguments;
use crate::plan::{Args, CONTROLLER_PORT};

/// The kind.
const NAME: &str = "late-isr-change";
/// How long the late copy may take to arrive and be answered.
const TIMEOUT: Duration = Duration::from_secs(2);

/// The family.
pub(crate) const FAMILY: Family = Family {
    name: NAME,
    what: "an AlterPartition request is sent again after a reset, and its first copy arrives up to \
           8 s later",
    counter: "did: late-isr-change",
    chance: Chance::Between,
    draw: |schedule| {
        for _ in 0..schedule.times() {
            let at = schedule.moment();
            let us = schedule.span(10_000, 8_000_000);

            // after a few milliseconds the request has arrived, and only its response is lost
            let reset_us = schedule.random.below(2) * schedule.random.below(4_000);
            let args = Args::new().with("late_us", us).with("reset_us", reset_us);
            schedule.add(at, NAME, args);
        }
    },
    kinds: &[Kind {
        target: Target::PartOfPlan,
        ..kind!(NAME, LateChange, delay_next_change)
    }],
};

/// Sends the request again, and reports the changes that are accepted. `None` without a response.
async fn deliver(cluster: &Cluster, sent: &Frame) -> Option<()> {
    let mut body = sent.bytes.clone();
    let version = frame::decode_request_header(&mut body).ok()?.api_version;
    let request: AlterPartitionRequest = milena_wire::decode(body, version).ok()?;
    let before = cluster.metadata().with_image(Clone::clone);
    let mut reply = exchange(cluster, sent).await?;
    frame::decode_response_header(&mut reply, ApiKey::AlterPartition, version).ok()?;

    let response: AlterPartitionResponse = milena_wire::decode(reply, version).ok()?;
    for (topic, answers) in request.topics.iter().zip(&response.topics) {
        for (change, answer) in topic.partitions.iter().zip(&answers.partitions) {
            if answer.error_code != 0 {
                continue;
            }

            let committed = before
                .topic_by_id(topic.topic_id)?
                .partition(PartitionIndex(change.partition_index))?
                .partition_epoch;
            let what = OfMetadata::LateChange {
                asked_on: PartitionEpoch(change.partition_epoch),
                committed,
            };
            cluster.observe(&Observation::Metadata {
                process: sent.to.name(),
                what,
            });
        }
    }

    Some(())
}

async fn exchange(cluster: &Cluster, sent: &Frame) -> Option<Bytes> {
    let mut connection = cluster
        .connect_raw(&cluster.spare_runtime(), &sent.to.name(), CONTROLLER_PORT)
        .await
        .ok()?;

    let length = (sent.bytes.len() as u32).to_be_bytes();
    let frame = [&length[..], &sent.bytes].concat();
    connection.write.write_all(&frame).await.ok()?;

    let reply_length = connection.read.read_u32().await.ok()?;
    let mut reply = vec![0; reply_length as usize];
    connection.read.read_exact(&mut reply).await.ok()?;
    Some(reply.into())
}

arguments! {
    struct LateChange {
        late_us: Duration,
        reset_us: Duration,
    }
}

async fn delay_next_change(cluster: Cluster, args: LateChange) {
    let world = &cluster.world;
    let sent = select! {
        sent = cluster.traffic.next_alter_partition() => sent,
        () = world.sleep_until(cluster.plan().safety()) => return,
    };
    world.sleep(args.reset_us).await;
    world.reset_connections(&sent.from, &sent.to);
    world.sleep(args.late_us).await;

    let delivery = deliver(&cluster, &sent);
    if let Ok(Some(())) = cluster.spare_runtime().timeout(TIMEOUT, delivery).await {
        cluster.did(NAME);
    }
}
