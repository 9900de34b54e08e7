//! Clusters with the feature levels of an older Kafka.

use std::fs;

use milena_batch::BatchHeader;
use milena_wire::Str;
use milena_wire::messages::api_versions_request::ApiVersionsRequest;

use crate::support::cluster::{Cluster, random_id};
use crate::support::{assert_contains, stderr};

/// A formatted node that is its own fixed voter.
fn node_of(release: &str, name: &str, settings: &str) -> Cluster {
    let cluster = Cluster::new(name, &["broker,controller"], |_, ports| {
        format!(
            "controller.quorum.voters=1@127.0.0.1:{}\n{settings}",
            ports[0]
        )
    });
    cluster.format_all(&["--cluster-id", &random_id(), "--release-version", release]);
    cluster
}

fn metadata_version(cluster: &Cluster) -> i16 {
    let request = ApiVersionsRequest {
        client_software_name: Str::from("test"),
        client_software_version: Str::from("1"),
        ..Default::default()
    };
    let features = cluster.ask(0, &request).unwrap().finalized_features;
    let found = features
        .iter()
        .find(|feature| feature.name.as_str() == "metadata.version");
    found.unwrap().max_version_level
}

#[test]
fn a_dead_letter_topic_that_would_get_no_letters_is_refused() {
    let mut cluster = node_of("4.3", "levels-letters", "");
    cluster.start(&[0]);

    let setting = "--set=errors.deadletterqueue.topic.name=dlq.jobs";
    let refused = cluster.command(0, &["group", "alter", "workers", setting]);
    let said = stderr(&refused);
    assert!(!refused.status.success());
    assert_contains(&said, "dead letters need share.version=2");
}

#[test]
fn each_setting_that_needs_a_higher_level_is_warned_of_once() {
    let settings = "group.streams.max.size=5\ncontroller.quorum.auto.join.enable=true";
    let mut cluster = node_of("4.0", "levels-warnings", settings);
    cluster.start(&[0]);
    cluster.succeed(
        0,
        &[
            "group",
            "alter",
            "workers",
            "--set=share.auto.offset.reset=earliest",
        ],
    );
    cluster.succeed(
        0,
        &[
            "topic",
            "create",
            "dlq.jobs",
            "--set=errors.deadletterqueue.group.enable=true",
        ],
    );

    let log = cluster.last_words(0);
    for warning in [
        "for this broker: Streams groups need streams.version=1",
        "for group workers: share groups need share.version=1",
        "for topic dlq.jobs: dead letters need share.version=2",
        "it needs kraft.version=1",
    ] {
        assert_eq!(log.matches(warning).count(), 1, "{warning}: {log}");
    }
}

#[test]
fn a_crash_directly_after_the_first_election_keeps_the_levels_from_formatting() {
    const SEGMENT: &str = "__cluster_metadata-0/00000000000000000000.log";

    let mut elected = node_of("4.2", "levels-elected", "");
    elected.start(&[0]);
    elected.kill(0);

    // Another node gets what this one had on its disk at that moment.
    let mut crashed = node_of("4.2", "levels-crashed", "");
    let from = &elected.members[0].data;
    let to = &crashed.members[0].data;
    let log = fs::read(from.join(SEGMENT)).unwrap();
    let election = BatchHeader::parse(&log).unwrap();
    assert!(election.attributes.is_control());
    fs::write(to.join(SEGMENT), &log[..election.total_len()]).unwrap();
    for name in ["quorum-state", "partition.metadata"] {
        let path = format!("__cluster_metadata-0/{name}");
        fs::copy(from.join(&path), to.join(&path)).unwrap();
    }

    crashed.start(&[0]);
    assert_eq!(metadata_version(&crashed), 29);

    // From now on the levels are in the log, and the file from formatting is not needed.
    crashed.stop(0);
    fs::write(
        crashed.members[0].data.join("bootstrap.checkpoint"),
        "damaged",
    )
    .unwrap();
    crashed.start(&[0]);
    assert_eq!(metadata_version(&crashed), 29);
}
