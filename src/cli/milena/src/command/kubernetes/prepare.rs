//! The Job before an install, an upgrade or a rollback. It has the next image and settings, so most
//! wrong values end here, and Helm then changes nothing. All checks come before the first change.

use std::time::Duration;

use milena_host::Host;
use milena_runtime::Runtime;
use milena_services::supervisor::Companions;
use milena_terminal::{Problem, output};
use serde_json::json;

use super::api::{Api, CLAIM, CONFIG_MAP, JOB, POD, POLL_INTERVAL, STATEFUL_SET, text};
use super::cluster::{Cluster, patiently};
use super::finish::set_partition;
use super::live::{Live, Properties};
use super::members::Members;
use super::protocols::Shared;
use super::release::{CLIENT_PROPERTIES, Group, Release, SERVER_PROPERTIES, variable};
use super::rollout::{self, Start};
use super::volumes::Change;
use super::{declared, node, state};
use crate::command::cluster::quorum;

/// How long a pod may take to restart before it counts as down.
const RESTART_MAX: Duration = Duration::from_secs(30);

pub async fn run(host: &Host) -> Result<(), Problem> {
    let runtime = &host.runtime();
    let release = &Release::read()?;
    let api = &Api::new(runtime)?;
    let live = &after_restarts(api, release).await?;
    let members = Members { api, release, live };

    // At an install, the Secrets that the settings need may not exist yet.
    let has_run = live.has_ready_pod() || state::is_founded(api, release).await?;
    if has_run {
        check_settings(runtime, release).await?;
        declared::check(&release.declared)?;
    }

    let mounted = mounted_properties(api, release, live).await?;
    let mut running = Vec::new();
    for pod in live.pods.iter().filter(|pod| pod.is_ready) {
        running.extend(pod.properties.as_ref().or(mounted.as_ref()));
    }

    let next = Shared::parse(&variable(SERVER_PROPERTIES)?)?;
    let mut has_fixed_voters = false;
    let mut loses_voters = false;
    for properties in &running {
        let shared = Shared::parse(&properties.server)?;
        check_same_cluster(release, &shared, &next)?;
        has_fixed_voters |= shared.has_fixed_voters();
        loses_voters |= shared.controllers().len() > next.controllers().len();
    }

    let mut storage = Vec::new();
    for group in &release.groups {
        storage.push(Change::plan(api, group, live).await?);
    }

    // An upgrade that needs nothing of the cluster goes on without it, and so can repair it.
    let cluster = connect(runtime, &running).await;
    match &cluster {
        Ok(_) if release.recovery.is_some() => {
            return Err(
                "recovery.enabled would stop all nodes, but the quorum has a leader".to_owned(),
            );
        }
        Ok(cluster) => members.check_shrink(cluster).await?,
        Err(problem) if has_fixed_voters => {
            return Err(format!(
                "this release has fixed voters, and all must run to convert them: {problem}"
            ));
        }
        Err(problem) => {
            let may_have_data = has_run || mounted.is_some();
            let shrinks = |group: &Group| {
                live.set(group)
                    .is_some_and(|set| set.replicas > group.replicas)
            };
            let needed = members.needed_claim().map(|claim| claim.pod.as_str());
            if needed.is_some()
                || loses_voters
                || (may_have_data && release.groups.iter().any(shrinks))
            {
                return Err(format!(
                    "{} has partitions or a vote, which only a running cluster can move: keep nodes, \
                     controllers and separateControllers as they were until it runs ({problem})",
                    needed.unwrap_or("a pod")
                ));
            }
        }
    }

    if has_run {
        state::set_founded(api, release).await?;
    }
    if mounted.is_some() {
        keep_mounted_properties(api, release).await?;
    }

    // The Job of the last upgrade may still be waiting, and would work against this one.
    let is_applied = |group: &Group| {
        live.set(group)
            .is_some_and(|set| set.checksum == group.checksum && set.replicas == group.replicas)
    };
    if !release.groups.iter().all(is_applied) {
        api.delete_with_pods(JOB, &format!("{}-rollout", release.name))
            .await?;
    }

    if let Ok(cluster) = &cluster {
        if has_fixed_voters {
            patiently(runtime, async || quorum::upgrade(&cluster.client).await).await?;
        }
        members.shrink(host, cluster).await?;
    }

    // A drain can take hours.
    let live = &Live::read(api, release).await?;
    for (group, storage) in release.groups.iter().zip(&storage) {
        storage.grow(api).await?;
        prepare_set(api, group, live, storage).await?;
    }
    Ok(())
}

/// Gives a pod that is merely restarting the time to become ready.
async fn after_restarts(api: &Api, release: &Release) -> Result<Live, Problem> {
    let deadline = api.runtime.clock.now().after(RESTART_MAX);
    loop {
        let live = Live::read(api, release).await?;
        let needs_repair = |group| matches!(rollout::start(group, &live), Start::Repair(_));
        let is_in_doubt = live.has_ready_pod() && release.groups.iter().any(needs_repair);
        if !is_in_doubt || api.runtime.clock.now() >= deadline {
            return Ok(live);
        }
        api.runtime.sleep(POLL_INTERVAL).await;
    }
}

/// Does what a start does before it opens its directories.
async fn check_settings(runtime: &Runtime, release: &Release) -> Result<(), Problem> {
    for group in &release.groups {
        let config = node::configuration(&group.layout, &format!("{}-0", group.name))?.node;
        milena_node::check_security(runtime, &config)
            .await
            .map_err(|error| error.to_string())?;
        Companions::of(runtime, &config).await?;
    }
    Ok(())
}

fn check_same_cluster(release: &Release, running: &Shared, next: &Shared) -> Result<(), Problem> {
    if running.controllers().first() != next.controllers().first() {
        return Err(
            "the controllers cannot move: separateControllers.enabled and clusterDomain must \
                    stay as they were at the install"
                .to_owned(),
        );
    }

    // A single node stops for every upgrade anyway.
    if release.members().count() > 1 {
        running.check_reaches(next)?;
    }
    Ok(())
}

/// The next login may not work yet, and the running pods may have none, so both are tried.
async fn connect(runtime: &Runtime, running: &[&Properties]) -> Result<Cluster, Problem> {
    if running.is_empty() {
        return Err("no pod is ready".to_owned());
    }

    let next = variable(CLIENT_PROPERTIES)?;
    let mut candidates =
        Vec::from_iter(running.iter().map(|properties| properties.client.as_str()));
    candidates.push(&next);
    candidates.retain(|properties| !properties.is_empty());
    candidates.dedup();
    patiently(runtime, async || {
        Cluster::connect(runtime, &candidates).await
    })
    .await
}

/// The ConfigMap that the pods of an earlier chart mount, if there are such pods.
async fn mounted_properties(
    api: &Api,
    release: &Release,
    live: &Live,
) -> Result<Option<Properties>, Problem> {
    if live.pods.iter().all(|pod| pod.properties.is_some()) {
        return Ok(None);
    }

    let object = api.get(CONFIG_MAP, &release.name).await?;
    Ok(object.map(|object| Properties {
        server: text(&object["data"]["server.properties"]),
        client: text(&object["data"]["client.properties"]),
    }))
}

/// Those pods need their ConfigMap to stop and to restart. The Job after the upgrade deletes it.
async fn keep_mounted_properties(api: &Api, release: &Release) -> Result<(), Problem> {
    let annotations = json!({
        "helm.sh/resource-policy": "keep",
        "argocd.argoproj.io/sync-options": "Prune=false",
    });
    let change = json!({ "metadata": { "annotations": annotations } });
    api.patch(CONFIG_MAP, &release.name, change).await
}

async fn prepare_set(
    api: &Api,
    group: &Group,
    live: &Live,
    storage: &Change<'_>,
) -> Result<(), Problem> {
    let mut down = Vec::from_iter(storage.unbound.iter().map(|claim| claim.pod.clone()));
    match rollout::start(group, live) {
        Start::Repair(pods) => down.extend(pods),
        Start::Hold(partition) => {
            if live
                .set(group)
                .is_some_and(|set| set.checksum != group.checksum)
            {
                set_partition(api, &group.name, partition).await?;
            }
        }
    }

    if down.is_empty() {
        if storage.has_new_template {
            storage.replace_template(api).await?;
        }
        return Ok(());
    }

    // The StatefulSet would bring these pods back as they are. Helm creates it again.
    api.delete_without_pods(STATEFUL_SET, &group.name).await?;
    for pod in &down {
        output::line(format_args!("{pod} is down, and is replaced at once"));
        api.delete(POD, pod).await?;
    }
    for claim in &storage.unbound {
        // It may have got a volume in the meantime.
        let now = api.require(CLAIM, &claim.name).await?;
        if now["spec"]["volumeName"].is_null() {
            api.delete(CLAIM, &claim.name).await?;
        }
    }
    Ok(())
}
