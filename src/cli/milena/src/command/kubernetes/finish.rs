//! The Job after an install, an upgrade or a rollback. It succeeds when the cluster is what the
//! values say, and goes on working if Helm stops waiting for it.

use std::time::Duration;

use milena_runtime::Runtime;
use milena_terminal::{Problem, output};
use serde_json::json;

use super::api::{Api, CONFIG_MAP, POD, POLL_INTERVAL, STATEFUL_SET};
use super::cluster::{Cluster, patiently};
use super::live::Live;
use super::members::Members;
use super::release::{CLIENT_PROPERTIES, Release, variable};
use super::rollout::{self, Step};
use super::{declared, state};

/// No further pod stops so long after a container has restarted, since it may keep crashing.
const PROBATION_AFTER_CRASH: Duration = Duration::from_secs(60);

pub async fn run(runtime: &Runtime) -> Result<(), Problem> {
    let release = &Release::read()?;
    let api = &Api::new(runtime)?;

    if release.recovery.is_some() {
        while !Live::read(api, release).await?.pods.is_empty() {
            runtime.sleep(POLL_INTERVAL).await;
        }
        output::line("all nodes have stopped");
        return Ok(());
    }

    let live = &roll_out(api, release).await?;

    // Only the pods of an earlier chart have mounted this ConfigMap.
    if let Some(object) = api.get(CONFIG_MAP, &release.name).await?
        && object["data"]["wait-for-others"].is_string()
    {
        api.delete(CONFIG_MAP, &release.name).await?;
    }

    let login = variable(CLIENT_PROPERTIES)?;
    let cluster = patiently(runtime, async || Cluster::connect(runtime, &[&login]).await).await;
    let cluster = cluster.map_err(|problem| {
        format!("all pods run, but clientSettings must give this Job an administrator's access: {problem}")
    })?;
    let members = Members { api, release, live };
    patiently(runtime, async || members.settle(&cluster).await).await?;

    declared::check(&release.declared)?;
    patiently(runtime, async || {
        declared::apply(api, release, &cluster.client).await
    })
    .await
}

pub async fn set_partition(api: &Api, set: &str, partition: i32) -> Result<(), Problem> {
    let strategy = json!({ "type": "RollingUpdate", "rollingUpdate": { "partition": partition } });
    api.patch(
        STATEFUL_SET,
        set,
        json!({ "spec": { "updateStrategy": strategy } }),
    )
    .await
}

/// Returns when all pods are ready and have the new template.
async fn roll_out(api: &Api, release: &Release) -> Result<Live, Problem> {
    let clock = &api.runtime.clock;
    let mut is_founded = false;
    let mut last_reason = String::new();
    let mut probation_end = clock.now();
    let mut has_released = false;
    let mut known_restarts = None;

    loop {
        let live = Live::read(api, release).await?;
        if !is_founded && live.has_ready_pod() {
            state::set_founded(api, release).await?;
            is_founded = true;
        }

        let now = clock.now();
        let restarts: i32 = live.pods.iter().map(|pod| pod.restarts).sum();
        if known_restarts
            .replace(restarts)
            .is_some_and(|known| restarts > known)
        {
            probation_end = probation_end.max(now.after(PROBATION_AFTER_CRASH));
        }

        match rollout::next(&release.groups, &live) {
            Step::Done if has_released && now < probation_end => {}
            Step::Done => return Ok(live),
            Step::Fail(reason) => {
                return Err(format!(
                    "{reason}\nCorrect the values and upgrade again, or roll back."
                ));
            }
            Step::Delete(pod) => api.delete(POD, &pod).await?,
            Step::Release(..) if now < probation_end => {}
            Step::Release(set, partition) => {
                set_partition(api, &set, partition).await?;
                has_released = true;
            }
            Step::Wait(reason) => {
                probation_end =
                    probation_end.max(now.after(Duration::from_secs(release.probation_seconds)));
                if reason != last_reason {
                    output::line(format_args!("waiting: {reason}"));
                    output::flush();
                    last_reason = reason;
                }
            }
        }
        api.runtime.sleep(POLL_INTERVAL).await;
    }
}
