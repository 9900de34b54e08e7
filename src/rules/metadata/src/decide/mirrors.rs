//! The commands for mirrors, and the creation of their topics. A copy must never become writable in
//! any other way than by its cut-over.

use milena_mirror_rules::cut_over::first_producer_id;
use milena_mirror_rules::protocol::{Command, FEATURE, Update, WAVES_LEVEL, decode, encode};
use milena_mirror_rules::{
    Login, Mirror, Options, Origin, PartitionState, Phase, Selection, Truncation,
    belongs_to_cluster,
};
use milena_security::acl::{Access, Operation};
use milena_types::{ErrorCode, PartitionIndex, TopicId, TopicName};
use milena_wire::Str;
use milena_wire::messages::config_record::ConfigRecord;
use milena_wire::messages::feature_level_record::FeatureLevelRecord;
use milena_wire::messages::incremental_alter_configs_request::AlterConfigsResource;
use milena_wire::messages::partition_change_record::PartitionChangeRecord;
use milena_wire::messages::producer_ids_record::ProducerIdsRecord;
use milena_wire::metadata_record::MetadataRecord;

use crate::api_error::ApiError;
use crate::image::mirrors::{ACL, DEFINITION, LAST_KNOWN, LOGIN, ORIGIN, RESERVED, RETIRED};
use crate::image::{ConfigResource, Image, Topic};
use crate::permissions::denied;
use crate::settings::Settings;

/// The longest string of a metadata record.
const STRING_BYTES_MAX: usize = i16::MAX as usize;

/// The most mirrors of a cluster. Each has its own connections on every broker.
const MIRRORS_MAX: usize = 100;

type Records = Result<Vec<MetadataRecord>, ApiError>;

/// Decides the command in `resource`.
pub(super) fn command(
    image: &Image,
    settings: &Settings,
    access: &Access,
    resource: &AlterConfigsResource,
) -> Records {
    // A mirror creates topics and ACLs, and commits for any group.
    access.check_cluster(Operation::Alter).map_err(denied)?;

    let name = resource.resource_name.as_str();
    if TopicName::new(name).is_err() {
        return Err(refused(
            "the name of a mirror has 1 to 249 letters, digits, '.', '_' or '-'",
        ));
    }
    let command = Command::from_resource(resource)
        .ok_or_else(|| refused("the controller does not know this command for mirrors"))?;

    if image
        .unreadable_mirrors()
        .iter()
        .any(|unreadable| unreadable == name)
    {
        return Err(refused(format!(
            "this release cannot read the stored definition of mirror {name}"
        )));
    }

    let mut records = decide(image, settings, name, command)?;
    if !records.is_empty() {
        records.extend(own_producer_ids(image, settings));
    }
    Ok(records)
}

/// Moves the cluster to its own range of producer ids. Any command does so, since an earlier release
/// may have created the mirror.
fn own_producer_ids(image: &Image, settings: &Settings) -> Option<MetadataRecord> {
    let first = first_producer_id(&settings.cluster_id);
    let record = ProducerIdsRecord {
        broker_id: -1,
        broker_epoch: -1,
        next_producer_id: first,
        ..Default::default()
    };
    (image.next_producer_id < first).then_some(MetadataRecord::ProducerIds(record))
}

fn decide(image: &Image, settings: &Settings, name: &str, command: Command) -> Records {
    match command {
        Command::Create(mirror, login) => create(image, settings, name, &mirror, &login),
        Command::Configure(options) => {
            check_options(settings, &options)?;
            define(
                name,
                &Mirror {
                    options,
                    ..existing(image, name)?
                },
            )
        }
        Command::Connect(servers, login) => {
            let mut mirror = existing(image, name)?;
            mirror.source.servers = servers;
            Ok([define(name, &mirror)?, replace_login(image, name, &login)?].concat())
        }
        Command::Enter(phase) => {
            let mirror = existing(image, name)?;
            if !mirror.phase.leads_to(phase) {
                return Err(wrong_phase(name, &mirror));
            }
            define(name, &Mirror { phase, ..mirror })
        }
        Command::EnterWave(topic_ids, phase) => enter_wave(image, name, &topic_ids, phase),
        Command::Truncate(topic_id, ends) => truncate(image, name, &topic_id, &ends),
        Command::Remember(known) => {
            existing(image, name)?;
            Ok(vec![record(
                &ConfigResource::mirror(name),
                LAST_KNOWN,
                Some(&encode(&known)),
            )?])
        }
        Command::Adopt(topic_id, origin) => adopt(image, &topic_id, &origin),
        Command::Update(updates) => update(image, name, &updates),
        Command::OwnAcls(acls) => note_acls(image, name, &acls, Some("")),
        Command::DisownAcls(acls) => note_acls(image, name, &acls, None),
        Command::Delete => delete(image, name),
    }
}

/// The record that makes the new topic `id` a copy with the encoded `origin`.
pub(super) fn new_copy(
    image: &Image,
    id: TopicId,
    origin: &str,
) -> Result<MetadataRecord, ApiError> {
    let origin: Origin = decode(origin).ok_or_else(|| refused("the origin cannot be read"))?;
    let mirror = existing(image, &origin.mirror)?;
    if !matches!(
        mirror.phase,
        Phase::Following | Phase::Reversing | Phase::Restoring
    ) {
        return Err(wrong_phase(&origin.mirror, &mirror));
    }
    record(&ConfigResource::copy(id), ORIGIN, Some(&encode(&origin)))
}

/// The records with which a mirror remembers that the topic `id` is deleted, if it is a copy.
pub(super) fn note_deletion(image: &Image, id: TopicId) -> Vec<MetadataRecord> {
    let (Some(topic), Some(origin)) = (image.topic_by_id(id), image.origin(id)) else {
        return Vec::new();
    };

    let is_retired = origin.wave == Some(Phase::CutOver);
    let resource = ConfigResource::mirror(&origin.mirror);
    let records = [(RESERVED, !is_retired), (RETIRED, is_retired)].map(|(prefix, is_set)| {
        record(
            &resource,
            &format!("{prefix}{}", topic.name),
            is_set.then_some(""),
        )
        .expect("the name of a topic is short")
    });
    records.into()
}

fn create(
    image: &Image,
    settings: &Settings,
    name: &str,
    mirror: &Mirror,
    login: &Login,
) -> Records {
    match image.mirror(name) {
        Some(known) if known == mirror => return Ok(Vec::new()),
        Some(_) => return Err(refused(format!("mirror {name} already exists"))),
        None => {}
    }
    if image.mirrors().len() >= MIRRORS_MAX {
        return Err(refused(format!(
            "a cluster has at most {MIRRORS_MAX} mirrors"
        )));
    }
    if mirror.source.cluster_id == settings.cluster_id {
        return Err(refused(
            "the source has the id of this cluster, which cannot mirror itself",
        ));
    }
    check_options(settings, &mirror.options)?;

    Ok([
        enable(image, 1, "mirrors")?,
        define(name, mirror)?,
        replace_login(image, name, login)?,
    ]
    .concat())
}

/// Raises the feature to `level`. A broker without it would let clients write to a copy.
fn enable(image: &Image, level: i16, what: &str) -> Records {
    if image.feature(FEATURE) >= level {
        return Ok(Vec::new());
    }

    if !image.supports_controller_registration() {
        return Err(refused("mirrors need metadata.version 3.7 or newer"));
    }

    let brokers = image.brokers().map(|node| (node.id, &node.features));
    let controllers = image.controllers().map(|node| (node.id, &node.features));
    for (id, features) in brokers.chain(controllers) {
        if features.get(FEATURE).is_none_or(|known| known.max < level) {
            return Err(refused(format!(
                "node {id} does not support {what}: upgrade it, or unregister it if it is gone"
            )));
        }
    }

    Ok(vec![MetadataRecord::FeatureLevel(FeatureLevelRecord {
        name: Str::from(FEATURE),
        feature_level: level,
        ..Default::default()
    })])
}

fn check_options(settings: &Settings, options: &Options) -> Result<(), ApiError> {
    Selection::of(options).map_err(refused)?;

    // Only a compacted log takes the gaps of a compacted source.
    if options.settings.contains_key("cleanup.policy") {
        return Err(refused("cleanup.policy always follows the source"));
    }

    settings
        .rules
        .check_topic(&options.settings)
        .map_err(refused)
}

fn define(name: &str, mirror: &Mirror) -> Records {
    let definition = encode(mirror);
    Ok(vec![record(
        &ConfigResource::mirror(name),
        DEFINITION,
        Some(&definition),
    )?])
}

fn replace_login(image: &Image, name: &str, login: &Login) -> Records {
    login.check().map_err(refused)?;

    let resource = ConfigResource::mirror(name);
    let mut records = Vec::new();
    for key in image.mirror_login(name).0.keys() {
        if !login.0.contains_key(key) {
            records.push(record(&resource, &format!("{LOGIN}{key}"), None)?);
        }
    }
    for (key, value) in &login.0 {
        records.push(record(&resource, &format!("{LOGIN}{key}"), Some(value))?);
    }
    Ok(records)
}

fn adopt(image: &Image, topic_id: &str, origin: &Origin) -> Records {
    let mirror = existing(image, &origin.mirror)?;
    if mirror.phase != Phase::Reversing {
        return Err(wrong_phase(&origin.mirror, &mirror));
    }

    let topic = topic_of(image, topic_id).ok_or_else(|| refused("the topic does not exist"))?;
    if belongs_to_cluster(topic.name.as_str()) {
        return Err(refused("an internal topic cannot become a copy"));
    }

    match image.origin(topic.id) {
        Some(known) if known.mirror == origin.mirror => Ok(Vec::new()),
        Some(known) => Err(refused(format!(
            "topic {} belongs to mirror {}",
            topic.name, known.mirror
        ))),
        None => Ok(vec![new_copy(image, topic.id, &encode(origin))?]),
    }
}

fn enter_wave(image: &Image, name: &str, topic_ids: &[String], phase: Phase) -> Records {
    let mirror = existing(image, name)?;
    if matches!(mirror.phase, Phase::Reversing | Phase::Restoring) || phase == Phase::Paused {
        return Err(wrong_phase(name, &mirror));
    }

    let mut records = enable(image, WAVES_LEVEL, "waves")?;
    for id in topic_ids {
        let (topic, origin) = copy_of(image, name, id)?;
        let before = origin.phase(mirror.phase);
        if !before.leads_to(phase) {
            return Err(refused(format!(
                "topic {} is in the phase `{}`",
                topic.name,
                before.name()
            )));
        }

        let origin = Origin {
            wave: (phase != Phase::Following).then_some(phase),
            is_adopted: origin.is_adopted || phase == Phase::CutOver,
            ..origin.clone()
        };
        records.push(record(
            &ConfigResource::copy(topic.id),
            ORIGIN,
            Some(&encode(&origin)),
        )?);
    }
    Ok(records)
}

/// Each order comes with a new leader epoch, since no log may get shorter within one.
fn truncate(image: &Image, name: &str, topic_id: &str, ends: &[(i32, i64)]) -> Records {
    let mirror = existing(image, name)?;
    if mirror.phase != Phase::Reversing {
        return Err(wrong_phase(name, &mirror));
    }
    let (topic, _) = copy_of(image, name, topic_id)?;
    if image.is_protected(topic.name.as_str()) {
        return Err(refused(format!(
            "topic {} is protected against deletion",
            topic.name
        )));
    }

    let mut records = enable(image, WAVES_LEVEL, "the cut of a tail")?;
    for &(index, from) in ends {
        let no_leader = || refused(format!("{}-{index} has no leader", topic.name));
        let partition = topic
            .partition(PartitionIndex(index))
            .ok_or_else(no_leader)?;
        let leader = partition.leader.ok_or_else(no_leader)?;

        let leader_epoch = partition.leader_epoch.next().get();
        let state = PartitionState {
            truncation: Some(Truncation { from, leader_epoch }),
            ..PartitionState::default()
        };
        records.push(record(
            &ConfigResource::copy(topic.id),
            &index.to_string(),
            Some(&encode(&state)),
        )?);
        records.push(MetadataRecord::PartitionChange(PartitionChangeRecord {
            topic_id: topic.id,
            partition_id: index,
            leader: leader.get(),
            ..Default::default()
        }));
    }
    Ok(records)
}

fn copy_of<'a>(
    image: &'a Image,
    mirror: &str,
    id: &str,
) -> Result<(&'a Topic, &'a Origin), ApiError> {
    if let Some(topic) = topic_of(image, id)
        && let Some(origin) = image.origin(topic.id)
        && origin.mirror == mirror
    {
        return Ok((topic, origin));
    }
    Err(refused(format!(
        "mirror {mirror} has no copy with the id {id}"
    )))
}

fn update(image: &Image, name: &str, updates: &[Update]) -> Records {
    existing(image, name)?;

    let mut records = Vec::new();
    for update in updates {
        let index = PartitionIndex(update.partition);
        if let Some(topic) = topic_of(image, &update.topic_id)
            && let Some(partition) = topic.partition(index)
            && partition.leader_epoch.get() == update.leader_epoch
            && image
                .origin(topic.id)
                .is_some_and(|origin| origin.mirror == name)
            && image.copy_state(topic.id, index).as_ref() == Ok(&update.before)
            && update.after.truncation == update.before.truncation
            && update.after.cut.is_some() == (image.copy_phase(topic.id) == Some(Phase::CutOver))
        {
            let state = encode(&update.after);
            records.push(record(
                &ConfigResource::copy(topic.id),
                &index.to_string(),
                Some(&state),
            )?);
        }
    }
    Ok(records)
}

fn note_acls(image: &Image, name: &str, acls: &[String], value: Option<&str>) -> Records {
    existing(image, name)?;
    let resource = ConfigResource::mirror(name);
    acls.iter()
        .map(|acl| record(&resource, &format!("{ACL}{acl}"), value))
        .collect()
}

/// Removes the first key of the mirror and of each copy. The image removes the other keys with it,
/// so the number of records does not grow with the partitions.
fn delete(image: &Image, name: &str) -> Records {
    let mut records = Vec::new();
    for (topic, _) in image.copies(name) {
        if image.is_read_only_copy(topic) {
            return Err(refused(format!(
                "topic {} is still a read-only copy: keep the copies with `promote` or \
                 `failover`, or delete them with --delete-topics",
                topic.name
            )));
        }
        records.push(record(&ConfigResource::copy(topic.id), ORIGIN, None)?);
    }

    records.push(record(&ConfigResource::mirror(name), DEFINITION, None)?);
    Ok(records)
}

fn record(
    resource: &ConfigResource,
    key: &str,
    value: Option<&str>,
) -> Result<MetadataRecord, ApiError> {
    if key.len().max(value.map_or(0, str::len)) > STRING_BYTES_MAX {
        return Err(refused(format!(
            "a pattern, certificate or other value is longer than {STRING_BYTES_MAX} bytes"
        )));
    }
    Ok(MetadataRecord::Config(ConfigRecord {
        resource_type: resource.kind,
        resource_name: Str::copy_from(&resource.name),
        name: Str::copy_from(key),
        value: value.map(Str::copy_from),
        ..Default::default()
    }))
}

fn topic_of<'a>(image: &'a Image, id: &str) -> Option<&'a Topic> {
    image.topic_by_id(id.parse().ok()?)
}

fn existing(image: &Image, name: &str) -> Result<Mirror, ApiError> {
    image
        .mirror(name)
        .cloned()
        .ok_or_else(|| refused(format!("there is no mirror {name}")))
}

fn wrong_phase(name: &str, mirror: &Mirror) -> ApiError {
    refused(format!(
        "mirror {name} cannot do this in its phase `{}`",
        mirror.phase.name()
    ))
}

fn refused(message: impl Into<String>) -> ApiError {
    ApiError::new(ErrorCode::InvalidConfig, message)
}
