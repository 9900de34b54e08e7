//! A cluster never has both a mirror and a node that would not respect it.

use milena_mirror_rules::protocol::{Command, FEATURE, WAVES_LEVEL, decode, encode};
use milena_mirror_rules::{Gate, Login, Mirror, Options, Origin, PartitionState, Phase, Source};

use milena_wire::messages::config_record::ConfigRecord;
use milena_wire::messages::topic_record::TopicRecord;

use super::*;

const SAFE_DOWNGRADE: i8 = 2;
const UNSAFE_DOWNGRADE: i8 = 3;

/// The message with which the controller refuses `command`.
fn refusal(world: &mut World, command: Command) -> Option<String> {
    match world.ask(Request::AlterConfigs(command.to_request("m"))) {
        Reply::AlterConfigs(response) => response.responses[0]
            .error_message
            .as_ref()
            .map(ToString::to_string),
        other => panic!("{other:?}"),
    }
}

fn creation() -> Command {
    creation_with(Options::default())
}

fn creation_with(options: Options) -> Command {
    let source = Source {
        servers: vec!["old:9092".to_owned()],
        cluster_id: "old".to_owned(),
    };
    let mirror = Mirror {
        source,
        options,
        phase: Phase::Following,
    };
    let login = Login([("sasl.password".to_owned(), "secret".to_owned())].into());
    Command::Create(Box::new(mirror), login)
}

fn stored(resource_type: i8, resource: &str, key: &str, value: &str) -> MetadataRecord {
    MetadataRecord::Config(ConfigRecord {
        resource_type,
        resource_name: Str::copy_from(resource),
        name: Str::copy_from(key),
        value: Some(Str::copy_from(value)),
        ..Default::default()
    })
}

#[test]
fn an_older_broker_prevents_the_first_mirror() {
    let mut world = World::new();
    world.start(1);
    let message = refusal(&mut world, creation()).unwrap();
    assert!(
        message.starts_with("node 1 does not support mirrors"),
        "{message}"
    );
}

#[test]
fn a_mirror_with_settings_that_its_copies_cannot_have_is_refused() {
    for key in ["cleanup.policy", "unknown.key"] {
        let options = Options {
            settings: [(key.to_owned(), "compact".to_owned())].into(),
            ..Options::default()
        };
        let message = refusal(&mut World::new(), creation_with(options)).unwrap();
        assert!(message.contains(key), "{message}");
    }
}

#[test]
fn the_feature_is_listed_from_the_first_mirror_on() {
    let is_listed = |world: &World| {
        let mut response = Default::default();
        crate::api_versions::add_features(4, world.controller.image(), 0, &mut response);
        let mut features = response.supported_features.iter();
        features.any(|feature| feature.name.as_str() == FEATURE)
    };

    let mut world = World::new();
    assert!(!is_listed(&world));
    assert_eq!(refusal(&mut world, creation()), None);
    assert!(is_listed(&world));
}

#[test]
fn older_brokers_stay_out_until_the_mirrors_and_their_feature_are_gone() {
    let mut world = World::new();
    assert_eq!(refusal(&mut world, creation()), None);
    let older = world.registration(1, -1);
    assert_eq!(
        world.register(older).error_code,
        code(ErrorCode::UnsupportedVersion)
    );
    assert_ne!(
        world.update(&[(FEATURE, 0, UNSAFE_DOWNGRADE)]).error_code,
        0
    );

    assert_eq!(refusal(&mut world, Command::Delete), None);
    assert_eq!(world.controller.image().mirror_login("m"), Login::default());
    assert_ne!(world.update(&[(FEATURE, 0, SAFE_DOWNGRADE)]).error_code, 0);
    assert_eq!(
        world.update(&[(FEATURE, 0, UNSAFE_DOWNGRADE)]).error_code,
        0
    );
    world.start(1);
}

#[test]
fn a_wave_moves_only_its_own_copies_and_never_back_from_the_cut_over() {
    let mut world = World::new();
    assert_eq!(refusal(&mut world, creation()), None);
    let mut registration = world.registration(1, -1);
    registration.features.push(Feature {
        name: Str::from(FEATURE),
        max_supported_version: WAVES_LEVEL,
        ..Default::default()
    });
    assert_eq!(world.register(registration).error_code, 0);
    world.beat(world.heartbeat(1));

    let origin = r#"{"mirror":"m","source_id":"id","since_ms":1,"is_adopted":false}"#;
    let [early, late] = ["early", "late"].map(|name| {
        let id = world.create(vec![topic(name, 1, 1)])[0].topic_id;
        world.commit(vec![stored(78, &id.to_string(), "origin", origin)]);
        id
    });

    for (asked, reached) in [
        (Phase::CutOver, Phase::Following),
        (Phase::Promoting, Phase::Promoting),
        (Phase::Following, Phase::Following),
        (Phase::Promoting, Phase::Promoting),
        (Phase::CutOver, Phase::CutOver),
        (Phase::Following, Phase::CutOver),
    ] {
        let wave = Command::EnterWave(vec![early.to_string()], asked);
        assert_eq!(refusal(&mut world, wave).is_none(), asked == reached);

        let image = world.controller.image();
        assert_eq!(image.copy_phase(early), Some(reached));
        assert_eq!(image.copy_phase(late), Some(Phase::Following));
    }
}

#[test]
fn the_stored_values_keep_their_format() {
    let mirror = concat!(
        r#"{"source":{"servers":["old:9092"],"cluster_id":"old"},"options":{"topics":"a","#,
        r#""exclude":"b","groups":"c","acls":true,"follow_deletions":true,"throttle":1,"#,
        r#""replication_factor":2,"settings":{"k":"v"}},"phase":"cut-over"}"#
    );
    let origin = r#"{"mirror":"m","source_id":"id","since_ms":1,"is_adopted":true}"#;
    let state = concat!(
        r#"{"differs_at":1,"accepted_below":2,"cut":{"end":3,"source_end":4,"aborted":[{"#,
        r#""first_offset":1,"producer_id":2,"producer_epoch":3,"coordinator_epoch":4}],"#,
        r#""aborted_count":1,"opened_at":5}}"#
    );

    assert_eq!(encode(&decode::<Mirror>(mirror)), mirror);
    assert_eq!(encode(&decode::<Origin>(origin)), origin);
    assert_eq!(encode(&decode::<PartitionState>(state)), state);
}

#[test]
fn unreadable_state_is_an_error_and_repeats_no_cut_over() {
    let mut world = World::new();
    for command in [
        creation(),
        Command::Enter(Phase::Promoting),
        Command::Enter(Phase::CutOver),
    ] {
        assert_eq!(refusal(&mut world, command), None);
    }

    let id = Uuid::from_entropy(1, 2);
    let topic = MetadataRecord::Topic(TopicRecord {
        name: Str::from("orders"),
        topic_id: id,
        ..Default::default()
    });
    let origin = r#"{"mirror":"m","source_id":"id","since_ms":1,"is_adopted":false}"#;
    let mut image = world.controller.image().clone();
    image.apply(&topic, image.next_offset());
    for (key, value, gate, unreadable) in [
        ("origin", origin, Gate::Opening, 0),
        ("0", r#"{"cut":1}"#, Gate::Copying, 1),
    ] {
        image.apply(
            &stored(78, &id.to_string(), key, value),
            image.next_offset(),
        );
        assert_eq!(image.gate(id, PartitionIndex(0)), gate);
        assert_eq!(image.unreadable_copies("m").len(), unreadable);
    }
    assert_eq!(
        image.copy_state(id, PartitionIndex(0)),
        Err(crate::Unreadable)
    );

    world.commit(vec![stored(77, "m", "definition", "{}")]);
    assert!(
        refusal(&mut world, creation())
            .unwrap()
            .contains("cannot read")
    );
}
