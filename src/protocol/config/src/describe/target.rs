//! The resource of a DescribeConfigs request: a topic, a group, a subscription to client metrics,
//! this broker or all brokers.

use milena_types::NodeId;

use crate::describe::Described;
use crate::keys::{UpdateMode, update_mode};

/// Kafka's number of the resource type TOPIC.
const TOPIC: i8 = 2;
/// Kafka's number of the resource type BROKER.
const BROKER: i8 = 4;
/// Kafka's number of the resource type CLIENT_METRICS.
const CLIENT_METRICS: i8 = 16;
/// Kafka's number of the resource type GROUP.
const GROUP: i8 = 32;

/// A resource whose configuration can be described.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum DescribeTarget<'a> {
    /// The topic of this name. The name may be invalid, and the topic may not exist.
    Topic(&'a str),
    /// The group with this id, which need not exist.
    Group(&'a str),
    /// The subscription to client metrics of this name, which need not exist.
    ClientMetrics(&'a str),
    /// The dynamic defaults of all brokers.
    AllBrokers,
    /// The node that handles the request.
    ThisNode,
}

impl<'a> DescribeTarget<'a> {
    /// The resource of type `kind` and name `name`, on the node `node`, which knows no other
    /// broker's properties file. The error is Kafka's message for `INVALID_REQUEST`.
    pub fn of(kind: i8, name: &'a str, node: NodeId) -> Result<DescribeTarget<'a>, String> {
        match kind {
            TOPIC => Ok(DescribeTarget::Topic(name)),
            GROUP if name.is_empty() => Err("Group name must not be empty".to_owned()),
            GROUP => Ok(DescribeTarget::Group(name)),
            CLIENT_METRICS if name.is_empty() => {
                Err("Client metrics subscription name must not be empty".to_owned())
            }
            CLIENT_METRICS => Ok(DescribeTarget::ClientMetrics(name)),
            BROKER if name.is_empty() => Ok(DescribeTarget::AllBrokers),
            BROKER => match name.parse::<i32>() {
                Ok(id) if id == node.get() => Ok(DescribeTarget::ThisNode),
                Ok(_) => Err(format!(
                    "Unexpected broker id, expected {node} or empty string, but received {name}"
                )),
                Err(_) => Err(format!("Broker id must be an integer, but it is: {name}")),
            },
            other => Err(format!("Unsupported resource type: {other}")),
        }
    }

    /// Whether the key `name` is described as read-only. As in Kafka, a key with the prefix of a
    /// listener is, although it can be changed.
    pub fn is_read_only(self, name: &str) -> bool {
        matches!(self, DescribeTarget::AllBrokers | DescribeTarget::ThisNode)
            && update_mode(name) == UpdateMode::ReadOnly
    }
}

/// The entries of `all` whose names are in `keys`, in the order of `all`; all of them if `keys` is
/// empty.
pub fn only_named(mut all: Vec<Described>, keys: &[&str]) -> Vec<Described> {
    if !keys.is_empty() {
        all.retain(|described| keys.contains(&described.name.as_ref()));
    }
    all
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Dynamic, Settings, describe_topic};

    const NODE: NodeId = NodeId(7);

    #[test]
    fn topics_all_brokers_and_this_broker_can_be_described() {
        assert_eq!(
            DescribeTarget::of(2, "letters", NODE),
            Ok(DescribeTarget::Topic("letters"))
        );
        assert_eq!(
            DescribeTarget::of(2, "", NODE),
            Ok(DescribeTarget::Topic("")),
            "the name is checked elsewhere"
        );
        assert_eq!(
            DescribeTarget::of(4, "", NODE),
            Ok(DescribeTarget::AllBrokers)
        );
        assert_eq!(
            DescribeTarget::of(4, "7", NODE),
            Ok(DescribeTarget::ThisNode)
        );

        let all = [
            DescribeTarget::Topic("letters"),
            DescribeTarget::AllBrokers,
            DescribeTarget::ThisNode,
        ];
        let read_only = |name| all.map(|resource| resource.is_read_only(name));
        assert_eq!(read_only("num.partitions"), [false, true, true]);
        assert_eq!(read_only("log.retention.ms"), [false; 3]);
    }

    #[test]
    fn other_resources_are_refused_with_kafkas_messages() {
        let message =
            |kind, name| DescribeTarget::of(kind, name, NODE).expect_err("the resource is invalid");
        assert_eq!(
            message(4, "8"),
            "Unexpected broker id, expected 7 or empty string, but received 8"
        );
        assert_eq!(
            message(4, "seven"),
            "Broker id must be an integer, but it is: seven"
        );

        for kind in [i8::MIN, -1, 0, 1, 3, 8, 64, i8::MAX] {
            assert_eq!(
                message(kind, "letters"),
                format!("Unsupported resource type: {kind}")
            );
        }
    }

    #[test]
    fn only_requested_keys_are_shown_and_unknown_ones_are_ignored() {
        let none = Default::default();
        let all = || {
            describe_topic(
                &Settings::default(),
                &none,
                Dynamic {
                    own: &none,
                    cluster: &none,
                },
            )
        };

        let names = |keys: &[&str]| -> Vec<String> {
            only_named(all(), keys)
                .into_iter()
                .map(|described| described.name.into_owned())
                .collect()
        };
        assert_eq!(
            names(&["retention.ms", "cleanup.policy", "no.such.key"]),
            ["cleanup.policy", "retention.ms"]
        );
        assert_eq!(names(&["no.such.key"]), [""; 0]);
        assert_eq!(only_named(all(), &[]), all());
    }
}
