//! Takes a request of a client to its broker and back, unless a rule or a trap says otherwise.

use std::io;
use std::time::Duration;

use bytes::Bytes;
use milena_runtime::sync::oneshot;
use milena_types::{ErrorCode, NodeId};
use milena_wire::frame;
use milena_wire::messages::produce_request::ProduceRequest;
use milena_world::Salt;

use super::failure::{self, failure, without_length};
use super::listen::Listener;
use super::rules::{Candidate, Effect, Entry};
use super::timeline::Exchange;
use super::traffic::Call;
use super::trap::{Caught, Decision, covered};
use crate::judge::{Peer, Sender};
use crate::{BrokerConnection, Served};

/// How soon a delayed request notices that its rule is removed.
const RELEASE_INTERVAL: Duration = Duration::from_millis(20);

/// A request on its way.
struct Passage<'p> {
    served: &'p Served,
    call: Call,
    sender: Sender,
    node: NodeId,
}

/// The reply to `request`; `None` if it has none. After an error the connection is to be reset.
/// Frames are without their length. `has_left` says whether the client has closed the connection.
pub(crate) async fn exchange(
    served: &Served,
    broker: &mut BrokerConnection,
    peer: Peer,
    request: Bytes,
    has_left: impl Fn() -> bool,
) -> io::Result<Option<Bytes>> {
    // What is no request is the broker's business.
    let Some(call) = Call::of(request.clone()) else {
        return broker.call(request).await;
    };
    let sender = Sender {
        peer,
        client: call.client().to_owned(),
    };
    let passage = Passage {
        served,
        call,
        sender,
        node: broker.node(),
    };
    let call = &passage.call;

    let sent_at = served.cluster.world.now();
    passage.listen(served.elapsed(), |listener| listener.request());

    let hit = passage.rule();
    let decision = match &hit {
        Some(entry) => {
            passage.delay(entry).await;
            Some(Decision {
                effect: entry.rule.effect,
                topic: None,
            })
        }
        None => passage.pass_trap(None).await,
    };
    let effect = decision.as_ref().map(|decision| decision.effect);
    let only_topic = decision.and_then(|decision| decision.topic);
    let mut result = match effect {
        // A broker too has no other way to refuse records that are not acknowledged.
        Some(Effect::Fail(_)) if expects_no_reply(call) => {
            reset("acks=0 has no reply for an error")
        }
        Some(Effect::Fail(error)) if let Some(topic) = &only_topic => {
            match passage.fail_topic(broker, &request, topic, error).await {
                Some(reply) => Ok(Some(reply)),
                None => reset("the rest of the request has no reply"),
            }
        }
        Some(Effect::Fail(error)) => match failure(&call.header, call.body.clone(), error) {
            Some(reply) => Ok(Some(reply)),
            None => reset("the request cannot be decoded"),
        },
        Some(Effect::DropRequest) => reset("the request was dropped"),
        Some(Effect::DropReply | Effect::Delay(_)) | None => {
            passage.listen(served.elapsed(), |listener| listener.forwarded());
            broker.call(request.clone()).await
        }
    };

    let answered_at = served.elapsed();
    let reply = result.as_ref().ok().cloned().flatten();
    let is_trapped = reply.is_some() && passage.pass_trap(reply.as_ref()).await.is_some();
    if result.is_ok() && (is_trapped || effect == Some(Effect::DropReply)) {
        result = reset("the reply was dropped");
    }

    // A consumer that closes leaves a fetch behind. The records that end its wait reach nobody.
    let is_received = result.is_ok() && !has_left();
    passage.listen(answered_at, |listener| {
        listener.reply(reply.as_ref(), is_received)
    });

    if hit.is_some() || !call.is_idle(reply.as_ref()) {
        served.aim.lock().timeline.add(&Exchange {
            call,
            sender: &passage.sender,
            broker: broker.node(),
            request: &request,
            result: &result,
            hit: hit.as_ref(),
            span: sent_at..served.cluster.world.now(),
        });
    }
    result
}

impl Passage<'_> {
    fn listen(&self, at: Duration, enter: impl FnOnce(&mut Listener)) {
        let transcript = &mut self.served.aim.lock().transcript;
        if transcript.is_closed() {
            return;
        }

        self.served.cluster.metadata().with_image(|image| {
            enter(&mut Listener {
                call: &self.call,
                sender: &self.sender,
                node: self.node,
                at,
                image,
                transcript,
            });
        });
    }

    /// The rule that hits the request.
    fn rule(&self) -> Option<Entry> {
        let state = &mut *self.served.aim.lock();
        if state.rules.entries().is_empty() {
            return None;
        }

        // A request that names no group, such as a Fetch, counts for the groups of its client.
        let client = self.call.client();
        let mut groups = Vec::from_iter(state.transcript.clients.keys().cloned());
        match self.call.named_groups() {
            Some(named) => groups = named,
            None => groups.retain(|group| state.transcript.is_in(&self.sender, group)),
        }

        let cluster = &self.served.cluster;
        let candidate = Candidate {
            api: self.call.api,
            client,
            topics: cluster
                .metadata()
                .with_image(|image| self.call.topics(image)),
            groups,
        };
        let random = cluster.world.random(Salt::Faults);
        state.rules.hit(&candidate, || random.below(100)).cloned()
    }

    /// Waits for as long as the rule delays requests.
    async fn delay(&self, entry: &Entry) {
        let Effect::Delay(by) = entry.rule.effect else {
            return;
        };

        let world = &self.served.cluster.world;
        let end = world.now() + by;
        while world.now() < end && self.served.aim.lock().rules.get(entry.id).is_some() {
            world
                .sleep_until(end.min(world.now() + RELEASE_INTERVAL))
                .await;
        }
    }

    /// Waits in the trap if it is set for this point, and returns what its owner has decided.
    async fn pass_trap(&self, reply: Option<&Bytes>) -> Option<Decision> {
        self.enter_trap(reply)?.await.ok()
    }

    fn enter_trap(&self, reply: Option<&Bytes>) -> Option<oneshot::Receiver<Decision>> {
        let state = self.served.aim.lock();
        let trap = state
            .trap
            .as_ref()
            .filter(|trap| !trap.caught.is_closed())?;
        let call = &self.call;
        let peer = self.sender.peer;

        let metadata = self.served.cluster.metadata();
        let covered = metadata.with_image(|image| covered(call, peer, image, &state.transcript));
        if !trap.point.stops(call, reply, !covered.is_empty()) {
            return None;
        }

        let (decision, decided) = oneshot::channel();
        let caught = Caught {
            peer,
            node: self.node,
            api: call.api,
            topics: metadata.with_image(|image| call.topics(image)),
            covered,
            decision,
        };
        trap.caught.send(caught).ok()?;
        Some(decided)
    }

    /// The reply to a Produce in which only `topic` gets `error`. If all its topics failed, a program
    /// that checks the writes to just one of them would seem to check all.
    async fn fail_topic(
        &self,
        broker: &mut BrokerConnection,
        request: &Bytes,
        topic: &str,
        error: ErrorCode,
    ) -> Option<Bytes> {
        let call = &self.call;
        let version = call.header.api_version;
        let names = self
            .served
            .cluster
            .metadata()
            .with_image(|image| call.topics(image));

        let mut rest = call.request::<ProduceRequest>()?;
        let mut refused = ProduceRequest::default();
        for (data, name) in std::mem::take(&mut rest.topic_data).into_iter().zip(names) {
            let part = if name == topic {
                &mut refused
            } else {
                &mut rest
            };
            part.topic_data.push(data);
        }

        let mut response = failure::produce(refused, error.code(), version);
        if !rest.topic_data.is_empty() {
            let header = &request[..request.len() - call.body.len()];
            let body = milena_wire::encode(&rest, version).ok()?;
            let reply = broker
                .call([header, &body[..]].concat().into())
                .await
                .ok()?;
            response
                .responses
                .extend(call.response::<ProduceRequest>(reply.as_ref())?.responses);
        }

        let pieces =
            frame::encode_response(call.api, version, call.header.correlation_id, &response);
        without_length(pieces.ok()?)
    }
}

fn reset(why: &str) -> io::Result<Option<Bytes>> {
    Err(io::Error::new(io::ErrorKind::ConnectionReset, why))
}

fn expects_no_reply(call: &Call) -> bool {
    let produce = call.request::<ProduceRequest>();
    produce.is_some_and(|produce| produce.acks == 0)
}
