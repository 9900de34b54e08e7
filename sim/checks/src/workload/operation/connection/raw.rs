//! Sends and receives raw bytes, for clients that misbehave or check exact replies.

use milena_runtime::io::{AsyncReadExt, AsyncWriteExt, Error, ErrorKind, Result};
use milena_runtime::{Connection, Runtime};

use crate::plan::{NODE, PORT};

/// The largest reply that is read.
const REPLY_MAX: usize = 1 << 20;
/// ApiVersions, version 0.
pub(super) const API_VERSIONS: i16 = 18;
/// Metadata, version 1.
pub(super) const METADATA: i16 = 3;

/// Connects to the node without logging in.
pub(super) async fn connect(runtime: &Runtime) -> Result<Connection> {
    runtime.network.connect(NODE, PORT).await
}

/// A request as a frame: ApiVersions (version 0) or Metadata of all topics (version 1).
pub(super) fn request(api: i16, correlation: i32) -> Vec<u8> {
    let version: i16 = if api == METADATA { 1 } else { 0 };
    let client_id = b"raw";

    let mut body = Vec::new();
    body.extend(api.to_be_bytes());
    body.extend(version.to_be_bytes());
    body.extend(correlation.to_be_bytes());
    body.extend((client_id.len() as i16).to_be_bytes());
    body.extend(client_id);
    if api == METADATA {
        // A null array asks for all topics.
        body.extend((-1_i32).to_be_bytes());
    }

    let mut frame = (body.len() as i32).to_be_bytes().to_vec();
    frame.extend(body);
    frame
}

/// Sends bytes.
pub(super) async fn send(connection: &mut Connection, bytes: &[u8]) -> Result<()> {
    connection.write.write_all(bytes).await
}

/// Reads one reply and returns its correlation id.
pub(super) async fn reply(connection: &mut Connection) -> Result<i32> {
    let mut head = [0; 8];
    connection.read.read_exact(&mut head).await?;
    let len = i32::from_be_bytes(head[..4].try_into().expect("four bytes"));
    let correlation = i32::from_be_bytes(head[4..].try_into().expect("four bytes"));

    // The length includes the correlation id.
    let rest = match usize::try_from(len) {
        Ok(len) if (4..=REPLY_MAX + 4).contains(&len) => len - 4,
        _ => {
            return Err(Error::new(
                ErrorKind::InvalidData,
                format!("a reply of {len} bytes"),
            ));
        }
    };
    let mut body = vec![0; rest];
    connection.read.read_exact(&mut body).await?;
    Ok(correlation)
}

/// Waits until the node closes the connection, and ignores replies.
pub(super) async fn until_closed(connection: &mut Connection) {
    let mut bytes = [0; 512];
    while matches!(connection.read.read(&mut bytes).await, Ok(1..)) {}
}
