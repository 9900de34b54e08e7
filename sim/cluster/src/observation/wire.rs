//! Observations of the wire: what clients ask brokers, and what brokers answer. They show the error
//! codes that a client library retries or turns into errors of its own. Values only.

use std::any::Any;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use milena_metadata::Image;
use milena_types::{ErrorCode, NodeId};
use milena_wire::messages::add_partitions_to_txn_response::AddPartitionsToTxnResponse;
use milena_wire::{ApiKey, Message, Request, Str, frame};

/// A request to a broker, when its last byte is sent. It may take effect at any time until it is
/// answered, or never.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Call {
    /// Its place in the order of all calls and replies.
    pub number: u64,
    /// The virtual time.
    pub at: Duration,
    /// The number of its connection.
    pub connection: u64,
    /// The `client.id` in its header.
    pub client_id: Str,
    /// The broker that it is sent to.
    pub broker: NodeId,
    /// Its API.
    pub api: ApiKey,
    /// Its version.
    pub version: i16,
    /// Its bytes after the header.
    pub body: Bytes,
    /// Whether some broker still leads a partition that the controller has taken from it. Such a
    /// broker answers from a state that is outdated.
    pub has_deposed_leader: bool,
}

/// The response to a [`Call`], when its last byte is sent. The client may never get it.
#[derive(Clone, Debug)]
pub struct Reply {
    /// Its place in the order of all calls and replies.
    pub number: u64,
    /// The virtual time.
    pub at: Duration,
    /// The request.
    pub call: Arc<Call>,
    /// Its bytes after the header.
    pub body: Bytes,
    /// Its error codes and those of its parts, each once, without `NONE`.
    pub errors: Vec<ErrorCode>,
    /// The committed metadata. It is there only if one of the errors is not retriable.
    pub metadata: Option<Arc<Image>>,
    /// Whether all brokers had applied that metadata since before the call.
    pub is_steady: bool,
}

impl Call {
    /// The request, if it is an `R`.
    pub fn request<R: Request>(&self) -> Option<R> {
        if self.api != R::KEY {
            return None;
        }
        milena_wire::decode(self.body.clone(), self.version).ok()
    }
}

impl Reply {
    /// The response, if the request is an `R`.
    pub fn response<R: Request>(&self) -> Option<R::Response> {
        if self.call.api != R::KEY {
            return None;
        }
        milena_wire::decode(self.body.clone(), self.call.version).ok()
    }

    /// The errors after which the same request cannot succeed.
    pub fn final_errors(&self) -> impl Iterator<Item = ErrorCode> {
        let errors = self.errors.iter().copied();
        errors.filter(|code| !code.is_retriable())
    }
}

/// The errors of all parts of a `response` that was decoded in `version`, each once. The encoder
/// knows which fields are error codes, since brokers count them in their metrics.
pub fn errors_in<M: Message>(api: ApiKey, version: i16, response: &M) -> Vec<ErrorCode> {
    let encoded = frame::encode_response_with_errors(api, version, 0, response);
    let (_, mut codes) = encoded.expect("it was decoded in this version");

    // The error codes of these partitions have another name, by which the encoder does not know
    // them. Only the versions of clients are read.
    if let Some(added) = (response as &dyn Any).downcast_ref::<AddPartitionsToTxnResponse>() {
        for topic in &added.results_by_topic_v3_and_below {
            let partitions = topic.results_by_partition.iter();
            codes.extend(partitions.map(|partition| partition.partition_error_code));
        }
    }
    distinct_errors(codes)
}

fn distinct_errors(codes: Vec<i16>) -> Vec<ErrorCode> {
    let mut errors: Vec<ErrorCode> = codes
        .into_iter()
        .map(|code| ErrorCode::from_wire(code).unwrap_or(ErrorCode::UnknownServerError))
        .filter(|code| code.is_error())
        .collect();
    errors.sort_unstable();
    errors.dedup();
    errors
}

/// A number identifies a reply in its run.
impl PartialEq for Reply {
    fn eq(&self, other: &Reply) -> bool {
        self.number == other.number
    }
}

impl Eq for Reply {}

impl fmt::Display for Call {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Call {
            client_id,
            broker,
            version,
            ..
        } = self;
        let api = self.api.name();
        write!(f, "{api} v{version} of {client_id:?} to broker {broker}")
    }
}

impl fmt::Display for Reply {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "answered {}", self.call)?;
        for code in &self.errors {
            write!(f, ", {}", code.name())?;
        }
        Ok(())
    }
}
