//! Users who send requests whether they may or not.

use milena_runtime::Runtime;

use crate::plan::security::{USER_FLOODS, USER_MIXES, USER_REQUESTS, USER_WORK, USERS};
use crate::plan::typed::{arguments, words};
use crate::workload::RunContext;
use crate::workload::operation::{Operation, performed_by};
use crate::workload::security::{Operator, User};

pub(crate) const WORK: Operation = Operation {
    name: USER_WORK,
    what: "produces, fetches, commits and configures a topic as a user to whom ACLs and quotas apply",
    guarantees: &["A1", "A2", "A4", "A5", "A6"],
    ..performed_by!(work)
};

arguments! {
    pub(crate) struct WorkArgs {
        count: u64,
        pause_us: u64,
        seed: u64,
        user: &'static str as USERS,
    }
}

async fn work(context: RunContext, runtime: Runtime, args: WorkArgs) {
    user(&context, &runtime, args.user, args.seed)
        .work(args.count, args.pause_us)
        .await;
}

pub(crate) const REQUESTS: Operation = Operation {
    name: USER_REQUESTS,
    what: "sends every kind of request of `count` APIs as such a user, from the key `api` on",
    guarantees: &["A1", "A2", "A3", "A4", "A5"],
    ..performed_by!(try_apis)
};

arguments! {
    pub(crate) struct RequestsArgs {
        api: i16,
        count: u64,
        pause_us: u64,
        seed: u64,
        user: &'static str as USERS,
        listener: Listener,
    }
}

words! {
    /// Where the requests go.
    Listener {
        Broker = "broker",
        Controller = "controller",
    }
}

async fn try_apis(context: RunContext, runtime: Runtime, args: RequestsArgs) {
    let mut user = user(&context, &runtime, args.user, args.seed);
    if args.listener == Listener::Controller {
        user = user.at_controllers();
    }

    user.try_apis(args.api, args.count, args.pause_us).await;
}

pub(crate) const MIXES: Operation = Operation {
    name: USER_MIXES,
    what: "sends `count` requests with several parts as such a user: permitted and forbidden ones, \
           in any order",
    guarantees: &["A1", "A2", "A3", "A4"],
    ..performed_by!(mix)
};

async fn mix(context: RunContext, runtime: Runtime, args: WorkArgs) {
    user(&context, &runtime, args.user, args.seed)
        .mix(args.count, args.pause_us)
        .await;
}

pub(crate) const FLOODS: Operation = Operation {
    name: USER_FLOODS,
    what: "sends `count` requests without a pause as such a user, and ignores every throttle time",
    guarantees: &["A6"],
    ..performed_by!(flood)
};

arguments! {
    pub(crate) struct FloodArgs {
        count: u64,
        seed: u64,
        user: &'static str as USERS,
    }
}

async fn flood(context: RunContext, runtime: Runtime, args: FloodArgs) {
    user(&context, &runtime, args.user, args.seed)
        .flood(args.count)
        .await;
}

fn user(context: &RunContext, runtime: &Runtime, name: &'static str, seed: u64) -> User {
    Operator::new(context, runtime).begin_set_up();
    User::new(context, runtime, name, seed)
}
