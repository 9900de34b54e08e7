//! Operations that are short lists of steps. Each uses a group of its own and the first topic of the
//! plan, so it can run beside any other client.

use std::collections::BTreeSet;
use std::time::Duration;

use milena_runtime::Runtime;

use super::Actor;
use crate::plan::typed::{Arguments, arguments, words};
use crate::plan::{Plan, act};
use crate::workload::RunContext;
use crate::workload::operation::{Operation, performed_by};

/// The group of the operation `heartbeats`.
pub(crate) const HEARTBEATS_GROUP: &str = "h0";

const CLASSIC_ASSIGNORS: &[&str] = &["range", "roundrobin", "cooperative-sticky"];
const SERVER_ASSIGNORS: &[&str] = &["uniform", "range"];

pub(crate) const CLASSIC_MEMBER: Operation = Operation {
    name: act::CLASSIC_MEMBER,
    what: "stalls before one of its steps, with or without heartbeats, in a classic group of such \
           members; it draws its own topics, instance id and assignor",
    guarantees: &["G12"],
    ..performed_by!(classic_member)
};
pub(crate) const COMMIT_OFFSETS: Operation = Operation {
    name: act::COMMIT_OFFSETS,
    what: "commits offsets of a group without being a member, and fetches them",
    guarantees: &["G6", "G11"],
    ..performed_by!(commit_offsets)
};
pub(crate) const HEARTBEATS: Operation = Operation {
    name: act::HEARTBEATS,
    what: "is a member of a KIP-848 group that repeats heartbeats, revokes late and commits with old \
           epochs",
    guarantees: &["G1", "G2", "G3", "G5"],
    ..performed_by!(heartbeats)
};

// The steps draw their own topics, instance ids and assignors. Plans have these arguments all the same.
arguments! {
    pub(crate) struct ClassicMemberArgs {
        group: u16,
        member: u16,
        topic: u16,
        topics: u16,
        session_ms: u64,
        instance: u16,
        beats: bool,
        quiet: bool,
        us: u64,
        assignor: &'static str as CLASSIC_ASSIGNORS,
        stall: Stall,
    }
}

arguments! {
    pub(crate) struct CommitOffsetsArgs {
        number: u64,
        group: u16,
        commits: u64,
        pause_us: u64,
    }
}

arguments! {
    pub(crate) struct HeartbeatsArgs {
        member: u64,
        pause_us: u64,
        assignor: &'static str as SERVER_ASSIGNORS,
    }
}

words! {
    /// The step before which a member stalls.
    Stall {
        Join = "join",
        Sync = "sync",
        Rejoin = "rejoin",
        Commit = "commit",
        Leave = "leave",
        Never = "never",
    }
}

fn actor(context: &RunContext, runtime: &Runtime, scale_ms: u64) -> Actor {
    let salt = runtime.random_below(1 << 32);
    let mut actor = Actor::new(context, runtime, salt, scale_ms.min(i32::MAX as u64) as i32);
    actor.topic_names = &["t0"];
    actor
}

async fn classic_member(context: RunContext, runtime: Runtime, args: ClassicMemberArgs) {
    use Stall::*;

    let mut actor = actor(&context, &runtime, args.session_ms);
    actor.stay_in(format!("c{}", args.group), true);

    // The first request gets a member id.
    actor.join().await;
    for step in [Join, Sync, Commit, Rejoin, Sync, Commit, Leave] {
        let until = context.cluster.world.now() + Duration::from_micros(args.us);
        while step == args.stall
            && context.cluster.world.now() < until
            && !context.progress.is_over()
        {
            runtime
                .sleep(Duration::from_millis(actor.scale_ms as u64 / 3))
                .await;
            if args.beats {
                actor.classic_heartbeat().await;
            }
        }
        if context.progress.is_over() {
            break;
        }

        match step {
            Join | Rejoin => actor.join().await,
            Sync => actor.sync().await,
            Commit => actor.commit().await,
            Leave | Never => actor.leave().await,
        };
        actor.pause().await;
    }
    context.cluster.did(act::CLASSIC_MEMBER);
}

async fn commit_offsets(context: RunContext, runtime: Runtime, args: CommitOffsetsArgs) {
    let mut actor = actor(&context, &runtime, args.pause_us / 100);
    actor.stay_in(format!("r{}", args.group), true);

    for _ in 0..args.commits {
        if context.progress.is_over() {
            return;
        }

        let answered = if actor.one_in(3) {
            actor.fetch_offset().await
        } else {
            actor.commit().await
        };
        if answered.is_some() {
            context.cluster.did(act::COMMIT_OFFSETS);
        }
        actor.pause().await;
    }
}

/// The groups of the operation `commit-offsets`.
pub(crate) fn groups_without_members(plan: &Plan) -> BTreeSet<String> {
    let all = plan
        .acts
        .iter()
        .filter(|one| one.kind == act::COMMIT_OFFSETS);
    all.map(|one| format!("r{}", CommitOffsetsArgs::of(&one.args).group))
        .collect()
}

async fn heartbeats(context: RunContext, runtime: Runtime, args: HeartbeatsArgs) {
    let mut actor = actor(&context, &runtime, args.pause_us / 100);
    actor.stay_in(HEARTBEATS_GROUP.to_owned(), false);

    while !context.progress.is_over() {
        let answered = match actor.random.below(20) {
            0 => actor.leave().await,
            1 | 2 => actor.send_again().await,
            3..7 => actor.commit().await,
            _ => actor.consumer_heartbeat(None).await,
        };
        if answered.is_some() {
            context.cluster.did(act::HEARTBEATS);
        }
        actor.pause().await;
    }
}
