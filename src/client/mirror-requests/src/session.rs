//! Fetches in a session (KIP-227), so that idle partitions cost neither the link nor a quota anything.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use milena_client::{Bytes, ErrorCode, LeaderEpoch, Offset, RpcClient, TopicId, TopicPartition};
use milena_rpc::FetchSession;
use milena_wire::Str;
use milena_wire::messages::fetch_request::{FetchRequest, ForgottenTopic};

use crate::error::{Result, check};
use crate::source::{Answer, Wanted, answers_in, fetch_request, fetch_version, is_withheld};

type Key = (TopicPartition, TopicId);

/// A session on one connection.
#[derive(Default)]
pub struct Session {
    requested: FetchSession<Key, (Offset, LeaderEpoch)>,
    /// The start and the end of each partition. A broker repeats them only when they change.
    offsets: BTreeMap<TopicPartition, Range<Offset>>,
}

/// The result of a fetch.
pub enum Fetched {
    /// The answers in the order of the request; `None` where nothing is known yet.
    Answers(Vec<Option<Result<Answer>>>),
    /// The response did not fit into a quota. The broker takes no request for this long.
    Withheld(Duration),
}

impl Session {
    /// Like [`crate::source::fetch`]. No partition may be wanted twice.
    pub async fn fetch(
        &mut self,
        connection: &RpcClient,
        wanted: &[Wanted<'_>],
        max_wait: Duration,
        max_bytes: i32,
    ) -> Result<Fetched> {
        let version = fetch_version(connection, wanted)?;
        let response = loop {
            let request = self.next_request(wanted, max_wait, max_bytes);
            let response = connection.call_at(version, &request).await?;
            let code =
                ErrorCode::from_wire(response.error_code).unwrap_or(ErrorCode::UnknownServerError);
            if self.requested.handle_response(response.session_id, code) {
                break response;
            }
        };
        check("fetching", response.error_code, None)?;
        if is_withheld(&response) {
            let millis = response.throttle_time_ms.unsigned_abs();
            return Ok(Fetched::Withheld(Duration::from_millis(millis.into())));
        }

        let mut answers = answers_in(response, version, wanted);
        for (Wanted { partition, .. }, answer) in wanted.iter().zip(&mut answers) {
            match answer {
                Some(Ok(news)) => {
                    self.offsets
                        .insert((*partition).clone(), news.offsets.clone());
                }
                Some(Err(_)) => {
                    self.offsets.remove(*partition);
                }
                None => {
                    let unchanged = self.offsets.get(*partition).cloned();
                    *answer = unchanged.map(|offsets| {
                        Ok(Answer {
                            offsets,
                            records: Bytes::new(),
                        })
                    });
                }
            }
        }
        Ok(Fetched::Answers(answers))
    }

    fn next_request(
        &mut self,
        wanted: &[Wanted<'_>],
        max_wait: Duration,
        max_bytes: i32,
    ) -> FetchRequest {
        let key = |wanted: &Wanted<'_>| (wanted.partition.clone(), wanted.route.topic_id);
        let all = wanted
            .iter()
            .map(|wanted| (key(wanted), (wanted.offset, wanted.route.epoch)));
        let changes = self
            .requested
            .next_request(Vec::from_iter(BTreeMap::from_iter(all)));
        if changes.is_whole() {
            self.offsets.clear();
        }

        // A broker without room for a session serves the partitions in the caller's order.
        let changed = BTreeMap::from_iter(changes.wanted);
        let mut listed = wanted.to_vec();
        listed.retain(|wanted| changed.contains_key(&key(wanted)));

        let mut request = fetch_request(&listed, max_wait, max_bytes);
        request.session_id = changes.id;
        request.session_epoch = changes.epoch;
        for (partition, topic_id) in changes.forgotten {
            self.offsets.remove(&partition);
            request.forgotten_topics_data.push(ForgottenTopic {
                topic: Str::from(&partition.topic),
                topic_id,
                partitions: vec![partition.partition.get()],
                ..Default::default()
            });
        }
        request
    }
}
