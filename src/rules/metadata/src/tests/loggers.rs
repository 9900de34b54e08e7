//! Changes of log levels: Kafka's answers, and that a refused change sets nothing.

use std::collections::BTreeMap;
use std::sync::mpsc;

use milena_security::Principal;
use milena_security::acl::{Access, Authorizer, Caller};
use milena_types::{Instant, NodeId};
use milena_wire::ApiKey;
use milena_wire::messages::incremental_alter_configs_request::{
    AlterConfigsResource, IncrementalAlterConfigsRequest,
};

use super::configs::{APPEND, DELETE, SET, resource};
use crate::{Image, LogLevel, Loggers, alter_loggers};

/// Has the loggers `root` and `kafka`, and tells each change.
#[derive(Debug)]
struct Recorder(mpsc::Sender<String>);

impl Loggers for Recorder {
    fn levels(&self) -> BTreeMap<String, LogLevel> {
        BTreeMap::from(["root", "kafka"].map(|name| (name.to_owned(), LogLevel::Warn)))
    }

    fn set_level(&self, logger: &str, level: Option<LogLevel>) {
        self.0.send(format!("{logger}={level:?}")).unwrap();
    }
}

/// The changes that node 1 makes, and then its errors.
fn alter(access: &Access, resources: Vec<AlterConfigsResource>, validate_only: bool) -> String {
    let mut request = IncrementalAlterConfigsRequest {
        resources,
        validate_only,
        ..Default::default()
    };

    let (sender, changes) = mpsc::channel();
    let results = alter_loggers(&Recorder(sender), NodeId(1), access, &mut request);

    let mut outcome = Vec::from_iter(changes);
    for result in results {
        if let Some(message) = result.error_message {
            outcome.push(format!("{} {message}", result.error_code));
        }
    }
    outcome.join("; ")
}

#[test]
fn all_changes_of_a_request_are_made_or_none() {
    let with = |node, second| {
        let changes = [("kafka", SET, Some("DEBUG")), second];
        alter(&Access::OPEN, vec![resource(8, node, &changes)], false)
    };

    let valid = ("root", SET, Some("FATAL"));
    assert_eq!(with("1", valid), "kafka=Some(Debug); root=Some(Fatal)");
    assert_eq!(
        with("2", valid),
        "42 Unexpected node id. Expected 1, but received 2"
    );

    for (second, start) in [
        (
            ("other", SET, Some("INFO")),
            "40 Logger other does not exist!",
        ),
        (("root", SET, Some("info")), "40 Cannot set the log level"),
        (("root", SET, None), "42 Null value not supported"),
        (("root", DELETE, None), "42 Removing the log level"),
        (("root", APPEND, Some("INFO")), "42 APPEND operation is not"),
    ] {
        let outcome = with("1", second);
        assert!(outcome.starts_with(start), "{outcome}");
    }
}

#[test]
fn nothing_changes_in_a_dry_run_or_without_permission() {
    let unset = || vec![resource(8, "1", &[("kafka", DELETE, None)])];
    assert_eq!(alter(&Access::OPEN, unset(), false), "kafka=None");
    assert_eq!(alter(&Access::OPEN, unset(), true), "");

    let caller = Caller {
        principal: Principal::user("ann"),
        address: [10, 0, 0, 1].into(),
        api: ApiKey::IncrementalAlterConfigs,
    };
    let authorizer = Authorizer::new([], false);
    let denied = Access::new(&authorizer, Image::new().acls(), caller, Instant(0));
    assert_eq!(
        alter(&denied, unset(), false),
        "31 Cluster authorization failed."
    );
}
