//! Asks for the state of the controllers' quorum.

use std::time::Duration;

use milena_client::Client;
use milena_types::ErrorCode;
use milena_wire::Str;
use milena_wire::messages::describe_quorum_response::{
    DescribeQuorumResponse, PartitionData as Quorum,
};

use crate::error::Error;
use crate::request::check;

/// The timeout for the state of the quorum.
const STATUS_MAX: Duration = Duration::from_secs(5);

/// The error if the quorum has no leader.
const NO_LEADER: &str = "no leader of the controllers' quorum answers: more than half of the \
    voters must run and be able to reach each other. If they do, use -b with the address of a \
    broker or of the leading controller";

/// The whole answer, and its part about the metadata log.
pub async fn describe(client: &Client) -> Result<(DescribeQuorumResponse, Quorum), Error> {
    let asking = client.describe_quorum();
    let Ok(response) = client.runtime().timeout(STATUS_MAX, asking).await else {
        return Err(Error::NotReady(format!(
            "{NO_LEADER} (no answer within {STATUS_MAX:?})"
        )));
    };
    let response = response?;
    if response.error_code == ErrorCode::ClusterAuthorizationFailed.code() {
        check(response.error_code, response.error_message.as_ref())?;
    }

    let quorum = response
        .topics
        .first()
        .and_then(|topic| topic.partitions.first())
        .cloned()
        .ok_or(Error::NoMetadataLog)?;
    let message = match ErrorCode::from_wire(quorum.error_code) {
        Some(ErrorCode::NotLeaderOrFollower | ErrorCode::RequestTimedOut) => {
            Some(Str::from(NO_LEADER))
        }
        _ => None,
    };
    check(quorum.error_code, message.as_ref())?;
    Ok((response, quorum))
}
