//! One request of a user on its way: what it is about, how it is sent, and what is kept of its
//! response.

use std::time::Duration;

use bytes::Bytes;
use milena_rpc::{RpcClient, RpcError};
use milena_runtime::BoxFuture;
use milena_security::acl::ResourceType;
use milena_types::Uuid;
use milena_wire::{Encoder, Message, Request, Str};

use crate::observation::{Asked, UserReply, errors_in};

/// The id of a node that no cluster has.
const NO_NODE: i32 = 99;

/// A request that has been built.
pub(super) type Sending = BoxFuture<'static, Result<Outcome, RpcError>>;

/// What a request is built from.
#[derive(Clone)]
pub(super) struct Probe {
    pub(super) asked: Asked,
    pub(super) connection: RpcClient,
    /// Whether no ACL of the plan can allow it, so that it may aim at the nodes and at the topics
    /// and groups of other clients. Otherwise it must do no harm if it is allowed.
    pub(super) is_harmful: bool,
    pub(super) topic_id: Uuid,
    pub(super) cluster_id: Option<Str>,
    /// The secret of the delegation token that it is about.
    pub(super) hmac: Bytes,
    /// The other parts of its request, if it has several, and how many of them come first.
    pub(super) others: Vec<Probe>,
    pub(super) place: usize,
}

/// What a user keeps of a response.
#[derive(Default)]
pub(super) struct Outcome {
    pub(super) reply: UserReply,
    /// Its size on the wire.
    pub(super) bytes: usize,
    /// Whether it has no result at all, as a Fetch that a quota holds back.
    pub(super) is_empty: bool,
    /// Whether some partition took or gave records.
    pub(super) has_moved_records: bool,
    /// For a request that quotas apply to: its bytes of records, and its throttle time.
    pub(super) charge: Option<(usize, Duration)>,
    /// The secret of a new delegation token.
    pub(super) hmac: Option<Bytes>,
}

impl Probe {
    /// Sends `request`, whose response has nothing but errors.
    pub(super) fn send<R>(&self, request: R) -> Sending
    where
        R: Request<Response: Send> + Send + Sync,
    {
        self.ask(request, |_, _| {})
    }

    /// Sends `request`. `read` notes what its response has beside errors.
    pub(super) fn ask<R>(&self, request: R, read: fn(&R::Response, &mut Outcome)) -> Sending
    where
        R: Request<Response: Send> + Send + Sync,
    {
        self.ask_in_parts(request, |_, _| {}, read)
    }

    /// The parts of its request in their order, each made by `build`.
    pub(super) fn parts<T>(&self, build: impl Fn(&Probe) -> T) -> Vec<T> {
        let mut parts: Vec<T> = self.others.iter().map(&build).collect();
        parts.insert(self.place, build(self));
        parts
    }

    /// Like [`Probe::ask`], for a request made of [`Probe::parts`]. `keep_own` removes the results
    /// of the other parts from the response.
    pub(super) fn ask_in_parts<R>(
        &self,
        request: R,
        keep_own: fn(&mut R::Response, &Probe),
        read: fn(&R::Response, &mut Outcome),
    ) -> Sending
    where
        R: Request<Response: Send> + Send + Sync,
    {
        let probe = self.clone();
        let version = self.asked.version;

        Box::pin(async move {
            let mut response = probe.connection.call_at(version, &request).await?;
            if !probe.others.is_empty() {
                keep_own(&mut response, &probe);
            }

            let mut outcome = Outcome::default();
            outcome.reply.errors = errors_in(R::KEY, version, &response);
            outcome.bytes = size_of_message(&response, version);
            read(&response, &mut outcome);
            Ok(outcome)
        })
    }

    pub(super) fn topic(&self) -> Str {
        Str::copy_from(&self.asked.topic)
    }

    /// The name and the id of the topic, for an API that has ids from version `ids_since`. The one
    /// that this version lacks is empty.
    pub(super) fn name_or_id(&self, ids_since: i16) -> (Str, Uuid) {
        if self.asked.version < ids_since {
            (self.topic(), Uuid::ZERO)
        } else {
            (Str::new(), self.topic_id)
        }
    }

    /// Whether a response that names topics either way means its topic.
    pub(super) fn is_topic(&self, name: &Str, id: Uuid) -> bool {
        *name == self.topic() || id == self.topic_id
    }

    pub(super) fn group(&self) -> Str {
        Str::copy_from(&self.asked.group)
    }

    pub(super) fn transactional_id(&self) -> Str {
        Str::copy_from(&self.asked.transactional_id)
    }

    pub(super) fn mark(&self) -> Str {
        self.asked.mark.to_string().into()
    }

    /// A producer id that no coordinator has given out.
    pub(super) fn producer_id(&self) -> i64 {
        i64::from(self.asked.mark)
    }

    /// The node that the request is about, or speaks for.
    pub(super) fn node_id(&self) -> i32 {
        if self.is_harmful { 1 } else { NO_NODE }
    }

    /// The cluster that a request of a node claims to belong to. A wrong one is refused after
    /// authorization.
    pub(super) fn claimed_cluster(&self) -> Str {
        let right = self.cluster_id.clone().filter(|_| self.is_harmful);
        right.unwrap_or(Str::from("another-cluster"))
    }
}

impl Outcome {
    /// Notes that the response shows a resource that the request has not named.
    pub(super) fn list(&mut self, resource_type: ResourceType, name: &str) {
        self.reply.listed.push((resource_type, name.to_owned()));
    }

    pub(super) fn charge(&mut self, bytes: usize, throttle_ms: i32) {
        let throttle_ms = u64::try_from(throttle_ms).expect("a time is not negative");
        self.charge = Some((bytes, Duration::from_millis(throttle_ms)));
    }
}

fn size_of_message(message: &impl Message, version: i16) -> usize {
    let mut encoder = Encoder::new();
    let encoded = message.encode(&mut encoder, version);
    encoded.expect("it was decoded in this version");
    encoder.len()
}
