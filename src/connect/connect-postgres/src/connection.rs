//! One connection to Postgres: login, queries, and the messages of replication.

use std::time::Duration;

use bytes::{Buf, BytesMut};
use milena_runtime::io::{AsyncReadExt, AsyncWriteExt};
use milena_runtime::{BoxFuture, Runtime, select};
use milena_tls::HandshakeError;
use postgres_protocol::authentication::md5_hash;
use postgres_protocol::authentication::sasl::{ChannelBinding, SCRAM_SHA_256, ScramSha256};
use postgres_protocol::message::frontend;

use crate::frame::{self, Failure, Fields, Frame, Result};
use crate::tls::{self, Mode, Tls};

const LOGIN_TIMEOUT: Duration = Duration::from_secs(30);
pub const READ_BYTES: usize = 128 << 10;
/// The most that the server may send while it does not read.
const MAX_EARLY_BYTES: usize = 64 << 20;

/// The SQLSTATE for a connection that no line of pg_hba.conf allows.
const NOT_AUTHORIZED: &str = "28000";

// The kinds of the server's Authentication message.
const AUTHENTICATION_OK: u32 = 0;
const AUTHENTICATION_CLEARTEXT: u32 = 3;
const AUTHENTICATION_MD5: u32 = 5;
const AUTHENTICATION_SASL: u32 = 10;

/// Values travel as text, so their format must not depend on the settings of the server.
/// It is one statement, since older servers take no more on a replication connection.
const FORMATS: &str = "SELECT set_config('DateStyle', 'ISO', false), \
    set_config('IntervalStyle', 'postgres', false), \
    set_config('TimeZone', 'UTC', false), \
    set_config('extra_float_digits', '3', false), \
    set_config('bytea_output', 'hex', false), \
    set_config('standard_conforming_strings', 'on', false)";

/// Where to connect, and as which user. It has no `Debug`, since it holds a password.
#[derive(Clone, PartialEq)]
pub struct Login {
    pub host: String,
    pub port: u16,
    pub database: String,
    pub user: String,
    pub password: String,
    pub tls: Tls,
    /// Further parameters of the session.
    pub parameters: Vec<(&'static str, String)>,
    /// How long the server may be silent during a query.
    pub timeout: Duration,
}

/// A row of a query, with an empty string for NULL.
pub type Row = Vec<String>;

pub struct Connection {
    runtime: Runtime,
    socket: milena_runtime::Connection,
    address: String,
    timeout: Duration,
    input: BytesMut,
    /// What the next `send` writes.
    pub output: BytesMut,
    /// The major version of the server.
    pub version: u32,
    /// Whether notices and warnings count as messages.
    pub returns_notices: bool,
}

/// The error of postgres-protocol for text that a message cannot hold.
pub fn unsendable(error: impl std::fmt::Display) -> Failure {
    Failure::Unusable(format!(
        "A name or statement cannot be sent to Postgres: {error}"
    ))
}

fn unreachable(address: &str, reason: impl std::fmt::Display) -> Failure {
    Failure::Unreachable(format!("Postgres at {address} is unavailable: {reason}"))
}

/// A connection on which nothing but TLS has been negotiated. It is encrypted if `asks_tls` and the
/// server agrees.
async fn connect(
    runtime: &Runtime,
    login: &Login,
    address: &str,
    asks_tls: bool,
) -> Result<milena_runtime::Connection> {
    let broken = |error| unreachable(address, error);
    let mut socket = runtime
        .network
        .connect(&login.host, login.port)
        .await
        .map_err(broken)?;
    if !asks_tls {
        return Ok(socket);
    }

    let mut request = BytesMut::new();
    frontend::ssl_request(&mut request);
    socket.write.write_all(&request).await.map_err(broken)?;

    // Read only one byte, so that nothing from before the handshake counts as encrypted.
    match socket.read.read_u8().await.map_err(broken)? {
        b'S' => {}
        b'N' if login.tls.mode < Mode::Require => return Ok(socket),
        b'N' => {
            return Err(tls::unusable(
                "the server does not offer it, but the sslmode requires it",
            ));
        }
        b'E' => return Err(unreachable(address, "it refuses connections")),
        _ => return Err(Failure::malformed()),
    }

    let connector = login.tls.connector(runtime).await?;
    match connector.connect(runtime, socket, &login.host).await {
        Ok(socket) => Ok(socket),
        Err(HandshakeError::Io(error)) => Err(broken(error)),
        Err(other) => Err(tls::unusable(other)),
    }
}

impl Connection {
    pub async fn open(runtime: &Runtime, login: &Login) -> Result<Connection> {
        let mode = login.tls.mode;
        let asks_tls = mode >= Mode::Prefer;
        let allows_both = matches!(mode, Mode::Allow | Mode::Prefer);

        let refusal = match Connection::attempt(runtime, login, asks_tls).await {
            Err(failure) if allows_both && failure.is_one_of(&[NOT_AUTHORIZED]) => failure,
            result => return result,
        };

        // pg_hba.conf may allow only connections with TLS, or only those without.
        match Connection::attempt(runtime, login, !asks_tls).await {
            Err(failure) if failure.is_one_of(&[NOT_AUTHORIZED]) => Err(refusal),
            result => result,
        }
    }

    fn attempt<'a>(
        runtime: &'a Runtime,
        login: &'a Login,
        asks_tls: bool,
    ) -> BoxFuture<'a, Result<Connection>> {
        Box::pin(async move {
            let address = format!("{}:{}", login.host, login.port);
            let connecting = connect(runtime, login, &address, asks_tls);
            let Ok(connected) = runtime.timeout(LOGIN_TIMEOUT, connecting).await else {
                return Err(unreachable(&address, "the connection timed out"));
            };

            let mut connection = Connection {
                runtime: runtime.clone(),
                socket: connected?,
                address,
                timeout: LOGIN_TIMEOUT,
                input: BytesMut::new(),
                output: BytesMut::new(),
                version: 0,
                returns_notices: false,
            };
            connection.log_in(login).await?;
            connection.query(FORMATS).await?;
            connection.timeout = login.timeout;
            Ok(connection)
        })
    }

    async fn log_in(&mut self, login: &Login) -> Result<()> {
        let user = login.user.as_str();
        let password = login.password.as_bytes();
        let fixed = [
            ("user", user),
            ("database", &login.database),
            ("client_encoding", "UTF8"),
            ("application_name", "milena"),
        ];
        let further = login
            .parameters
            .iter()
            .map(|(name, value)| (*name, value.as_str()));
        frontend::startup_message(fixed.into_iter().chain(further), &mut self.output)
            .map_err(unsendable)?;

        loop {
            let (method, body) = self.challenge().await?;
            match method {
                AUTHENTICATION_OK => return self.finish().await.map(drop),
                AUTHENTICATION_CLEARTEXT => {
                    frontend::password_message(password, &mut self.output).map_err(unsendable)?
                }
                AUTHENTICATION_MD5 => {
                    let hash = md5_hash(user.as_bytes(), password, Fields(&body).array()?);
                    frontend::password_message(hash.as_bytes(), &mut self.output)
                        .map_err(unsendable)?;
                }
                AUTHENTICATION_SASL => self.scram(password).await?,
                _ => {
                    let text = "Postgres asks for a login method other than trust, password, md5 \
                                and scram-sha-256";
                    return Err(Failure::Unusable(text.to_owned()));
                }
            }
        }
    }

    /// Sends `output`, and returns the kind and the data of the Authentication message that
    /// answers.
    async fn challenge(&mut self) -> Result<(u32, Vec<u8>)> {
        self.send().await?;
        let frame = self.next().await?;
        let mut fields = Fields(&frame.body);
        if frame.tag == b'R' {
            Ok((fields.u32()?, fields.0.to_vec()))
        } else {
            Err(Failure::malformed())
        }
    }

    async fn scram(&mut self, password: &[u8]) -> Result<()> {
        let failed =
            |error| Failure::Unusable(format!("The SCRAM login to Postgres failed: {error}"));
        let mut scram = ScramSha256::new(password, ChannelBinding::unsupported());
        frontend::sasl_initial_response(SCRAM_SHA_256, scram.message(), &mut self.output)
            .map_err(failed)?;

        let (_, server_first) = self.challenge().await?;
        scram.update(&server_first).map_err(failed)?;
        frontend::sasl_response(scram.message(), &mut self.output).map_err(failed)?;

        let (_, server_final) = self.challenge().await?;
        scram.finish(&server_final).map_err(failed)
    }

    /// Writes `output`. It reads meanwhile, since a server whose answers are not read stops
    /// reading.
    pub async fn send(&mut self) -> Result<()> {
        loop {
            self.input.reserve(4096);
            let has_room = self.input.len() < MAX_EARLY_BYTES;
            let deadline = self.runtime.sleep(self.timeout);
            let socket = &mut self.socket.write;
            let output = &mut self.output;

            // TLS buffers, so the flush can block like a write. `None` says that all is flushed.
            let write = async {
                if output.is_empty() {
                    return socket.flush().await.map(|()| None);
                }

                let count = socket.write(output).await?;
                output.advance(count);
                Ok(Some(count))
            };

            let moved = select! {
                written = write => written.transpose(),
                read = self.socket.read.read_buf(&mut self.input), if has_room => Some(read),
                () = deadline => return Err(self.silence()),
            };
            let Some(moved) = moved else { return Ok(()) };
            self.count(moved)?;
        }
    }

    /// The number of bytes that a read or a write has moved. Zero means a closed connection.
    fn count(&self, moved: std::io::Result<usize>) -> Result<usize> {
        match moved {
            Ok(0) => Err(unreachable(&self.address, "it closed the connection")),
            // With TLS 1.3, that is how the server refuses our certificate.
            Err(error) if error.kind() == std::io::ErrorKind::PermissionDenied => {
                Err(tls::unusable(error))
            }
            other => other.map_err(|error| unreachable(&self.address, error)),
        }
    }

    pub fn silence(&self) -> Failure {
        unreachable(&self.address, "it does not answer")
    }

    /// Reads once. Returns the number of bytes, or 0 if none came within `wait`.
    pub async fn fill(&mut self, wait: Duration) -> Result<usize> {
        if self.input.capacity() - self.input.len() < READ_BYTES / 2 {
            self.input.reserve(READ_BYTES);
        }

        let reading = self.socket.read.read_buf(&mut self.input);
        match self.runtime.timeout(wait, reading).await {
            Ok(read) => self.count(read),
            Err(_) => Ok(0),
        }
    }

    /// The next message that is already read, without reports of settings and, as a rule, notices.
    pub fn buffered(&mut self) -> Result<Option<Frame>> {
        while let Some(frame) = frame::cut(&mut self.input)? {
            match frame.tag {
                b'E' => return Err(Failure::from_response(&frame.body)),
                b'N' if self.returns_notices => return Ok(Some(frame)),
                b'N' | b'A' => {}
                b'S' => {
                    let mut fields = Fields(&frame.body);
                    if fields.name()? == "server_version" {
                        let major = fields.name()?.split(|c: char| !c.is_ascii_digit()).next();
                        self.version = major.and_then(|digits| digits.parse().ok()).unwrap_or(0);
                    }
                }
                _ => return Ok(Some(frame)),
            }
        }

        Ok(None)
    }

    pub async fn next(&mut self) -> Result<Frame> {
        loop {
            if let Some(frame) = self.buffered()? {
                return Ok(frame);
            }
            if self.fill(self.timeout).await? == 0 {
                return Err(self.silence());
            }
        }
    }

    /// Sends statements, whose answers the caller reads.
    pub async fn start(&mut self, sql: &str) -> Result<()> {
        frontend::query(sql, &mut self.output).map_err(unsendable)?;
        self.send().await
    }

    /// Reads until the server is ready again, so that the connection is usable after
    /// `Failure::Refused`.
    pub async fn finish(&mut self) -> Result<Vec<Row>> {
        let mut rows = Vec::new();
        let mut refusal = None;
        loop {
            match self.next().await {
                Ok(Frame { tag: b'Z', .. }) => return refusal.map_or(Ok(rows), Err),
                Ok(Frame { tag: b'D', body }) => {
                    let values = frame::data_row(&body)?.into_iter();
                    let row = values.map(|value| value.unwrap_or("").to_owned()).collect();
                    rows.push(row);
                }
                Ok(_) => {}
                Err(failure @ Failure::Refused { .. }) => refusal = refusal.or(Some(failure)),
                // The server says why before it closes the connection.
                Err(failure) => return Err(refusal.unwrap_or(failure)),
            }
        }
    }

    /// Runs statements and returns all their rows.
    pub async fn query(&mut self, sql: &str) -> Result<Vec<Row>> {
        self.start(sql).await?;
        self.finish().await
    }

    /// Runs a query with `N` columns.
    pub async fn rows<const N: usize>(&mut self, sql: &str) -> Result<Vec<[String; N]>> {
        self.query(sql)
            .await?
            .into_iter()
            .map(|row| row.try_into().map_err(|_| Failure::malformed()))
            .collect()
    }

    /// Runs a query with `N` columns and one row.
    pub async fn row<const N: usize>(&mut self, sql: &str) -> Result<[String; N]> {
        self.rows(sql).await?.pop().ok_or_else(Failure::malformed)
    }
}
