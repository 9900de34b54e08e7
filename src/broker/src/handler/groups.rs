//! What the handlers of group requests share.

use std::net::IpAddr;

use milena_group::{Caller, Request};
use milena_types::ErrorCode;
use milena_wire::Str;

use crate::broker::Broker;
use crate::coordinators::GroupAnswer;

/// All operations on a group, as bits with the numbers of Kafka's AclOperation. Without an authorizer all are allowed.
pub(super) const GROUP_OPERATIONS: i32 = 1 << 3 | 1 << 6 | 1 << 8 | 1 << 10 | 1 << 11;

/// Whether `group.coordinator.rebalance.protocols` lists `protocol`, and the cluster has enabled its `feature`.
pub(super) async fn is_enabled(broker: &Broker, protocol: &str, feature: &str) -> bool {
    let protocols = broker.config.server.settings.value("group.coordinator.rebalance.protocols");
    protocols.list().iter().any(|name| name == protocol) && broker.snapshot().await.image.feature(feature) > 0
}

/// The client that sent `request`.
pub(super) fn caller(request: &milena_rpc::Request) -> Caller {
    Caller {
        version: request.version,
        client_id: request.client_id.clone().unwrap_or_default(),
        client_host: client_host(request.connection.peer.ip()),
    }
}

/// Sends a request about `group` to its coordinator. When this returns, the request is sent.
pub(super) async fn ask(
    broker: &Broker,
    group: &str,
    request: Request,
) -> impl Future<Output = GroupAnswer> + Send + use<> {
    let snapshot = broker.snapshot().await;
    broker.coordinators.groups.ask(&snapshot, group, request).await
}

/// The error code of an answer that is not the expected reply.
pub(super) fn refusal(answer: GroupAnswer) -> i16 {
    answer.err().unwrap_or(ErrorCode::UnknownServerError).code()
}

/// The client's address as Java prints it: `/10.0.0.1`.
fn client_host(address: IpAddr) -> Str {
    Str::from(match address.to_canonical() {
        IpAddr::V4(address) => format!("/{address}"),
        IpAddr::V6(address) => {
            let parts = address.segments().map(|part| format!("{part:x}"));
            format!("/{}", parts.join(":"))
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_look_as_in_java() {
        for (address, host) in [
            ("10.0.0.1", "/10.0.0.1"),
            ("::1", "/0:0:0:0:0:0:0:1"),
            ("::ffff:10.0.0.1", "/10.0.0.1"),
            ("2001:db8::ff00:42:8329", "/2001:db8:0:0:0:ff00:42:8329"),
        ] {
            assert_eq!(client_host(address.parse().expect("it is an address")), host);
        }
    }
}
