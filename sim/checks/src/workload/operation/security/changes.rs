//! An operator who changes ACLs, passwords and quotas.

use milena_runtime::Runtime;
use milena_security::acl::{self, Permission};

use crate::observation::Observation;
use crate::plan::security::{
    AclArgs, AclHost, AclPermission, CLIENT_IDS, CONNECTION_RATE, CREATE_ACL, DELETE_ACLS,
    DELETE_USER, QUOTA_KEYS, SCRAM_USERS, SET_PASSWORD, SET_QUOTA,
};
use crate::plan::typed::arguments;
use crate::workload::RunContext;
use crate::workload::operation::{Operation, performed_by};
use crate::workload::security::{Operator, all_acls, allow_all};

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
    ..performed_by!(create_acl)
};

async fn create_acl(context: RunContext, runtime: Runtime, args: AclArgs) {
    let operation = acl::Operation::from_name(args.operation);

    let mut acl = allow_all(args.user, args.resource);
    acl.operation = operation.expect("it is Kafka's name").code();
    if args.permission == AclPermission::Deny {
        acl.permission_type = Permission::Deny.code();
    }
    if args.host == AclHost::Other {
        acl.host = OTHER_HOST.into();
    }

    let is_done = Operator::new(&context, &runtime).create_acl(acl).await;
    count(&context, CREATE_ACL, is_done);
}

pub(crate) const NO_ACLS: Operation = Operation {
    name: DELETE_ACLS,
    what: "deletes the ACLs that match a filter",
    guarantees: &["A1", "A2"],
    ..performed_by!(delete_acls)
};

arguments! {
    pub(crate) struct FilterArgs {
        user: &'static str as FILTER_USERS,
        permission: &'static str as FILTER_PERMISSIONS,
        r#type: &'static str as FILTER_TYPES,
    }
}

async fn delete_acls(context: RunContext, runtime: Runtime, args: FilterArgs) {
    let permission = Permission::from_name(args.permission);
    let resource_type = acl::ResourceType::from_name(args.r#type);

    let mut filter = all_acls(permission.expect("it is Kafka's name"));
    filter.resource_type_filter = resource_type.expect("it is Kafka's name").code();
    filter.principal_filter = (args.user != "any").then(|| format!("User:{}", args.user).into());

    let is_done = Operator::new(&context, &runtime).delete_acls(filter).await;
    count(&context, DELETE_ACLS, is_done);
}

pub(crate) const PASSWORD: Operation = Operation {
    name: SET_PASSWORD,
    what: "gives a user of SCRAM the password with this number",
    guarantees: &["A5"],
    ..performed_by!(set_password)
};

arguments! {
    pub(crate) struct PasswordArgs {
        number: u64,
        user: &'static str as SCRAM_USERS,
    }
}

async fn set_password(context: RunContext, runtime: Runtime, args: PasswordArgs) {
    let is_done = Operator::new(&context, &runtime)
        .set_password(args.user, args.number)
        .await;
    count(&context, SET_PASSWORD, is_done);
}

pub(crate) const NO_PASSWORD: Operation = Operation {
    name: DELETE_USER,
    what: "deletes the password of a user of SCRAM",
    guarantees: &["A5"],
    ..performed_by!(delete_user)
};

arguments! {
    pub(crate) struct DeleteUserArgs {
        user: &'static str as SCRAM_USERS,
    }
}

async fn delete_user(context: RunContext, runtime: Runtime, args: DeleteUserArgs) {
    let is_done = Operator::new(&context, &runtime)
        .delete_user(args.user)
        .await;
    count(&context, DELETE_USER, is_done);
}

pub(crate) const QUOTA: Operation = Operation {
    name: SET_QUOTA,
    what: "sets a quota, or removes it with the rate 0; that of connections is for all addresses",
    guarantees: &["A6"],
    ..performed_by!(set_quota)
};

arguments! {
    pub(crate) struct QuotaArgs {
        rate: u64,
        user: &'static str as QUOTA_USERS,
        client_id: &'static str as QUOTA_CLIENTS,
        key: &'static str as QUOTA_KEYS,
    }
}

async fn set_quota(context: RunContext, runtime: Runtime, args: QuotaArgs) {
    let rate = (args.rate > 0).then_some(args.rate as f64);
    let parts = if args.key == CONNECTION_RATE {
        vec![("ip", "default")]
    } else {
        vec![("user", args.user), ("client-id", args.client_id)]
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
        .set_quota(&entity, args.key, rate)
        .await;
    count(&context, SET_QUOTA, is_done);
}

fn count(context: &RunContext, what: &'static str, is_done: bool) {
    if is_done {
        context.observe(&Observation::Did { what });
    }
}
