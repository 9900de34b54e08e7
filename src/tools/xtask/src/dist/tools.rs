//! The names under which the binary acts as one of Kafka's tools.

use super::tree::Tree;

const TOOLS: [&str; 24] = [
    "kafka-acls",
    "kafka-broker-api-versions",
    "kafka-cluster",
    "kafka-configs",
    "kafka-console-consumer",
    "kafka-console-producer",
    "kafka-console-share-consumer",
    "kafka-consumer-groups",
    "kafka-consumer-perf-test",
    "kafka-delete-records",
    "kafka-dump-log",
    "kafka-features",
    "kafka-get-offsets",
    "kafka-groups",
    "kafka-leader-election",
    "kafka-log-dirs",
    "kafka-metadata-quorum",
    "kafka-producer-perf-test",
    "kafka-reassign-partitions",
    "kafka-share-groups",
    "kafka-storage",
    "kafka-streams-groups",
    "kafka-topics",
    "kafka-transactions",
];

const SCRIPT: &[u8] = include_bytes!("../../../../../deploy/tool.sh");

/// Adds the tools where they cannot hide those of an installed Kafka.
pub fn add_off_the_path(files: &mut Tree) {
    for tool in TOOLS {
        files.link(&format!("usr/libexec/milena/{tool}"), "../../bin/milena");
        files.program(&format!("usr/libexec/milena/{tool}.sh"), SCRIPT.to_vec());
    }
}

/// Adds the tools where Confluent's, Apache's and Bitnami's images have them. A script in
/// `usr/bin` takes the place of the binary.
pub fn add_to_image(files: &mut Tree) {
    files.link("usr/bin/cub", "milena");

    for tool in TOOLS
        .into_iter()
        .chain(["kafka-run-class", "kafka-server-start"])
    {
        if !files.contains(&format!("usr/bin/{tool}")) {
            files.link(&format!("usr/bin/{tool}"), "milena");
        }

        // This script needs no other program, since a container may set a `PATH` of its own.
        let script = format!("#!/bin/bash\nexec /usr/bin/{tool} \"$@\"\n");
        files.program(&format!("usr/bin/{tool}.sh"), script.into());

        for (directory, root) in [
            ("opt/kafka/bin", "../../.."),
            ("opt/bitnami/kafka/bin", "../../../.."),
        ] {
            for suffix in ["", ".sh"] {
                files.link(
                    &format!("{directory}/{tool}{suffix}"),
                    &format!("{root}/usr/bin/{tool}{suffix}"),
                );
            }
        }
    }
}
