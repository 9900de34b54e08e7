//! The start of a connection: the server's greeting, TLS, and the password.

use std::convert::Infallible;
use std::time::Duration;

use milena_runtime::Runtime;
use milena_tls::HandshakeError;
use mysql_common::auth::plugins::{AuthProc, ChallengeResponsePlugin, Context};
use mysql_common::constants::CapabilityFlags;
use mysql_common::crypto::rsa::{Pkcs1OaepPadding, PublicKey, Rng};
use mysql_common::io::BufMutExt;
use mysql_common::packets::{AuthPlugin, SslRequest};
use mysql_common::proto::MySerialize;

use super::failure::{Failure, Result};
use super::fields::Fields;
use super::packets::{Codec, END, MAX_MESSAGE_BYTES, OK, Packets, unreachable};
use super::tls::{self, Mode, Tls};

const PROTOCOL_VERSION: u8 = 10;
const UTF8MB4_GENERAL_CI: u8 = 45;
const NONCE_BYTES: usize = 20;

/// What the server must offer. Without `CLIENT_LOCAL_FILES` it cannot ask for our files, and without
/// `CLIENT_MULTI_STATEMENTS` a query is one statement.
const CAPABILITIES: CapabilityFlags = CapabilityFlags::CLIENT_PROTOCOL_41
    .union(CapabilityFlags::CLIENT_FOUND_ROWS)
    .union(CapabilityFlags::CLIENT_TRANSACTIONS)
    .union(CapabilityFlags::CLIENT_SECURE_CONNECTION)
    .union(CapabilityFlags::CLIENT_PLUGIN_AUTH)
    .union(CapabilityFlags::CLIENT_PLUGIN_AUTH_LENENC_CLIENT_DATA)
    .union(CapabilityFlags::CLIENT_DEPRECATE_EOF);

// The messages of caching_sha2_password.
const MORE_DATA: u8 = 1;
const SEND_PUBLIC_KEY: u8 = 2;
const PASSWORD_WAS_CACHED: u8 = 3;
const SEND_PASSWORD: u8 = 4;

/// What RSA's OAEP padding adds to a message.
const PADDING_BYTES: usize = 42;
const MAX_PUBLIC_KEY_BYTES: usize = 4096;

/// Where to connect, and as which user. It has no `Debug`, since it holds a password.
#[derive(Clone, PartialEq)]
pub struct Login {
    /// The name or address of the server.
    pub host: String,
    /// Its port.
    pub port: u16,
    /// The default database; empty for none.
    pub database: String,
    /// The name of the user.
    pub user: String,
    /// The user's password.
    pub password: String,
    /// How the connection is protected.
    pub tls: Tls,
    /// How long the server may be silent during a query.
    pub timeout: Duration,
    /// How long the connection and the login may take.
    pub connect_timeout: Duration,
}

/// The first message of the server.
pub struct Greeting {
    pub version: String,
    capabilities: CapabilityFlags,
    nonce: Vec<u8>,
    method: Vec<u8>,
}

impl Greeting {
    pub fn parse(message: &[u8]) -> Result<Greeting> {
        let mut fields = Fields(message);
        if fields.u8()? != PROTOCOL_VERSION {
            return Err(Failure::malformed());
        }

        let version = String::from_utf8_lossy(fields.terminated()).into_owned();
        let _connection_id = fields.u32()?;
        let nonce_start = fields.bytes(8)?;
        let _filler = fields.u8()?;
        let low_capabilities = u32::from(fields.u16()?);
        let _collation_and_status = fields.bytes(3)?;
        let high_capabilities = u32::from(fields.u16()?);
        let _nonce_length_and_reserved = fields.bytes(11)?;
        let nonce_end = fields.bytes(NONCE_BYTES - nonce_start.len())?;
        fields.terminated();

        let capabilities = high_capabilities << 16 | low_capabilities;
        Ok(Greeting {
            version,
            capabilities: CapabilityFlags::from_bits_truncate(capabilities),
            nonce: [nonce_start, nonce_end].concat(),
            method: fields.terminated().to_vec(),
        })
    }
}

/// Connects and logs in. Returns the version of the server too.
pub async fn open(runtime: &Runtime, login: &Login, address: &str) -> Result<(Packets, String)> {
    if login.user.contains('\0') || login.database.contains('\0') {
        let text = "The name of a user or a database cannot hold a zero byte";
        return Err(Failure::Unusable(text.to_owned()));
    }

    let connecting = runtime.network.connect(&login.host, login.port);
    let mut packets = Packets {
        runtime: runtime.clone(),
        socket: connecting
            .await
            .map_err(|error| unreachable(address, error))?,
        address: address.to_owned(),
        timeout: login.timeout,
        codec: Codec::default(),
    };

    let greeting = Greeting::parse(&packets.next().await?)?;
    if !greeting.capabilities.contains(CAPABILITIES) {
        let version = &greeting.version;
        return Err(Failure::Unusable(format!("MySQL {version} is too old")));
    }

    let offers_tls = greeting.capabilities.contains(CapabilityFlags::CLIENT_SSL);
    if !offers_tls && login.tls.mode >= Mode::Required {
        return Err(tls::unusable(
            "the server does not offer it, but the SSL mode requires it",
        ));
    }

    let has_tls = offers_tls && login.tls.mode >= Mode::Preferred;
    let mut capabilities = CAPABILITIES;
    capabilities.set(CapabilityFlags::CLIENT_SSL, has_tls);
    capabilities.set(
        CapabilityFlags::CLIENT_CONNECT_WITH_DB,
        !login.database.is_empty(),
    );

    // The request for TLS is also the start of the answer to the greeting.
    let mut answer = Vec::new();
    SslRequest::new(capabilities, MAX_MESSAGE_BYTES as u32, UTF8MB4_GENERAL_CI)
        .serialize(&mut answer);
    if has_tls {
        packets.send(&answer).await?;
        packets = encrypt(packets, login).await?;
    }

    // If the user has another method than the server's default, the server asks again.
    let method = match AuthPlugin::from_bytes(&greeting.method) {
        AuthPlugin::MysqlNativePassword => AuthPlugin::MysqlNativePassword,
        _ => AuthPlugin::CachingSha2Password,
    };
    let mut exchange = Exchange {
        login,
        has_tls,
        nonce: greeting.nonce,
    };

    answer.extend_from_slice(login.user.as_bytes());
    answer.push(0);
    answer.put_lenenc_str(&exchange.hash(&method)?);
    if !login.database.is_empty() {
        answer.extend_from_slice(login.database.as_bytes());
        answer.push(0);
    }
    answer.extend_from_slice(method.as_bytes());
    answer.push(0);
    packets.send(&answer).await?;

    exchange.finish(&mut packets).await?;
    Ok((packets, greeting.version))
}

async fn encrypt(packets: Packets, login: &Login) -> Result<Packets> {
    // Nothing from before the handshake may count as encrypted.
    if !packets.codec.input.is_empty() {
        return Err(Failure::malformed());
    }

    let runtime = &packets.runtime;
    let connector = login.tls.connector(runtime).await?;
    match connector
        .connect(runtime, packets.socket, &login.host)
        .await
    {
        Ok(socket) => Ok(Packets { socket, ..packets }),
        Err(HandshakeError::Io(error)) => Err(unreachable(&packets.address, error)),
        Err(other) => Err(tls::unusable(other)),
    }
}

/// The messages that prove the password.
struct Exchange<'a> {
    login: &'a Login,
    has_tls: bool,
    nonce: Vec<u8>,
}

impl Exchange<'_> {
    /// The hash of the password and the nonce.
    fn hash(&self, method: &AuthPlugin<'_>) -> Result<Vec<u8>> {
        let mut plugin = match method {
            AuthPlugin::MysqlNativePassword => AuthProc::MysqlNativePassword(Default::default()),
            AuthPlugin::CachingSha2Password => AuthProc::CachingSha2Password(Default::default()),
            // MySQL hides that a user is unknown by asking for a random method.
            other => {
                let name = String::from_utf8_lossy(other.as_bytes());
                return Err(Failure::Unusable(format!(
                    "Access denied: MySQL does not know this user, or the user has the login \
                     method {name}; only caching_sha2_password and mysql_native_password are \
                     supported"
                )));
            }
        };

        let response = plugin.run(self, &self.nonce);
        let response = response.map_err(|_| Failure::malformed())?;
        Ok(response.data().unwrap_or_default().to_vec())
    }

    /// Answers the server until it accepts or refuses the login.
    async fn finish(&mut self, packets: &mut Packets) -> Result<()> {
        loop {
            let answer = match &*packets.next().await? {
                [OK, ..] => return Ok(()),
                [END, switch @ ..] => {
                    let mut fields = Fields(switch);
                    let method = AuthPlugin::from_bytes(fields.terminated());
                    self.nonce = fields.0.iter().copied().take(NONCE_BYTES).collect();
                    self.hash(&method)?
                }
                [MORE_DATA, PASSWORD_WAS_CACHED] => continue,
                [MORE_DATA, SEND_PASSWORD] if self.has_tls => self.terminated_password(),
                [MORE_DATA, SEND_PASSWORD] => self.encrypted_password(packets).await?,
                _ => return Err(Failure::malformed()),
            };
            packets.send(&answer).await?;
        }
    }

    fn terminated_password(&self) -> Vec<u8> {
        [self.login.password.as_bytes(), &[0]].concat()
    }

    /// The first login after the server's start needs the password itself. Without TLS, the
    /// server's RSA key protects it.
    async fn encrypted_password(&self, packets: &mut Packets) -> Result<Vec<u8>> {
        if !self.login.tls.may_fetch_key {
            let text = "Public Key Retrieval is not allowed: the password is wrong, or this login \
                        needs TLS or allowPublicKeyRetrieval=true";
            return Err(Failure::Unusable(text.to_owned()));
        }

        packets.send(&[SEND_PUBLIC_KEY]).await?;
        let message = packets.next().await?;
        let key = message
            .strip_prefix(&[MORE_DATA])
            .filter(|pem| pem.len() <= MAX_PUBLIC_KEY_BYTES)
            .and_then(|pem| PublicKey::from_pem(pem).ok())
            .ok_or_else(Failure::malformed)?;

        let mut password = self.terminated_password();
        for (byte, mask) in password.iter_mut().zip(self.nonce.iter().cycle()) {
            *byte ^= mask;
        }
        if password.len() + PADDING_BYTES > key.num_octets() {
            let text = "The password is too long for the server's RSA key; use TLS";
            return Err(Failure::Unusable(text.to_owned()));
        }

        let padding = Pkcs1OaepPadding::new(Entropy(&packets.runtime));
        key.encrypt_block(password, padding)
            .map_err(|_| Failure::malformed())
    }
}

impl Context for &Exchange<'_> {
    fn pass(&self) -> &[u8] {
        self.login.password.as_bytes()
    }

    fn is_ipc_transport(&self) -> bool {
        false
    }

    fn is_tls_transport(&self) -> bool {
        self.has_tls
    }

    fn scramble(&self) -> &[u8] {
        &self.nonce
    }

    fn server_key_pem(&self) -> Option<&[u8]> {
        None
    }
}

/// The seam's randomness, for the padding.
struct Entropy<'a>(&'a Runtime);

impl Rng for Entropy<'_> {
    type Error = Infallible;

    fn fill(&mut self, bytes: &mut [u8]) -> std::result::Result<(), Infallible> {
        bytes.fill_with(|| self.0.entropy.random());
        Ok(())
    }
}
