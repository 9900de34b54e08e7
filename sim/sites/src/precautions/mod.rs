//! The cluster of an ordinary plan is mirrored, backed up and recovered, beside its usual clients,
//! logins, queues and companions. Its own oracles go on, and each second cluster gets its own.

mod compare;

use std::time::Duration;

use futures_util::future::LocalBoxFuture;
use milena_backup::restorer::Request;
use milena_backup::writer::Job;
use milena_mirror_admin::{Pair, create, failover};
use milena_mirror_requests::control;
use milena_mirror_rules::{Login, Options};
use milena_recovery::{Choices, Warning};
use milena_sim_cluster::cluster::Cluster;
use milena_sim_cluster::observation::{Observation, OfConfig};
use milena_sim_cluster::plan::Plan;
use milena_sim_cluster::plan::drills::{RECOVER_QUORUM, START_BACKUP, START_MIRROR};
use milena_sim_cluster::plan::topics::ALTERED;
use milena_sim_cluster::plan::typed::{Arguments, arguments};
use milena_world::{Salt, Stream};

use crate::backup::lab::{Lab, archive};
use crate::backup::policy::Policy;
use crate::backup::{self, start_savers};
use crate::context::{Context, Starter, Watch};
use crate::mirror::lab::{NAME, everything, say};
use crate::recovery::commands::{crash, recover};
use crate::site::{Site, of_size, partition};
use crate::{Kind, mirror, rounds};

pub(crate) const KINDS: &[Kind] = &[
    Kind::taking::<StartMirror>(
        START_MIRROR,
        "lets a second cluster mirror this one; it fails over after the last checks, and must be equal",
    ),
    Kind::taking::<StartBackup>(
        START_BACKUP,
        "backs the cluster up; a second one is restored after the last checks, and must be equal",
    ),
    Kind::taking::<RecoverQuorum>(
        RECOVER_QUORUM,
        "before the last restart, whatever `at_us` says: all nodes crash, and the quorum is recovered",
    ),
];

/// The time before a command that has failed is repeated.
const RETRY_DELAY: Duration = Duration::from_millis(500);

arguments! {
    struct StartMirror {
        /// Whether the second cluster has three nodes, or only one.
        replicated: bool,
        /// Whether it has faults too, which the seed draws.
        faulty: bool,
    }
}

arguments! {
    struct StartBackup {
        /// The time between checkpoints.
        interval_us: Duration,
    }
}

arguments! {
    struct RecoverQuorum {
        /// Whether all nodes but the active controller lose their metadata log.
        lost: bool,
    }
}

/// What the operator of an ordinary plan does against the loss of its cluster.
pub struct Precautions {
    /// Its east is the cluster of the plan.
    lab: Lab,
    /// The cluster with the mirror.
    west: Option<Site>,
    /// The machines of the backup.
    savers: Option<Cluster>,
}

impl Precautions {
    /// Starts the mirror and the backup at their times. `None` if the plan has no precaution.
    pub fn start(cluster: &Cluster, watch: Watch, starter: Starter) -> Option<Precautions> {
        let plan = cluster.plan();
        if !plan.is_copied() && !plan.recovers_quorum() {
            return None;
        }

        let context = Context::new(cluster.world.clone(), plan.clone(), watch, starter);
        let lab = Lab {
            east: Site::through(&context, &Vec::from_iter(cluster.members())),
            archive: archive(&context.users, Policy::default()),
            context,
        };
        Some(Precautions {
            west: start_mirror(&lab),
            savers: start_backup(cluster),
            lab,
        })
    }

    /// Replaces the quorum, if the plan says so. No committed metadata and no partition is lost, so
    /// every oracle must hold across the recovery.
    pub fn recover_quorum(&self) -> LocalBoxFuture<'_, ()> {
        Box::pin(async move {
            let Lab { context, east, .. } = &self.lab;
            let Some((_, args)) = act::<RecoverQuorum>(&context.plan, RECOVER_QUORUM) else {
                return;
            };

            until_topics_rest(&east.cluster).await;
            let nodes = Vec::from_iter(east.cluster.nodes());
            let active = async || {
                let leads = |node: &&Cluster| node.voters().is_some_and(|(_, leads)| leads);
                let newest = nodes.iter().filter(leads).max_by_key(|node| node.quorum());
                newest.map(Cluster::node_id).ok_or("there is none")
            };
            let survivor = east
                .eventually("finding the active controller", active)
                .await;

            for node in &nodes {
                node.keep_down();
                crash(context, node);
                if args.lost && node.node_id() != survivor {
                    lose_metadata_log(node);
                }
            }
            let recovery = recover(context, &nodes, &Choices::default()).await;
            nodes.iter().for_each(Cluster::let_start);

            // The plan lists each setting for the operator as `TOPIC: KEY=VALUE, was VALUE`.
            let changed = recovery.warnings.get(&Warning::Setting);
            let retention_prefix = format!("{ALTERED}: retention.");
            let mut settings = changed.into_iter().flatten();
            if settings.any(|setting| setting.starts_with(&retention_prefix)) {
                report_held_retention(&east.cluster);
            }

            // A topic that was created just before the crash has no log yet.
            for name in recovery.warnings.get(&Warning::NoLog).into_iter().flatten() {
                start_anew(east, name).await;
            }
            context.did(RECOVER_QUORUM);
        })
    }

    /// Fails over and restores, and compares each result with the cluster of the plan.
    pub fn check_copies(&self) -> LocalBoxFuture<'_, ()> {
        Box::pin(async move {
            if !self.lab.context.plan.is_copied() {
                return;
            }

            let original = compare::Original::of(&self.lab.east).await;
            if let Some(west) = &self.west {
                self.fail_over(west, &original).await;
            }
            if let Some(savers) = &self.savers {
                savers.supervised().for_each(|saver| saver.take_down());
                self.restore(&original).await;
            }
        })
    }

    async fn fail_over(&self, west: &Site, original: &compare::Original) {
        let context = &self.lab.context;
        let caught_up =
            async || original.copied_part(&control::describe(&west.client, NAME).await?);
        let copied = west.eventually("mirroring", caught_up).await;

        west.eventually("failing over", async || {
            failover(&west.client, NAME, &say).await
        })
        .await;
        copied.check(context, west, mirror::checks::EQUAL).await;
        west.shut_down();
        context.did(START_MIRROR);
    }

    async fn restore(&self, original: &compare::Original) {
        let lab = &self.lab;
        let Lab { context, east, .. } = lab;

        // A backup refuses to run with a wrong clock, so the operator sets it.
        let machine = east.cluster.client(0);
        machine.jump_wall(-machine.jumped_ms());

        // A backup refuses to exclude every topic, and a restore refuses a backup without topics.
        let plan = &context.plan;
        let has_topics = east.cluster.metadata().with_image(|image| {
            image
                .topics()
                .any(|topic| compare::is_copied(plan, topic.name.as_str()))
        });
        if !has_topics {
            return;
        }

        let job = job(plan);
        east.eventually("saving", async || lab.try_save(east, &job).await)
            .await;
        backup::checks::is_sound(lab).await;

        // The saved settings of groups must be within the bounds that the new brokers have.
        let properties = plan.properties(0, 0);
        let bounds = Vec::from_iter(properties.lines().filter(|line| line.starts_with("group.")));
        let site = Site::start(
            context,
            "restored",
            &second_plan(context, 1),
            &bounds.join("\n"),
        );

        let mut request = Request {
            replication_factor: Some(1),
            lets_expire: true,
            // A broker refuses a number of threads that is too far from its own.
            skips_settings: plan.acts.iter().any(|act| act.kind == "alter-brokers"),
            ..Request::default()
        };
        if plan.has_tiering() {
            request
                .settings
                .insert("remote.storage.enable".to_owned(), "false".to_owned());
        }
        lab.restore_interrupted(&site, &request).await;
        original.check(context, &site, backup::checks::EQUAL).await;
        context.did(START_BACKUP);
    }
}

/// The time and the arguments of the operation `kind`.
fn act<A: Arguments>(plan: &Plan, kind: &str) -> Option<(Duration, A)> {
    let act = plan.acts.iter().find(|act| act.kind == kind)?;
    Some((Duration::from_micros(act.at_us), A::of(&act.args)))
}

/// A second cluster has the logins of the first.
fn second_plan(context: &Context, nodes: u16) -> Plan {
    let shape = Plan {
        security: context.plan.security,
        ..of_size(nodes)
    };
    context.plan_of_site(1, shape)
}

fn start_mirror(lab: &Lab) -> Option<Site> {
    let Lab { context, east, .. } = lab;
    let plan = &context.plan;
    let (time, args) = act::<StartMirror>(plan, START_MIRROR)?;

    let mut second = second_plan(context, if args.replicated { 3 } else { 1 });
    if args.faulty {
        let mut random = Stream::new(plan.seed, Salt::Faults, START_MIRROR);
        let mut faults = rounds::draw_families(&mut random, 0, 1, plan.safety_ms * 1_000);

        // The machines of clients belong to the first cluster, whose oracles know all their faults.
        faults.retain(|fault| !fault.args.has("client"));
        second.faults = faults
            .iter()
            .map(|fault| rounds::wrapped(fault, &second))
            .collect();
    }
    let west = Site::start(context, "west", &second, "");

    let cluster = west.cluster.clone();
    let span = plan.safety().saturating_sub(context.world.now());
    west.cluster.spawn("fault", async move {
        rounds::strike_nodes(&cluster, 0, span).await;
        rounds::repair(&cluster, 0);
    });

    let world = context.world.clone();
    let source = east.client.clone();
    let target = west.client.clone();
    let servers = east.servers.clone();
    let login = Login(plan.login_properties().into_iter().collect());
    let options = Options {
        exclude: compare::left_out(plan),
        acls: plan.is_secured(),
        ..everything()
    };
    drop(east.cluster.client(0).spawn(START_MIRROR, async move {
        world.sleep_until(time).await;
        while !control::list(&target)
            .await
            .is_ok_and(|all| all.contains_key(NAME))
        {
            let pair = Pair {
                name: NAME,
                source: &source,
                target: &target,
            };
            let created = create(pair, servers.clone(), login.clone(), options.clone()).await;
            world.note("act", format_args!("{START_MIRROR}: {created:?}"));
            world.sleep(RETRY_DELAY).await;
        }
    }));
    Some(west)
}

fn job(plan: &Plan) -> Job {
    Job {
        exclude: compare::left_out(plan),
        ..Job::default()
    }
}

fn start_backup(cluster: &Cluster) -> Option<Cluster> {
    let (time, args) = act::<StartBackup>(cluster.plan(), START_BACKUP)?;
    let job = Job {
        interval: args.interval_us,
        ..job(cluster.plan())
    };

    let savers = start_savers(cluster, &job, Policy::default());
    for saver in savers.supervised() {
        saver.kill(time.saturating_sub(cluster.world.now()));
    }
    Some(savers)
}

/// Waits until no topic is being created or deleted. A recovery that finds the log of a deleted
/// topic takes the metadata for stale and switches retention off, which the oracles do not expect.
async fn until_topics_rest(cluster: &Cluster) {
    const REST: Duration = Duration::from_secs(2);

    let metadata = cluster.metadata();
    let ids = || metadata.with_image(|image| Vec::from_iter(image.topics().map(|topic| topic.id)));
    loop {
        let before = ids();
        cluster.world.sleep(REST).await;
        if ids() == before {
            return;
        }
    }
}

/// Tells the judge that the recovery has switched retention off. The folder of a deleted topic is
/// reason enough, since it looks like one of a topic whose creation was lost.
fn report_held_retention(cluster: &Cluster) {
    let keys = ["retention.bytes", "retention.ms"].map(|key| (key.into(), Some("-1".into())));
    cluster.observe(&Observation::Config {
        topic: ALTERED.to_owned(),
        what: OfConfig::Asked {
            number: u64::MAX,
            keys: keys.into(),
        },
    });
}

/// Elects a leader of the partition `name` uncleanly, as the plan of a recovery advises.
async fn start_anew(site: &Site, name: &str) {
    let (topic, index) = name.rsplit_once('-').expect("the name of a partition");
    let named = [partition(topic, index.parse().expect("its number"))];
    let elect = async || {
        if !site.cluster.serves() {
            return Err("not all nodes serve".to_owned());
        }

        // A client may have deleted the topic since.
        let decided = site.cluster.metadata().partition(topic, named[0].partition);
        if decided.is_none() {
            return Ok(());
        }
        let elected = site.client.elect_leaders(Some(&named), true).await;
        elected.map(drop).map_err(|error| error.to_string())
    };
    site.eventually("electing a leader", elect).await;
}

fn lose_metadata_log(node: &Cluster) {
    node.power_loss(Duration::ZERO);
    let disk = node.disk();
    for path in disk.files() {
        if path.starts_with("__cluster_metadata-0/") {
            disk.remove_durable(&path);
        }
    }
}
