//! The Job after an install, an upgrade or a rollback. It succeeds when the cluster is what the
//! values say, and goes on working if Helm stops waiting for it.

use std::time::Duration;

use milena_runtime::Runtime;
use milena_terminal::output;
use serde_json::json;

use super::api::{Api, CONFIG_MAP, POD, POLL_INTERVAL, STATEFUL_SET};
use super::attempts::Failure;
use super::cluster::{Cluster, patiently};
use super::error::Error;
use super::live::{Live, PASSWORD_STEP};
use super::members::Members;
use super::password::{self, Stored};
use super::release::{CLIENT_PROPERTIES, Release, SERVER_PROPERTIES, variable};
use super::rollout::{self, Step};
use super::{declared, state};

/// No further pod stops so long after a container has restarted, since it may keep crashing.
const PROBATION_AFTER_CRASH: Duration = Duration::from_secs(60);

pub async fn run(runtime: &Runtime) -> Result<(), Error> {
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
    let cluster = cluster.map_err(Error::NoAccess)?;
    let password = copy_of_password(api, release).await?;

    let members = Members { api, release, live };
    patiently(runtime, async || members.settle(&cluster).await).await?;

    declared::check(&release.declared)?;
    patiently(runtime, async || {
        declared::apply(api, release, &cluster.client).await
    })
    .await?;

    // This comes last, since it ends the Job's own login.
    match password {
        Some(stored) => change_password(api, release, stored).await,
        None => Ok(()),
    }
}

/// `None` without logins, and with an account of the user's that may not keep the copy.
async fn copy_of_password(api: &Api, release: &Release) -> Result<Option<Stored>, Error> {
    if !variable(SERVER_PROPERTIES)?.contains(password::REFERENCE) {
        return Ok(None);
    }

    let has_copy = variable(password::COPY_VARIABLES[0]).is_ok();
    match Stored::read_or_create(api, release).await {
        Err(error) if !has_copy && error.failure() == Some(Failure::Refused) => {
            output::problem(format_args!(
                "the nodes' password can change only while all are stopped: {error}"
            ));
            Ok(None)
        }
        stored => stored.map(Some),
    }
}

/// Gives the nodes the password of the user's Secret, by the rules of [`password`].
async fn change_password(api: &Api, release: &Release, mut stored: Stored) -> Result<(), Error> {
    let wanted = password::wanted()?;
    loop {
        if let Some(step) = &stored.step {
            restart_for(api, release, step).await?;
        }
        let Some(passwords) = stored.passwords.next(&wanted) else {
            return Ok(());
        };

        output::line("all pods restart for one of the three steps to the nodes' new password");
        let step = Some(api.runtime.entropy.uuid().to_string());
        stored = Stored { passwords, step };
        stored.write(api, release).await?;
    }
}

/// Returns when all pods are ready, and have started after `step` was stored.
async fn restart_for(api: &Api, release: &Release, step: &str) -> Result<(), Error> {
    for set in Live::read(api, release).await?.sets {
        if set.password_step != step {
            let spec = json!({
                "template": { "metadata": { "annotations": { PASSWORD_STEP: step } } },
                "updateStrategy": { "rollingUpdate": { "partition": set.replicas } },
            });
            api.patch(STATEFUL_SET, &set.name, json!({ "spec": spec }))
                .await?;
        }
    }
    roll_out(api, release).await.map(drop)
}

pub async fn set_partition(api: &Api, set: &str, partition: i32) -> Result<(), Error> {
    let strategy = json!({ "type": "RollingUpdate", "rollingUpdate": { "partition": partition } });
    api.patch(
        STATEFUL_SET,
        set,
        json!({ "spec": { "updateStrategy": strategy } }),
    )
    .await
}

/// Returns when all pods are ready and have the new template.
async fn roll_out(api: &Api, release: &Release) -> Result<Live, Error> {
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
            Step::Fail { pod, trouble } => return Err(Error::PodCrashes { pod, trouble }),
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
