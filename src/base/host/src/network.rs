//! TCP connections and listeners, by address or host name.

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use milena_runtime::{BoxFuture, Connection, ConnectionSecurity, Listener, Network, reworded};
use tokio::net::{TcpListener, TcpSocket, TcpStream};

use crate::{host_name, stream};

/// The maximum number of connections that the system queues for a listener; the system's own limit
/// (net.core.somaxconn) may be lower. Kafka uses 50. A larger queue avoids refused connections
/// after a restart.
const ACCEPT_BACKLOG: u32 = 1024;

/// The TCP network of the system.
pub(crate) struct TcpNetwork;

impl Network for TcpNetwork {
    fn listen<'a>(
        &'a self,
        host: &'a str,
        port: u16,
    ) -> BoxFuture<'a, io::Result<Box<dyn Listener>>> {
        Box::pin(async move {
            // As in Java, 0.0.0.0 includes IPv6. It keeps its name in the listener's address.
            let is_ipv4_wildcard = host == "0.0.0.0";
            let candidates = if host.is_empty() || is_ipv4_wildcard {
                every_interface(port).to_vec()
            } else {
                addresses(host, port).await?
            };

            let mut last_error = None;
            for address in candidates {
                match bind(address) {
                    Ok(listener) => {
                        let mut local = listener.local_addr()?;
                        if is_ipv4_wildcard {
                            local.set_ip(Ipv4Addr::UNSPECIFIED.into());
                        }
                        return Ok(Box::new(TcpPort { listener, local }) as Box<dyn Listener>);
                    }
                    Err(error) => last_error = Some(error),
                }
            }

            Err(failed("listen on", &show(host, port), last_error))
        })
    }

    fn connect<'a>(&'a self, host: &'a str, port: u16) -> BoxFuture<'a, io::Result<Connection>> {
        Box::pin(async move {
            let mut last_error = None;
            for address in addresses(host, port).await? {
                match connect_to(address).await {
                    Ok(stream) => return connection(stream, address),
                    Err(error) => last_error = Some(error),
                }
            }

            Err(failed("connect to", &show(host, port), last_error))
        })
    }

    fn host_name(&self) -> BoxFuture<'_, io::Result<String>> {
        Box::pin(async {
            tokio::task::spawn_blocking(host_name::canonical)
                .await
                .map_err(io::Error::other)?
        })
    }

    fn resolve<'a>(&'a self, host: &'a str) -> BoxFuture<'a, io::Result<Vec<IpAddr>>> {
        Box::pin(async move {
            let found = addresses(host, 0).await?;
            if found.is_empty() {
                return Err(failed("resolve", host, None));
            }
            Ok(found
                .iter()
                .map(|address| address.ip().to_canonical())
                .collect())
        })
    }
}

struct TcpPort {
    listener: TcpListener,
    local: SocketAddr,
}

impl Listener for TcpPort {
    fn local_addr(&self) -> SocketAddr {
        self.local
    }

    fn accept<'a>(&'a mut self) -> BoxFuture<'a, io::Result<Connection>> {
        Box::pin(async move {
            let (stream, peer) = self.listener.accept().await?;
            connection(stream, peer)
        })
    }
}

/// Connects to `address`, and fails if the socket is connected to itself. That can happen if no
/// process listens on the port and the system chooses the same port as the local one. The
/// connection would then block the port for the process that should listen there.
async fn connect_to(address: SocketAddr) -> io::Result<TcpStream> {
    let stream = TcpStream::connect(address).await?;
    if stream.local_addr()? == address {
        return Err(io::ErrorKind::ConnectionRefused.into());
    }
    Ok(stream)
}

fn connection(stream: TcpStream, peer: SocketAddr) -> io::Result<Connection> {
    // replies are written completely, so waiting for more data would only delay them
    stream.set_nodelay(true)?;
    // as in Kafka, to detect clients that disappeared without closing the connection
    rustix::net::sockopt::set_socket_keepalive(&stream, true)?;

    let local = stream.local_addr()?;
    let (read, write) = stream::halves(stream);
    Ok(Connection {
        local: plain(local),
        peer: plain(peer),
        security: ConnectionSecurity::PLAINTEXT,
        read: Box::new(read),
        write: Box::new(write),
    })
}

fn bind(address: SocketAddr) -> io::Result<TcpListener> {
    let socket = if address.is_ipv6() {
        let socket = TcpSocket::new_v6()?;
        // otherwise net.ipv6.bindv6only decides whether the wildcard address accepts IPv4
        rustix::net::sockopt::set_ipv6_v6only(&socket, false)?;
        socket
    } else {
        TcpSocket::new_v4()?
    };

    // allows a restarted server to listen while old connections are in TIME_WAIT
    socket.set_reuseaddr(true)?;
    socket.bind(address)?;
    socket.listen(ACCEPT_BACKLOG)
}

/// The IPv6 wildcard address accepts IPv4 connections too. The IPv4 address is for systems without
/// IPv6.
fn every_interface(port: u16) -> [SocketAddr; 2] {
    [
        (Ipv6Addr::UNSPECIFIED, port).into(),
        (Ipv4Addr::UNSPECIFIED, port).into(),
    ]
}

async fn addresses(host: &str, port: u16) -> io::Result<Vec<SocketAddr>> {
    let bare = host
        .strip_prefix('[')
        .and_then(|rest| rest.strip_suffix(']'))
        .unwrap_or(host);
    if let Ok(address) = bare.parse::<IpAddr>() {
        return Ok(vec![(address, port).into()]);
    }

    match tokio::net::lookup_host((host, port)).await {
        Ok(found) => Ok(found.collect()),
        Err(error) => Err(io::Error::new(
            error.kind(),
            format!("cannot find an address for the host name {host:?}: {error}"),
        )),
    }
}

/// Converts an IPv4-mapped IPv6 address to IPv4.
fn plain(address: SocketAddr) -> SocketAddr {
    (address.ip().to_canonical(), address.port()).into()
}

fn show(host: &str, port: u16) -> String {
    if host.contains(':') && !host.starts_with('[') {
        format!("[{host}]:{port}")
    } else {
        format!("{host}:{port}")
    }
}

fn failed(verb: &str, shown: &str, error: Option<io::Error>) -> io::Error {
    match error {
        Some(error) => reworded(&error, format!("cannot {verb} {shown}: {error}")),
        None => io::Error::new(
            io::ErrorKind::NotFound,
            format!("cannot {verb} {shown}: the name has no address"),
        ),
    }
}
