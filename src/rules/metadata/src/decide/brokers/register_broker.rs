//! BrokerRegistration: whether a broker that has started may join, and what its previous
//! incarnation loses. The new incarnation must never continue to lead in a leader epoch of the
//! previous one.

use std::collections::BTreeSet;

use milena_machine::{EventKind, Note, Now, Subject};
use milena_probe::{always, sometimes};
use milena_types::{BrokerEpoch, DirectoryId, ErrorCode, NodeId};
use milena_wire::messages::broker_registration_request::BrokerRegistrationRequest;
use milena_wire::messages::broker_registration_response::BrokerRegistrationResponse;
use milena_wire::messages::register_broker_record::{
    BrokerEndpoint, BrokerFeature, RegisterBrokerRecord,
};
use milena_wire::metadata_record::MetadataRecord;

use super::simultaneous_crash::{Admission, admission_after_crash};
use crate::api_error::ApiError;
use crate::decide::Decision;
use crate::decide::partitions::leadership::{Event, Records, Retained, partition_changes};
use crate::features::{
    ELIGIBLE_LEADER_REPLICAS, METADATA_VERSION, REPORTS_LOG_ENDS, SYNCS_BEFORE_ACK,
};
use crate::image::{Broker, Image, directory};
use crate::sessions::Sessions;
use crate::settings::Settings;

/// Kafka's highest security protocol number (SASL_SSL).
const SECURITY_PROTOCOL_MAX: i16 = 3;
/// The maximum number of endpoints, features and directories: a registration must fit into one
/// record.
const ITEMS_MAX: usize = 1000;

/// Registers the broker as fenced. Its epoch is the offset of the batch. If the same incarnation
/// registers again, it keeps its epoch and state.
pub(crate) fn register_broker(
    image: &Image,
    settings: &Settings,
    sessions: &mut Sessions,
    request: BrokerRegistrationRequest,
    now: Now,
) -> (Decision, BrokerRegistrationResponse) {
    let mut decision = Decision::nothing();
    let existing = match check(image, settings, sessions, &request, now) {
        Ok(existing) => existing,
        Err(error) => {
            let line = format!(
                "broker {} cannot register: {}",
                request.broker_id, error.message
            );

            let id = NodeId(request.broker_id);
            decision.notes.push(Note {
                line,
                is_warning: sessions.reject(id, request.incarnation_id),
                event: Some((Subject::Broker(id), EventKind::RegistrationRefused)),
                event_text: None,
            });

            return (decision, error_response(error.code));
        }
    };

    if let Some(earlier) = existing
        && earlier.incarnation != request.incarnation_id
        && let Admission::Retry { is_first } =
            admission_after_crash(image, sessions, earlier, now.monotonic)
    {
        if is_first {
            decision.note(format!(
                "broker {} must wait until the controller knows which other brokers are alive",
                request.broker_id
            ));
        }

        // The broker retries after this error.
        return (decision, error_response(ErrorCode::RequestTimedOut));
    }

    let mut record = record_of(&request);
    match existing.filter(|broker| broker.incarnation == request.incarnation_id) {
        Some(same) => {
            sometimes!("a broker registered twice under one incarnation");
            record.fenced = same.fenced;
            record.in_controlled_shutdown = same.in_controlled_shutdown;
            record.broker_epoch = same.epoch.get();
        }
        None => {
            record.broker_epoch = image.next_offset().0;
            decision.records = end_previous_incarnation(image, settings, existing, &request);

            decision.note(format!(
                "broker {} registers with incarnation {} and epoch {}; {} partitions change",
                record.broker_id,
                record.incarnation_id,
                record.broker_epoch,
                decision.records.len()
            ));
        }
    }

    let epoch = BrokerEpoch(record.broker_epoch);
    always!(
        existing.is_none_or(|broker| broker.epoch <= epoch),
        "the epoch of a broker fell to {epoch:?}"
    );
    sessions.register(NodeId(record.broker_id), epoch);
    decision
        .records
        .push(MetadataRecord::RegisterBroker(record));

    let response = BrokerRegistrationResponse {
        broker_epoch: epoch.get(),
        ..Default::default()
    };
    (decision, response)
}

fn error_response(code: ErrorCode) -> BrokerRegistrationResponse {
    BrokerRegistrationResponse {
        error_code: code.code(),
        ..Default::default()
    }
}

/// Ends the leaderships of the previous incarnation. The broker stays eligible only with the
/// records that it still has: all of them after an orderly shutdown, which the new incarnation
/// proves with the previous epoch, otherwise those that were synced before the acknowledgement.
fn end_previous_incarnation(
    image: &Image,
    settings: &Settings,
    existing: Option<&Broker>,
    request: &BrokerRegistrationRequest,
) -> Vec<MetadataRecord> {
    let broker = NodeId(request.broker_id);
    if image.feature(ELIGIBLE_LEADER_REPLICAS) == 0 {
        return partition_changes(image, settings, Event::Inactive(&[broker]));
    }
    let Some(existing) = existing else {
        // A broker that was unregistered may still be in the ELR.
        let nothing = Retained {
            directories: &[],
            records: Records::Unknown,
            reports_log_ends: false,
        };
        return partition_changes(image, settings, Event::Restarted(broker, nothing));
    };

    let records = if existing.epoch.get() == request.previous_broker_epoch {
        Records::All
    } else if existing.features.contains_key(SYNCS_BEFORE_ACK) {
        Records::Synced
    } else {
        Records::Unknown
    };
    sometimes!("a broker registered after a crash", records != Records::All);

    // Any controller may become the active one, and an older one ignores the reports.
    let are_reports_read = image
        .controllers()
        .all(|controller| controller.features.contains_key(REPORTS_LOG_ENDS));
    let sends_reports = request
        .features
        .iter()
        .any(|feature| feature.name == REPORTS_LOG_ENDS);

    let retained = Retained {
        directories: &retained_directories(existing, request),
        records,
        reports_log_ends: sends_reports && are_reports_read,
    };
    partition_changes(image, settings, Event::Restarted(broker, retained))
}

/// The directories that still have their replicas. The metadata names the directory of an in-sync
/// or eligible replica until the broker reports another one, so a directory that failed in between
/// and is back counts as well. Replicas without a known directory, and those whose logs could not
/// be opened at the last start, are in one of the broker's directories if those are unchanged.
fn retained_directories(
    existing: &Broker,
    request: &BrokerRegistrationRequest,
) -> Vec<DirectoryId> {
    let before: BTreeSet<DirectoryId> = existing.log_dirs.iter().copied().collect();
    let now: BTreeSet<DirectoryId> = request.log_dirs.iter().copied().collect();

    let mut retained: Vec<DirectoryId> = now.iter().copied().collect();
    retained.extend(now.iter().map(|dir| directory::withheld(*dir)));
    if before == now {
        retained.extend([directory::UNASSIGNED, directory::MIGRATING, directory::LOST]);
    }
    retained
}

/// Checks a registration with Kafka's errors in Kafka's order. Returns the existing registration of
/// the broker id.
fn check<'a>(
    image: &'a Image,
    settings: &Settings,
    sessions: &Sessions,
    request: &BrokerRegistrationRequest,
    now: Now,
) -> Result<Option<&'a Broker>, ApiError> {
    if *request.cluster_id != *settings.cluster_id {
        let expected = &settings.cluster_id;
        let got = &request.cluster_id;
        let message = format!("Expected cluster ID {expected}, but got cluster ID {got}");
        return Err(ApiError::new(ErrorCode::InconsistentClusterId, message));
    }

    if request.broker_id < 0 {
        let message = format!("Broker id {} is negative", request.broker_id);
        return Err(ApiError::new(ErrorCode::InvalidRequest, message));
    }

    let existing = image.broker(NodeId(request.broker_id));
    if let Some(broker) = existing {
        // After a controlled shutdown, a broker may restart before its session ends (KAFKA-19047).
        let alive = !broker.in_controlled_shutdown
            && sessions.is_confirmed_alive(broker.id, broker.epoch, now.monotonic);
        if alive && broker.incarnation != request.incarnation_id {
            sometimes!("a second broker wanted the id of one that is alive");
            let message = "Another broker is registered with that broker id. If the broker was \
                           recently restarted this should self-resolve once the heartbeat manager \
                           expires the broker's session.";
            return Err(ApiError::new(
                ErrorCode::DuplicateBrokerRegistration,
                message,
            ));
        }
    }

    if request.is_migrating_zk_broker {
        let message = "Controller does not support registering ZK brokers.";
        return Err(ApiError::new(ErrorCode::BrokerIdNotRegistered, message));
    }

    check_directories(image, request)?;
    check_listeners(request)?;
    check_features(image, request)?;
    Ok(existing)
}

fn invalid(message: impl Into<String>) -> ApiError {
    ApiError::new(ErrorCode::InvalidRegistration, message)
}

fn check_directories(image: &Image, request: &BrokerRegistrationRequest) -> Result<(), ApiError> {
    let dirs = &request.log_dirs;
    if dirs.is_empty() {
        return Err(invalid("No directories specified in request"));
    }
    if dirs.iter().any(|dir| dir.is_reserved()) {
        return Err(invalid("Reserved directory ID in request"));
    }

    let distinct: BTreeSet<_> = dirs.iter().collect();
    if distinct.len() != dirs.len() || dirs.len() > ITEMS_MAX {
        return Err(invalid("Duplicate directory ID in request"));
    }

    for other in image.brokers() {
        if other.id.get() == request.broker_id {
            continue;
        }
        if let Some(dir) = dirs.iter().find(|dir| other.log_dirs.contains(dir)) {
            let message = format!(
                "Broker {} is already registered with directory {dir}",
                other.id
            );
            return Err(invalid(message));
        }
    }

    Ok(())
}

fn check_listeners(request: &BrokerRegistrationRequest) -> Result<(), ApiError> {
    let names: BTreeSet<_> = request
        .listeners
        .iter()
        .map(|listener| &listener.name)
        .collect();
    if names.len() != request.listeners.len() || names.len() > ITEMS_MAX {
        return Err(invalid("Duplicate listener name in request"));
    }

    for listener in &request.listeners {
        let protocol = listener.security_protocol;
        if !(0..=SECURITY_PROTOCOL_MAX).contains(&protocol) {
            return Err(invalid(format!(
                "Unknown security protocol {protocol} in request"
            )));
        }
    }

    Ok(())
}

/// Checks that the broker supports all finalized features. A feature that it does not name is
/// supported at level 0 only.
fn check_features(image: &Image, request: &BrokerRegistrationRequest) -> Result<(), ApiError> {
    let unsupported = |name: &str, finalized: i16, min: i16, max: i16| {
        let message = format!(
            "Unable to register because the broker does not support finalized version \
             {finalized} of {name}. The broker wants a version between {min} and {max}, inclusive."
        );
        ApiError::new(ErrorCode::UnsupportedVersion, message)
    };

    for feature in &request.features {
        let min = feature.min_supported_version;
        let max = feature.max_supported_version;

        // The lowest metadata version is 1.
        let default = if feature.name == METADATA_VERSION {
            1
        } else {
            0
        };
        let finalized = image
            .features
            .get(feature.name.as_str())
            .copied()
            .unwrap_or(default);

        // `kraft.version` is not in the image, so any range with level 0 is accepted.
        if !(min..=max).contains(&finalized) {
            return Err(unsupported(&feature.name, finalized, min, max));
        }
    }

    let is_named = |name: &str| request.features.iter().any(|feature| feature.name == *name);
    if !is_named(METADATA_VERSION) || request.features.len() > ITEMS_MAX {
        return Err(invalid(
            "Request features do not contain 'metadata.version'",
        ));
    }

    for (name, level) in image.finalized_features() {
        if level != 0 && !is_named(name) {
            return Err(unsupported(name, level, 0, 0));
        }
    }

    Ok(())
}

fn record_of(request: &BrokerRegistrationRequest) -> RegisterBrokerRecord {
    let end_points = request.listeners.iter().map(|listener| BrokerEndpoint {
        name: listener.name.detached(),
        host: listener.host.detached(),
        port: listener.port,
        security_protocol: listener.security_protocol,
        ..Default::default()
    });

    let features = request.features.iter().map(|feature| BrokerFeature {
        name: feature.name.detached(),
        min_supported_version: feature.min_supported_version,
        max_supported_version: feature.max_supported_version,
        ..Default::default()
    });

    RegisterBrokerRecord {
        broker_id: request.broker_id,
        is_migrating_zk_broker: false,
        incarnation_id: request.incarnation_id,
        end_points: end_points.collect(),
        features: features.collect(),
        rack: request.rack.as_ref().map(|rack| rack.detached()),
        fenced: true,
        in_controlled_shutdown: false,
        log_dirs: request.log_dirs.clone(),
        ..Default::default()
    }
}
