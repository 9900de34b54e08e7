//! Takes a request of a client to its broker and back, unless a rule or a trap says otherwise.

use std::io;
use std::time::Duration;

use bytes::Bytes;
use milena_runtime::sync::oneshot;
use milena_types::NodeId;
use milena_wire::messages::produce_request::ProduceRequest;
use milena_world::Salt;

use super::failure::failure;
use super::listen::Listener;
use super::rules::{Candidate, Effect, Entry};
use super::timeline::Exchange;
use super::traffic::Call;
use super::trap::Caught;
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
    let effect = match &hit {
        Some(entry) => {
            passage.delay(entry).await;
            Some(entry.rule.effect)
        }
        None => passage.pass_trap(None).await,
    };
    let mut result = match effect {
        // A broker too has no other way to refuse records that are not acknowledged.
        Some(Effect::Fail(_)) if expects_no_reply(call) => {
            reset("acks=0 has no reply for an error")
        }
        Some(Effect::Fail(error)) => match failure(&call.header, call.body.clone(), error) {
            Some(reply) => Ok(Some(reply)),
            None => reset("the request cannot be decoded"),
        },
        Some(Effect::DropRequest) => reset("the request was dropped"),
        Some(Effect::DropReply | Effect::Delay(_)) | None => broker.call(request.clone()).await,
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

    let mut state = served.aim.lock();
    served.cluster.metadata().with_image(|image| {
        let topic_id = |name: &str| image.topic(name).map(|topic| topic.id);
        call.enter(
            reply.as_ref().filter(|_| is_received),
            &topic_id,
            &mut state.ledger,
        );
    });

    if hit.is_some() || !call.is_idle(reply.as_ref()) {
        state.timeline.add(&Exchange {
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
        if transcript.is_full() {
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
        let mut groups = state.ledger.groups();
        match self.call.named_groups() {
            Some(named) => groups = named,
            None => groups.retain(|group| state.ledger.is_in(client, group)),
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
    async fn pass_trap(&self, reply: Option<&Bytes>) -> Option<Effect> {
        let trap = {
            let state = &mut *self.served.aim.lock();
            let metadata = self.served.cluster.metadata();
            state.trap.take_if(|trap| {
                trap.spared != Some(self.node)
                    && metadata
                        .with_image(|image| trap.stops(&self.call, reply, image, &state.transcript))
            })?
        };

        let (effect, decided) = oneshot::channel();
        let caught = Caught {
            peer: self.sender.peer,
            node: self.node,
            effect,
        };
        trap.caught.send(caught).ok()?;
        decided.await.ok()
    }
}

fn reset(why: &str) -> io::Result<Option<Bytes>> {
    Err(io::Error::new(io::ErrorKind::ConnectionReset, why))
}

fn expects_no_reply(call: &Call) -> bool {
    let produce = call.request::<ProduceRequest>();
    produce.is_some_and(|produce| produce.acks == 0)
}
