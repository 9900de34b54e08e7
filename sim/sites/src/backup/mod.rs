//! The drill `backup`. Two machines compete to back up the east, under faults of the cluster, the
//! machines and the store. All lose power at once, and the west is restored from what the store has.
//! The east comes back only as the witness of what it had, and for a few [`mishaps`].

#[cfg(test)]
mod cases;
mod checks;
mod lab;
mod mishaps;
mod policy;
mod users;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures_util::future::join3;
use milena_backup::restorer::Request;
use milena_backup::writer::{self, Job, Mode};
use milena_client::Client;
use milena_mirror_client::source::client_config;
use milena_runtime::{Runtime, select};
use milena_sim_cluster::plan::Args;
use milena_sim_cluster::plan::typed::{Arguments, arguments};
use milena_world::{Node, Ratio, Stream, start};

use self::checks::{EQUAL, MOMENT, SOUND, WHOLE};
use self::lab::{Lab, archive};
use self::policy::Policy;
use self::users::Users;
use crate::context::Context;
use crate::{Drill, Kind};

pub(crate) const DRILL: Drill = Drill {
    kind: Kind::taking::<Backup>(
        "backup",
        "a drill: a cluster is backed up, lost after `us`, and restored into a second one",
    ),
    checks: &[EQUAL, WHOLE, MOMENT, SOUND],
    rounds: 2,
    draw,
    story: |context, args| Box::pin(story(context, Backup::of(&args))),
};

arguments! {
    struct Backup {
        /// Whether the west has three nodes, or only one.
        replicated: bool,
        /// Whether the store has faults.
        flaky: bool,
        /// Whether the retention is a few seconds, so that series begin and expire.
        expiring: bool,
        /// Whether any checkpoint is restored, or the last one.
        earlier: bool,
        /// For how long the east is in use.
        us: Duration,
    }
}

fn draw(random: &mut Stream) -> Args {
    Args::from(Backup {
        replicated: random.below(3) > 0,
        flaky: random.below(3) > 0,
        expiring: random.below(3) == 0,
        earlier: random.below(3) == 0,
        us: Duration::from_micros(random.below(35_000_000)),
    })
}

async fn story(context: Context, args: Backup) {
    let policy = Policy {
        denies_deleting: context.draw(4) == 0,
        denies_overwriting: context.draw(4) == 0,
        quota_bytes: None,
    };
    let lab = &Lab::start(context, policy);
    let Lab {
        context,
        east,
        archive,
    } = lab;
    let users = &Users::set_up(lab).await;

    let job = Job {
        interval: Duration::from_millis(100 + context.draw(400)),
        retention: args.expiring.then_some(Duration::from_secs(4)),
        ..Job::default()
    };
    lab.save(&job).await;
    use_and_lose(lab, users, &job, policy, args).await;

    let all = archive.checkpoints().await.unwrap();
    checks::is_sound(lab).await;
    checks::checkpoints(lab, users, &all).await;

    let back = if args.earlier {
        context.draw(all.len() as u64)
    } else {
        0
    };
    let id = all[all.len() - 1 - back as usize];
    let west = &lab.new_site(if args.replicated { 3 } else { 1 });
    let request = Request {
        at_ms: args.earlier.then_some(id.time_ms),
        replication_factor: Some(west.nodes.len() as i16),
        ..Request::default()
    };
    west.eventually("starting", async || west.client.list_topics().await)
        .await;
    let restoring = with_store_faults(lab, args, lab.restore_interrupted(west, &request));
    context.under_faults(&[&west.nodes], restoring).await;
    context.did("backup: restored");
    if id.series > 1 {
        context.did("backup: restored after a series had expired");
    }
    checks::restored(lab, users, west, id).await;

    // Whatever the writers have left behind, the next one goes on, but only for the same cluster.
    let intruded = lab.try_save(west, &job).await;
    context.require(
        SOUND,
        intruded.is_err_and(|error| error.to_string().contains("another cluster")),
        "the west has written into the backup of the east",
    );
    east.eventually("saving again", async || lab.try_save(east, &job).await)
        .await;

    west.nodes.iter().for_each(Node::kill);
    for _ in 0..2 {
        Box::pin(mishaps::play(lab, context.draw(mishaps::MISHAPS))).await;
    }
    checks::is_sound(lab).await;
}

async fn use_and_lose(lab: &Lab, users: &Users<'_>, job: &Job, policy: Policy, args: Backup) {
    let Lab { context, east, .. } = lab;
    let is_lost = Arc::new(AtomicBool::new(false));
    let machines = ["saver1", "saver2"].map(|name| context.world.node(name));
    for machine in &machines {
        let saver = Saver {
            servers: east.servers.clone(),
            job: job.clone(),
            policy,
            is_lost: is_lost.clone(),
        };
        machine.boot(start(move |runtime| saver.clone().run(runtime)));
    }

    let disaster = async {
        select! {
            () = with_store_faults(lab, args, context.world.sleep(args.us)) => {}
            () = jump_clocks(context, &machines) => {}
        }
        is_lost.store(true, Ordering::Relaxed);
        users.stop();

        let running = Vec::from_iter(
            east.nodes
                .iter()
                .chain(&machines)
                .filter(|node| node.is_up())
                .cloned(),
        );
        running.iter().for_each(Node::power_loss);
        running.iter().for_each(Node::restart);
    };
    let work = join3(disaster, users.write(), users.administer());
    context.under_faults(&[&east.nodes, &machines], work).await;

    // A write that has timed out may still arrive.
    context.world.sleep(Duration::from_secs(5)).await;
}

/// Now and then, the clock of a machine is wrong by up to a year.
async fn jump_clocks(context: &Context, machines: &[Node; 2]) {
    loop {
        context.pause(30_000).await;
        let machine = &machines[context.draw(2) as usize];
        let jump_ms = [1, -1, 8_760, -8_760][context.draw(4) as usize] * 3_600_000;
        context.did("backup: a clock jumped");
        machine.jump_wall(jump_ms);
        context.pause(4_000).await;
        machine.jump_wall(-jump_ms);
    }
}

/// The process of a backup machine.
#[derive(Clone)]
struct Saver {
    servers: Vec<String>,
    job: Job,
    policy: Policy,
    /// From then on, a machine that starts does nothing.
    is_lost: Arc<AtomicBool>,
}

impl Saver {
    async fn run(self, runtime: Runtime) {
        if self.is_lost.load(Ordering::Relaxed) {
            return std::future::pending().await;
        }
        let servers = self
            .servers
            .iter()
            .map(|server| server.parse().unwrap())
            .collect();
        let client = Client::new(&runtime, servers, client_config("backup"));
        let never = Box::pin(std::future::pending());
        let ended = writer::run(
            &client,
            &archive(&runtime, self.policy),
            &self.job,
            Mode::Standby,
            &|_| {},
            never,
        )
        .await;
        panic!("a backup has ended: {ended:?}");
    }
}

async fn with_store_faults(lab: &Lab, args: Backup, work: impl Future<Output = ()>) {
    let bucket = lab.bucket();
    let faults = async {
        loop {
            lab.context.pause(4_000).await;
            let often = Ratio::new(1, 3);
            let kind = lab.context.draw(7);
            lab.context.did("backup: the store had a fault");
            bucket.set_faults(|faults| match kind {
                0 => faults.is_away = true,
                1 => faults.refuses_keys = true,
                2 => faults.is_unmounted = true,
                3 => faults.errors = often,
                4 => faults.late_writes = often,
                5 => faults.cut_bodies = often,
                _ => faults.slowdown = Duration::from_millis(500),
            });
            lab.context.pause(3_000).await;
            bucket.heal();
        }
    };

    if !args.flaky {
        return work.await;
    }
    select! {
        () = work => bucket.heal(),
        () = faults => {}
    }
}

#[test]
fn every_seed_restores_the_cluster_as_of_its_checkpoint() {
    crate::testing::assert_seeds_pass(&DRILL);
}
