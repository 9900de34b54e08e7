//! The last checks of health: every replica of every topic serves, and what monitored nodes report
//! shows a healthy cluster.

use std::time::Duration;

use milena_batch::Batch;
use milena_healing_rules::placement::throttle::Marks;
use milena_log::names::is_rescue_dir;
use milena_metadata::{ConfigResource, Image};
use milena_runtime::Runtime;
use milena_world::DiskControl;

use super::wait::{POLL_INTERVAL, TIMEOUT, last_client, until};
use crate::oracle::direct::SET_ASIDE;
use crate::plan::Plan;
use crate::workload::{RunContext, monitoring};

/// A scrape is large, so it is repeated less often than other checks.
const SCRAPE_INTERVAL: Duration = Duration::from_secs(2);

/// The metrics of the stock alerts, each with its sum over the nodes of a healthy cluster.
const HEALTHY: [(&str, f64); 4] = [
    (
        "kafka_controller_kafkacontroller_activecontrollercount",
        1.0,
    ),
    ("kafka_controller_kafkacontroller_fencedbrokercount", 0.0),
    (
        "kafka_controller_kafkacontroller_offlinepartitionscount",
        0.0,
    ),
    ("kafka_server_replicamanager_underreplicatedpartitions", 0.0),
];

/// Requires that every replica is in service and in sync in time, whoever created its topic. Clients
/// do not notice one that is missing while the others are enough.
pub(super) async fn check_replicas_serve(context: &RunContext) -> Result<(), String> {
    // The operator of a run repairs only some topics.
    if context.cluster.excuses.now().may_need_repair() {
        return Ok(());
    }

    let world = &context.cluster.world;
    let deadline = world.now() + TIMEOUT;
    for member in context.cluster.members() {
        while let Some(what) = member.unserved_replica() {
            if world.now() >= deadline {
                return Err(format!(
                    "{what} within {TIMEOUT:?} after all faults were repaired"
                ));
            }
            world.sleep(POLL_INTERVAL).await;
        }
    }

    Ok(())
}

/// Requires that no replica has set committed records aside where every leader must have had them.
pub(super) fn check_nothing_set_aside(context: &RunContext, plan: &Plan) {
    let excuses = context.cluster.excuses.now();
    let is_needless = |name: &String| {
        let mut lossless = plan
            .partitions()
            .filter(|tp| !excuses.may_have_set_aside(*tp));
        is_rescue_dir(name) && lossless.any(|tp| name.starts_with(&format!("{tp}.")))
    };
    for member in context.cluster.members() {
        let mut names = member.disks().flat_map(|disk| {
            let names = disk.durable_names("").into_iter().filter(is_needless);
            Vec::from_iter(names.filter(|name| has_records(&disk, name)))
        });
        let result = match names.next() {
            Some(name) => Err(format!("{} has set aside {name}", member.node.name())),
            None => Ok(()),
        };
        context.judge.check(&SET_ASIDE, result);
    }
}

/// Whether a file in the folder `dir` begins with an intact batch. A move to another disk also
/// leaves the torn ends there that a recovery has kept.
fn has_records(disk: &DiskControl, dir: &str) -> bool {
    disk.durable_names(dir).iter().any(|name| {
        let content = disk.contents(&format!("{dir}/{name}")).unwrap_or_default();
        let first = Batch::split_first(&mut content.into());
        matches!(first, Ok(Some(batch)) if batch.check_crc().is_ok())
    })
}

/// Requires that the moves of healing end, and leave no throttle and no ledger behind.
pub(super) async fn check_healing_ends(context: &RunContext, plan: &Plan) -> Result<(), String> {
    if !plan.heals() {
        return Ok(());
    }

    let has_ended = || {
        !context
            .cluster
            .metadata()
            .with_image(has_settings_of_healing)
    };
    until(context, "healing does not end and clean up", has_ended).await
}

fn has_settings_of_healing(image: &Image) -> bool {
    for kind in [ConfigResource::BROKER, ConfigResource::TOPIC] {
        for name in image.configured(kind).map(str::to_owned) {
            for (key, value) in image.overrides(&ConfigResource { kind, name }) {
                if key.starts_with("milena.throttle.healing.") || Marks::HEALING.are_in(value) {
                    return true;
                }
            }
        }
    }
    false
}

/// Requires that the nodes report a healthy cluster in time.
pub(super) async fn check_health(context: &RunContext, plan: &Plan) -> Result<(), String> {
    if !plan.is_monitored() {
        return Ok(());
    }

    let (runtime, _) = last_client(context);
    let world = &context.cluster.world;
    let deadline = world.now() + TIMEOUT;

    while let Err(problem) = look(&runtime, plan).await {
        if world.now() >= deadline {
            return Err(format!(
                "the cluster does not look healthy within {TIMEOUT:?} after all faults were \
                 repaired: {problem}"
            ));
        }
        world.sleep(SCRAPE_INTERVAL).await;
    }
    Ok(())
}

async fn look(runtime: &Runtime, plan: &Plan) -> Result<(), String> {
    let mut scrapes = Vec::new();
    for node in (0..plan.node_count()).map(Plan::node_name) {
        monitoring::get(runtime, &node, "/readyz").await?;
        scrapes.push(monitoring::get(runtime, &node, "/metrics").await?);

        // With all replicas in sync, only too few of them can make a stop unsafe.
        match monitoring::get(runtime, &node, "/safe-to-stop").await {
            Ok(_) if plan.nodes == 1 => return Err("the only node may stop".to_owned()),
            Err(reason) if !reason.contains("with `not safe without more replicas") => {
                return Err(reason);
            }
            Ok(_) | Err(_) => {}
        }
    }

    let nodes: Vec<_> = scrapes
        .iter()
        .map(|text| monitoring::series(text))
        .collect();
    for (name, healthy) in HEALTHY {
        let reporting = if name.starts_with("kafka_controller_") {
            plan.voters()
        } else {
            0..plan.nodes
        };

        let sum: Option<f64> = reporting
            .map(|node| nodes[usize::from(node)].get(name))
            .sum();
        match sum {
            None => return Err(format!("a node does not report {name}")),
            Some(sum) if sum != healthy => return Err(format!("the sum of {name} is {sum}")),
            Some(_) => {}
        }
    }
    Ok(())
}
