//! Opens clients and connections to the nodes of a plan. If the plan has security, they log in as a
//! user that may do everything. A client that is opened in another way is shut out of such a plan.

use milena_client::{Client, ClientConfig, HostPort};
use milena_rpc::{ClientSecurity, RpcClient, RpcConfig, RpcError};
use milena_runtime::io::{self, AsyncReadExt, AsyncWriteExt};
use milena_runtime::{Connection, Runtime};
use milena_security::sasl::{Mechanism, SaslClient};
use milena_wire::messages::sasl_authenticate_request::SaslAuthenticateRequest;
use milena_wire::messages::sasl_handshake_request::SaslHandshakeRequest;
use milena_wire::{Piece, Request, frame};

use super::Cluster;
use crate::plan::security::{APP_USER, plain_password};

/// The version of SaslHandshake after which SaslAuthenticate follows, and a version of that.
const SASL_VERSION: i16 = 1;

impl Cluster {
    /// The login of the plan's clients and services.
    pub fn login(&self) -> ClientSecurity {
        if !self.plan.is_secured() {
            return ClientSecurity::default();
        }

        let password = plain_password(APP_USER);
        let sasl = SaslClient::with_password(Mechanism::Plain, APP_USER, &password);
        ClientSecurity::new(None, Some(sasl))
    }

    /// A client on the machine of `runtime`.
    pub fn open_client(
        &self,
        runtime: &Runtime,
        bootstrap: Vec<HostPort>,
        config: ClientConfig,
    ) -> Client {
        Client::with_security(runtime, bootstrap, config, self.login().into())
    }

    /// A connection for single requests. The login replaces that of `config`.
    pub async fn connect(
        &self,
        runtime: &Runtime,
        host: &str,
        port: u16,
        config: RpcConfig,
    ) -> Result<RpcClient, RpcError> {
        let config = RpcConfig {
            security: self.login(),
            ..config
        };
        RpcClient::connect_with(runtime, host, port, &config).await
    }

    /// A connection for raw bytes. It waits for the login without a time limit.
    pub async fn connect_raw(
        &self,
        runtime: &Runtime,
        host: &str,
        port: u16,
    ) -> io::Result<Connection> {
        let mut connection = runtime.network.connect(host, port).await?;
        if !self.plan.is_secured() {
            return Ok(connection);
        }

        let handshake = SaslHandshakeRequest {
            mechanism: "PLAIN".into(),
        };
        exchange(&mut connection, &handshake).await?;

        let authenticate = SaslAuthenticateRequest {
            auth_bytes: format!("\0{APP_USER}\0{}", plain_password(APP_USER)).into(),
            ..Default::default()
        };
        exchange(&mut connection, &authenticate).await?;
        Ok(connection)
    }
}

/// Sends a request of a login and skips its response: after a refusal the node closes the
/// connection.
async fn exchange<R: Request>(connection: &mut Connection, request: &R) -> io::Result<()> {
    let pieces = frame::encode_request(0, None, SASL_VERSION, request).expect("it is valid");
    for piece in pieces {
        if let Piece::Bytes(bytes) = piece {
            connection.write.write_all(&bytes).await?;
        }
    }

    let length = connection.read.read_u32().await?;
    let mut response = vec![0; length as usize];
    connection.read.read_exact(&mut response).await?;
    Ok(())
}
