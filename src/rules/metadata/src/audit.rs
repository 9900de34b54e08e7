//! Describes the changes that a client's request caused, for the audit log. It must never show a
//! credential or the value of a configuration key, which may be a password.

use milena_security::acl::AclBinding;
use milena_security::sasl::ScramMechanism;
use milena_wire::messages::client_quota_record::ClientQuotaRecord;
use milena_wire::messages::config_record::ConfigRecord;
use milena_wire::metadata_record::MetadataRecord;

use crate::image::mirrors::LAST_KNOWN;
use crate::image::{ConfigResource, Image};

/// What `record` changes in `image`. `None` for the consequences of changes, such as new leaders.
pub(crate) fn change(image: &Image, record: &MetadataRecord) -> Option<String> {
    let mechanism = |code| ScramMechanism::from_code(code).map(ScramMechanism::name);
    Some(match record {
        MetadataRecord::Topic(topic) => format!("created topic {:?}", topic.name.as_str()),
        MetadataRecord::RemoveTopic(topic) => {
            format!(
                "deleted topic {:?}",
                image.topic_by_id(topic.topic_id)?.name.as_str()
            )
        }
        // Brokers store the lag of a mirror all the time.
        MetadataRecord::Config(config)
            if config.resource_type == ConfigResource::MIRROR && config.name == LAST_KNOWN =>
        {
            return None;
        }
        MetadataRecord::Config(config) => config_change(config),
        MetadataRecord::FeatureLevel(feature) => {
            format!(
                "set feature {:?} to level {}",
                feature.name.as_str(),
                feature.feature_level
            )
        }
        MetadataRecord::UnregisterBroker(broker) => {
            format!("unregistered broker {}", broker.broker_id)
        }
        MetadataRecord::UnregisterController(controller) => {
            format!("unregistered controller {}", controller.controller_id)
        }
        MetadataRecord::AccessControlEntry(acl) => {
            format!("created ACL: {}", AclBinding::from_record(acl))
        }
        MetadataRecord::RemoveAccessControlEntry(acl) => {
            format!("deleted ACL: {}", image.acls().get(acl.id)?)
        }
        MetadataRecord::UserScramCredential(user) => {
            format!(
                "set the {} credential of user {:?}",
                mechanism(user.mechanism)?,
                user.name.as_str()
            )
        }
        MetadataRecord::RemoveUserScramCredential(user) => {
            format!(
                "deleted the {} credential of user {:?}",
                mechanism(user.mechanism)?,
                user.name.as_str()
            )
        }
        MetadataRecord::DelegationToken(token) => format!(
            "stored delegation token {} of {:?}, valid until {}",
            token.token_id,
            token.owner.as_str(),
            token.expiration_timestamp
        ),
        MetadataRecord::RemoveDelegationToken(token) => {
            format!("deleted delegation token {}", token.token_id)
        }
        MetadataRecord::ClientQuota(quota) => quota_change(quota),
        _ => return None,
    })
}

fn config_change(config: &ConfigRecord) -> String {
    let verb = if config.value.is_some() {
        "set"
    } else {
        "deleted"
    };
    let kind = match config.resource_type {
        ConfigResource::TOPIC => "topic",
        ConfigResource::GROUP => "group",
        ConfigResource::MIRROR => "mirror",
        ConfigResource::COPY => "mirrored topic",
        ConfigResource::CLIENT_METRICS => "subscription to client metrics",
        _ => "broker",
    };
    format!(
        "{verb} {:?} of {kind} {:?}",
        config.name.as_str(),
        config.resource_name.as_str()
    )
}

fn quota_change(quota: &ClientQuotaRecord) -> String {
    let parts = quota.entity.iter().map(|part| match &part.entity_name {
        Some(name) => format!("{} {:?}", part.entity_type, name.as_str()),
        None => format!("the default {}", part.entity_type),
    });

    let entity = parts.collect::<Vec<_>>().join(" and ");
    if quota.remove {
        format!("deleted quota {} of {entity}", quota.key)
    } else {
        format!("set quota {}={} of {entity}", quota.key, quota.value)
    }
}
