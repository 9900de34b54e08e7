//! Sends this broker's requests to the active controller. A request that changes metadata is
//! answered once this broker shows the change, so that a client that asks again on the same
//! connection sees its own change. Apache Kafka does not promise that, so no request waits longer
//! than its timeout for it. Half of that time may pass until the logs here are created or deleted.

use std::sync::Arc;
use std::time::Duration;

use milena_metadata::{CommittedReply, Reply, Request, Requester};
use milena_runtime::{BoxFuture, Runtime, select};
use milena_types::{ErrorCode, TopicName};

use crate::controller::port::{ControllerPort, NoController};
use crate::metadata_view::MetadataView;

/// The longest wait until this broker shows a committed change, and the wait for requests without a
/// timeout.
pub(crate) const TIMEOUT_MAX: Duration = Duration::from_secs(30);

/// The connection to the active controller. Clones share it.
#[derive(Clone)]
pub(crate) struct ControllerClient {
    port: Arc<dyn ControllerPort>,
    metadata: MetadataView,
    runtime: Runtime,
}

/// The controller's answer to a change of metadata.
pub(crate) struct Changed {
    /// The answer; everything in it is committed.
    pub reply: Reply,
    /// Whether this broker's metadata contained the change before the timeout.
    pub is_in_metadata: bool,
}

impl ControllerClient {
    /// A client that sends over `port` and waits for changes in `metadata`.
    pub(crate) fn new(
        runtime: &Runtime,
        port: Arc<dyn ControllerPort>,
        metadata: &MetadataView,
    ) -> ControllerClient {
        ControllerClient {
            port,
            metadata: metadata.clone(),
            runtime: runtime.clone(),
        }
    }

    /// Sends what the client of `from` has asked for, and waits up to `timeout` until this broker
    /// shows the change. The controller authorizes it.
    pub(crate) async fn change_for(
        &self,
        from: &milena_rpc::Request,
        request: Request,
        timeout: Duration,
    ) -> Result<Changed, NoController> {
        self.change(Some(requester(from)), request, timeout).await
    }

    /// As [`ControllerClient::change_for`]. Without a `requester`, the request is this broker's
    /// own.
    pub(crate) async fn change(
        &self,
        requester: Option<Requester>,
        request: Request,
        timeout: Duration,
    ) -> Result<Changed, NoController> {
        // The change is made even if a disk hangs, and the client must hear so before it gives up.
        let logs_deadline = self.runtime.clock.now().after(timeout.min(TIMEOUT_MAX) / 2);

        let is_for_client = requester.is_some();
        let sent = match requester {
            Some(requester) => self.port.send_for(request, requester),
            None => self.port.send(request),
        };
        let CommittedReply { reply, visible_at } = sent.await?;

        // While this broker is stuck, its clients get their metadata from others.
        let shown = self.metadata.until(|snapshot| {
            snapshot.image.next_offset() >= visible_at
                || (is_for_client && self.metadata.is_stuck())
        });
        let is_in_metadata = self
            .runtime
            .timeout(timeout.min(TIMEOUT_MAX), shown)
            .await
            .is_ok();

        for topic in topics_with_changed_logs(&reply) {
            select! {
                () = self.metadata.until_log_queue(|queue| !queue.has_topic(&topic)) => {}
                () = self.runtime.sleep_until(logs_deadline) => break,
            }
        }

        Ok(Changed {
            reply,
            is_in_metadata,
        })
    }

    /// As [`ControllerPort::send`].
    pub(crate) fn send(
        &self,
        request: Request,
    ) -> BoxFuture<'static, Result<CommittedReply, NoController>> {
        self.port.send(request)
    }

    /// As [`ControllerPort::pass_on`].
    pub(crate) fn pass_on(
        &self,
        request: milena_rpc::Request,
    ) -> BoxFuture<'static, Result<milena_rpc::Reply, NoController>> {
        self.port.pass_on(request)
    }

    /// As [`ControllerPort::until_lost`].
    pub(crate) fn until_lost(&self) -> BoxFuture<'static, ()> {
        self.port.until_lost()
    }
}

/// The topics whose logs the request with this `reply` creates or deletes.
fn topics_with_changed_logs(reply: &Reply) -> Vec<TopicName> {
    let mut topics = Vec::new();
    let mut add = |name: &str, error_code: i16| {
        if error_code == ErrorCode::None.code() {
            topics.extend(TopicName::new(name).ok());
        }
    };

    match reply {
        Reply::CreateTopics(response) => {
            for topic in &response.topics {
                add(&topic.name, topic.error_code);
            }
        }
        Reply::CreatePartitions(response) => {
            for topic in &response.results {
                add(&topic.name, topic.error_code);
            }
        }
        Reply::DeleteTopics(response) => {
            for topic in &response.responses {
                add(topic.name.as_deref().unwrap_or_default(), topic.error_code);
            }
        }
        _ => {}
    }
    topics
}

/// The client that sent `request`.
pub(crate) fn requester(request: &milena_rpc::Request) -> Requester {
    Requester {
        identity: request.connection.identity.clone(),
        address: request.connection.peer.ip(),
        client_id: request.client_id.as_deref().unwrap_or_default().to_owned(),
        version: request.version,
    }
}

/// The wait that a request asks for in its `timeout.ms`; none if that is negative.
pub(crate) fn timeout(timeout_ms: i32) -> Duration {
    Duration::from_millis(u64::try_from(timeout_ms).unwrap_or(0))
}
