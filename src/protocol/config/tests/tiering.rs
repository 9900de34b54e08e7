//! The settings of tiered storage.

use std::collections::BTreeMap;

use milena_config::{
    Dynamic, RestoreSource, ServerConfig, TopicConfig, describe_broker, parse_properties,
};
use proptest::prelude::*;

const URL: &str = "milena.remote.storage.url=s3://bucket/prefix\n";
const AIVEN: &str = "remote.log.storage.system.enable=true
remote.log.storage.manager.class.name=io.aiven.kafka.tieredstorage.RemoteStorageManager
rsm.config.storage.backend.class=io.aiven.kafka.tieredstorage.storage.s3.S3Storage
rsm.config.storage.s3.bucket.name=bucket
rsm.config.storage.s3.endpoint.url=http://127.0.0.1:9000
rsm.config.storage.aws.secret.access.key=hunter2
rsm.config.key.prefix=a/b/
rsm.config.chunk.size=4194304
";
const SOURCE: &str = "my-orders-q1Sh-9_ISia_zwGINzRvyQ";

fn load(text: &str) -> Result<(ServerConfig, Vec<String>), String> {
    ServerConfig::new(parse_properties(text, "f").unwrap()).map_err(|error| error.to_string())
}

fn topic(text: &str) -> BTreeMap<String, String> {
    text.split_whitespace()
        .filter_map(|pair| pair.split_once('='))
        .map(|(key, value)| (key.to_owned(), value.to_owned()))
        .collect()
}

fn create(node: &str, settings: &str) -> Result<(), String> {
    let (config, _) = load(node)?;
    TopicConfig::check_new(&config.settings, &topic(settings)).map_err(|error| error.to_string())
}

fn alter(before: &str, after: &str) -> Result<(), String> {
    let (config, _) = load(URL)?;
    TopicConfig::check_change(&config.settings, &topic(before), &topic(after))
        .map_err(|error| error.to_string())
}

#[test]
fn the_url_alone_switches_tiering_on() {
    assert_eq!(load("").unwrap().0.tiering, None);

    let (config, warnings) = load(URL).unwrap();
    assert_eq!(config.tiering.unwrap().url, "s3://bucket/prefix");
    assert_eq!(warnings, [""; 0]);

    let (off, warnings) = load(&format!("{URL}remote.log.storage.system.enable=false")).unwrap();
    assert_eq!(off.tiering, None);
    assert!(warnings[0].contains("has no effect"), "{warnings:?}");
}

#[test]
fn the_settings_of_aivens_plug_in_are_translated() {
    let (config, warnings) = load(AIVEN).unwrap();
    let tiering = config.tiering.unwrap();
    assert_eq!(tiering.url, "s3://bucket/a/b");
    assert_eq!(
        tiering.exposed_options(),
        topic("aws_endpoint=http://127.0.0.1:9000 aws_secret_access_key=hunter2")
    );
    assert_eq!(warnings.len(), 1);
    assert!(warnings[0].contains("rsm.config.chunk.size"));
}

#[test]
fn what_cannot_work_is_refused_by_name() {
    for (base, key, value) in [
        (AIVEN, "rsm.config.encryption.enabled", "true"),
        (AIVEN, "rsm.config.compression.enabled", "true"),
        (AIVEN, "rsm.config.key.prefix", "cluster-"),
        (AIVEN, "rsm.config.storage.backend.class", "a.B"),
        (AIVEN, "remote.log.storage.manager.class.name", "a.B"),
        (AIVEN, "milena.remote.storage.url", "s3://other"),
        (URL, "remote.log.metadata.manager.class.name", "a.B"),
        (URL, "rlmm.config.remote.log.metadata.topic.min.isr", "0"),
        ("", "remote.log.storage.system.enable", "true"),
        ("", "milena.remote.storage.url", "bucket"),
        ("", "milena.remote.storage.url", "s3://me:hunter2@bucket"),
    ] {
        let error = load(&format!("{base}{key}={value}")).unwrap_err();
        assert!(error.contains(key) && !error.contains("hunter2"), "{error}");
    }
}

#[test]
fn keys_of_the_store_are_never_shown() {
    let own = format!("{URL}milena.remote.storage.option.aws.secret.access.key=hunter2");
    for text in [AIVEN, &own] {
        let (config, warnings) = load(text).unwrap();
        let none = BTreeMap::new();
        let dynamic = Dynamic {
            own: &none,
            cluster: &none,
        };
        let described = describe_broker(&config.settings, dynamic);
        assert!(!format!("{config:?} {warnings:?} {described:?}").contains("hunter2"));

        let options = config.tiering.unwrap().exposed_options();
        assert_eq!(options["aws_secret_access_key"], "hunter2");
    }
}

#[test]
fn a_tiered_topic_follows_kafkas_rules() {
    let off = create("", "remote.storage.enable=true").unwrap_err();
    assert!(off.contains("disabled in the broker"), "{off}");

    for (settings, expected) in [
        ("cleanup.policy=compact,delete", "only supports topics with"),
        (
            "retention.ms=5 local.retention.ms=6",
            "more than retention.ms",
        ),
        ("retention.bytes=5 local.retention.bytes=-1", "not be -1"),
        ("local.retention.ms=5 remote.copy.lag.ms=6", "not exceed"),
        (
            "local.retention.ms=5 remote.log.copy.disable=true",
            "identical",
        ),
    ] {
        assert_eq!(create(URL, settings), Ok(()), "without tiering");
        let error = create(URL, &format!("remote.storage.enable=true {settings}")).unwrap_err();
        assert!(error.contains(expected), "{error}");
    }

    for settings in ["cleanup.policy=", "remote.log.copy.disable=true"] {
        let settings = format!("remote.storage.enable=true {settings}");
        assert_eq!(create(URL, &settings), Ok(()));
    }
}

#[test]
fn tiering_is_switched_off_only_together_with_the_deletion_of_its_objects() {
    let on = "remote.storage.enable=true";
    for off in ["", "remote.storage.enable=false"] {
        assert!(alter(on, off).unwrap_err().contains("without deleting"));
    }
    assert_eq!(alter(on, "remote.log.delete.on.disable=true"), Ok(()));
    assert_eq!(alter("", on), Ok(()));
}

#[test]
fn the_source_of_a_restore_is_set_only_at_creation() {
    let on = "remote.storage.enable=true";
    let source = format!("milena.remote.restore.from={SOURCE}");
    let restored = format!("{on} {source}");

    assert_eq!(create(URL, &restored), Ok(()));
    assert!(create(URL, &source).unwrap_err().contains(on));
    assert!(create(URL, &format!("{on} milena.remote.restore.from=../{SOURCE}")).is_err());

    assert!(alter("", &restored).is_err());
    assert!(alter(&restored, on).is_err());
    assert_eq!(
        alter(&restored, &format!("{restored} retention.ms=5")),
        Ok(())
    );

    let parsed: RestoreSource = SOURCE.parse().unwrap();
    assert_eq!(parsed.topic.as_str(), "my-orders");
    assert_eq!(parsed.to_string(), SOURCE);
}

proptest! {
    #[test]
    fn any_text_is_a_source_or_an_error(text in "\\PC{0,40}") {
        if let Ok(source) = text.parse::<RestoreSource>() {
            prop_assert_eq!(source.to_string().parse(), Ok(source));
        }
    }
}
