//! The commands for mirrors, and the creation of their topics. A copy must never become writable in
//! any other way than by its cut-over.

use milena_mirror::protocol::{Command, FEATURE, Update, decode, encode};
use milena_mirror::{Gate, Login, Mirror, Options, Origin, Phase, Selection};
use milena_security::acl::{Access, Operation};
use milena_types::{ErrorCode, PartitionIndex, TopicId, TopicName};
use milena_wire::Str;
use milena_wire::messages::config_record::ConfigRecord;
use milena_wire::messages::feature_level_record::FeatureLevelRecord;
use milena_wire::messages::incremental_alter_configs_request::AlterConfigsResource;
use milena_wire::metadata_record::MetadataRecord;

use crate::api_error::ApiError;
use crate::image::mirrors::{ACL, DEFINITION, LOGIN, ORIGIN};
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

fn create(
    image: &Image,
    settings: &Settings,
    name: &str,
    mirror: &Mirror,
    login: &Login,
) -> Records {
    match image.mirror(name) {
        Some(known) if known == *mirror => return Ok(Vec::new()),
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
        enable(image)?,
        define(name, mirror)?,
        replace_login(image, name, login)?,
    ]
    .concat())
}

/// Turns the feature on. A broker without it would let clients write to a copy.
fn enable(image: &Image) -> Records {
    if image.supports_mirrors() {
        return Ok(Vec::new());
    }

    if !image.supports_controller_registration() {
        return Err(refused("mirrors need metadata.version 3.7 or newer"));
    }

    let brokers = image.brokers().map(|node| (node.id, &node.features));
    let controllers = image.controllers().map(|node| (node.id, &node.features));
    for (id, features) in brokers.chain(controllers) {
        if !features.contains_key(FEATURE) {
            return Err(refused(format!(
                "node {id} does not support mirrors: upgrade it, or unregister it if it is gone"
            )));
        }
    }

    Ok(vec![MetadataRecord::FeatureLevel(FeatureLevelRecord {
        name: Str::from(FEATURE),
        feature_level: 1,
        ..Default::default()
    })])
}

fn check_options(settings: &Settings, options: &Options) -> Result<(), ApiError> {
    Selection::of(options).map_err(refused)?;

    // From these two, a leader knows whether the source may have removed tombstones.
    for key in ["cleanup.policy", "delete.retention.ms"] {
        if options.settings.contains_key(key) {
            return Err(refused(format!("{key} always follows the source")));
        }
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
    if topic.name.as_str().starts_with("__") {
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

fn update(image: &Image, name: &str, updates: &[Update]) -> Records {
    let is_cut_over = existing(image, name)?.phase == Phase::CutOver;

    let mut records = Vec::new();
    for update in updates {
        let index = PartitionIndex(update.partition);
        if let Some(topic) = topic_of(image, &update.topic_id)
            && let Some(partition) = topic.partition(index)
            && partition.leader_epoch.get() == update.leader_epoch
            && image
                .origin(topic.id)
                .is_some_and(|origin| origin.mirror == name)
            && image.copy_state(topic.id, index) == update.before
            && update.after.cut.is_some() == is_cut_over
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
        let is_open =
            |index: &PartitionIndex| matches!(image.gate(topic.id, *index), Gate::Open(_));
        if !topic.partitions.keys().all(is_open) {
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
