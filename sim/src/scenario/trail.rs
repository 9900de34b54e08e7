//! Shows every step that led to the acknowledgement of a record, oldest first, with the source file
//! that performs it. A test checks that these files exist.

use super::cluster::{Failed, Output, ScenarioCluster};
use crate::view::{Layer, View};

/// The source file for each kind of moment.
const FILES: &[(&str, &str)] = &[
    ("send", "src/client/client/src/producer/mod.rs"),
    ("request", "src/client/client/src/producer/sender.rs"),
    ("request-in", "src/net/rpc/src/frame.rs"),
    ("write", "src/storage/log/src/write/append.rs"),
    ("written", "src/storage/log/src/write/append.rs"),
    ("appended", "src/server/broker/src/partition/append.rs"),
    ("sync", "src/storage/log/src/commit.rs"),
    ("synced", "src/storage/log/src/commit.rs"),
    ("sync-names", "src/storage/log/src/commit.rs"),
    ("sync-names-ok", "src/storage/log/src/commit.rs"),
    ("durable", "src/server/broker/src/partition/flush.rs"),
    ("watermark", "src/rules/replica/src/watermark.rs"),
    ("review", "src/server/broker/src/fetch/waiters.rs"),
    ("reply", "src/server/broker/src/handler/produce/mod.rs"),
    ("reply-in", "src/client/client/src/producer/core.rs"),
    ("acknowledged", "src/client/client/src/producer/mod.rs"),
];

pub(super) fn trail(cluster: &ScenarioCluster, record: &str) -> Output {
    let (partition, offset) = record.split_once('@').expect("checked when it was read");
    let offset: i64 = offset.parse().expect("checked when it was read");

    let view = View::of(&cluster.world.events_so_far());
    let acknowledged = view.moments.iter().rposition(|moment| {
        moment.kind == "acknowledged"
            && moment.subject == partition
            && moment.offsets == Some((offset, offset))
    });
    let Some(acknowledged) = acknowledged else {
        return Err(Failed(format!("{record} was not acknowledged")));
    };

    let mut lines = Vec::new();
    for index in view.why(acknowledged).into_iter().rev() {
        let moment = &view.moments[index];
        if moment.layer == Layer::Log {
            continue;
        }

        let file = FILES
            .iter()
            .find(|(kind, _)| *kind == moment.kind)
            .map_or("", |(_, file)| file);
        let line = format!(
            "{:<3} {:<13} {file:<44} {}",
            moment.node, moment.kind, moment.detail
        );
        lines.push(line.trim_end().to_owned());
    }
    Ok(lines.join("\n"))
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    #[test]
    fn every_file_of_the_trail_exists() {
        let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
        for (kind, file) in super::FILES {
            assert!(root.join(file).is_file(), "{kind}: {file}");
        }
    }
}
