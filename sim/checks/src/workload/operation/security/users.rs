//! Users who send requests whether they may or not.

use milena_runtime::Runtime;

use super::word;
use crate::plan::Args;
use crate::plan::security::{USER_FLOODS, USER_MIXES, USER_REQUESTS, USER_WORK, USERS};
use crate::workload::RunContext;
use crate::workload::operation::Operation;
use crate::workload::security::{Operator, User};

const LISTENERS: &[&str] = &["broker", "controller"];

pub(crate) const WORK: Operation = Operation {
    name: USER_WORK,
    what: "produces, fetches, commits and configures a topic as a user to whom ACLs and quotas apply",
    guarantees: &["A1", "A2", "A4", "A5", "A6"],
    numbers: &["count", "pause_us", "seed"],
    words: &[("user", USERS)],
    draw: |_| {},
    act: |context, runtime, args| {
        Box::pin(async move {
            let count = args.get("count").unwrap_or(1);
            let pause_us = args.get("pause_us").unwrap_or(0);
            user(&context, &runtime, &args).work(count, pause_us).await;
        })
    },
};

pub(crate) const REQUESTS: Operation = Operation {
    name: USER_REQUESTS,
    what: "sends every kind of request of `count` APIs as such a user, from the key `api` on",
    guarantees: &["A1", "A2", "A3", "A4", "A5"],
    numbers: &["api", "count", "pause_us", "seed"],
    words: &[("user", USERS), ("listener", LISTENERS)],
    draw: |_| {},
    act: |context, runtime, args| {
        Box::pin(async move {
            let mut user = user(&context, &runtime, &args);
            if word(&args, "listener", LISTENERS) == "controller" {
                user = user.at_controllers();
            }

            let first = args.get("api").unwrap_or(0);
            let count = args.get("count").unwrap_or(1);
            let pause_us = args.get("pause_us").unwrap_or(0);
            user.try_apis(first, count, pause_us).await;
        })
    },
};

pub(crate) const MIXES: Operation = Operation {
    name: USER_MIXES,
    what: "sends `count` requests with several parts as such a user: permitted and forbidden ones, \
           in any order",
    guarantees: &["A1", "A2", "A3", "A4"],
    numbers: &["count", "pause_us", "seed"],
    words: &[("user", USERS)],
    draw: |_| {},
    act: |context, runtime, args| {
        Box::pin(async move {
            let count = args.get("count").unwrap_or(1);
            let pause_us = args.get("pause_us").unwrap_or(0);
            user(&context, &runtime, &args).mix(count, pause_us).await;
        })
    },
};

pub(crate) const FLOODS: Operation = Operation {
    name: USER_FLOODS,
    what: "sends `count` requests without a pause as such a user, and ignores every throttle time",
    guarantees: &["A6"],
    numbers: &["count", "seed"],
    words: &[("user", USERS)],
    draw: |_| {},
    act: |context, runtime, args| {
        Box::pin(async move {
            let count = args.get("count").unwrap_or(1);
            user(&context, &runtime, &args).flood(count).await;
        })
    },
};

fn user(context: &RunContext, runtime: &Runtime, args: &Args) -> User {
    Operator::new(context, runtime).begin_set_up();
    let seed = args.get("seed").unwrap_or(0);
    User::new(context, runtime, word(args, "user", USERS), seed)
}
