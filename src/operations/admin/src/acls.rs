//! Refuses ACLs that brokers accept, but that could never apply. Pure.

use std::net::IpAddr;

use milena_security::acl::{AclBinding, Cidr, Operation, ResourceType, host_text};
pub use milena_security::acl::{CLUSTER_NAME, WILDCARD};
use milena_types::{InvalidTopicName, TopicName};
use serde_json::{Value, json};

/// Why the name in an ACL matches no topic.
#[derive(Debug, thiserror::Error)]
pub enum UselessTopic {
    /// It uses `*` as a shell does.
    #[error("no topic matches `{0}`: * stands only alone")]
    Wildcard(String),
    /// It is too long, or has a character that no topic has.
    #[error("no topic can have the name `{0}`")]
    Illegal(String),
}

/// A name alone is a user.
pub fn parse_principal(text: &str) -> Result<String, &'static str> {
    match text.split_once(':') {
        None if !text.is_empty() => Ok(format!("User:{text}")),
        // such an ACL would never apply
        Some((kind, _)) if kind != "User" && kind.eq_ignore_ascii_case("User") => {
            Err("write User: with this case")
        }
        Some((kind, name)) if !kind.is_empty() && !name.is_empty() => Ok(text.to_owned()),
        _ => Err("expected a name, or a principal such as User:ann"),
    }
}

/// Brokers compare addresses as text, in the form in which Java prints them.
pub fn parse_host(text: &str) -> Result<String, &'static str> {
    match text.parse::<IpAddr>() {
        Ok(address) => Ok(host_text(address)),
        Err(_) if text == WILDCARD || text.parse::<Cidr>().is_ok() => Ok(text.to_owned()),
        Err(_) => {
            Err("expected an IP address, a range such as 10.0.0.0/8, or *; host names never match")
        }
    }
}

/// Fails unless resources of this `kind` have `operation`.
pub fn check_operation(kind: ResourceType, operation: Operation) -> Result<(), String> {
    let applies = operation == Operation::All || kind.operations().contains(&operation);
    if applies || kind == ResourceType::Any {
        return Ok(());
    }

    let known = Vec::from_iter(kind.operations().iter().map(|known| known.name())).join(", ");
    Err(format!(
        "a {kind} has no operation {operation}; it has {known}"
    ))
}

/// Fails unless some topic can match `name`.
pub fn check_topic(name: &str, is_prefix: bool) -> Result<(), UselessTopic> {
    if name == WILDCARD && !is_prefix {
        return Ok(());
    }
    if name.contains(WILDCARD) {
        return Err(UselessTopic::Wildcard(name.to_owned()));
    }

    // `.` is no topic name, but a topic name can start with it.
    match TopicName::new(name) {
        Err(InvalidTopicName::Character(_) | InvalidTopicName::TooLong(_)) => {
            Err(UselessTopic::Illegal(name.to_owned()))
        }
        _ => Ok(()),
    }
}

/// An ACL as `milena acl list --json` prints it.
pub fn to_json(acl: &AclBinding) -> Value {
    json!({
        "principal": acl.principal,
        "permission": acl.permission.name(),
        "operation": acl.operation.name(),
        "resource_type": acl.resource_type.name(),
        "name": acl.name,
        "pattern_type": acl.pattern_type.name(),
        "host": acl.host,
    })
}
