//! The drill `backup`. Two machines compete to back up the east, under faults of the cluster, the
//! machines and the store. All lose power at once, and the west is restored from what the store has.
//! The east comes back only as the witness of what it had, and for a few [`mishaps`].

#[cfg(test)]
mod cases;
pub(crate) mod checks;
pub(crate) mod lab;
mod mishaps;
pub(crate) mod policy;
mod users;

use std::time::Duration;

use futures_util::future::join3;
use milena_backup::restorer::Request;
use milena_backup::writer::{self, Job, Mode};
use milena_runtime::select;
use milena_sim_cluster::cluster::Cluster;
use milena_sim_cluster::plan::typed::{Arguments, arguments};
use milena_sim_cluster::plan::{Args, Plan, Service, ServiceKind};
use milena_world::{Ratio, Stream};

use self::checks::{EQUAL, MOMENT, SOUND, WHOLE};
use self::lab::{Lab, archive};
use self::policy::Policy;
use self::users::Users;
use crate::context::Context;
use crate::site::client_of;
use crate::{Drill, Kind};

pub(crate) const DRILL: Drill = Drill {
    kind: Kind::taking::<Backup>(
        "backup",
        "a drill: a cluster is backed up, lost after `us`, and restored into a second one",
    ),
    checks: &[EQUAL, WHOLE, MOMENT, SOUND],
    rounds: &[&[0], &[1]],
    // The moment of a checkpoint is compared with the clocks of the cluster and its users.
    spared: &["clock-jump", "clock-drift"],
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
        ..Policy::default()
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
        replication_factor: Some(west.servers.len() as i16),
        ..Request::default()
    };
    west.eventually("starting", async || west.client.list_topics().await)
        .await;
    let restoring = with_store_faults(lab, args, lab.restore_interrupted(west, &request));
    context.under_faults(&[&west.cluster], restoring).await;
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

    west.shut_down();
    for _ in 0..2 {
        Box::pin(mishaps::play(lab, context.draw(mishaps::MISHAPS))).await;
    }
    checks::is_sound(lab).await;
}

async fn use_and_lose(lab: &Lab, users: &Users<'_>, job: &Job, policy: Policy, args: Backup) {
    let Lab { context, east, .. } = lab;
    let savers = start_savers(&east.cluster, job, policy);

    let disaster = async {
        select! {
            () = with_store_faults(lab, args, context.world.sleep(args.us)) => {}
            () = jump_clocks(context, &savers) => {}
        }
        users.stop();

        savers.supervised().for_each(|saver| saver.keep_down());
        for machine in east.cluster.nodes().chain(savers.supervised()) {
            machine.power_loss(Duration::ZERO);
        }
    };
    let work = join3(disaster, users.write(), users.administer());
    context.under_faults(&[&east.cluster, &savers], work).await;

    // A write that has timed out may still arrive.
    context.world.sleep(Duration::from_secs(5)).await;
}

/// Now and then, the clock of a machine is wrong by up to a year.
async fn jump_clocks(context: &Context, savers: &Cluster) {
    loop {
        context.pause(30_000).await;
        let machine = savers.at(context.draw(2) as u16).node;
        let jump_ms = [1, -1, 8_760, -8_760][context.draw(4) as usize] * 3_600_000;
        context.did("backup: a clock jumped");
        machine.jump_wall(jump_ms);
        context.pause(4_000).await;
        machine.jump_wall(-jump_ms);
    }
}

/// Two machines that compete to back up `source`.
pub(crate) fn start_savers(source: &Cluster, job: &Job, policy: Policy) -> Cluster {
    let service = Service {
        kind: ServiceKind::App,
        instances: 2,
        args: Args::new(),
    };
    let plan = Plan {
        nodes: 0,
        services: vec![service],
        ..Plan::default()
    };
    let hosts = vec!["saver1".to_owned(), "saver2".to_owned()];
    let savers = Cluster::at_site(&source.world, &plan, "savers", hosts);

    for saver in savers.supervised() {
        let brokers = Vec::from_iter(source.members());
        let job = job.clone();
        saver.keep_running(move |runtime, _| {
            let client = client_of(&brokers, &runtime, "backup");
            let archive = archive(&runtime, policy);
            let job = job.clone();
            async move {
                let never = Box::pin(std::future::pending());
                let ended =
                    writer::run(&client, &archive, &job, Mode::Standby, &|_| {}, never).await;
                panic!("a backup has ended: {ended:?}");
            }
        });
    }
    savers.supervise();
    savers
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
