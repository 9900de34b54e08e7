//! Connections between processes.

use std::net::{IpAddr, SocketAddr};
use std::task::{Context, Poll};

use milena_types::SecurityProtocol;

use crate::io::{AsyncRead, AsyncWrite, ErrorKind, Result};
use crate::{BoxFuture, File};

/// Opens listeners and connections.
pub trait Network: Send + Sync + 'static {
    /// Listens on `host:port`. For port 0, the system chooses a port.
    fn listen<'a>(&'a self, host: &'a str, port: u16) -> BoxFuture<'a, Result<Box<dyn Listener>>>;
    /// Connects to `host:port`. `host` is an address or a host name.
    fn connect<'a>(&'a self, host: &'a str, port: u16) -> BoxFuture<'a, Result<Connection>>;
    /// The canonical name of this machine. Not supported by networks without host names.
    fn host_name(&self) -> BoxFuture<'_, Result<String>> {
        Box::pin(async { Err(ErrorKind::Unsupported.into()) })
    }
    /// The addresses of `host`, at least one. Not supported by networks without host names.
    fn resolve<'a>(&'a self, _host: &'a str) -> BoxFuture<'a, Result<Vec<IpAddr>>> {
        Box::pin(async { Err(ErrorKind::Unsupported.into()) })
    }
}

/// Accepts connections. The port is closed when this is dropped.
pub trait Listener: Send + Sync {
    /// The actual address of the listener.
    fn local_addr(&self) -> SocketAddr;
    /// Waits for the next connection. An error concerns only one connection or a temporary lack of
    /// resources, so the caller continues after a pause.
    fn accept<'a>(&'a mut self) -> BoxFuture<'a, Result<Connection>>;
}

/// What the transport knows about the other side.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ConnectionSecurity {
    /// The security protocol.
    pub protocol: SecurityProtocol,
    /// The distinguished name in the other side's certificate, if the transport has verified one.
    pub tls_identity: Option<String>,
}

impl ConnectionSecurity {
    /// An unencrypted connection.
    pub const PLAINTEXT: ConnectionSecurity = ConnectionSecurity {
        protocol: SecurityProtocol::Plaintext,
        tls_identity: None,
    };
}

/// A byte stream. It has two halves, because they are often used by different tasks.
pub struct Connection {
    /// The local address.
    pub local: SocketAddr,
    /// The remote address.
    pub peer: SocketAddr,
    /// What is known about the other side.
    pub security: ConnectionSecurity,
    /// The receiving half.
    pub read: Box<dyn ReadHalf>,
    /// The sending half.
    pub write: Box<dyn WriteHalf>,
}

/// The receiving half of a connection. It uses poll functions, so that a read needs one virtual
/// call and no allocation.
pub trait ReadHalf: AsyncRead + Send + Unpin {}

/// The sending half of a connection. Dropping both halves closes the connection normally.
pub trait WriteHalf: AsyncWrite + Send + Unpin {
    /// Sends up to `len` bytes of `file` from `offset`, if possible without copying them into the
    /// process. It may send fewer bytes. 0 means the end of the file.
    fn poll_send_file(
        &mut self,
        cx: &mut Context<'_>,
        file: &dyn File,
        offset: u64,
        len: usize,
    ) -> Poll<Result<usize>>;

    /// Resets the connection instead of closing it normally.
    fn abort(&mut self);
}

impl dyn WriteHalf + '_ {
    /// Sends exactly `len` bytes of `file`. Fails with `UnexpectedEof` if the file is too short.
    /// Then the connection is unusable, because the receiver expects the missing bytes.
    pub async fn send_file(
        &mut self,
        file: &dyn File,
        mut offset: u64,
        mut len: usize,
    ) -> Result<()> {
        while len > 0 {
            let sent =
                std::future::poll_fn(|cx| self.poll_send_file(cx, file, offset, len)).await?;
            if sent == 0 {
                return Err(crate::io::ErrorKind::UnexpectedEof.into());
            }

            offset += sent as u64;
            len -= sent;
        }

        Ok(())
    }
}
