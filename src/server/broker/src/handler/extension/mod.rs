//! Milena's private requests, which travel inside Kafka's. They are recognised here, before the
//! dispatch, so that the handlers of Kafka's APIs know none of them. `docs/internals/extensions.md`
//! lists them.

mod backup;
mod copied_offsets;
mod mirrors;
mod questions;
mod restore;

use std::sync::Arc;
use std::time::Duration;

use milena_history::Question;
use milena_mirror_rules::BrokerReport;
use milena_mirror_rules::backup::BackupRequest;
use milena_rpc::{Call, Reply, Request};
use milena_security::acl::Access;
use milena_wire::messages::describe_configs_request::DescribeConfigsRequest;
use milena_wire::messages::list_offsets_request::ListOffsetsRequest;
use milena_wire::messages::produce_request::ProduceRequest;
use milena_wire::record_times::{self, Position};
use milena_wire::{ApiKey, DecodeError};

use self::copied_offsets::CopiedOffsets;
use super::list_offsets;
use super::produce::check_size;
use crate::broker::Broker;
use crate::listings::Listing;
use crate::record_times::READING_MAX;

/// What a request turns out to be.
pub(crate) enum Decoded {
    Private(Box<Extension>),
    /// An ordinary Produce, which is too frequent to be decoded twice.
    Produce(ProduceRequest),
    /// An ordinary ListOffsets, which can be too large for that.
    ListOffsets(Box<ListOffsetsRequest>),
    /// Any other request of Kafka.
    Ordinary,
}

/// A private request.
pub(crate) enum Extension {
    /// `milena explain` or `milena doctor` asks.
    Question(Question),
    /// A client asks how the mirrors are doing.
    MirrorReport,
    /// A service asks whether its topics are copies.
    CopyStatus(DescribeConfigsRequest),
    /// A broker changes the offsets of a group for a mirror.
    CopiedOffsets(CopiedOffsets),
    /// A backup asks for a cut, or for the logins.
    Backup(BackupRequest),
    /// A restore appends batches at their own offsets.
    Restore(ProduceRequest),
    /// A client or another broker asks how old the records are that groups read next, and says for how
    /// long this one may read.
    RecordTimes(Vec<Position>, Duration),
}

/// Looks into the requests that can carry a private one.
pub(crate) fn decode(request: &Request) -> Result<Decoded, DecodeError> {
    let extension = match request.key {
        ApiKey::Produce => {
            let produce = request.decode()?;
            if !restore::is_requested(&produce) || check_size(&produce).is_err() {
                return Ok(Decoded::Produce(produce));
            }
            Some(Extension::Restore(produce))
        }
        ApiKey::DescribeConfigs => in_describe_configs(request.decode()?),
        ApiKey::ListOffsets => {
            let body: ListOffsetsRequest = request.decode()?;
            let Some(positions) = record_times::positions(&body) else {
                return Ok(Decoded::ListOffsets(Box::new(body)));
            };
            let reading = match u64::try_from(body.timeout_ms) {
                Ok(millis @ 1..) => Duration::from_millis(millis),
                _ => READING_MAX,
            };
            Some(Extension::RecordTimes(positions, reading))
        }
        _ => CopiedOffsets::decode(request)?.map(Extension::CopiedOffsets),
    };
    Ok(extension
        .map(Box::new)
        .map_or(Decoded::Ordinary, Decoded::Private))
}

/// What a DescribeConfigs lists. Questions and the steps of a hold take no turn: they may wait for
/// other nodes, and commits wait for the end of a hold.
pub(crate) fn listing(request: &Request) -> Option<Listing> {
    match in_describe_configs(request.decode().ok()?) {
        None | Some(Extension::MirrorReport) => Some(Listing::Settings),
        Some(_) => None,
    }
}

fn in_describe_configs(body: DescribeConfigsRequest) -> Option<Extension> {
    if let Some(question) = Question::from_request(&body) {
        Some(Extension::Question(question))
    } else if let Some(step) = BackupRequest::from_request(&body) {
        Some(Extension::Backup(step))
    } else if BrokerReport::is_requested(&body) {
        Some(Extension::MirrorReport)
    } else {
        mirrors::asks_for_status(&body).then_some(Extension::CopyStatus(body))
    }
}

/// Passes `extension` to its handler, which checks the permissions.
pub(crate) async fn handle(
    broker: &Arc<Broker>,
    access: &Access,
    request: Request,
    extension: Extension,
) -> Call {
    let reply = match extension {
        Extension::Question(question) => questions::handle(broker, access, request, question).await,
        Extension::CopiedOffsets(offsets) => offsets.handle(broker, access, request).await,
        Extension::MirrorReport => Reply::of(&request, &mirrors::report(broker, access)).ready(),
        Extension::CopyStatus(body) => {
            Reply::of(&request, &mirrors::status(broker, access, &body)).ready()
        }
        Extension::Backup(step) => {
            Reply::of(&request, &backup::handle(broker, access, step).await).ready()
        }
        Extension::Restore(produce) => {
            Reply::of(&request, &restore::handle(broker, access, &produce).await).ready()
        }
        Extension::RecordTimes(positions, reading) => {
            // Other brokers may fetch all records anyway.
            let open = Access::OPEN;
            let is_broker = list_offsets::is_from_broker(&request, access);
            let access = if is_broker { &open } else { access };

            let snapshot = broker.snapshot().await;
            let records = broker
                .record_times
                .find(&snapshot, access, &positions, reading)
                .await;
            Reply::of(&request, &record_times::response(&records)).ready()
        }
    };
    reply.into()
}
