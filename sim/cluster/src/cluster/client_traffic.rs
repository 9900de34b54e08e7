//! Reads the requests to brokers and their responses on the wire. It reports those of clients to
//! the oracles, and shows those of brokers too to whoever wants to send one again.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use milena_metadata::Image;
use milena_runtime::sync::oneshot;
use milena_types::{ErrorCode, NodeId, Offset};
use milena_wire::{ApiKey, Message, MessageVisitor, every_message, frame};
use milena_world::Frame;

use super::Cluster;
use crate::excuses::Circumstance;
use crate::observation::{Call, Observation, Observer, Reply, errors_in};
use crate::plan::security::CLIENT_IDS;
use crate::plan::{BROKER_PORT, OUTSIDE_PORT, PORT};

/// The requests that are most of the traffic and change nothing. Only their responses are
/// reported, and of those about the cluster only the final errors.
const READS: [ApiKey; 4] = [
    ApiKey::ApiVersions,
    ApiKey::Fetch,
    ApiKey::ListOffsets,
    ApiKey::Metadata,
];

/// Those who wait for a request. Clones share them.
#[derive(Clone, Default)]
pub struct ClientTraffic(Arc<Mutex<Vec<oneshot::Sender<Arc<Call>>>>>);

impl ClientTraffic {
    fn waiting(&self) -> MutexGuard<'_, Vec<oneshot::Sender<Arc<Call>>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The next request of any client or broker that is none of the [`READS`], before it arrives.
    pub async fn next_call(&self) -> Arc<Call> {
        let (waiter, sent) = oneshot::channel();
        self.waiting().push(waiter);
        sent.await.expect("a sender is kept until it is used")
    }
}

impl Cluster {
    /// Reports what clients ask and are told. No node may run yet.
    pub(super) fn watch_client_traffic(&self, judge: &Arc<dyn Observer>) {
        let tap = self
            .world
            .tap(&[PORT, BROKER_PORT, OUTSIDE_PORT])
            .only_at(&self.node_machines());
        let mut reader = Reader {
            cluster: self.clone(),
            judge: judge.clone(),
            members: self.members().collect(),
            error_readers: error_readers(),
            unanswered: BTreeMap::new(),
            number: 0,
        };

        let nodes = Vec::from_iter(self.nodes().map(|member| member.node.index()));
        self.spawn("watch-client-traffic", async move {
            loop {
                let frame = tap.next_frame().await;
                if nodes.contains(&frame.from.index()) && nodes.contains(&frame.to.index()) {
                    reader.cluster.node_calls.note(&frame, false);
                }
                if frame.is_request {
                    reader.request(&frame)
                } else {
                    reader.response(&frame)
                };
            }
        });
    }
}

struct Reader {
    cluster: Cluster,
    judge: Arc<dyn Observer>,
    members: Vec<Cluster>,
    error_readers: BTreeMap<ApiKey, ErrorReader>,
    /// The requests of clients by connection and correlation id. With each, the end of the metadata
    /// log if all brokers had applied it.
    unanswered: BTreeMap<(u64, i32), (Arc<Call>, Option<Offset>)>,
    /// The number of the last call or reply.
    number: u64,
}

impl Reader {
    /// `None` if the request is of no interest, or is none.
    fn request(&mut self, sent: &Frame) -> Option<()> {
        let api = ApiKey::from_wire(i16::from_be_bytes(*sent.bytes.first_chunk()?))?;
        let is_read = READS.contains(&api);
        let is_of_broker = self.member_on(sent.from.index()).is_some();
        if is_read && is_of_broker {
            return None;
        }

        let mut body = sent.bytes.clone();
        let header = frame::decode_request_header(&mut body).ok()?;
        let client_id = header.client_id.unwrap_or_default();
        // Users to whom ACLs apply report their answers themselves. Nobody may send a copy of their
        // requests: it would come from a super user, and succeed.
        let is_of_user = CLIENT_IDS.contains(&client_id.as_str());
        if is_of_user && api != ApiKey::Produce {
            return None;
        }

        let progress = self.metadata_progress();
        if progress.has_deposed_leader {
            self.cluster.excuses.note(Circumstance::TwoLeaders);
        }
        self.number += 1;
        let call = Arc::new(Call {
            number: self.number,
            at: self.cluster.world.now(),
            connection: sent.connection,
            client_id,
            broker: self.member_on(sent.to.index())?.node_id(),
            api,
            version: header.api_version,
            body,
            has_deposed_leader: progress.has_deposed_leader,
        });

        let is_shown = !is_read && !is_of_user;
        if is_shown {
            for waiter in self.cluster.client_traffic.waiting().drain(..) {
                // It may have stopped waiting.
                drop(waiter.send(call.clone()));
            }
        }
        if is_of_broker {
            return None;
        }

        let key = (sent.connection, header.correlation_id);
        self.unanswered
            .insert(key, (call.clone(), progress.applied_by_all));

        if is_shown {
            self.judge.observe(&sent.from, &Observation::Asked(call));
        }
        Some(())
    }

    /// `None` if the response is of no interest.
    fn response(&mut self, sent: &Frame) -> Option<()> {
        let correlation_id = i32::from_be_bytes(*sent.bytes.first_chunk()?);
        let (call, applied_by_all) = self.unanswered.remove(&(sent.connection, correlation_id))?;

        let mut body = sent.bytes.clone();
        frame::decode_response_header(&mut body, call.api, call.version).ok()?;
        let errors = self.error_readers.get(&call.api)?(call.api, call.version, &body)?;

        let is_final = errors.iter().any(|code| !code.is_retriable());
        if !is_final && matches!(call.api, ApiKey::ApiVersions | ApiKey::Metadata) {
            return None;
        }

        let committed = self.cluster.metadata();
        let end = committed.with_image(Image::next_offset);
        // A controller answers as soon as a change is committed, maybe before we have read it.
        let has_unread_changes = self
            .cluster
            .nodes()
            .any(|node| node.committed_metadata_end() > Some(end));

        self.number += 1;
        let reply = Reply {
            number: self.number,
            at: self.cluster.world.now(),
            call,
            body,
            errors,
            metadata: is_final.then(|| Arc::new(committed.with_image(Image::clone))),
            is_steady: applied_by_all == Some(end) && !has_unread_changes,
        };

        if reply.call.api == ApiKey::Produce {
            self.judge.count_records(&sent.from, &reply);
        }
        if !CLIENT_IDS.contains(&reply.call.client_id.as_str()) {
            self.judge
                .observe(&sent.from, &Observation::Answered(reply));
        }
        Some(())
    }

    fn member_on(&self, machine: usize) -> Option<&Cluster> {
        self.members
            .iter()
            .find(|member| member.node.index() == machine)
    }

    fn metadata_progress(&self) -> MetadataProgress {
        let committed = self.cluster.metadata();
        let end = committed.with_image(Image::next_offset);
        let mut progress = MetadataProgress {
            applied_by_all: Some(end),
            has_deposed_leader: false,
        };

        for member in &self.members {
            let Some(broker) = member.broker() else {
                continue;
            };

            let own = &broker.snapshot_now().image;
            if own.next_offset() < end {
                progress.applied_by_all = None;
                progress.has_deposed_leader |=
                    committed.with_image(|newest| is_deposed(member.node_id(), own, newest));
            }
        }
        progress
    }
}

/// How far the running brokers have followed the committed metadata.
struct MetadataProgress {
    /// Its end, if none of them is behind.
    applied_by_all: Option<Offset>,
    has_deposed_leader: bool,
}

/// Whether `broker` leads a partition in its `own` metadata that has had an election since.
fn is_deposed(broker: NodeId, own: &Image, newest: &Image) -> bool {
    own.topics().any(|topic| {
        topic.partitions.iter().any(|(index, partition)| {
            let now = newest.partition(topic.id, *index);
            partition.leader == Some(broker)
                && now.is_some_and(|now| now.leader_epoch > partition.leader_epoch)
        })
    })
}

/// Finds the errors in the body of a response of this API and version.
pub(crate) type ErrorReader = fn(ApiKey, i16, &Bytes) -> Option<Vec<ErrorCode>>;

/// The reader for each API.
pub(crate) fn error_readers() -> BTreeMap<ApiKey, ErrorReader> {
    struct Responses(BTreeMap<ApiKey, ErrorReader>);

    impl MessageVisitor for Responses {
        fn visit<M: Message>(&mut self) {
            let name = M::NAME.strip_suffix("Response");
            if let Some(api) = ApiKey::ALL.into_iter().find(|api| Some(api.name()) == name) {
                self.0.insert(api, |api, version, body| {
                    let response: M = milena_wire::decode(body.clone(), version).ok()?;
                    Some(errors_in(api, version, &response))
                });
            }
        }
    }

    let mut responses = Responses(BTreeMap::new());
    every_message(&mut responses);
    responses.0
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_errors_of_every_api_can_be_read() {
        assert_eq!(error_readers().len(), ApiKey::ALL.len());
    }
}
