//! The names under which the binary acts as one of Kafka's tools.

use super::tree::Tree;

const TOOLS: [&str; 11] = [
    "kafka-acls",
    "kafka-broker-api-versions",
    "kafka-cluster",
    "kafka-configs",
    "kafka-console-consumer",
    "kafka-console-producer",
    "kafka-consumer-groups",
    "kafka-get-offsets",
    "kafka-metadata-quorum",
    "kafka-storage",
    "kafka-topics",
];

/// Adds the tools where they cannot hide those of an installed Kafka.
pub fn add_off_the_path(files: &mut Tree) {
    for tool in TOOLS {
        for suffix in ["", ".sh"] {
            files.link(
                &format!("usr/libexec/milena/{tool}{suffix}"),
                "../../bin/milena",
            );
        }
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
        files.link(&format!("usr/bin/{tool}.sh"), tool);

        for (directory, root) in [
            ("opt/kafka/bin", "../../.."),
            ("opt/bitnami/kafka/bin", "../../../.."),
        ] {
            for suffix in ["", ".sh"] {
                files.link(
                    &format!("{directory}/{tool}{suffix}"),
                    &format!("{root}/usr/bin/{tool}"),
                );
            }
        }
    }
}
