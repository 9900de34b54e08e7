//! A proxy that keeps copies of transactional requests, of any client or broker, and delivers them
//! up to `late_us` later. Two times in three it also resets the connection of the original, so that
//! the request or its response is lost and the sender tries again. So requests arrive twice, late,
//! and in another order. `draw/transactions.rs` draws it.

use std::sync::Arc;
use std::time::Duration;

use milena_client::Client;
use milena_runtime::{Lane, Runtime, select};
use milena_wire::messages::add_offsets_to_txn_request::AddOffsetsToTxnRequest;
use milena_wire::messages::add_partitions_to_txn_request::AddPartitionsToTxnRequest;
use milena_wire::messages::end_txn_request::EndTxnRequest;
use milena_wire::messages::init_producer_id_request::InitProducerIdRequest;
use milena_wire::messages::produce_request::ProduceRequest;
use milena_wire::messages::txn_offset_commit_request::TxnOffsetCommitRequest;
use milena_wire::messages::write_txn_markers_request::WriteTxnMarkersRequest;
use milena_wire::{ApiKey, Request};

use crate::observation::Call;
use crate::oracle::progress::disruptions::Scope;
use crate::plan::transactions::LATE;
use crate::plan::typed::{arguments, words};
use crate::workload::operation::{Operation, performed_by};
use crate::workload::transaction::Actor;
use crate::workload::{RunContext, client};

/// The `client.id` of the copies.
const CLIENT_ID: &str = "proxy";
/// The time limit of a copy.
const REQUEST: Duration = Duration::from_secs(2);
/// After up to this time a request has arrived, and a reset loses only its response.
const ARRIVED_US: u64 = 4_000;
/// How long the sender of a request may pause after a reset.
const BACKOFF: Duration = Duration::from_millis(500);

/// The operation.
pub(crate) const OPERATION: Operation = Operation {
    name: LATE,
    what: "makes transactional requests of clients and brokers arrive twice, late or reordered",
    guarantees: &["X1", "X2", "X4", "X7", "X10"],
    ..performed_by!(run)
};

arguments! {
    pub(crate) struct LateArgs {
        us: u64,
        one_in: u64,
        late_us: u64,
        of: Late,
    }
}

words! {
    /// The requests that arrive late. Only brokers send the last two kinds.
    Late {
        Any = "any",
        Init = "init",
        Add = "add",
        Offsets = "offsets",
        Produce = "produce",
        End = "end",
        Markers = "markers",
        Verify = "verify",
    }
}

async fn run(context: RunContext, runtime: Runtime, args: LateArgs) {
    let actor = Actor::new(&context, &runtime);

    let world = &context.cluster.world;
    let end = world.now() + Duration::from_micros(args.us);
    while !context.progress.is_over() {
        let call = select! {
            call = context.cluster.client_traffic.next_call() => call,
            () = world.sleep_until(end) => return,
        };

        if call.client_id != CLIENT_ID
            && let Some((kind, counter)) = kind_of(&call)
            && (args.of == kind || args.of == Late::Any)
            && actor.one_in(args.one_in.max(1))
        {
            let copy = delay(actor.clone(), call, args.late_us, counter);
            drop(runtime.spawn(Lane::Data, "late-request", copy));
        }
    }
}

/// The kind of a transactional request, and its counter.
fn kind_of(call: &Call) -> Option<(Late, &'static str)> {
    Some(match call.api {
        ApiKey::InitProducerId => (Late::Init, "late-requests: InitProducerId"),
        ApiKey::AddPartitionsToTxn => {
            let request = call.request::<AddPartitionsToTxnRequest>()?;
            if request.transactions.is_empty() {
                (Late::Add, "late-requests: AddPartitionsToTxn")
            } else {
                (Late::Verify, "late-requests: a broker's verification")
            }
        }
        ApiKey::AddOffsetsToTxn => (Late::Add, "late-requests: AddOffsetsToTxn"),
        ApiKey::TxnOffsetCommit => (Late::Offsets, "late-requests: TxnOffsetCommit"),
        ApiKey::Produce => {
            call.request::<ProduceRequest>()?.transactional_id?;
            (Late::Produce, "late-requests: Produce")
        }
        ApiKey::EndTxn => (Late::End, "late-requests: EndTxn"),
        ApiKey::WriteTxnMarkers => (Late::Markers, "late-requests: WriteTxnMarkers"),
        _ => return None,
    })
}

async fn delay(actor: Actor, call: Arc<Call>, late_us: u64, counter: &'static str) {
    let context = &actor.context;
    match actor.runtime.random_below(3) {
        0 => {}
        1 => reset(context, &call),
        _ => {
            actor.pause(ARRIVED_US).await;
            reset(context, &call);
        }
    }

    actor.pause(late_us).await;

    // A client of its own, so that the copy waits behind no other one.
    let proxy = client(context, &actor.runtime, CLIENT_ID, REQUEST);
    if deliver(context, &proxy, &call).await.is_some() {
        actor.did(LATE);
        actor.did(counter);
    }
}

fn reset(context: &RunContext, call: &Call) {
    context.disrupt(Scope::Coordinators, BACKOFF);
    context.cluster.world.reset_connection(call.connection);
}

/// Sends the copy to the broker of the original. `None` without a response.
async fn deliver(context: &RunContext, proxy: &Client, call: &Call) -> Option<()> {
    proxy.describe_cluster().await.ok()?;

    // after the faults, nothing may begin a transaction that the final checks wait for
    if context.progress.is_over() {
        return None;
    }

    match call.api {
        ApiKey::InitProducerId => send::<InitProducerIdRequest>(proxy, call).await,
        ApiKey::AddPartitionsToTxn => send::<AddPartitionsToTxnRequest>(proxy, call).await,
        ApiKey::AddOffsetsToTxn => send::<AddOffsetsToTxnRequest>(proxy, call).await,
        ApiKey::TxnOffsetCommit => send::<TxnOffsetCommitRequest>(proxy, call).await,
        ApiKey::Produce => send::<ProduceRequest>(proxy, call).await,
        ApiKey::EndTxn => send::<EndTxnRequest>(proxy, call).await,
        _ => send::<WriteTxnMarkersRequest>(proxy, call).await,
    }
}

async fn send<R: Request>(proxy: &Client, call: &Call) -> Option<()> {
    let request = call.request::<R>()?;
    let connection = proxy.connection(call.broker).await.ok()?;
    connection.call_at(call.version, &request).await.ok()?;
    Some(())
}
