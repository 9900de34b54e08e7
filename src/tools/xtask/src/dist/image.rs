//! The container image, as an archive that is both an OCI layout and input for `docker load`.
//!
//! Its paths and its user are those of Kafka's images. Testcontainers starts those through a shell,
//! so the image has bash and BusyBox beside the binary. The scripts are in `deploy/image`, and
//! `Dockerfile` repeats the settings of [`configuration`].

use serde_json::{Value, json};

use super::build::{Build, VERSION};
use super::system::write;
use super::tree::{Tree, gzip, sha256};
use super::{image_system, tools};

const USER: u64 = 1000;

const MANIFEST: &str = "manifest.v1+json";
const INDEX: &str = "index.v1+json";

/// The scripts in `deploy/image`, each with its place.
const SCRIPTS: &[(&str, &str)] = &[
    ("run", "etc/kafka/docker/run"),
    ("launch", "etc/confluent/docker/launch"),
    ("configure", "etc/confluent/docker/configure"),
    ("configure", "etc/confluent/docker/ensure"),
    ("confluent-run", "etc/confluent/docker/run"),
    ("kafka-run-class", "usr/bin/kafka-run-class"),
    ("kafka-server-start", "usr/bin/kafka-server-start"),
    ("kafka-storage", "usr/bin/kafka-storage"),
    ("nc", "usr/bin/nc"),
    ("with-path", "usr/bin/env"),
    ("with-path", "usr/bin/timeout"),
    ("zookeeper-server-start", "usr/bin/zookeeper-server-start"),
    (
        "zookeeper-server-start",
        "opt/kafka/bin/zookeeper-server-start.sh",
    ),
    // Compose files that prepare something end by calling the command of their own image.
    ("entrypoint", "__cacert_entrypoint.sh"),
    ("entrypoint", "entrypoint.sh"),
    ("entrypoint", "opt/bitnami/scripts/kafka/entrypoint.sh"),
    ("configure", "opt/bitnami/scripts/kafka/setup.sh"),
    ("run", "opt/bitnami/scripts/kafka/run.sh"),
    ("run", "run.sh"),
    ("run", "usr/bin/start-kafka.sh"),
];

/// Links, each with its target. Commands for Strimzi's and Debezium's images start in Kafka's
/// directory. Ours start in the image's volume, so that `./data` is kept.
const LINKS: &[(&str, &str)] = &[
    ("kafka/bin", "../opt/kafka/bin"),
    ("var/lib/kafka/bin", "../../../opt/kafka/bin"),
    ("var/lib/kafka/config", "../../../opt/kafka/config"),
];

/// Scripts for Kafka's images read these, or append to them.
const EMPTY_FILES: &[&str] = &[
    "etc/confluent/docker/bash-config",
    "etc/kafka/kafka.properties",
    "etc/kafka/kraft/server.properties",
    "etc/kafka/server.properties",
    "opt/bitnami/kafka/config/consumer.properties",
    "opt/bitnami/kafka/config/producer.properties",
    "opt/bitnami/kafka/config/server.properties",
    "opt/kafka/config/kraft/server.properties",
    "opt/kafka/config/consumer.properties",
    "opt/kafka/config/producer.properties",
    "opt/kafka/config/server.properties",
];

/// The directories that scripts or the node write to. A new named volume gets its owner from the
/// image's directory, and belongs to root if there is none.
const WRITTEN: &[&str] = &[
    "bitnami/kafka/config",
    "bitnami/kafka/data",
    "bitnami",
    "etc/confluent/docker",
    "etc/kafka/secrets",
    "etc/kafka",
    "kafka/data",
    "kafka",
    "mnt/shared/config",
    "opt/bitnami/kafka",
    "opt/kafka",
    "tmp/kafka-logs",
    "tmp/kraft-broker-logs",
    "tmp/kraft-combined-logs",
    "tmp/kraft-controller-logs",
    "var/lib/kafka/data",
    "var/lib/kafka",
];

/// The image for one processor.
pub struct Image {
    architecture: &'static str,
    configuration: Vec<u8>,
    /// Compressed.
    layer: Vec<u8>,
}

impl Image {
    /// The image with `files`, whose programs need `glibc`.
    pub fn new(build: &Build, mut files: Tree, glibc: Option<u32>) -> Result<Image, String> {
        add_scripts(build, &mut files)?;
        image_system::add(build, glibc, &mut files)?;

        let layer = files.tar(build.time);
        // `Dockerfile` unpacks this
        write(&build.scratch.join("layer.tar"), &layer)?;

        Ok(Image {
            architecture: build.platform.processor.architecture(),
            configuration: configuration(build, &layer).to_string().into(),
            layer: gzip(&layer),
        })
    }

    /// The archive of this image alone.
    pub fn pack(&self, time: u64) -> Vec<u8> {
        let mut archive = Tree::default();
        let manifest = self.add_content(&mut archive);

        let docker_manifest = json!([{
            "Config": path_of(&manifest["config"]),
            "Layers": [path_of(&manifest["layers"][0])],
            "RepoTags": [format!("milena:{VERSION}")],
        }]);
        archive.file("manifest.json", docker_manifest.to_string());

        let top = add_blob(&mut archive, MANIFEST, manifest.to_string().into());
        finish_layout(archive, top, time)
    }

    /// Adds the configuration and the layer, and returns their manifest.
    fn add_content(&self, archive: &mut Tree) -> Value {
        let configuration = add_blob(archive, "config.v1+json", self.configuration.clone());
        let layer = add_blob(archive, "layer.v1.tar+gzip", self.layer.clone());
        json!({
            "schemaVersion": 2,
            "mediaType": media_type(MANIFEST),
            "config": configuration,
            "layers": [layer],
        })
    }
}

/// One archive with `images` under one name, from which an engine takes the image for its processor.
/// It is only an OCI layout, since Docker's own format cannot express that.
pub fn pack_together(images: &[Image], time: u64) -> Vec<u8> {
    let mut archive = Tree::default();
    let mut manifests = Vec::new();
    for image in images {
        let manifest = image.add_content(&mut archive);
        let mut descriptor = add_blob(&mut archive, MANIFEST, manifest.to_string().into());
        descriptor["platform"] = json!({ "architecture": image.architecture, "os": "linux" });
        manifests.push(descriptor);
    }

    let index = json!({
        "schemaVersion": 2,
        "mediaType": media_type(INDEX),
        "manifests": manifests,
    });
    let top = add_blob(&mut archive, INDEX, index.to_string().into());
    finish_layout(archive, top, time)
}

/// Gives the image's name to the blob with the descriptor `top`, and returns the archive.
fn finish_layout(mut archive: Tree, mut top: Value, time: u64) -> Vec<u8> {
    top["annotations"] = json!({
        "org.opencontainers.image.ref.name": VERSION,
        // Docker with containerd's store takes the name from here, in its long form.
        "io.containerd.image.name": format!("docker.io/library/milena:{VERSION}"),
    });

    let index = json!({ "schemaVersion": 2, "manifests": [top] });
    archive.file("index.json", index.to_string());
    archive.file("oci-layout", r#"{"imageLayoutVersion":"1.0.0"}"#);
    archive.tar(time)
}

/// There is no entry point, because Testcontainers replaces only the command.
fn configuration(build: &Build, layer: &[u8]) -> Value {
    json!({
        "architecture": build.platform.processor.architecture(),
        "os": "linux",
        "config": {
            "User": format!("{USER}:{USER}"),
            "Env": ["PATH=/usr/bin"],
            "WorkingDir": "/var/lib/kafka",
            "Volumes": { "/var/lib/kafka": {} },
            "ExposedPorts": { "9092/tcp": {} },
            "Cmd": ["/etc/kafka/docker/run"],
            "Labels": {
                "org.opencontainers.image.title": "Milena",
                "org.opencontainers.image.version": VERSION,
            },
        },
        "rootfs": { "type": "layers", "diff_ids": [format!("sha256:{}", sha256(layer))] },
    })
}

/// Adds what Kafka's images have, and what Compose files and Testcontainers use.
fn add_scripts(build: &Build, files: &mut Tree) -> Result<(), String> {
    for (name, path) in SCRIPTS {
        files.program(path, build.file(&format!("deploy/image/{name}"))?);
    }

    tools::add_to_image(files);

    for (path, target) in LINKS {
        files.link(path, target);
    }
    for path in EMPTY_FILES {
        files.file(path, "");
    }
    for directory in WRITTEN {
        files.give(directory, USER);
    }
    Ok(())
}

/// Adds `bytes` under their hash, and returns their descriptor.
fn add_blob(archive: &mut Tree, kind: &str, bytes: Vec<u8>) -> Value {
    let descriptor = json!({
        "mediaType": media_type(kind),
        "digest": format!("sha256:{}", sha256(&bytes)),
        "size": bytes.len(),
    });
    archive.file(&path_of(&descriptor), bytes);
    descriptor
}

fn path_of(descriptor: &Value) -> String {
    let digest = descriptor["digest"].as_str().expect("a blob has a digest");
    format!("blobs/{}", digest.replace(':', "/"))
}

fn media_type(kind: &str) -> String {
    format!("application/vnd.oci.image.{kind}")
}
