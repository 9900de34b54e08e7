//! The responses of BeginQuorumEpoch and EndQuorumEpoch, which have the same fields under different
//! types.

/// Defines `response_to_wire`, `error_response` and `response_from_wire` for one of them.
macro_rules! epoch_responses {
    ($module:ident, $WireResponse:ident, $body:expr) => {
        /// Converts the core's response.
        pub fn response_to_wire(
            context: Context,
            version: i16,
            response: &Response,
        ) -> $module::$WireResponse {
            let partition = $module::PartitionData {
                partition_index: PARTITION,
                error_code: response.error.code(),
                leader_id: leader_id(response.leader),
                leader_epoch: response.epoch.get(),
                ..Default::default()
            };
            let topic = $module::TopicData {
                topic_name: Str::from(TOPIC),
                partitions: vec![partition],
                ..Default::default()
            };
            let node_endpoints = context.endpoints_to_wire(response, version >= KEYS_SINCE);
            $module::$WireResponse {
                topics: vec![topic],
                node_endpoints,
                ..Default::default()
            }
        }

        /// The response to a request that the core did not see.
        pub fn error_response(error: ErrorCode) -> $module::$WireResponse {
            $module::$WireResponse {
                error_code: error.code(),
                ..Default::default()
            }
        }

        /// Converts a response for the core.
        pub fn response_from_wire(
            context: Context,
            response: &$module::$WireResponse,
        ) -> Result<Response, ResponseError> {
            check_top_level(response.error_code)?;
            let partition = only(&response.topics).and_then(|topic| only(&topic.partitions));
            let partition = partition.ok_or(NOT_ONE_PARTITION)?;

            Ok(context.response(
                partition.error_code,
                partition.leader_epoch,
                partition.leader_id,
                &response.node_endpoints,
                $body,
            ))
        }
    };
}

pub(super) use epoch_responses;
