//! Whether DescribeCluster is meant for a broker or for a controller (KIP-919).

use milena_types::ErrorCode;
use milena_wire::Str;
use milena_wire::messages::describe_cluster_response::DescribeClusterResponse;

/// The kind of node behind a listener. The numbers are those of the protocol.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[repr(i8)]
pub enum EndpointType {
    /// A broker.
    Broker = 1,
    /// A controller.
    Controller = 2,
}

impl EndpointType {
    /// Kafka's answer at an endpoint of this type, if a request of `version` has `wanted` another.
    pub fn refusal(self, wanted: i8, version: i16) -> Option<DescribeClusterResponse> {
        let all = [EndpointType::Broker, EndpointType::Controller];
        let (code, message) = match all.into_iter().find(|known| *known as i8 == wanted) {
            Some(wanted) if wanted == self => return None,
            Some(wanted) => (
                ErrorCode::MismatchedEndpointType,
                format!(
                    "The request was sent to an endpoint of type {}, but we wanted an endpoint of \
                     type {}",
                    self.name(),
                    wanted.name()
                ),
            ),
            None => (
                ErrorCode::UnsupportedEndpointType,
                format!("Unsupported endpoint type {wanted}"),
            ),
        };

        // Version 0 is older than both codes.
        let code = if version == 0 {
            ErrorCode::InvalidRequest
        } else {
            code
        };
        Some(DescribeClusterResponse {
            error_code: code.code(),
            error_message: Some(Str::from(message)),
            ..Default::default()
        })
    }

    fn name(self) -> &'static str {
        match self {
            EndpointType::Broker => "BROKER",
            EndpointType::Controller => "CONTROLLER",
        }
    }
}
