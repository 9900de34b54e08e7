//! The connection pool: one connection per broker and purpose, opened when needed, with exponential
//! backoff after failures. Concurrent callers wait for the same connection attempt.

use std::collections::BTreeMap;
use std::sync::Arc;

use milena_rpc::{RpcClient, RpcConfig, RpcError};
use milena_runtime::sync::Mutex;
use milena_runtime::{BoxFuture, Runtime, Shared};
use milena_types::Instant;

use super::backoff::backoff;
use crate::{ClientConfig, HostPort, Security};

/// What a connection is used for. Brokers answer the requests of a connection in order, so a
/// request that waits at the broker delays all later ones.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Purpose {
    /// Metadata, produce requests, administration and everything else.
    General,
    /// Heartbeats, committed offsets and the administration of groups.
    Coordinator,
    /// Fetches of consumers, which wait for new records.
    Fetch,
}

/// The connections of one client. Clones share them.
#[derive(Clone)]
pub(crate) struct Pool {
    runtime: Runtime,
    config: Arc<ClientConfig>,
    pub(crate) security: Security,
    slots: Shared<Slots>,
}

type Slots = BTreeMap<(HostPort, Purpose), Arc<Mutex<Slot>>>;

#[derive(Default)]
struct Slot {
    connection: Option<RpcClient>,
    failures: u32,
    /// When the backoff ends.
    not_before: Instant,
}

impl Pool {
    pub(crate) fn new(runtime: &Runtime, config: Arc<ClientConfig>, security: Security) -> Pool {
        Pool {
            runtime: runtime.clone(),
            config,
            security,
            slots: runtime.shared(BTreeMap::new()),
        }
    }

    /// The connection to `address` for `purpose`, which is opened if there is no working one.
    pub(crate) fn get<'a>(
        &'a self,
        address: &'a HostPort,
        purpose: Purpose,
    ) -> BoxFuture<'a, Result<RpcClient, RpcError>> {
        Box::pin(async move {
            let key = (address.clone(), purpose);
            let slot = self
                .slots
                .with(|slots| slots.entry(key).or_default().clone())
                .await;

            let mut slot = slot.lock().await;
            if let Some(connection) = &slot.connection
                && connection.broken().is_none()
            {
                return Ok(connection.clone());
            }

            // A connection that broke counts as a failure, so the next one waits for the backoff.
            if slot.connection.take().is_some() {
                self.failed(&mut slot);
            }

            self.runtime.sleep_until(slot.not_before).await;
            let config = RpcConfig {
                connect_timeout: self.config.connect_timeout,
                request_timeout: self.config.request_timeout,
                lane: self.config.lane,
                ..RpcConfig::new(&self.config.client_id)
            };

            match self.security.connect(&self.runtime, address, config).await {
                Ok(connection) => {
                    slot.failures = 0;
                    slot.connection = Some(connection.clone());
                    Ok(connection)
                }
                Err(error) => {
                    self.failed(&mut slot);
                    Err(error)
                }
            }
        })
    }

    fn failed(&self, slot: &mut Slot) {
        let initial = self.config.reconnect_backoff;
        let max = self.config.reconnect_backoff_max;
        let wait = backoff(initial, max, slot.failures, self.runtime.entropy.next_u64());
        slot.failures = slot.failures.saturating_add(1);
        slot.not_before = self.runtime.clock.now().after(wait);
    }

    /// Drops the connections to all brokers that are not in `keep`.
    pub(crate) async fn keep(&self, keep: &[HostPort]) {
        let gone: Vec<_> = self
            .slots
            .with(|slots| {
                slots
                    .extract_if(.., |(address, _), _| !keep.contains(address))
                    .collect()
            })
            .await;

        // The connections are closed outside the lock.
        drop(gone);
    }
}
