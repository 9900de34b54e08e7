//! Takes a request of a client to its broker and back, unless a rule says otherwise.

use std::io;
use std::time::Duration;

use bytes::Bytes;
use milena_wire::messages::produce_request::ProduceRequest;

use super::failure::failure;
use super::rules::{Effect, Entry};
use super::timeline::Exchange;
use super::traffic::Call;
use crate::{BrokerConnection, Served};

/// How soon a delayed request notices that its rule is removed.
const RELEASE_INTERVAL: Duration = Duration::from_millis(20);

/// The reply to `request`; `None` if it has none. After an error the connection is to be reset.
/// Frames are without their length. `has_left` says whether the client has closed the connection.
pub(crate) async fn exchange(
    served: &Served,
    broker: &mut BrokerConnection,
    request: Bytes,
    has_left: impl Fn() -> bool,
) -> io::Result<Option<Bytes>> {
    // What is no request is the broker's business.
    let Some(call) = Call::of(request.clone()) else {
        return broker.call(request).await;
    };

    let sent_at = served.cluster.world.now();
    let hit = served
        .aim
        .lock()
        .rules
        .hit(call.api, call.client())
        .cloned();
    let result = match &hit {
        None => broker.call(request.clone()).await,
        Some(entry) => apply(served, broker, entry, &call, request.clone()).await,
    };

    let reply = result.as_ref().ok().and_then(Option::as_ref);

    // A consumer that closes leaves a fetch behind. The records that end its wait reach nobody.
    let received = reply.filter(|_| !has_left());
    let mut state = served.aim.lock();
    served.cluster.metadata().with_image(|image| {
        let topic_id = |name: &str| image.topic(name).map(|topic| topic.id);
        call.enter(received, &topic_id, &mut state.ledger);
    });

    if hit.is_some() || !call.is_idle(reply) {
        state.timeline.add(&Exchange {
            call: &call,
            broker: broker.node(),
            request: &request,
            result: &result,
            hit: hit.as_ref(),
            span: sent_at..served.cluster.world.now(),
        });
    }
    result
}

async fn apply(
    served: &Served,
    broker: &mut BrokerConnection,
    entry: &Entry,
    call: &Call,
    request: Bytes,
) -> io::Result<Option<Bytes>> {
    let reset = |why: &str| io::Error::new(io::ErrorKind::ConnectionReset, why);

    match entry.rule.effect {
        // A broker too has no other way to refuse records that are not acknowledged.
        Effect::Fail(_) if expects_no_reply(call) => Err(reset("acks=0 has no reply for an error")),
        Effect::Fail(error) => match failure(&call.header, call.body.clone(), error) {
            Some(reply) => Ok(Some(reply)),
            None => Err(reset("the request cannot be decoded")),
        },
        Effect::DropReply => {
            broker.call(request).await?;
            Err(reset("the reply was dropped"))
        }
        Effect::Delay(by) => {
            let world = &served.cluster.world;
            let end = world.now() + by;
            while world.now() < end && served.aim.lock().rules.get(entry.id).is_some() {
                world
                    .sleep_until(end.min(world.now() + RELEASE_INTERVAL))
                    .await;
            }
            broker.call(request).await
        }
    }
}

fn expects_no_reply(call: &Call) -> bool {
    let produce = call.request::<ProduceRequest>();
    produce.is_some_and(|produce| produce.acks == 0)
}
