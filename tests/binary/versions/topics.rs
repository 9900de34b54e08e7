//! Tests of missing topics, which Metadata creates, and of internal ones.

use std::time::Instant;

use milena_rpc::RpcClient;
use milena_types::{ErrorCode, TopicId};

use super::{
    PATIENCE, TOPIC, batch, connect, create, delete_records, send_to, with_connection, with_server,
};
use crate::support::{Ask, rpc};

const INTERNAL: &str = "__consumer_offsets";

/// The error code and the number of partitions of each topic.
async fn ask(client: &RpcClient, names: &[&'static str]) -> Vec<(i16, usize)> {
    let reply = client.answer_at(12, &rpc::metadata(names)).await;
    reply
        .topics
        .iter()
        .map(|topic| (topic.error_code, topic.partitions.len()))
        .collect()
}

#[test]
fn a_request_for_missing_topics_is_answered_before_they_are_created() {
    with_connection("versions-missing-topics", async |client| {
        const MISSING: (i16, usize) = (ErrorCode::UnknownTopicOrPartition as i16, 0);

        assert_eq!(ask(&client, &["a", "x.y"]).await, [MISSING, MISSING]);

        let began = Instant::now();
        while ask(&client, &["a", "x.y"]).await != [(0, 1), (0, 1)] {
            assert!(
                began.elapsed() < PATIENCE,
                "the missing topic is created later"
            );
        }

        assert_eq!(
            ask(&client, &["a b"]).await,
            [(ErrorCode::InvalidTopicException.code(), 0)]
        );
        assert_eq!(
            ask(&client, &["x_y"]).await,
            [MISSING],
            "the name collides with another topic, which is logged"
        );
        assert_eq!(
            ask(&client, &[INTERNAL]).await,
            [MISSING],
            "clients cannot create internal topics"
        );
    });
}

#[test]
fn clients_cannot_write_to_internal_topics_or_delete_their_records() {
    with_server("versions-internal-topics", async |runtime, port| {
        let client = connect(&runtime, port, "versions").await;
        let admin = connect(&runtime, port, "__admin_client").await;
        let id = create(&client, INTERNAL, 7).await;
        let refused = ErrorCode::InvalidTopicException.code();

        let write = async |client: &RpcClient, version, id| {
            let topic = if version < 13 {
                (INTERNAL, TopicId::ZERO)
            } else {
                ("", id)
            };
            send_to(client, topic, (version, -1), batch("value"))
                .await
                .error_code
        };

        for version in [12, 13] {
            assert_eq!(
                write(&client, version, id).await,
                refused,
                "version {version}"
            );
            assert_eq!(write(&admin, version, id).await, 0, "version {version}");
        }

        assert_eq!(delete_records(&admin, 2, INTERNAL, 1).await, (refused, -1));
        create(&client, TOPIC, 7).await;
        assert_eq!(delete_records(&client, 2, TOPIC, 0).await, (0, 0));
    });
}
