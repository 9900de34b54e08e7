//! The handshake of either side. rustls limits its size: a message has at most 64 KiB.

use std::future::poll_fn;

use milena_runtime::io::AsyncWriteExt;
use milena_runtime::{Connection, ConnectionSecurity, Runtime, SecurityProtocol, io};

use crate::HandshakeError;
use crate::stream::{self, Incoming};
use crate::x509::certificate::Certificate;

/// The record of TLS 1.2 with the fatal alert that Java sends to a client without a certificate.
const BAD_CERTIFICATE: [u8; 7] = [21, 3, 3, 0, 2, 2, 42];

/// Runs the handshake of `tls` on `connection`, and returns the encrypted connection.
pub(crate) async fn handshake(
    runtime: &Runtime,
    mut tls: rustls::Connection,
    connection: Connection,
) -> Result<Connection, HandshakeError> {
    let Connection {
        local,
        peer,
        read,
        mut write,
        ..
    } = connection;

    let mut incoming = Incoming::new(read);
    loop {
        poll_fn(|cx| stream::poll_send(&mut tls, &mut *write, cx)).await?;
        if !tls.is_handshaking() {
            break;
        }
        if incoming.is_empty() && poll_fn(|cx| incoming.poll_fill(cx, 0)).await? == 0 {
            return Err(closed(&tls).into());
        }

        if let Err(error) = incoming.feed(&mut tls) {
            // An alert tells the other side why. The first error matters more than one in sending
            // it.
            let is_tls12 = tls.protocol_version() == Some(rustls::ProtocolVersion::TLSv1_2);
            let is_server = matches!(tls, rustls::Connection::Server(_));
            if is_tls12 && is_server && error == rustls::Error::NoCertificatesPresented {
                // rustls would send certificate_required, which TLS 1.2 does not have.
                let _ = write.write_all(&BAD_CERTIFICATE).await;
            } else {
                let _ = poll_fn(|cx| stream::poll_send(&mut tls, &mut *write, cx)).await;
            }
            return Err(error.into());
        }
    }

    let tls_identity = match tls.peer_certificates() {
        Some([leaf, ..]) => Some(Certificate::parse(leaf)?.subject()),
        _ => None,
    };
    let security = ConnectionSecurity {
        protocol: SecurityProtocol::Ssl,
        tls_identity,
    };

    let (read, write) = stream::halves(runtime, tls, incoming, write);
    Ok(Connection {
        local,
        peer,
        security,
        read,
        write,
    })
}

fn closed(tls: &rustls::Connection) -> io::Error {
    let text = match tls {
        rustls::Connection::Client(client) if client.protocol_version().is_none() => {
            "the server closed the connection at the start of the TLS handshake; \
             the listener may not use TLS"
        }
        _ => "the connection was closed during the TLS handshake",
    };
    io::Error::new(io::ErrorKind::UnexpectedEof, text)
}
