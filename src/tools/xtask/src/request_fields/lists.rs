//! The fields of requests that the node ignores, and the reads that the check cannot find alone.

use super::{Reader, WHOLE_NODE};

/// Structs that carry the fields of a request to several readers, each with its file. Copying a
/// field counts as a read, so these are checked as if they were requests.
pub const COPIES: &[(&str, &str)] = &[(
    "src/server/broker/src/fetch/session_partitions.rs",
    "PartitionFetch",
)];

const QUORUM_ENDPOINTS: &str = "src/server/metalog/src/wire/endpoints.rs";
const SHARE_STATE: &str = "src/rules/share/src/state/messages.rs";
const SHARE_BATCHES: &str = "src/rules/share/src/state/batches.rs";
const TRANSACTIONS: &str = "src/rules/transaction/src/answer.rs";

pub const READERS: &[Reader] = &[
    Reader {
        request: "FetchRequest",
        within: "src/server/broker",
        untyped: &[],
        ignored: &[
            ("FetchRequest.cluster_id", "only the quorum sends it"),
            (
                "FetchPartition.replica_directory_id",
                "only the quorum sends it",
            ),
        ],
    },
    Reader {
        request: "PartitionFetch",
        within: "src/server/broker/src/handler/fetch/consumer.rs",
        untyped: &[],
        ignored: &[
            ("PartitionFetch.partition", "the caller looks it up"),
            ("PartitionFetch.high_watermark", "only followers send it"),
            ("PartitionFetch.log_start", "only followers send it"),
            ("PartitionFetch.received_end", "only followers send it"),
        ],
    },
    Reader {
        request: "PartitionFetch",
        within: "src/server/broker/src/handler/fetch/follower.rs",
        untyped: &[],
        ignored: &[("PartitionFetch.partition", "the caller looks it up")],
    },
    Reader {
        request: "FetchRequest",
        within: "src/server/metalog",
        untyped: &[],
        ignored: &[
            ("FetchRequest.min_bytes", "any record is sent at once"),
            ("FetchRequest.isolation_level", "replicas get all records"),
            ("FetchRequest.session_id", "the quorum has no sessions"),
            ("FetchRequest.session_epoch", "the quorum has no sessions"),
            (
                "FetchRequest.forgotten_topics_data",
                "the quorum has no sessions",
            ),
            ("FetchRequest.rack_id", "only the leader sends records"),
            (
                "ReplicaState.replica_epoch",
                "the quorum knows a replica by its directory id",
            ),
            (
                "FetchPartition.log_start_offset",
                "each replica trims its own log",
            ),
            (
                "FetchPartition.partition_max_bytes",
                "the limit of the request applies, as in Kafka",
            ),
        ],
    },
    Reader {
        request: "OffsetForLeaderEpochRequest",
        ignored: &[(
            "OffsetForLeaderEpochRequest.replica_id",
            "consumers and followers get the same answer, as in Kafka",
        )],
        ..WHOLE_NODE
    },
    Reader {
        ignored: &[(
            "AddRaftVoterRequest.timeout_ms",
            "the leader applies its own timeout, as in Kafka",
        )],
        ..untyped("AddRaftVoterRequest", &[QUORUM_ENDPOINTS])
    },
    Reader {
        request: "StreamsGroupTopologyDescriptionUpdateRequest",
        ignored: &[(
            "*",
            "a broker stores no descriptions, as Kafka without a plug-in for them",
        )],
        ..WHOLE_NODE
    },
    untyped("UpdateRaftVoterRequest", &[QUORUM_ENDPOINTS]),
    untyped("BeginQuorumEpochRequest", &[QUORUM_ENDPOINTS]),
    untyped("EndQuorumEpochRequest", &[QUORUM_ENDPOINTS]),
    untyped("AddOffsetsToTxnRequest", &[TRANSACTIONS]),
    untyped("EndTxnRequest", &[TRANSACTIONS]),
    untyped("JoinGroupRequest", &["src/rules/group/src/classic/join.rs"]),
    untyped("InitializeShareGroupStateRequest", &[SHARE_STATE]),
    untyped("ReadShareGroupStateRequest", &[SHARE_STATE]),
    untyped("WriteShareGroupStateRequest", &[SHARE_STATE, SHARE_BATCHES]),
    untyped("DeleteShareGroupStateRequest", &[SHARE_STATE]),
    // The file's other requests hide that `leader_epoch` is not read. A summary fences no leader.
    untyped("ReadShareGroupStateSummaryRequest", &[SHARE_STATE]),
];

const fn untyped<'a>(request: &'a str, files: &'a [&'a str]) -> Reader<'a> {
    Reader {
        request,
        untyped: files,
        ..WHOLE_NODE
    }
}
