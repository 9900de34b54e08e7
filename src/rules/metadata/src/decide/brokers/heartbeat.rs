//! Heartbeats and expired sessions: whether a broker is fenced, active or shutting down (KIP-631).
//! A broker must never be unfenced before it has read its own registration.

use milena_machine::{EventKind, Now};
use milena_probe::{always, sometimes};
use milena_types::{BrokerEpoch, DirectoryId, NodeId, Offset};
use milena_wire::messages::broker_heartbeat_request::BrokerHeartbeatRequest;
use milena_wire::messages::broker_heartbeat_response::BrokerHeartbeatResponse;
use milena_wire::messages::broker_registration_change_record::BrokerRegistrationChangeRecord;
use milena_wire::metadata_record::MetadataRecord;

use crate::decide::partitions::leadership::{Event, partition_changes};
use crate::decide::{Decision, check_broker_epoch};
use crate::image::{Broker, Image};
use crate::sessions::Sessions;
use crate::settings::Settings;

/// The state of a broker from the controller's view, with Kafka's names (`BrokerControlState`).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum ControlState {
    /// It must not serve.
    Fenced,
    /// It serves.
    Unfenced,
    /// It serves but leads nothing, until all brokers know the new leaders.
    ControlledShutdown,
    /// It may stop.
    ShutdownNow,
}

/// Handles a heartbeat: moves leaderships away from failed directories, unfences a broker that has
/// read its registration, moves leaderships away from a broker that wants to shut down, and tells
/// it when it may stop.
pub(crate) fn heartbeat(
    image: &Image,
    settings: &Settings,
    sessions: &mut Sessions,
    request: BrokerHeartbeatRequest,
    now: Now,
) -> (Decision, BrokerHeartbeatResponse) {
    let id = NodeId(request.broker_id);
    let mut decision = match check_broker_epoch(image, id, BrokerEpoch(request.broker_epoch)) {
        Ok(broker) => fail_directories(image, settings, broker, &request.offline_log_dirs),
        Err(_) => Decision::nothing(),
    };
    if decision.records.is_empty() {
        return update_state(image, settings, sessions, request, now);
    }

    // The rest of the heartbeat must see the image without the failed directories (KAFKA-13173).
    let mut after = image.clone();
    for (offset, record) in (image.next_offset().0..).zip(&decision.records) {
        after.apply(record, Offset(offset));
    }

    let (rest, response) = update_state(&after, settings, sessions, request, now);
    decision.join(rest);
    (decision, response)
}

/// Removes replicas in newly failed directories from their ISRs and elects other leaders. A broker
/// without any online directory stops by itself, but keeps its registered directories here, so that
/// a failed one never counts as online.
fn fail_directories(
    image: &Image,
    settings: &Settings,
    broker: &Broker,
    offline: &[DirectoryId],
) -> Decision {
    let mut decision = Decision::nothing();
    let (failed, left): (Vec<DirectoryId>, Vec<DirectoryId>) = broker
        .log_dirs
        .iter()
        .copied()
        .partition(|directory| offline.contains(directory));
    if failed.is_empty() {
        return decision;
    }

    sometimes!("a broker reported a failed directory");
    for directory in &failed {
        let changes = partition_changes(
            image,
            settings,
            Event::DirectoryFailed(broker.id, *directory),
        );
        let partitions = changes.len();
        decision.records.extend(changes);
        let line = format!(
            "directory {directory} of broker {} failed; {partitions} partitions change",
            broker.id
        );
        decision.record(broker.id, EventKind::StorageFailed, line);
    }

    if !left.is_empty() {
        let change = BrokerRegistrationChangeRecord {
            log_dirs: left,
            ..change_of(broker)
        };
        decision
            .records
            .push(MetadataRecord::BrokerRegistrationChange(change));
    }

    decision
}

/// Moves the broker to its next [`ControlState`], and renews its session.
fn update_state(
    image: &Image,
    settings: &Settings,
    sessions: &mut Sessions,
    mut request: BrokerHeartbeatRequest,
    now: Now,
) -> (Decision, BrokerHeartbeatResponse) {
    let epoch = BrokerEpoch(request.broker_epoch);
    let broker = match check_broker_epoch(image, NodeId(request.broker_id), epoch) {
        Ok(broker) => broker,
        Err(error) => {
            let response = BrokerHeartbeatResponse {
                error_code: error.code.code(),
                ..Default::default()
            };
            return (Decision::nothing(), response);
        }
    };

    // A broker without any online directory cannot serve.
    let is_offline = |directory| request.offline_log_dirs.contains(directory);
    if !broker.log_dirs.is_empty() && broker.log_dirs.iter().all(is_offline) {
        request.want_fence = true;
    }

    let lowest_active = sessions.lowest_active_offset(image);
    let session = sessions.get_mut(broker.id, epoch);
    let present = if broker.fenced {
        ControlState::Fenced
    } else if session.shutdown_offset.is_some() {
        ControlState::ControlledShutdown
    } else {
        ControlState::Unfenced
    };

    let next = next_state(
        image,
        broker,
        present,
        session.shutdown_offset,
        lowest_active,
        &request,
    );

    let mut decision = Decision::nothing();
    if next != present {
        change_state(image, settings, broker, next, &mut decision);
    }

    if let Some(cordoned) = &request.cordoned_log_dirs
        && image.supports_cordoned_dirs()
        && broker.cordoned_log_dirs.as_ref() != Some(cordoned)
        && cordoned.iter().all(|dir| broker.log_dirs.contains(dir))
    {
        let change = BrokerRegistrationChangeRecord {
            cordoned_log_dirs: Some(cordoned.clone()),
            ..change_of(broker)
        };
        decision
            .records
            .push(MetadataRecord::BrokerRegistrationChange(change));
    }

    if session.has_heartbeat
        && let Some(last) = session.last_contact
    {
        session.heartbeat_interval = now.monotonic.since(last);
    }

    // The heartbeat proves that the process is alive. One that may stop now must not keep its
    // successor from registering.
    session.last_contact = (next != ControlState::ShutdownNow).then_some(now.monotonic);
    session.has_heartbeat = true;
    session.has_ended = false;

    // As in Kafka, a shutdown waits for one more heartbeat of a broker that was just unfenced.
    session.metadata_offset = match present {
        ControlState::Fenced => Offset(-1),
        _ => Offset(request.current_metadata_offset),
    };

    let fenced = matches!(next, ControlState::Fenced | ControlState::ShutdownNow);
    if fenced {
        session.shutdown_offset = None;
    } else if next == ControlState::ControlledShutdown && session.shutdown_offset.is_none() {
        // The offset of the last record of this decision, which moves the leaderships.
        let last_offset = image.next_offset().plus(decision.records.len() as i64 - 1);
        session.shutdown_offset = Some(last_offset);
    }

    let response = BrokerHeartbeatResponse {
        is_caught_up: has_caught_up(broker, &request),
        is_fenced: fenced,
        should_shut_down: next == ControlState::ShutdownNow,
        ..Default::default()
    };
    (decision, response)
}

/// Fences all brokers of `expired` in one decision, so that none of them becomes the leader of
/// another one's partitions (KAFKA-13173).
pub(crate) fn fence_expired(
    image: &Image,
    settings: &Settings,
    sessions: &Sessions,
    expired: &[NodeId],
) -> Decision {
    sometimes!("a broker's session expired");
    sometimes!(
        "sessions of several brokers expired at once",
        expired.len() > 1
    );

    let mut decision = Decision::nothing();
    decision.records = partition_changes(image, settings, Event::Inactive(expired));
    let partitions = decision.records.len();

    for id in expired {
        let broker = image
            .broker(*id)
            .expect("only registered brokers have sessions");
        always!(
            !broker.fenced,
            "a fenced broker has no session that can expire"
        );
        decision.records.push(fence(broker));

        let reason = if sessions.has_ended(*id, broker.epoch) {
            "its process ended without a controlled shutdown"
        } else {
            "its session expired: the controller got no heartbeat in time"
        };
        let line = format!("broker {id} is fenced because {reason}");
        decision.record(*id, EventKind::FencingCause, line);
    }

    decision.note(format!(
        "{partitions} partitions change because of expired sessions"
    ));
    decision
}

fn fence(broker: &Broker) -> MetadataRecord {
    let change = BrokerRegistrationChangeRecord {
        fenced: 1,
        ..change_of(broker)
    };
    MetadataRecord::BrokerRegistrationChange(change)
}

fn has_caught_up(broker: &Broker, request: &BrokerHeartbeatRequest) -> bool {
    request.current_metadata_offset >= broker.registered_at.0
}

fn next_state(
    image: &Image,
    broker: &Broker,
    present: ControlState,
    shutdown_offset: Option<Offset>,
    lowest_active: Option<Offset>,
    request: &BrokerHeartbeatRequest,
) -> ControlState {
    let leads = || {
        let mut partitions = image
            .topics
            .values()
            .flat_map(|topic| topic.partitions.values());
        partitions.any(|partition| partition.leader == Some(broker.id))
    };

    match present {
        ControlState::Fenced if request.want_shut_down => ControlState::ShutdownNow,
        // A heartbeat from before the shutdown may arrive late, and must not make a stopping broker
        // a leader.
        ControlState::Fenced if broker.in_controlled_shutdown => ControlState::Fenced,
        ControlState::Fenced if !request.want_fence && has_caught_up(broker, request) => {
            ControlState::Unfenced
        }
        ControlState::Fenced => ControlState::Fenced,

        ControlState::Unfenced if request.want_fence && request.want_shut_down => {
            ControlState::ShutdownNow
        }
        ControlState::Unfenced if request.want_fence => ControlState::Fenced,
        ControlState::Unfenced if request.want_shut_down && leads() => {
            ControlState::ControlledShutdown
        }
        ControlState::Unfenced if request.want_shut_down => ControlState::ShutdownNow,
        ControlState::Unfenced => ControlState::Unfenced,

        // The broker stays until it leads nothing and all active brokers have read the new leaders.
        ControlState::ControlledShutdown if leads() => ControlState::ControlledShutdown,
        ControlState::ControlledShutdown => match lowest_active {
            Some(lowest) if shutdown_offset.is_some_and(|offset| offset > lowest) => {
                ControlState::ControlledShutdown
            }
            _ => ControlState::ShutdownNow,
        },
        ControlState::ShutdownNow => ControlState::ShutdownNow,
    }
}

fn change_state(
    image: &Image,
    settings: &Settings,
    broker: &Broker,
    next: ControlState,
    decision: &mut Decision,
) {
    let change = change_of(broker);
    let records = &mut decision.records;

    match next {
        ControlState::Fenced | ControlState::ShutdownNow => {
            // If it is fenced already, nothing changes.
            if !broker.fenced {
                records.extend(partition_changes(
                    image,
                    settings,
                    Event::Inactive(&[broker.id]),
                ));
                records.push(fence(broker));

                // A broker that leads nothing needs no controlled shutdown, so no record tells of it.
                if next == ControlState::ShutdownNow && !broker.in_controlled_shutdown {
                    let line = format!("broker {} stops, and leads nothing", broker.id);
                    decision.record(broker.id, EventKind::ShuttingDown, line);
                }

                let wish = match next {
                    ControlState::ShutdownNow => "it shuts down",
                    _ => "it cannot serve",
                };
                let line = format!("broker {} is fenced because {wish}", broker.id);
                decision.record(broker.id, EventKind::FencingCause, line);
            }
        }
        ControlState::Unfenced => {
            sometimes!("a broker was unfenced");
            let change = BrokerRegistrationChangeRecord {
                fenced: -1,
                ..change
            };
            records.push(MetadataRecord::BrokerRegistrationChange(change));
            records.extend(partition_changes(
                image,
                settings,
                Event::Unfenced(broker.id),
            ));

            let partitions = records.len() - 1;
            decision.note(format!(
                "broker {} is unfenced; {partitions} partitions change",
                broker.id
            ));
        }
        ControlState::ControlledShutdown => {
            sometimes!("a broker began its controlled shutdown");
            if !broker.in_controlled_shutdown {
                let change = BrokerRegistrationChangeRecord {
                    in_controlled_shutdown: 1,
                    ..change
                };
                records.push(MetadataRecord::BrokerRegistrationChange(change));
            }

            records.extend(partition_changes(
                image,
                settings,
                Event::Inactive(&[broker.id]),
            ));
            decision.note(format!("broker {} starts a controlled shutdown", broker.id));
        }
    }
}

/// A record that changes nothing about `broker` yet.
fn change_of(broker: &Broker) -> BrokerRegistrationChangeRecord {
    BrokerRegistrationChangeRecord {
        broker_id: broker.id.get(),
        broker_epoch: broker.epoch.get(),
        ..Default::default()
    }
}
