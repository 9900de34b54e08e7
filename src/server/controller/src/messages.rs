//! Maps the controller's requests and replies to Kafka's messages, for both ends of a connection.
//! It must never look into a message.

use milena_metadata::{Reply, Request, cluster_operation};
use milena_rpc::{Reply as Sent, Request as Received, Ticket};
use milena_security::acl::Operation;
use milena_types::ErrorCode;
use milena_wire::messages::delete_topics_response::DeleteTopicsResponse;
use milena_wire::messages::update_features_response::UpdateFeaturesResponse;
use milena_wire::{ApiKey, DecodeError, Str};

/// Whether brokers forward this API for clients, in an Envelope (KIP-590): all that the controller
/// decides, except those of nodes.
pub(crate) fn is_forwarded(key: ApiKey) -> bool {
    Request::KEYS.contains(&key) && cluster_operation(key) != Some(Operation::ClusterAction)
}

/// Decodes a request, whose API must be in [`Request::KEYS`].
pub(crate) fn decode(received: &Received) -> Result<Request, DecodeError> {
    Ok(match received.key {
        ApiKey::CreateTopics => Request::CreateTopics(received.decode()?),
        ApiKey::DeleteTopics => Request::DeleteTopics(received.decode()?),
        ApiKey::IncrementalAlterConfigs => Request::AlterConfigs(received.decode()?),
        ApiKey::AlterConfigs => Request::ReplaceConfigs(received.decode()?),
        ApiKey::CreatePartitions => Request::CreatePartitions(received.decode()?),
        ApiKey::ElectLeaders => Request::ElectLeaders(received.decode()?),
        ApiKey::UnregisterBroker => Request::UnregisterBroker(received.decode()?),
        ApiKey::UnregisterController => Request::UnregisterController(received.decode()?),
        ApiKey::UpdateFeatures => Request::UpdateFeatures(received.decode()?),
        ApiKey::AlterPartitionReassignments => Request::AlterReassignments(received.decode()?),
        ApiKey::ListPartitionReassignments => Request::ListReassignments(received.decode()?),
        ApiKey::AlterPartition => Request::AlterPartition(received.decode()?),
        ApiKey::AssignReplicasToDirs => Request::AssignDirectories(received.decode()?),
        ApiKey::BrokerRegistration => Request::RegisterBroker(received.decode()?),
        ApiKey::BrokerHeartbeat => Request::Heartbeat(received.decode()?),
        ApiKey::AllocateProducerIds => Request::AllocateProducerIds(received.decode()?),
        ApiKey::ControllerRegistration => Request::RegisterController(received.decode()?),
        ApiKey::CreateAcls => Request::CreateAcls(received.decode()?),
        ApiKey::DeleteAcls => Request::DeleteAcls(received.decode()?),
        ApiKey::AlterClientQuotas => Request::AlterClientQuotas(received.decode()?),
        ApiKey::AlterUserScramCredentials => Request::AlterScramCredentials(received.decode()?),
        ApiKey::CreateDelegationToken => Request::CreateToken(received.decode()?),
        ApiKey::RenewDelegationToken => Request::RenewToken(received.decode()?),
        ApiKey::ExpireDelegationToken => Request::ExpireToken(received.decode()?),
        other => unreachable!("invariant broken: {} needs no decision", other.name()),
    })
}

/// Encodes a reply.
pub(crate) fn encode(ticket: Ticket, reply: Reply) -> Sent {
    match reply {
        Reply::CreateTopics(response) => Sent::of(ticket, &response),
        Reply::DeleteTopics(response) => {
            Sent::of(ticket, &with_old_errors(ticket.version, response))
        }
        Reply::AlterConfigs(response) => Sent::of(ticket, &response),
        Reply::ReplaceConfigs(response) => Sent::of(ticket, &response),
        Reply::CreatePartitions(response) => Sent::of(ticket, &response),
        Reply::ElectLeaders(mut response) => {
            // Version 0 has errors only for partitions.
            if ticket.version == 0 {
                response.error_code = ErrorCode::None.code();
            }
            Sent::of(ticket, &response)
        }
        Reply::UnregisterBroker(response) => Sent::of(ticket, &response),
        Reply::UnregisterController(response) => Sent::of(ticket, &response),
        Reply::UpdateFeatures(response) => {
            Sent::of(ticket, &without_results(ticket.version, response))
        }
        Reply::AlterReassignments(response) => Sent::of(ticket, &response),
        Reply::ListReassignments(response) => Sent::of(ticket, &response),
        Reply::AlterPartition(response) => Sent::of(ticket, &response),
        Reply::AssignDirectories(response) => Sent::of(ticket, &response),
        Reply::RegisterBroker(response) => Sent::of(ticket, &response),
        Reply::Heartbeat(response) => Sent::of(ticket, &response),
        Reply::AllocateProducerIds(response) => Sent::of(ticket, &response),
        Reply::RegisterController(response) => Sent::of(ticket, &response),
        Reply::CreateAcls(response) => Sent::of(ticket, &response),
        Reply::DeleteAcls(response) => Sent::of(ticket, &response),
        Reply::AlterClientQuotas(response) => Sent::of(ticket, &response),
        Reply::AlterScramCredentials(response) => Sent::of(ticket, &response),
        Reply::CreateToken(mut response) => {
            // The requester is new in version 3.
            if ticket.version < 3 {
                response.token_requester_principal_type = Str::new();
                response.token_requester_principal_name = Str::new();
            }
            Sent::of(ticket, &response)
        }
        Reply::RenewToken(response) => Sent::of(ticket, &response),
        Reply::ExpireToken(response) => Sent::of(ticket, &response),
    }
}

/// Since version 2 the response has one result for the whole request.
fn without_results(version: i16, mut response: UpdateFeaturesResponse) -> UpdateFeaturesResponse {
    if version >= 2 {
        response.results.clear();
    }
    response
}

/// Versions before 3 have INVALID_REQUEST instead of TOPIC_DELETION_DISABLED.
fn with_old_errors(version: i16, mut response: DeleteTopicsResponse) -> DeleteTopicsResponse {
    for topic in &mut response.responses {
        if version < 3 && topic.error_code == ErrorCode::TopicDeletionDisabled.code() {
            topic.error_code = ErrorCode::InvalidRequest.code();
        }
    }
    response
}

#[cfg(test)]
mod tests {
    use milena_metadata::ApiError;

    use super::*;

    #[test]
    fn errors_with_newer_fields_can_be_sent_in_every_version() {
        let error = ApiError::new(ErrorCode::ClusterAuthorizationFailed, "denied");
        for request in [
            Request::ElectLeaders(Default::default()),
            Request::CreateToken(Default::default()),
        ] {
            for version in request.key().versions() {
                let ticket = Ticket {
                    key: request.key(),
                    version,
                    correlation_id: 1,
                };
                let sent = encode(ticket, request.error_reply(&error));
                assert!(
                    matches!(sent, Sent::Send(_)),
                    "{request:?} in version {version}"
                );
            }
        }
    }
}
