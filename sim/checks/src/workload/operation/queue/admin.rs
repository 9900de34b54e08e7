//! An administrator of a share group of its own. It moves and deletes the group's offsets, and
//! deletes the group and its topic, while members come and go. Such a group promises little about
//! its records, so only its errors and the state of its coordinators are checked.

use std::time::Duration;

use milena_client::{
    Client, ConfigChange, Producer, ProducerConfig, ProducerRecord, ShareConsumer,
    ShareConsumerConfig,
};
use milena_runtime::{Lane, Runtime};
use milena_types::Offset;
use milena_wire::messages::share_fetch_request::ShareFetchRequest;
use milena_wire::messages::share_group_heartbeat_request::ShareGroupHeartbeatRequest;

use super::REQUEST;
use crate::plan::PlanPartition;
use crate::plan::queues::{ADMIN, ADMIN_TOPIC, SESSIONS_MAX};
use crate::plan::typed::arguments;
use crate::workload::operation::{Operation, performed_by};
use crate::workload::transaction::{AGAIN, Actor, named};
use crate::workload::{RunContext, client};

const GROUP: &str = "administered";
/// The only partition of its topic.
const TP: PlanPartition = PlanPartition {
    topic: ADMIN_TOPIC,
    partition: 0,
};
/// The number of records in each life of that topic.
const RECORDS: u64 = 20;
/// How long a member waits for a record, and the administrator for one of its steps.
const PATIENCE: Duration = Duration::from_secs(1);

/// The operation.
pub(crate) const OPERATION: Operation = Operation {
    name: ADMIN,
    what: "moves and deletes the offsets of a share group, deletes the group and its topic, and \
           opens too many share sessions",
    guarantees: &["D9", "G11"],
    ..performed_by!(run)
};

arguments! {
    pub(crate) struct QueueAdminArgs {
        pause_us: u64,
    }
}

async fn run(context: RunContext, runtime: Runtime, args: QueueAdminArgs) {
    let actor = Actor::new(&context, &runtime);
    let earliest = ConfigChange::Set("share.auto.offset.reset".into(), "earliest".into());
    drop(actor.client.alter_group(GROUP, &[earliest]).await);
    fill_topic(&actor).await;

    while !context.progress.is_over() {
        // Some members join while the next step is under way.
        if actor.one_in(3) {
            drop(runtime.spawn(Lane::Data, "brief-member", visit(actor.clone())));
        } else {
            visit(actor.clone()).await;
        }

        let _ = runtime.timeout(PATIENCE * 3, administer(&actor)).await;
        actor.did(ADMIN);
        runtime.sleep(AGAIN).await;
        actor.pause(args.pause_us).await;
    }
}

async fn fill_topic(actor: &Actor) {
    actor.create(TP, &[]).await;

    let producer = Producer::new(&actor.client, ProducerConfig::default());
    for number in 0..RECORDS {
        let record = ProducerRecord::new(TP.topic(), number.to_string());
        drop(producer.send(record).await);
    }
    producer.close().await;
}

/// Joins, takes a record, and leaves.
async fn visit(actor: Actor) {
    let mut config = ShareConsumerConfig::new(GROUP);
    config.max_records = 2;
    let mut consumer = ShareConsumer::new(&actor.client, config, [TP.topic_name()])
        .expect("the settings are valid");

    if let Ok(Ok(job)) = actor.runtime.timeout(PATIENCE, consumer.next()).await {
        drop(job.accept());
    }
    drop(consumer.close().await);
}

/// Takes one step. It may be refused, because the group has a member or does not exist.
async fn administer(actor: &Actor) {
    let admin = &actor.client;
    match actor.runtime.random_below(8) {
        0 | 1 => {
            let start = Offset(actor.runtime.random_below(RECORDS) as i64);
            let offsets = [(named(TP), start)].into();
            let refused = admin.alter_share_offsets(GROUP, &offsets).await;
            if refused.is_ok_and(|refused| refused.is_empty()) {
                actor.did("queue-admin: moved an offset");
            }
        }
        2 => drop(
            admin
                .delete_share_offsets(GROUP, &[TP.topic()].into())
                .await,
        ),
        3 | 4 => drop(admin.delete_groups(&[GROUP]).await),
        5 => {
            drop(admin.delete_topics(&[TP.topic()]).await);
            fill_topic(actor).await;
        }
        6 => _ = open_too_many_sessions(&raw_client(actor)).await,
        _ => _ = send_wrong_epoch(&raw_client(actor)).await,
    }
}

/// A client whose errors need no cause. Its sessions end with it.
fn raw_client(actor: &Actor) -> Client {
    client(&actor.context, &actor.runtime, "raw", REQUEST)
}

/// Opens the first session twice, and then one more than a broker allows.
async fn open_too_many_sessions(raw: &Client) -> Option<()> {
    let connection = raw.any_connection().await.ok()?;
    for member in [0].into_iter().chain(0..=SESSIONS_MAX) {
        let request = ShareFetchRequest {
            group_id: Some(GROUP.into()),
            member_id: Some(format!("crowd{member}").into()),
            ..Default::default()
        };
        connection.call(&request).await.ok()?;
    }
    Some(())
}

/// Joins, claims an epoch that it never had, and leaves. The broker may not be the coordinator.
async fn send_wrong_epoch(raw: &Client) -> Option<()> {
    let connection = raw.any_connection().await.ok()?;
    for member_epoch in [0, i32::MAX, -1] {
        let request = ShareGroupHeartbeatRequest {
            group_id: GROUP.into(),
            member_id: "confused".into(),
            member_epoch,
            subscribed_topic_names: Some(vec![TP.topic_name().into()]),
            ..Default::default()
        };
        connection.call(&request).await.ok()?;
    }
    Some(())
}
