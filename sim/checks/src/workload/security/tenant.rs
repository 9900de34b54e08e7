//! A user who takes of what all users of a broker share. It is a super user, so that only limits
//! can refuse it.

use std::time::Duration;

use bytes::BufMut;
use milena_rpc::{RpcClient, RpcConfig, RpcError};
use milena_runtime::io::AsyncWriteExt;
use milena_runtime::{Connection, Runtime};
use milena_types::{ErrorCode, Offset};
use milena_wire::Str;
use milena_wire::messages::describe_groups_request::DescribeGroupsRequest;
use milena_wire::messages::share_fetch_request::ShareFetchRequest;

use super::session::security;
use crate::plan::security::{TOPICS, plain_password};
use crate::plan::{PORT, Plan};
use crate::workload::RunContext;
use crate::workload::requests::{Identity, Partition, committed, new_producer, produced};

/// Enough to send half of the largest request.
const UPLOAD_TIME: Duration = Duration::from_secs(2);
/// The time limit of a request. A broker waits three times as long for an upload that has stalled.
const TIMEOUT: Duration = Duration::from_secs(10);

/// The keys and versions of the requests of a login.
const SASL_HANDSHAKE: (i16, i16) = (17, 1);
const SASL_AUTHENTICATE: (i16, i16) = (36, 0);

/// What a broker has a limited amount of.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Resource {
    Producers,
    Groups,
    ShareSessions,
    RequestMemory,
}

/// The result of asking for a resource.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Answer {
    Granted,
    /// Its limit was in the way.
    Refused,
}

/// A user with a connection to one broker.
pub(crate) struct Tenant {
    runtime: Runtime,
    user: &'static str,
    host: String,
    connection: RpcClient,
}

impl Tenant {
    pub(crate) async fn connect(
        context: &RunContext,
        runtime: &Runtime,
        user: &'static str,
        broker: u16,
    ) -> Option<Tenant> {
        // All tenants have the same address and client id. The errors of this id need no cause.
        let config = RpcConfig {
            request_timeout: TIMEOUT,
            security: security(context, user, &plain_password(user)),
            ..RpcConfig::new("raw")
        };
        let host = Plan::node_name(broker);
        let connection = RpcClient::connect_with(runtime, &host, PORT, &config)
            .await
            .ok()?;

        Some(Tenant {
            runtime: runtime.clone(),
            user,
            host,
            connection,
        })
    }

    /// Asks for the piece of `resource` with this `number`. `None` if the answer says nothing about
    /// the limit, as when another broker is the leader.
    pub(crate) async fn take(&self, resource: Resource, number: u16) -> Option<Answer> {
        let (code, refusal) = match resource {
            Resource::Producers => (self.open_producer().await?, ErrorCode::NotEnoughReplicas),
            Resource::Groups => (
                self.create_group(number).await?,
                ErrorCode::GroupMaxSizeReached,
            ),
            Resource::ShareSessions => (
                self.open_share_session(number).await?,
                ErrorCode::ShareSessionLimitReached,
            ),
            Resource::RequestMemory => return self.send_large_request().await,
        };

        match ErrorCode::from_wire(code)? {
            ErrorCode::None => Some(Answer::Granted),
            error => (error == refusal).then_some(Answer::Refused),
        }
    }

    /// Opens a further connection, and sends only half of a request of `bytes`.
    pub(crate) async fn stall_upload(&self, bytes: u32) -> Option<Connection> {
        let token = format!("\0{}\0{}", self.user, plain_password(self.user));
        let mut login: Vec<u8> = Vec::new();
        login.put_u32(token.len() as u32);
        login.put_slice(token.as_bytes());

        let mut sent = frame(SASL_HANDSHAKE, b"\0\x05PLAIN");
        sent.extend(frame(SASL_AUTHENTICATE, &login));
        sent.put_u32(bytes);
        sent.put_bytes(0, bytes as usize / 2);

        let mut connection = self.runtime.network.connect(&self.host, PORT).await.ok()?;
        // The broker reads no further while the upload waits for memory.
        let writing = connection.write.write_all(&sent);
        let written = self.runtime.timeout(UPLOAD_TIME, writing).await;
        written.unwrap_or(Ok(())).ok()?;
        Some(connection)
    }

    async fn open_producer(&self) -> Option<i16> {
        let mut batch = new_producer(&self.connection).await?.batch(0);
        batch.append(self.runtime.clock.wall(), Some(b"key"), None, &[]);

        // With `acks=1`, only the budget can cause `NOT_ENOUGH_REPLICAS`.
        let partition = Partition::by_name(TOPICS[0], 0);
        let mut request = partition.produce(&[batch.build(Offset::ZERO)], 1_000);
        request.acks = 1;
        let response = self.connection.call_at(9, &request).await.ok()?;
        Some(produced(response)?.error_code)
    }

    async fn create_group(&self, number: u16) -> Option<i16> {
        // `Aa` and `BB` have the same hash in Java, so all these groups have the same coordinator.
        let id: String = format!("{number:016b}")
            .replace('0', "Aa")
            .replace('1', "BB");
        let partition = Partition::by_name(TOPICS[0], 0);
        let request = Identity::outside(id.into()).commit(partition, 0, Str::new());
        committed(self.connection.call_at(8, &request).await.ok()?)
    }

    async fn open_share_session(&self, number: u16) -> Option<i16> {
        let request = ShareFetchRequest {
            group_id: Some(self.user.into()),
            member_id: Some(number.to_string().into()),
            ..Default::default()
        };
        Some(self.connection.call(&request).await.ok()?.error_code)
    }

    async fn send_large_request(&self) -> Option<Answer> {
        let request = DescribeGroupsRequest {
            groups: vec![Str::from("g".repeat(5_000))],
            ..Default::default()
        };
        match self.connection.call(&request).await {
            Ok(_) => Some(Answer::Granted),
            Err(RpcError::TimedOut { .. }) => Some(Answer::Refused),
            Err(_) => None,
        }
    }
}

/// A request with the correlation id 0 and an empty client id.
fn frame((key, version): (i16, i16), body: &[u8]) -> Vec<u8> {
    const HEADER_BYTES: usize = 10;

    let mut frame = Vec::new();
    frame.put_u32((HEADER_BYTES + body.len()) as u32);
    frame.put_i16(key);
    frame.put_i16(version);
    frame.put_i32(0);
    frame.put_i16(0);
    frame.put_slice(body);
    frame
}
