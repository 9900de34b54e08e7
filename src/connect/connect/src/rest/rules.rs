//! The permission that each request needs. Pure.
//!
//! A connector runs with the worker's login and reaches its files, so only administrators may
//! configure one. Configurations hold passwords, and the logs of tasks can hold records.

use milena_access::Operation;
use milena_http::Target;

/// The operation on the cluster. `None`: every user may. A request that is not listed needs the
/// most.
pub(super) fn operation(method: &str, target: &Target) -> Option<Operation> {
    match (method, &target.segments()[..]) {
        ("GET", [] | ["health"]) => None,
        ("GET", ["connectors"]) if target.values("expand").all(|part| part == "status") => {
            Some(Operation::Describe)
        }
        ("GET", ["connector-plugins"] | ["connector-plugins", _, "config"])
        | (
            "GET",
            ["connectors", _, "status" | "topics" | "offsets"]
            | ["connectors", _, "tasks", _, "status"],
        ) => Some(Operation::Describe),
        _ => Some(Operation::Alter),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn whatever_shows_a_configuration_or_changes_something_needs_alter() {
        let of = |line: &str| {
            let (method, target) = line.split_once(' ').unwrap();
            operation(method, &Target::parse(target).unwrap())
        };
        assert_eq!(of("GET /"), None);

        for line in [
            "GET /connectors?expand=status",
            "GET /connectors/a/status",
            "GET /connector-plugins",
        ] {
            assert_eq!(of(line), Some(Operation::Describe), "{line}");
        }

        for line in [
            "GET /connectors?expand=status&expand=info",
            "GET /connectors/status",
            "GET /connectors/a/config",
            "GET /connectors/a/tasks",
            "GET /connectors/a/tasks/0/logs",
            "PUT /connector-plugins/a/config/validate",
            "DELETE /connectors/a/offsets",
            "GET /unknown",
        ] {
            assert_eq!(of(line), Some(Operation::Alter), "{line}");
        }
    }
}
