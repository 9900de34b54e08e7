//! UnregisterBroker (KIP-746): removes a broker that will not return. It must not stay a leader or
//! in an ISR. It stays in the ELR, as in Kafka: an empty ELR would allow an unclean election.

use milena_probe::sometimes;
use milena_types::{ErrorCode, NodeId};
use milena_wire::messages::unregister_broker_record::UnregisterBrokerRecord;
use milena_wire::messages::unregister_broker_request::UnregisterBrokerRequest;
use milena_wire::messages::unregister_broker_response::UnregisterBrokerResponse;
use milena_wire::metadata_record::MetadataRecord;

use crate::api_error::ApiError;
use crate::decide::Decision;
use crate::decide::partitions::leadership::{Event, partition_changes};
use crate::image::Image;
use crate::settings::Settings;

/// Removes the broker from all ISRs and then unregisters it.
pub(crate) fn unregister_broker(
    image: &Image,
    settings: &Settings,
    request: &UnregisterBrokerRequest,
) -> (Decision, UnregisterBrokerResponse) {
    let id = NodeId(request.broker_id);
    let Some(broker) = image.broker(id) else {
        let message = format!("Broker ID {id} is not currently registered");
        let error = ApiError::new(ErrorCode::BrokerIdNotRegistered, message);
        let response = UnregisterBrokerResponse {
            error_code: error.code.code(),
            error_message: error.text(),
            ..Default::default()
        };
        return (Decision::nothing(), response);
    };

    sometimes!("a broker was unregistered");
    let mut decision = Decision::nothing();
    decision.records = partition_changes(image, settings, Event::Inactive(&[id]));
    decision.note(format!(
        "broker {id} is unregistered; {} partitions change",
        decision.records.len()
    ));

    let record = UnregisterBrokerRecord {
        broker_id: id.get(),
        broker_epoch: broker.epoch.get(),
        ..Default::default()
    };
    decision
        .records
        .push(MetadataRecord::UnregisterBroker(record));

    (decision, UnregisterBrokerResponse::default())
}
