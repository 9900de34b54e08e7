//! Carries the requests of a real connection to a simulated node, and its responses back. All real
//! clients share one simulated machine, so the faults of its links strike them.

use std::time::Duration;

use bytes::Bytes;
use milena_runtime::io::{self, AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use milena_runtime::sync::mpsc;
use milena_runtime::{Connection, WriteHalf, select};
use milena_types::NodeId;
use milena_wire::messages::produce_request::ProduceRequest;
use milena_wire::{ApiKey, frame};

use super::ports::RealClient;
use super::{Outside, Served, aim};
use crate::cluster::Cluster;
use crate::judge::Peer;
use crate::plan::OUTSIDE_PORT;

/// The limit on a request: the default of `socket.request.max.bytes`.
const REQUEST_BYTES_MAX: u32 = 100 << 20;
/// How many requests are read ahead. Clients send up to five, and behind those is the end of the
/// connection, which must be seen.
const READ_AHEAD: usize = 8;
/// For how long the requests of a client that has gone may still reach the node. A producer with
/// acks=0 closes right after its last one.
const LINGER: Duration = Duration::from_secs(60);
/// How often a request that waits for its response looks whether its node has restarted.
const RESTART_POLL_INTERVAL: Duration = Duration::from_millis(200);

/// The simulated connection that belongs to a real one.
pub(super) struct BrokerConnection {
    /// The node at its other end.
    member: Cluster,
    /// The process of that node which has accepted it.
    incarnation: u64,
    connection: Connection,
}

impl BrokerConnection {
    async fn open(served: &Served, index: u16, entrance: u16) -> io::Result<BrokerConnection> {
        let member = served.cluster.members().nth(index.into());
        let member = member.expect("each port has a node");

        let machine = served.cluster.client(0);
        let runtime = machine.runtime().expect("no fault ends the first client");
        let host = member.node.name();
        let connection = runtime
            .network
            .connect(&host, OUTSIDE_PORT + entrance)
            .await?;

        Ok(BrokerConnection {
            incarnation: member.node.incarnation(),
            member,
            connection,
        })
    }

    /// The node at its other end.
    pub fn node(&self) -> NodeId {
        self.member.node_id()
    }

    /// Sends a request and returns its response; `None` for a Produce with acks=0. Neither frame has
    /// its length.
    pub async fn call(&mut self, request: Bytes) -> io::Result<Option<Bytes>> {
        write_frame(&mut self.connection.write, &request).await?;
        if has_no_response(request) {
            return Ok(None);
        }

        // A machine that has lost its power resets the connection at the next bytes that it gets
        // after its start. The client's next requests wait here and never get there, so without this
        // the client would wait for its timeout, long after the node is back.
        let restarted = async {
            while self.member.node.incarnation() == self.incarnation {
                self.member.world.sleep(RESTART_POLL_INTERVAL).await;
            }
        };
        select! {
            response = read_frame(&mut self.connection.read, u32::MAX) => response.map(Some),
            () = restarted => Err(io::ErrorKind::ConnectionReset.into()),
        }
    }

    /// Returns when the node has closed the connection. It sends nothing between two calls.
    async fn closed(&mut self) {
        let _ = self.connection.read.read_u8().await;
    }
}

/// Relays for `client` until one side closes.
pub(super) fn start(served: &Served, outside: &Outside, client: RealClient) {
    let relaying = relay(served.clone(), outside.clone(), client);
    served.cluster.spawn("relay", relaying);
}

async fn relay(served: Served, outside: Outside, client: RealClient) {
    let Connection {
        mut read,
        mut write,
        ..
    } = client.connection;
    let (sender, requests) = mpsc::channel(READ_AHEAD);

    let peer = served.peer(client.entrance);
    let node = NodeId(i32::from(client.node) + 1);
    let number = served.cluster.world.serial();
    served.lock().connections.insert(number, (peer, node));
    *served.lock().connects.entry(node).or_default() += 1;

    let reading = async {
        // An invalid length ends the connection, as it does at a broker.
        while let Ok(request) = outside.wait(read_frame(&mut read, REQUEST_BYTES_MAX)).await {
            if sender.send(request).await.is_err() {
                break;
            }
        }

        drop(sender);
        served.lock().connections.remove(&number);
        served.cluster.world.sleep(LINGER).await;
    };
    let answering = answer(&served, &outside, client.node, peer, requests, &mut write);

    let ended = select! {
        ended = answering => ended,
        () = reading => Ok(()),
    };
    if ended.is_err() {
        write.abort();
    }
    served.lock().connections.remove(&number);
    drop(client.permit);
}

/// Answers one request after the other, as a broker does.
async fn answer(
    served: &Served,
    outside: &Outside,
    node: u16,
    peer: Peer,
    mut requests: mpsc::Receiver<Bytes>,
    client: &mut Box<dyn WriteHalf>,
) -> io::Result<()> {
    let mut broker = BrokerConnection::open(served, node, peer.copy).await?;

    loop {
        let request = select! {
            request = requests.recv() => request,
            () = broker.closed() => None,
        };
        let Some(request) = request else {
            return Ok(());
        };

        let has_left = || requests.is_closed();
        let is_of_script = served.copies == Some(peer.copy);
        let response = if is_of_script {
            broker.call(request).await?
        } else {
            aim::exchange(served, &mut broker, peer, request, has_left).await?
        };
        if let Some(response) = response {
            outside.wait(write_frame(client, &response)).await?;
        }
    }
}

fn has_no_response(mut request: Bytes) -> bool {
    let Ok(header) = frame::decode_request_header(&mut request) else {
        return false;
    };
    if ApiKey::from_wire(header.api_key) != Some(ApiKey::Produce) {
        return false;
    }

    let produce = milena_wire::decode::<ProduceRequest>(request, header.api_version);
    produce.is_ok_and(|produce| produce.acks == 0)
}

async fn read_frame(stream: &mut (impl AsyncRead + Unpin), bytes_max: u32) -> io::Result<Bytes> {
    let length = stream.read_u32().await?;
    if length > bytes_max {
        return Err(io::ErrorKind::InvalidData.into());
    }

    // The buffer grows with what arrives, not with what is announced.
    let mut frame = Vec::new();
    stream.take(length.into()).read_to_end(&mut frame).await?;
    if frame.len() < length as usize {
        return Err(io::ErrorKind::UnexpectedEof.into());
    }
    Ok(frame.into())
}

async fn write_frame(stream: &mut (impl AsyncWrite + Unpin), frame: &[u8]) -> io::Result<()> {
    let length = (frame.len() as u32).to_be_bytes();
    stream.write_all(&[&length[..], frame].concat()).await
}
