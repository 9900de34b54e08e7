//! Tests of fetch sessions (KIP-227) as Java's clients use them: requests and answers contain only
//! changes.

use milena_rpc::RpcClient;
use milena_types::{ErrorCode, TopicId};
use milena_wire::messages::fetch_request::{
    FetchPartition, FetchRequest, FetchTopic, ForgottenTopic,
};
use milena_wire::messages::fetch_response::FetchResponse;

use super::{create, produce, with_connection};
use crate::support::Ask;

/// Requests partition 0 of each topic in `wanted` from the given offset, without waiting.
async fn ask(
    client: &RpcClient,
    (session_id, session_epoch): (i32, i32),
    wanted: &[(TopicId, i64)],
    forgotten: &[TopicId],
) -> FetchResponse {
    let topic = |(topic_id, from): &(TopicId, i64)| FetchTopic {
        topic_id: *topic_id,
        partitions: vec![FetchPartition {
            fetch_offset: *from,
            partition_max_bytes: 1 << 20,
            ..Default::default()
        }],
        ..Default::default()
    };

    let gone = |topic_id: &TopicId| ForgottenTopic {
        topic_id: *topic_id,
        partitions: vec![0],
        ..Default::default()
    };

    let request = FetchRequest {
        max_bytes: 1 << 20,
        session_id,
        session_epoch,
        topics: wanted.iter().map(topic).collect(),
        forgotten_topics_data: forgotten.iter().map(gone).collect(),
        ..Default::default()
    };
    client.answer_at(17, &request).await
}

/// The topics in an answer.
fn told(answer: &FetchResponse) -> Vec<TopicId> {
    assert_eq!(answer.error_code, 0);
    answer
        .responses
        .iter()
        .map(|topic| topic.topic_id)
        .collect()
}

#[test]
fn session_requests_and_answers_have_only_changes() {
    with_connection("fetch-session", async |client| {
        let one = create(&client, "one", 7).await;
        let other = create(&client, "other", 7).await;
        let first = ask(&client, (0, 0), &[(one, 0), (other, 0)], &[]).await;
        let id = first.session_id;
        assert_eq!((told(&first), id > 0), (vec![one, other], true));
        assert_eq!(told(&ask(&client, (id, 1), &[], &[]).await), []);
        produce(&client, other, 13, -1).await;

        let news = ask(&client, (id, 2), &[], &[]).await;
        assert_eq!((told(&news), news.session_id), (vec![other], id));
        assert_eq!(
            told(&ask(&client, (id, 3), &[(other, 1)], &[]).await),
            [],
            "the client already has that record"
        );
        produce(&client, one, 13, -1).await;
        assert_eq!(
            told(&ask(&client, (id, 4), &[], &[one]).await),
            [],
            "the topic is no longer requested"
        );

        for (session, code) in [
            ((id, 9), ErrorCode::InvalidFetchSessionEpoch),
            ((id ^ 1, 5), ErrorCode::FetchSessionIdNotFound),
        ] {
            let refused = ask(&client, session, &[], &[]).await;
            assert_eq!((refused.error_code, refused.session_id), (code.code(), 0));
        }

        let last = ask(&client, (id, -1), &[(one, 0)], &[]).await;
        assert_eq!((told(&last), last.session_id), (vec![one], 0));
        let gone = ask(&client, (id, 5), &[], &[]).await;
        assert_eq!(gone.error_code, ErrorCode::FetchSessionIdNotFound.code());
    });
}

#[test]
fn a_request_with_mostly_missing_topics_gets_no_session() {
    with_connection("fetch-session-of-nothing", async |client| {
        let unknown = |count: u64| -> Vec<_> {
            (0..count)
                .map(|at| (TopicId::from_entropy(1, at), 0))
                .collect()
        };
        let some = ask(&client, (0, 0), &unknown(1_000), &[]).await;
        assert!(some.session_id > 0 && some.responses.len() == 1_000);

        let many = ask(&client, (some.session_id, 1), &[(TopicId::ONE, 0)], &[]).await;
        assert_eq!(
            (many.session_id, many.responses.len()),
            (0, 1_001),
            "a small request, and a large answer once"
        );
    });
}
