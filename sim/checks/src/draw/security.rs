//! The security of a seed: what users may do at first, how an operator changes that, and what the
//! users try. In a large seed, groups or transactions of other clients run beside them.

use milena_wire::ApiKey;
use milena_world::{Salt, Stream};

use super::groups::with_groups;
use super::is_large;
use super::subject::{Records, Subject};
use super::transactions::with_transactions;
use crate::plan::security::{
    AclArgs, AclHost, AclPermission, CLIENT_IDS, CONNECTION_RATE, CREATE_ACL, DELETE_ACLS,
    DELETE_USER, FETCH_RATE, GUEST, PLAIN_USER, PRINCIPALS, PRODUCE_RATE, RESOURCES, SCRAM_USERS,
    SET_PASSWORD, SET_QUOTA, SHARED_RESOURCES, SMALL_LIMITS, STRANGER, USER_FLOODS, USER_MIXES,
    USER_REQUESTS, USER_WORK,
};
use crate::plan::{Act, Args, Plan, Security};
use crate::workload::Work;
use crate::workload::operation::security::changes::{
    DeleteUserArgs, FilterArgs, PasswordArgs, QuotaArgs,
};
use crate::workload::operation::security::users::{FloodArgs, Listener, RequestsArgs, WorkArgs};

/// The mean time between two changes of the operator.
const CHANGE_INTERVAL_US: u64 = 300_000;
/// How many requests each user sends in its usual work.
const WORK_REQUESTS: u64 = 50;
/// How many requests with several parts each user sends.
const MIXED_REQUESTS: u64 = 25;
/// How many requests a user sends without a pause.
const FLOOD_REQUESTS: u64 = 20;
/// More than the APIs of any listener.
const ALL_APIS: u64 = 70;
/// Rates per second. As rates of connections they do not delay the plan's other clients.
const RATES: [u64; 6] = [0, 0, 300, 1_000, 3_000, 20_000];

pub(super) const SUBJECT: Subject = Subject {
    usual_nodes: 3,
    least_nodes: 1,
    records: Records::Few,
    operations: &["malformed", "monitor", "noise", "pipeline"],
    families: &["kill", "power", "stop", "pause", "reset", "between"],
    draw: draw_subject,
};

fn draw_subject(plan: &mut Plan) {
    if is_large(plan.seed) {
        *plan = with_transactions(with_groups(std::mem::take(plan)));
    }

    let random = &mut Stream::new(plan.seed, Salt::Workload, "security");
    let work = &mut Work {
        random,
        duration_us: plan.safety_ms * 1_000,
        clients: plan.clients,
        intensity: 1,
        acts: &mut plan.acts,
    };
    plan.security = work.pick(&[Security::Closed, Security::Closed, Security::Open]);

    first_permissions(work);
    let is_generous = work.random.below(4) == 0;
    for number in 1..=work.duration_us / CHANGE_INTERVAL_US {
        change(work, number, is_generous);
    }

    // A small seed has about half of the users' operations.
    let first_of_users = work.acts.len();
    users(work);
    mixes(work);
    if !is_large(plan.seed) {
        let mut of_users = work.acts.split_off(first_of_users);
        of_users.retain(|_| work.random.below(2) == 0);
        work.acts.append(&mut of_users);
    }
    flood(work);

    if work.random.below(3) == 0 {
        lower_limits(plan);
    }
}

/// Brings the limits that users share within reach, so that the run ends with a user who abuses them.
fn lower_limits(plan: &mut Plan) {
    for knobs in &mut plan.knobs {
        // That user keeps idle connections.
        *knobs = std::mem::take(knobs).without("connections.max.idle.ms");
        for (key, value) in SMALL_LIMITS {
            *knobs = std::mem::take(knobs).without(key).with(key, value);
        }
    }
}

fn add_at(work: &mut Work<'_>, at_us: u64, kind: &str, args: impl Into<Args>) {
    let client = work.random.below(u64::from(work.clients)) as u16;
    work.acts.push(Act::new(at_us, client, kind, args));
}

/// Most users begin with most permissions.
fn first_permissions(work: &mut Work<'_>) {
    for user in SCRAM_USERS {
        let args = PasswordArgs { user, number: 0 };
        add_at(work, 0, SET_PASSWORD, args);
    }

    for user in &PRINCIPALS[..3] {
        for resource in SHARED_RESOURCES {
            if work.random.below(3) > 0 {
                let acl = AclArgs {
                    user,
                    permission: AclPermission::Allow,
                    operation: "all",
                    resource,
                    host: AclHost::Any,
                };
                add_at(work, 0, CREATE_ACL, acl);
            }
        }
    }
}

/// One change of the operator. Only a generous one allows everybody something on a resource that the
/// plan's other clients use.
fn change(work: &mut Work<'_>, number: u64, is_generous: bool) {
    let user = work.pick(SCRAM_USERS);
    let password = PasswordArgs { user, number };
    let (kind, args) = match work.random.below(20) {
        0..=9 => (CREATE_ACL, some_acl(work, is_generous).into()),
        10..=13 => (DELETE_ACLS, some_filter(work).into()),
        14 | 15 => (SET_PASSWORD, password.into()),
        16 => {
            // The user comes back, so that it is not missing for the rest of the run.
            let at_us = work.random.below(work.duration_us);
            let back_us = (at_us + work.random.below(2_000_000)).min(work.duration_us);
            add_at(work, at_us, DELETE_USER, DeleteUserArgs { user });
            return add_at(work, back_us, SET_PASSWORD, password);
        }
        _ => (SET_QUOTA, some_quota(work).into()),
    };
    work.add(kind, args);
}

fn some_acl(work: &mut Work<'_>, is_generous: bool) -> AclArgs {
    let resource = if work.random.below(3) == 0 {
        work.pick(SHARED_RESOURCES)
    } else {
        work.pick(RESOURCES)
    };
    let permission = work.pick(&[
        AclPermission::Allow,
        AclPermission::Allow,
        AclPermission::Deny,
    ]);
    let operation = work.pick(operations_of(resource));

    let may_be_everybody =
        is_generous || permission == AclPermission::Deny || !SHARED_RESOURCES.contains(&resource);
    let user = work.pick(if may_be_everybody {
        PRINCIPALS
    } else {
        &PRINCIPALS[..3]
    });

    let host = if work.random.below(8) == 0 {
        AclHost::Other
    } else {
        AclHost::Any
    };
    AclArgs {
        user,
        permission,
        operation,
        resource,
        host,
    }
}

/// The operations that some request needs on this kind of resource.
fn operations_of(resource: &str) -> &'static [&'static str] {
    match resource.split(':').next() {
        Some("topic") => &[
            "all",
            "read",
            "read",
            "write",
            "write",
            "create",
            "delete",
            "alter",
            "describe",
            "describe-configs",
            "alter-configs",
        ],
        Some("group") => &["all", "read", "read", "delete", "describe", "alter-configs"],
        Some("transactional-id") => &["all", "write", "describe"],
        Some("user") => &["create-tokens", "describe-tokens"],
        _ => &[
            "all",
            "create",
            "alter",
            "describe",
            "cluster-action",
            "describe-configs",
            "alter-configs",
            "idempotent-write",
        ],
    }
}

fn some_filter(work: &mut Work<'_>) -> FilterArgs {
    let (user, permission) = if work.random.below(3) == 0 {
        ("any", "deny")
    } else {
        (work.pick(PRINCIPALS), work.pick(&["allow", "any"]))
    };
    let resource_type = work.pick(&["topic", "group", "transactional-id", "cluster", "any"]);

    FilterArgs {
        user,
        permission,
        r#type: resource_type,
    }
}

fn some_quota(work: &mut Work<'_>) -> QuotaArgs {
    let user = work.pick(&[
        SCRAM_USERS[0],
        SCRAM_USERS[1],
        PLAIN_USER,
        "default",
        "none",
    ]);
    let client_id = if user == "none" || work.random.below(3) == 0 {
        work.pick(&[CLIENT_IDS[0], "default"])
    } else {
        "none"
    };
    let key = work.pick(&[
        PRODUCE_RATE,
        PRODUCE_RATE,
        FETCH_RATE,
        FETCH_RATE,
        CONNECTION_RATE,
    ]);

    QuotaArgs {
        user,
        client_id,
        key,
        rate: work.pick(&RATES),
    }
}

/// Each user works, and goes through the APIs of the brokers. Some try those of controllers.
fn users(work: &mut Work<'_>) {
    for user in &PRINCIPALS[..3] {
        let args = WorkArgs {
            user,
            count: WORK_REQUESTS,
            pause_us: work.duration_us * 2 / WORK_REQUESTS,
            seed: work.random.below(1 << 30),
        };
        add_at(work, 0, USER_WORK, args);
    }

    for user in [SCRAM_USERS[0], SCRAM_USERS[1], PLAIN_USER, GUEST, STRANGER] {
        for listener in [Listener::Broker, Listener::Controller] {
            let is_rare = user == STRANGER || listener == Listener::Controller;
            if is_rare && work.random.below(2) == 0 {
                continue;
            }

            let count = if is_rare { ALL_APIS / 2 } else { ALL_APIS };
            let args = RequestsArgs {
                user,
                listener,
                api: work.random.below(ApiKey::ALL.len() as u64) as i16,
                count,
                pause_us: work.duration_us / count,
                seed: work.random.below(1 << 30),
            };
            let at_us = work.random.below(work.duration_us / 2);
            add_at(work, at_us, USER_REQUESTS, args);
        }
    }
}

/// Each user who logs in sends requests with several parts.
fn mixes(work: &mut Work<'_>) {
    for user in [SCRAM_USERS[0], SCRAM_USERS[1], PLAIN_USER, GUEST] {
        let args = WorkArgs {
            user,
            count: MIXED_REQUESTS,
            pause_us: work.duration_us * 2 / MIXED_REQUESTS,
            seed: work.random.below(1 << 30),
        };
        add_at(work, 0, USER_MIXES, args);
    }
}

/// One user gets small quotas, and soon afterwards sends as fast as it can.
fn flood(work: &mut Work<'_>) {
    let user = work.pick(&PRINCIPALS[..3]);
    let at_us = work.random.below(work.duration_us / 2);
    for key in [PRODUCE_RATE, FETCH_RATE] {
        let quota = QuotaArgs {
            user,
            client_id: "none",
            key,
            rate: work.pick(&[1_000, 2_000, 3_000]),
        };
        add_at(work, at_us, SET_QUOTA, quota);
    }

    let args = FloodArgs {
        user,
        count: FLOOD_REQUESTS,
        seed: work.random.below(1 << 30),
    };
    add_at(work, at_us + work.duration_us / 8, USER_FLOODS, args);
}
