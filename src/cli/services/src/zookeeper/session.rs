//! The three requests of ZooKeeper's protocol with which brokers can see each other.

use std::time::Duration;

use milena_config::Endpoint;
use milena_runtime::io::{self, AsyncReadExt, AsyncWriteExt};
use milena_runtime::{Connection, Runtime};

/// The shortest that a server with the usual settings grants.
const SESSION_MS: i32 = 4_000;
/// ZooKeeper's own limit.
const REPLY_BYTES_MAX: usize = 1 << 20;

const CREATE: i32 = 1;
const GET_CHILDREN: i32 = 8;
const EPHEMERAL: i32 = 1;
const READ_PERMISSION: i32 = 1;
const NO_NODE: i32 = -101;
const NODE_EXISTS: i32 = -110;

pub struct Session {
    connection: Connection,
    /// How long the server keeps the entries of a client that has gone.
    pub timeout: Duration,
    last_request: i32,
}

impl Session {
    pub async fn open(runtime: &Runtime, server: &Endpoint) -> io::Result<Session> {
        let mut connection = runtime.network.connect(&server.host, server.port).await?;

        // The protocol's version and the last change seen; then no session id and no password.
        let request = [vec![0; 4 + 8], int(SESSION_MS), vec![0; 8], sized(&[0; 16])];
        let reply = exchange(&mut connection, &request.concat()).await?;
        let mut reply = reply.as_slice();
        let _version = take_int(&mut reply)?;
        let millis = u64::try_from(take_int(&mut reply)?).map_err(io::Error::other)?;

        Ok(Session {
            connection,
            timeout: Duration::from_millis(millis),
            last_request: 0,
        })
    }

    /// Adds an empty entry to the root, which the server removes when this session has ended.
    pub async fn announce(&mut self, name: &str) -> io::Result<()> {
        let path = sized(format!("/{name}").as_bytes());
        let one_acl = [
            int(1),
            int(READ_PERMISSION),
            sized(b"world"),
            sized(b"anyone"),
        ];
        let request = [path, sized(b""), one_acl.concat(), int(EPHEMERAL)];
        self.call(CREATE, request.concat()).await?;
        Ok(())
    }

    /// The names below `path`, which need not exist.
    pub async fn names(&mut self, path: &str) -> io::Result<Vec<String>> {
        let without_watch = vec![0];
        let reply = self
            .call(
                GET_CHILDREN,
                [sized(path.as_bytes()), without_watch].concat(),
            )
            .await?;
        let mut reply = reply.as_slice();

        let mut names = Vec::new();
        for _ in 0..take_int(&mut reply)? {
            let length = usize::try_from(take_int(&mut reply)?).map_err(io::Error::other)?;
            names.push(String::from_utf8_lossy(take(&mut reply, length)?).into_owned());
        }
        Ok(names)
    }

    async fn call(&mut self, operation: i32, body: Vec<u8>) -> io::Result<Vec<u8>> {
        self.last_request = self.last_request % i32::MAX + 1;
        let request = [int(self.last_request), int(operation), body].concat();

        let reply = exchange(&mut self.connection, &request).await?;
        let mut reply = reply.as_slice();
        let _request_and_change = take(&mut reply, 4 + 8)?;
        match take_int(&mut reply)? {
            0 | NODE_EXISTS => Ok(reply.to_vec()),
            // An empty list.
            NO_NODE => Ok(int(0)),
            code => Err(io::Error::other(format!("ZooKeeper's error {code}"))),
        }
    }
}

async fn exchange(connection: &mut Connection, request: &[u8]) -> io::Result<Vec<u8>> {
    connection.write.write_all(&sized(request)).await?;
    connection.write.flush().await?;

    let length = connection.read.read_u32().await? as usize;
    if length > REPLY_BYTES_MAX {
        return Err(io::ErrorKind::InvalidData.into());
    }
    let mut reply = vec![0; length];
    connection.read.read_exact(&mut reply).await?;
    Ok(reply)
}

fn int(number: i32) -> Vec<u8> {
    number.to_be_bytes().to_vec()
}

fn sized(bytes: &[u8]) -> Vec<u8> {
    let length = i32::try_from(bytes.len()).expect("requests are short");
    [int(length), bytes.to_vec()].concat()
}

fn take<'a>(bytes: &mut &'a [u8], length: usize) -> io::Result<&'a [u8]> {
    Ok(bytes
        .split_off(..length)
        .ok_or(io::ErrorKind::UnexpectedEof)?)
}

fn take_int(bytes: &mut &[u8]) -> io::Result<i32> {
    let four = take(bytes, 4)?.try_into().expect("they are four");
    Ok(i32::from_be_bytes(four))
}
