//! An operator who changes ACLs, passwords and quotas.

use milena_security::acl::{self, Permission};

use super::word;
use crate::observation::Observation;
use crate::plan::security::{
    ACL_OPERATIONS, CLIENT_IDS, CONNECTION_RATE, CREATE_ACL, DELETE_ACLS, DELETE_USER, PRINCIPALS,
    QUOTA_KEYS, RESOURCES, SCRAM_USERS, SET_PASSWORD, SET_QUOTA,
};
use crate::workload::RunContext;
use crate::workload::operation::Operation;
use crate::workload::security::{Operator, all_acls, allow_all};

const PERMISSIONS: &[&str] = &["allow", "deny"];
const HOSTS: &[&str] = &["any", "other"];
/// An address that no simulated machine has.
const OTHER_HOST: &str = "192.0.2.1";

const FILTER_USERS: &[&str] = &["ann", "bob", "pat", "*", "any"];
const FILTER_PERMISSIONS: &[&str] = &["allow", "deny", "any"];
const FILTER_TYPES: &[&str] = &["topic", "group", "transactional-id", "cluster", "any"];

const QUOTA_USERS: &[&str] = &["ann", "bob", "pat", "default", "none"];
const QUOTA_CLIENTS: &[&str] = &[CLIENT_IDS[0], "default", "none"];

pub(crate) const ACL: Operation = Operation {
    name: CREATE_ACL,
    what: "creates an ACL; a name that ends with `*` is a prefix",
    guarantees: &["A1", "A2"],
    numbers: &[],
    words: &[
        ("user", PRINCIPALS),
        ("permission", PERMISSIONS),
        ("operation", ACL_OPERATIONS),
        ("resource", RESOURCES),
        ("host", HOSTS),
    ],
    draw: |_| {},
    act: |context, runtime, args| {
        Box::pin(async move {
            let user = word(&args, "user", PRINCIPALS);
            let operation = acl::Operation::from_name(word(&args, "operation", ACL_OPERATIONS));

            let mut acl = allow_all(user, word(&args, "resource", RESOURCES));
            acl.operation = operation.expect("it is Kafka's name").code();
            if word(&args, "permission", PERMISSIONS) == "deny" {
                acl.permission_type = Permission::Deny.code();
            }
            if word(&args, "host", HOSTS) == "other" {
                acl.host = OTHER_HOST.into();
            }

            let is_done = Operator::new(&context, &runtime).create_acl(acl).await;
            count(&context, CREATE_ACL, is_done);
        })
    },
};

pub(crate) const NO_ACLS: Operation = Operation {
    name: DELETE_ACLS,
    what: "deletes the ACLs that match a filter",
    guarantees: &["A1", "A2"],
    numbers: &[],
    words: &[
        ("user", FILTER_USERS),
        ("permission", FILTER_PERMISSIONS),
        ("type", FILTER_TYPES),
    ],
    draw: |_| {},
    act: |context, runtime, args| {
        Box::pin(async move {
            let user = word(&args, "user", FILTER_USERS);
            let permission = Permission::from_name(word(&args, "permission", FILTER_PERMISSIONS));
            let resource_type = acl::ResourceType::from_name(word(&args, "type", FILTER_TYPES));

            let mut filter = all_acls(permission.expect("it is Kafka's name"));
            filter.resource_type_filter = resource_type.expect("it is Kafka's name").code();
            filter.principal_filter = (user != "any").then(|| format!("User:{user}").into());

            let is_done = Operator::new(&context, &runtime).delete_acls(filter).await;
            count(&context, DELETE_ACLS, is_done);
        })
    },
};

pub(crate) const PASSWORD: Operation = Operation {
    name: SET_PASSWORD,
    what: "gives a user of SCRAM the password with this number",
    guarantees: &["A5"],
    numbers: &["number"],
    words: &[("user", SCRAM_USERS)],
    draw: |_| {},
    act: |context, runtime, args| {
        Box::pin(async move {
            let user = word(&args, "user", SCRAM_USERS);
            let number = args.get("number").unwrap_or(0);
            let is_done = Operator::new(&context, &runtime)
                .set_password(user, number)
                .await;
            count(&context, SET_PASSWORD, is_done);
        })
    },
};

pub(crate) const NO_PASSWORD: Operation = Operation {
    name: DELETE_USER,
    what: "deletes the password of a user of SCRAM",
    guarantees: &["A5"],
    numbers: &[],
    words: &[("user", SCRAM_USERS)],
    draw: |_| {},
    act: |context, runtime, args| {
        Box::pin(async move {
            let user = word(&args, "user", SCRAM_USERS);
            let is_done = Operator::new(&context, &runtime).delete_user(user).await;
            count(&context, DELETE_USER, is_done);
        })
    },
};

pub(crate) const QUOTA: Operation = Operation {
    name: SET_QUOTA,
    what: "sets a quota, or removes it with the rate 0; that of connections is for all addresses",
    guarantees: &["A6"],
    numbers: &["rate"],
    words: &[
        ("user", QUOTA_USERS),
        ("client_id", QUOTA_CLIENTS),
        ("key", QUOTA_KEYS),
    ],
    draw: |_| {},
    act: |context, runtime, args| {
        Box::pin(async move {
            let key = word(&args, "key", QUOTA_KEYS);
            let rate = args.get::<f64>("rate").ok().filter(|rate| *rate > 0.0);
            let parts = if key == CONNECTION_RATE {
                vec![("ip", "default")]
            } else {
                let user = word(&args, "user", QUOTA_USERS);
                let client_id = word(&args, "client_id", QUOTA_CLIENTS);
                vec![("user", user), ("client-id", client_id)]
            };

            let mut entity = Vec::new();
            for (entity_type, name) in parts {
                match name {
                    "none" => {}
                    "default" => entity.push((entity_type, None)),
                    name => entity.push((entity_type, Some(name))),
                }
            }

            let is_done = Operator::new(&context, &runtime)
                .set_quota(&entity, key, rate)
                .await;
            count(&context, SET_QUOTA, is_done);
        })
    },
};

fn count(context: &RunContext, what: &'static str, is_done: bool) {
    if is_done {
        context.observe(&Observation::Did { what });
    }
}
