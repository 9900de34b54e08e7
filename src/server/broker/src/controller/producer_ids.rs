//! Hands out producer ids from blocks that the controller allocates (KIP-730). Each id is given
//! once: the rest of a block is lost when the process ends.

use std::ops::Range;

use milena_metadata::{Reply, Request};
use milena_mirror_rules::cut_over::PRODUCER_ID_RANGE;
use milena_probe::{always, buggify};
use milena_runtime::sync::Mutex;
use milena_types::{ErrorCode, ProducerId};
use milena_wire::messages::allocate_producer_ids_request::AllocateProducerIdsRequest;

use crate::controller::client::ControllerClient;
use crate::registration::Registration;

/// The ids left in the current block.
pub(crate) struct ProducerIds {
    controller: ControllerClient,
    registration: Registration,
    /// Locked while a block is fetched, so that many producers cause one request.
    left: Mutex<Range<i64>>,
}

impl ProducerIds {
    /// No block yet: the first call fetches one.
    pub(crate) fn new(controller: &ControllerClient, registration: &Registration) -> ProducerIds {
        ProducerIds {
            controller: controller.clone(),
            registration: registration.clone(),
            left: Mutex::new(0..0),
        }
    }

    /// An id that no producer had before. Fails with `COORDINATOR_LOAD_IN_PROGRESS`, which clients
    /// retry, while the controller allocates none.
    pub(crate) async fn next(&self) -> Result<ProducerId, ErrorCode> {
        let mut left = self.left.lock().await;

        // the rest of a block is lost with every restart: no id of it may come again
        if left.is_empty() || buggify!("producer ids: the rest of a block is given up") {
            *left = self.fetch_block().await?;
        }

        let id = left.next().expect("a fetched block is not empty");
        always!(id >= 0, "producer id {id} is negative");
        Ok(ProducerId(id))
    }

    /// Gives up the block if the cluster has moved to its own range of ids, where `unallocated` is.
    /// The source of a mirror uses the old ids too.
    pub(crate) async fn follow_range(&self, unallocated: ProducerId) {
        let mut left = self.left.lock().await;
        if unallocated.get() - left.end > PRODUCER_ID_RANGE / 2 {
            *left = 0..0;
        }
    }

    async fn fetch_block(&self) -> Result<Range<i64>, ErrorCode> {
        let request = AllocateProducerIdsRequest {
            broker_id: self.registration.node_id.get(),
            broker_epoch: self.registration.epoch().get(),
            ..Default::default()
        };
        let reply = self
            .controller
            .send(Request::AllocateProducerIds(request))
            .await;

        let Ok(Reply::AllocateProducerIds(block)) = reply.map(|committed| committed.reply) else {
            return Err(ErrorCode::CoordinatorLoadInProgress);
        };

        match ErrorCode::from_wire(block.error_code) {
            Some(ErrorCode::None) if block.producer_id_len > 0 && block.producer_id_start >= 0 => {
                let start = block.producer_id_start;
                let end = start
                    .checked_add(i64::from(block.producer_id_len))
                    .ok_or(ErrorCode::UnknownServerError)?;
                Ok(start..end)
            }
            Some(ErrorCode::None) | None => Err(ErrorCode::UnknownServerError),
            // errors between broker and controller are temporary, and the producer can only retry
            Some(_) => Err(ErrorCode::CoordinatorLoadInProgress),
        }
    }
}
