//! The requests that nodes send to each other, as the taps see them. It counts the errors that each
//! kind of request has met, and hands a request or its response to the fault that waits for it.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use milena_runtime::sync::oneshot;
use milena_types::ErrorCode;
use milena_wire::{ApiKey, frame};
use milena_world::Frame;

use super::client_traffic::{ErrorReader, error_readers};

/// A kind of request between nodes. Brokers and controllers share some APIs, such as Fetch.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct NodeCall {
    /// Its API.
    pub api: ApiKey,
    /// Whether it is sent to the listener of a controller.
    pub is_to_controller: bool,
}

/// What became of such a request.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum CallResult {
    /// Its response had no error.
    Success,
    /// Its response, or a part of it, had this error.
    Error(ErrorCode),
    /// No response was sent.
    Unanswered,
}

/// The frame for which a fault waits.
pub(crate) struct Aim {
    /// The index of the machine that sends it, or that it is sent to.
    pub(crate) machine: usize,
    pub(crate) is_sender: bool,
    pub(crate) is_request: bool,
    pub(crate) api: Option<ApiKey>,
    /// At most one in so many of the requests so far may be of its kind.
    pub(crate) one_in: u64,
}

/// The requests between the nodes of a cluster. Clones share them.
#[derive(Clone)]
pub struct NodeCalls(Arc<Mutex<State>>);

struct State {
    error_readers: BTreeMap<ApiKey, ErrorReader>,
    sent: BTreeMap<NodeCall, u64>,
    /// The kind and the version of each request without a response, by connection and correlation id.
    unanswered: BTreeMap<(u64, i32), (NodeCall, i16)>,
    /// The last response on each connection, and its results. Most responses repeat the one before.
    last: BTreeMap<(u64, NodeCall), (Bytes, Vec<CallResult>)>,
    results: BTreeMap<(NodeCall, CallResult), u64>,
    aims: Vec<(Aim, oneshot::Sender<(NodeCall, Frame)>)>,
}

impl Default for NodeCalls {
    fn default() -> NodeCalls {
        NodeCalls(Arc::new(Mutex::new(State {
            error_readers: error_readers(),
            sent: BTreeMap::new(),
            unanswered: BTreeMap::new(),
            last: BTreeMap::new(),
            results: BTreeMap::new(),
            aims: Vec::new(),
        })))
    }
}

impl NodeCalls {
    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// How often each kind of request has had each result so far.
    pub fn results(&self) -> BTreeMap<(NodeCall, CallResult), u64> {
        let state = self.lock();
        let mut results = state.results.clone();
        for (call, _) in state.unanswered.values() {
            *results.entry((*call, CallResult::Unanswered)).or_default() += 1;
        }
        results
    }

    /// The next frame that fits `aim`, before it arrives.
    pub(crate) async fn next(&self, aim: Aim) -> (NodeCall, Frame) {
        let (waiter, sent) = oneshot::channel();
        self.lock().aims.push((aim, waiter));
        sent.await.expect("a sender is kept until it is used")
    }

    /// Takes a frame from one node to another.
    pub(super) fn note(&self, sent: &Frame, is_to_controller: bool) {
        let mut state = self.lock();
        let call = if sent.is_request {
            state.request(sent, is_to_controller)
        } else {
            state.response(sent)
        };

        // Each new connection begins with ApiVersions, so it would be the first rare request.
        if let Some(call) = call.filter(|call| call.api != ApiKey::ApiVersions) {
            state.hand_over(call, sent);
        }
    }
}

impl State {
    fn request(&mut self, sent: &Frame, is_to_controller: bool) -> Option<NodeCall> {
        let header = frame::decode_request_header(&mut sent.bytes.clone()).ok()?;
        let call = NodeCall {
            api: ApiKey::from_wire(header.api_key)?,
            is_to_controller,
        };

        *self.sent.entry(call).or_default() += 1;
        let key = (sent.connection, header.correlation_id);
        self.unanswered.insert(key, (call, header.api_version));
        Some(call)
    }

    fn response(&mut self, sent: &Frame) -> Option<NodeCall> {
        let correlation_id = i32::from_be_bytes(*sent.bytes.first_chunk()?);
        let (call, version) = self.unanswered.remove(&(sent.connection, correlation_id))?;
        let mut body = sent.bytes.clone();
        frame::decode_response_header(&mut body, call.api, version).ok()?;

        let (last_body, results) = self.last.entry((sent.connection, call)).or_default();
        if *last_body != body {
            let errors = self.error_readers.get(&call.api)?(call.api, version, &body)?;
            *results = errors.into_iter().map(CallResult::Error).collect();
            if results.is_empty() {
                results.push(CallResult::Success);
            }
            *last_body = body;
        }

        for result in results {
            *self.results.entry((call, *result)).or_default() += 1;
        }
        Some(call)
    }

    fn hand_over(&mut self, call: NodeCall, sent: &Frame) {
        // A fault may have stopped waiting.
        self.aims.retain(|(_, waiter)| !waiter.is_closed());

        let fitting = self.aims.iter().position(|(aim, _)| {
            let machine = if aim.is_sender { &sent.from } else { &sent.to };
            let is_rare = self.sent[&call].saturating_mul(aim.one_in) <= self.sent.values().sum();
            machine.index() == aim.machine
                && sent.is_request == aim.is_request
                && aim.api.is_none_or(|api| api == call.api)
                && is_rare
        });
        if let Some(place) = fitting {
            let (_, waiter) = self.aims.remove(place);
            drop(waiter.send((call, sent.clone())));
        }
    }
}

impl fmt::Display for NodeCall {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let receiver = if self.is_to_controller {
            "controller"
        } else {
            "broker"
        };
        write!(f, "{} to a {receiver}", self.api.name())
    }
}

impl fmt::Display for CallResult {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            CallResult::Success => "no error",
            CallResult::Error(code) => code.name(),
            CallResult::Unanswered => "no response",
        })
    }
}
