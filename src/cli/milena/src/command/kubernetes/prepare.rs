//! The Job before an install, an upgrade or a rollback. It has the next image and settings, so most
//! wrong values end here, and Helm then changes nothing. All checks come before the first change.

use std::time::Duration;

use milena_host::Host;
use milena_runtime::Runtime;
use milena_services::supervisor::Companions;
use milena_terminal::output;
use serde_json::{Value, json};

use super::api::{Api, CONFIG_MAP, JOB, POLL_INTERVAL, STATEFUL_SET, text};
use super::cluster::{Cluster, patiently};
use super::error::{Error, Refusal, Unreachable};
use super::finish::set_partition;
use super::live::{Live, Properties};
use super::members::Members;
use super::protocols::Shared;
use super::release::{CLIENT_PROPERTIES, Group, Release, SERVER_PROPERTIES, variable};
use super::rollout::{self, Start};
use super::volumes::Change;
use super::{declared, node, password, state};
use crate::command::cluster::features::upgrade_quorum;

/// How long a pod may take to restart before it counts as down.
const RESTART_MAX: Duration = Duration::from_secs(30);

pub async fn run(host: &Host) -> Result<(), Error> {
    let runtime = &host.runtime();
    let release = &Release::read()?;
    let api = &Api::new(runtime)?;
    let live = &after_restarts(api, release).await?;
    let members = Members { api, release, live };

    let mounted = mounted_files(api, release, live).await?;
    let has_run = live.has_ready_pod()
        || members.has_used_volume()
        || mounted
            .as_ref()
            .is_some_and(|files| text(&files["release"]).contains("is_new_cluster=false"))
        || state::is_founded(api, release).await?;

    // At an install, the Secrets that the settings need may not exist yet.
    let is_upgrade = has_run && !live.sets.is_empty();
    let has_logins = variable(SERVER_PROPERTIES)?.contains(password::REFERENCE);
    if has_logins && (is_upgrade || variable(password::VARIABLE).is_ok()) {
        password::wanted()?;
    }
    if is_upgrade {
        check_settings(runtime, release).await?;
        declared::check(&release.declared)?;
    }
    if release.recovery.is_some() {
        check_majority_is_down(release, live)?;
    }

    let mounted = mounted.map(|files| Properties {
        server: text(&files["server.properties"]),
        client: text(&files["client.properties"]),
    });
    let mut running = Vec::new();
    for pod in live.pods.iter().filter(|pod| pod.is_ready) {
        running.extend(pod.properties.as_ref().or(mounted.as_ref()));
    }

    let next = Shared::parse(&variable(SERVER_PROPERTIES)?)?;
    let mut has_fixed_voters = false;
    let mut loses_voters = false;
    let mut has_authorizer = !running.is_empty();
    for properties in &running {
        let shared = Shared::parse(&properties.server)?;
        check_same_cluster(&shared, &next)?;
        has_fixed_voters |= shared.has_fixed_voters();
        loses_voters |= shared.controllers().len() > next.controllers().len();
        has_authorizer &= shared.has_authorizer();
    }
    if has_authorizer && !next.has_authorizer() && release.authorizer != Some(false) {
        return Err(Refusal::AuthorizerDropped.into());
    }

    let mut storage = Vec::new();
    for group in &release.groups {
        storage.push(Change::plan(api, group, live).await?);
    }

    // An upgrade that needs nothing of the cluster goes on without it, and so can repair it.
    let cluster = match connect(runtime, &running, &variable(CLIENT_PROPERTIES)?).await {
        Ok(_) if release.recovery.is_some() => {
            return Err(Refusal::QuorumHasLeader.into());
        }
        Ok(cluster) => {
            cluster.check_id(&variable("CLUSTER_ID")?).await?;
            members.check_shrink(&cluster).await?;
            Some(cluster)
        }
        Err(cause) if is_password_refused(&running, &cause) => {
            return Err(Refusal::OtherPassword(cause).into());
        }
        Err(cause) if has_fixed_voters => {
            return Err(Refusal::FixedVotersDown(cause).into());
        }
        Err(cause) => {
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
                let pod = needed.unwrap_or("a pod").to_owned();
                return Err(Refusal::ShrinkWhileDown { pod, cause }.into());
            }
            None
        }
    };

    if has_run {
        state::set_founded(api, release).await?;
    }
    if mounted.is_some() {
        keep_mounted_files(api, release).await?;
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

    if let Some(cluster) = &cluster {
        if has_fixed_voters {
            patiently(runtime, async || upgrade_quorum(&cluster.client).await)
                .await
                .map_err(Error::Command)?;
        }
        members.shrink(host, cluster).await?;
    }

    // A drain can take hours.
    let live = &Live::read(api, release).await?;
    for (group, storage) in release.groups.iter().zip(&storage) {
        hold_pods(api, group, live).await?;
        storage.apply(api).await?;
    }
    Ok(())
}

/// Gives a pod that is merely restarting the time to become ready.
async fn after_restarts(api: &Api, release: &Release) -> Result<Live, Error> {
    let deadline = api.runtime.clock.now().after(RESTART_MAX);
    loop {
        let live = Live::read(api, release).await?;
        let needs_repair = |group| matches!(rollout::start(group, &live), Start::Repair);
        let is_in_doubt = live.has_ready_pod() && release.groups.iter().any(needs_repair);
        if !is_in_doubt || api.runtime.clock.now() >= deadline {
            return Ok(live);
        }
        api.runtime.sleep(POLL_INTERVAL).await;
    }
}

/// Does what a start does before it opens its directories.
async fn check_settings(runtime: &Runtime, release: &Release) -> Result<(), Error> {
    for group in &release.groups {
        let config = node::configuration(&group.layout, &format!("{}-0", group.name))?.node;
        milena_node::check_security(runtime, &config).await?;
        Companions::of(runtime, &config)
            .await
            .map_err(Error::Command)?;
    }
    Ok(())
}

/// A cluster that refuses this Job's login looks like one without a quorum, but its pods do not.
fn check_majority_is_down(release: &Release, live: &Live) -> Result<(), Refusal> {
    let voters = Vec::from_iter(release.members().filter(|member| member.is_voter));
    let ready = voters
        .iter()
        .filter(|voter| live.pod(&voter.pod).is_some_and(|pod| pod.is_ready));
    if 2 * ready.count() > voters.len() {
        return Err(Refusal::ControllersAreReady);
    }
    Ok(())
}

fn check_same_cluster(running: &Shared, next: &Shared) -> Result<(), Refusal> {
    if running.controllers().first() != next.controllers().first() {
        return Err(Refusal::ControllersMove);
    }

    // Each node would start empty, as after a loss, and the update would go on.
    if running.main_directories() != next.main_directories() {
        return Err(Refusal::DataMoves);
    }

    // Also for a single node, or an upgrade that forgets its values would drop the logins.
    running.check_reaches(next)
}

/// The next login may not work yet, and the running pods may have none, so both are tried.
async fn connect(
    runtime: &Runtime,
    running: &[&Properties],
    next: &str,
) -> Result<Cluster, Unreachable> {
    if running.is_empty() {
        return Err(Unreachable::NoReadyPod);
    }

    let mut candidates =
        Vec::from_iter(running.iter().map(|properties| properties.client.as_str()));
    candidates.push(next);
    candidates.retain(|properties| !properties.is_empty());
    candidates.dedup();
    patiently(runtime, async || {
        Cluster::connect(runtime, &candidates).await
    })
    .await
}

/// Whether this Job has failed to log in as a node. A new pod could not join then.
fn is_password_refused(running: &[&Properties], cause: &Unreachable) -> bool {
    cause.is_login_refused()
        && running
            .iter()
            .all(|properties| properties.client.contains(password::REFERENCE))
}

/// The content of the ConfigMap that the pods of an earlier chart mount, if there may be such pods.
async fn mounted_files(api: &Api, release: &Release, live: &Live) -> Result<Option<Value>, Error> {
    let has_earlier_set = live.sets.iter().any(|set| set.checksum.is_empty());
    if !has_earlier_set && live.pods.iter().all(|pod| pod.properties.is_some()) {
        return Ok(None);
    }

    let object = api.get(CONFIG_MAP, &release.name).await?;
    Ok(object.map(|object| object["data"].clone()))
}

/// Those pods need their ConfigMap to stop and to restart. The Job after the upgrade deletes it.
async fn keep_mounted_files(api: &Api, release: &Release) -> Result<(), Error> {
    let annotations = json!({
        "helm.sh/resource-policy": "keep",
        "argocd.argoproj.io/sync-options": "Prune=false",
    });
    let change = json!({ "metadata": { "annotations": annotations } });
    api.patch(CONFIG_MAP, &release.name, change).await
}

async fn hold_pods(api: &Api, group: &Group, live: &Live) -> Result<(), Error> {
    let Some(set) = live.set(group) else {
        return Ok(());
    };

    match rollout::start(group, live) {
        Start::Hold(_) if set.checksum == group.checksum => Ok(()),
        Start::Hold(partition) => set_partition(api, &set.name, partition).await,
        Start::Repair => {
            output::line(format_args!(
                "the pods of {} that are down are replaced first",
                set.name
            ));
            let strategy = json!({ "type": "OnDelete", "rollingUpdate": null });
            api.patch(
                STATEFUL_SET,
                &set.name,
                json!({ "spec": { "updateStrategy": strategy } }),
            )
            .await
        }
    }
}
