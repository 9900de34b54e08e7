//! The connection with a core: its requests, and the format of its records.

use std::any::Any;

use milena_batch::EndMarker;
use milena_machine::{Decide, Now};
use milena_types::{Offset, ProducerEpoch, ProducerId};
use milena_wire::KeyValue;

use crate::Coordinator;

/// Identifies a request that is answered later.
pub type Token = u64;

/// A request to the core of `R`.
pub type Request<R> = <<R as Rules>::Core as Decide>::Request;
/// A reply of the core of `R`.
pub type Reply<R> = <<R as Rules>::Core as Decide>::Reply;
/// A record of the core of `R`.
pub(crate) type Record<R> = <<R as Rules>::Core as Decide>::Record;
/// A job of the core of `R`.
pub type Job<R> = <<R as Rules>::Core as Decide>::Job;
/// A decision of the core of `R`.
pub type Outcome<R> = milena_machine::Outcome<Record<R>, Token, Reply<R>, Job<R>>;

/// One kind of coordinator: its core, and the format of its records.
pub trait Rules: Sized + Send + Sync + 'static {
    /// The core.
    type Core: Decide<Token = Token, Request: Clone + Send, Reply: Send, Record: Send, Job: Send>
        + Clone
        + Send;

    /// A core without state. The records of the log are applied to it in order.
    fn new_core(&self) -> Self::Core;

    /// Tells the core that the load leaves out damaged records here.
    fn note_gap(_core: &mut Self::Core) {}

    /// Called once when all records are applied, before the first request.
    fn activate(&self, core: &mut Self::Core, now: Now) -> Outcome<Self>;

    /// Whether deciding `request` changes nothing but the records in its outcome. Such an outcome
    /// can be dropped if its records are too large, while the state must be loaded again for
    /// others.
    fn only_writes(&self, request: &Request<Self>) -> bool;

    /// Tells the core the high watermark: before it is loaded, and whenever replies are released.
    fn set_high_watermark(_core: &mut Self::Core, _high_watermark: Offset) {}

    /// Whether `request` only reads, and its reply need not wait for the high watermark: it shows
    /// no record from there on, or promises nothing about a failover.
    fn answers_at_once(_core: &Self::Core, _request: &Request<Self>) -> bool {
        false
    }

    /// A record without effect, if `reply` ends its client's work for good. A coordinator that was
    /// replaced without knowing it decides from an old state. It cannot commit that record, so the
    /// client gets an error after which it looks for the new one.
    fn proof_of_leadership(_reply: &Reply<Self>) -> Option<Record<Self>> {
        None
    }

    /// Encodes a record of a decision. Fails with a sentence.
    fn encode(&self, record: &Record<Self>) -> Result<Entry, String>;

    /// Decodes a record of the log. `None` for a record without a meaning for this core. Fails with
    /// a sentence; then the state cannot be loaded.
    fn decode(&self, entry: Entry) -> Result<Option<Record<Self>>, String>;

    /// Checks that `core` has the hard state of `replayed`, which has only applied records. Fails
    /// with the first difference. Only called in the simulator.
    fn compare(&self, core: &Self::Core, replayed: &Self::Core) -> Result<(), String>;

    /// The part of `core` that the simulator audits.
    fn shown(core: &Self::Core) -> &dyn Any {
        core
    }

    /// The settings and metadata that decisions work with. Only called in the simulator.
    fn surroundings(&self) -> Box<dyn Any> {
        Box::new(())
    }

    /// Starts a job. The records of its decision are committed. A job that reports to the core
    /// sends its requests to `coordinator`, and ends when that is stopped.
    fn start(&self, job: Job<Self>, coordinator: &Coordinator<Self>);
}

/// A producer with a transaction.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Producer {
    /// Its id.
    pub id: ProducerId,
    /// Its epoch.
    pub epoch: ProducerEpoch,
}

/// An encoded record of the log.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Entry {
    /// A record outside transactions.
    Plain(KeyValue),
    /// A record of the producer's open transaction.
    Transactional(Producer, KeyValue),
    /// The end of the producer's transaction.
    End(Producer, EndMarker),
}
