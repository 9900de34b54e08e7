//! A listener with TLS or SASL, a service that records its callers, and clients that send raw
//! frames.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::ops::RangeInclusive;
use std::sync::{Arc, Mutex, Once};
use std::time::Duration;

use bytes::Bytes;
use milena_config::{SaslSettings, TlsSettings};
use milena_rpc::{
    Call, ClientSecurity, Limits, ListenerSecurity, Reply, Request, RpcClient, RpcConfig, RpcError,
    SaslListener, Server, Service, serve_secured,
};
use milena_runtime::{BoxFuture, Connection, Runtime};
use milena_security::sasl::{
    Credentials, DelegationToken, SaslServer, ScramCredential, ScramMechanism, ServerParts,
};
use milena_tls::TlsAcceptor;
use milena_types::ErrorCode;
use milena_wire::messages::api_versions_response::{ApiVersion, ApiVersionsResponse};
use milena_wire::messages::metadata_request::MetadataRequest;
use milena_wire::messages::metadata_response::MetadataResponse;
use milena_wire::messages::produce_request::ProduceRequest;
use milena_wire::messages::produce_response::ProduceResponse;
use milena_wire::messages::sasl_authenticate_request::SaslAuthenticateRequest;
use milena_wire::messages::sasl_authenticate_response::SaslAuthenticateResponse;
use milena_wire::messages::sasl_handshake_request::SaslHandshakeRequest;
use milena_wire::messages::sasl_handshake_response::SaslHandshakeResponse;
use milena_wire::{ApiKey, Piece, Str, frame};
use milena_world::{Side, SteppedWorld};

pub const PORT: u16 = 9092;
/// `connection.failed.authentication.delay.ms`.
pub const DELAY: Duration = Duration::from_millis(100);
const SERVED: [ApiKey; 5] = [
    ApiKey::ApiVersions,
    ApiKey::Metadata,
    ApiKey::Produce,
    ApiKey::SaslHandshake,
    ApiKey::SaslAuthenticate,
];

pub fn properties(pairs: &[(&str, &str)]) -> BTreeMap<String, String> {
    pairs
        .iter()
        .map(|(key, value)| (key.to_string(), value.to_string()))
        .collect()
}

/// Answers Metadata at once. Produce is answered after its `timeout_ms`; with `acks=0`, it mutes
/// the connection for that time instead, and with `acks=2` it also reports that throttle time.
pub struct Recorder {
    runtime: Runtime,
    /// Each request as `Api by principal`.
    calls: Mutex<Vec<String>>,
    /// The delay for connections above their rate.
    pub refuses: Mutex<Option<Duration>>,
}

impl Recorder {
    fn answer(&self, request: &Request) -> Call {
        let ticket = request.ticket();
        match request.key {
            ApiKey::ApiVersions => {
                let api = |key: ApiKey| ApiVersion {
                    api_key: key.code(),
                    min_version: *key.versions().start(),
                    max_version: *key.versions().end(),
                    ..Default::default()
                };

                Reply::of(
                    ticket,
                    &ApiVersionsResponse {
                        api_keys: SERVED.map(api).into(),
                        ..Default::default()
                    },
                )
            }
            ApiKey::Metadata => Reply::of(ticket, &MetadataResponse::default()),
            ApiKey::Produce => {
                let produce: ProduceRequest = request.decode().unwrap();
                let until = self
                    .runtime
                    .clock
                    .now()
                    .after(Duration::from_millis(produce.timeout_ms as u64));
                if produce.acks == 0 {
                    request.connection.mute_until(until);
                    return Reply::Nothing.into();
                }

                if produce.acks == 2 {
                    request.connection.mute_until(until);
                    let throttled = ProduceResponse {
                        throttle_time_ms: produce.timeout_ms,
                        ..Default::default()
                    };
                    return Reply::of(ticket, &throttled).into();
                }

                let wait = self.runtime.sleep_until(until);
                return Call::pipelined(Box::pin(async move {
                    wait.await;
                    Reply::of(ticket, &ProduceResponse::default())
                }));
            }
            _ => {
                let error_code = ErrorCode::IllegalSaslState.code();
                Reply::of(
                    ticket,
                    &SaslHandshakeResponse {
                        error_code,
                        mechanisms: Vec::new(),
                    },
                )
            }
        }
        .into()
    }
}

impl Service for Recorder {
    fn supports(&self, key: ApiKey) -> Option<RangeInclusive<i16>> {
        SERVED.contains(&key).then(|| key.versions())
    }

    fn call<'a>(&'a self, request: Request) -> BoxFuture<'a, Call> {
        let info = &request.connection;
        let caller = if info.is_authenticated {
            info.identity.principal.as_str()
        } else {
            "unauthenticated"
        };
        self.calls
            .lock()
            .unwrap()
            .push(format!("{} by {caller}", request.key.name()));
        Box::pin(std::future::ready(self.answer(&request)))
    }

    fn admits(&self, _: IpAddr) -> Result<(), Duration> {
        self.refuses.lock().unwrap().map_or(Ok(()), Err)
    }
}

/// The SCRAM password of the user `ann`, if she has one.
#[derive(Default)]
pub struct Users(pub Mutex<Option<&'static str>>);

impl Credentials for Users {
    fn scram(&self, user: &str, mechanism: ScramMechanism) -> Option<ScramCredential> {
        let password = self.0.lock().unwrap().filter(|_| user == "ann")?;
        Some(ScramCredential::from_password(
            mechanism,
            password,
            Bytes::from("salt"),
            4096,
        ))
    }

    fn token(&self, _: &str) -> Option<DelegationToken> {
        None
    }
}

/// PLAIN for `ann` and `bob`, SCRAM-SHA-256 for `users`, and unsigned OAUTHBEARER tokens.
pub fn sasl(users: Arc<Users>, max_reauth: Option<Duration>) -> SaslListener {
    let plain = "org.apache.kafka.common.security.plain.PlainLoginModule required \
                 user_ann=\"ann-secret\" user_bob=\"bob-secret\";";
    let bearer = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required;";
    let scram = "org.apache.kafka.common.security.scram.ScramLoginModule required;";
    let all = [
        ("PLAIN", plain),
        ("SCRAM-SHA-256", scram),
        ("OAUTHBEARER", bearer),
    ]
    .map(|(name, jaas)| SaslSettings {
        mechanism: name.to_owned(),
        values: properties(&[("sasl.jaas.config", jaas)]),
        max_reauth,
    });

    SaslListener {
        server: SaslServer::new("SECURE", &all, ServerParts::default()).unwrap(),
        credentials: users,
        max_receive_bytes: 512 * 1024,
        max_reauth: all
            .into_iter()
            .filter_map(|settings| Some((settings.mechanism, settings.max_reauth?)))
            .collect(),
    }
}

pub fn sasl_only(max_reauth: Option<Duration>) -> ListenerSecurity {
    ListenerSecurity {
        sasl: Some(sasl(Arc::default(), max_reauth)),
        ..Default::default()
    }
}

pub const TRUST: (&str, &str) = (
    "ssl.truststore.certificates",
    include_str!("certificates/ca.crt"),
);

/// The server's certificate, with `more` settings.
pub fn tls(world: &SteppedWorld, more: &[(&str, &str)]) -> TlsAcceptor {
    let key = ("ssl.keystore.key", include_str!("certificates/server.key"));
    let chain = (
        "ssl.keystore.certificate.chain",
        include_str!("certificates/server.crt"),
    );
    let settings =
        TlsSettings::from_properties(&properties(&[&[key, chain, TRUST], more].concat())).unwrap();
    let runtime = world.runtime();
    world.run(async move { TlsAcceptor::load(&runtime, settings).await.unwrap() })
}

pub struct Secured {
    pub world: SteppedWorld,
    pub service: Arc<Recorder>,
    pub server: Server,
    port: u16,
}

impl Secured {
    pub fn new(security: ListenerSecurity) -> Secured {
        Secured::on(SteppedWorld::new(), PORT, Limits::default(), security)
    }

    pub fn on(
        world: SteppedWorld,
        port: u16,
        limits: Limits,
        security: ListenerSecurity,
    ) -> Secured {
        capture_log();
        let runtime = world.runtime();
        let listener = world
            .run(runtime.network.listen("localhost", port))
            .unwrap();
        let service = Arc::new(Recorder {
            runtime: world.runtime(),
            calls: Mutex::default(),
            refuses: Mutex::default(),
        });

        let server = serve_secured(
            &world.runtime(),
            "SECURE",
            listener,
            service.clone(),
            limits,
            security,
        );

        Secured {
            world,
            service,
            server,
            port,
        }
    }

    /// The service's requests since the last call.
    pub fn calls(&self) -> Vec<String> {
        self.world.settle();
        std::mem::take(&mut self.service.calls.lock().unwrap())
    }

    pub fn raw(&self) -> Raw {
        let runtime = self.world.runtime();
        let port = self.port;
        let open = self
            .world
            .run(runtime.network.connect("localhost", port))
            .unwrap();
        self.world.settle();
        Raw {
            world: self.world.clone(),
            side: self.world.sides(port).pop().unwrap(),
            _open: open,
        }
    }

    /// A raw connection on which `ann` has logged in.
    pub fn ann(&self) -> Raw {
        let raw = self.raw();
        assert_eq!(raw.log_in("ann", "ann-secret").unwrap().error_code, 0);
        raw
    }

    /// Connects as a client with these properties.
    pub fn client(
        &self,
        host: &'static str,
        pairs: &[(&str, &str)],
    ) -> Result<RpcClient, RpcError> {
        let runtime = self.world.runtime();
        let pairs = properties(pairs);
        let port = self.port;
        self.world.run(async move {
            let security = ClientSecurity::from_properties(&runtime, &pairs)
                .await
                .unwrap();
            RpcClient::connect_with(
                &runtime,
                host,
                port,
                &RpcConfig {
                    security,
                    ..RpcConfig::new("test")
                },
            )
            .await
        })
    }

    pub fn metadata(&self, client: &RpcClient) -> Result<(), RpcError> {
        let client = client.clone();
        self.world
            .run(async move { client.call(&MetadataRequest::default()).await.map(drop) })
    }
}

/// A connection that the test writes and reads by hand.
pub struct Raw {
    world: SteppedWorld,
    pub side: Side,
    _open: Connection,
}

pub fn encoded<R: milena_wire::Request>(version: i16, request: &R) -> Vec<u8> {
    let bytes = |piece| match piece {
        Piece::Bytes(bytes) => bytes.to_vec(),
        Piece::Hole { .. } => panic!("no holes in requests"),
    };
    frame::encode_request(7, Some("test"), version, request)
        .unwrap()
        .into_iter()
        .flat_map(bytes)
        .collect()
}

pub fn handshake(mechanism: &str) -> SaslHandshakeRequest {
    SaslHandshakeRequest {
        mechanism: Str::copy_from(mechanism),
    }
}

pub fn plain(user: &str, password: &str) -> SaslAuthenticateRequest {
    SaslAuthenticateRequest {
        auth_bytes: format!("\0{user}\0{password}").into(),
        ..Default::default()
    }
}

impl Raw {
    pub fn push(&self, bytes: &[u8]) {
        self.side.push(bytes);
        self.world.settle();
    }

    /// The next frame, if one has arrived.
    pub fn frame(&self) -> Option<Bytes> {
        let len = u32::from_be_bytes(self.side.take(4).try_into().ok()?);
        Some(self.side.take(len as usize).into())
    }

    pub fn reply<R: milena_wire::Request>(&self, version: i16) -> Option<R::Response> {
        let mut frame = self.frame()?;
        assert_eq!(
            frame::decode_response_header(&mut frame, R::KEY, version).unwrap(),
            7
        );
        Some(milena_wire::decode(frame, version).unwrap())
    }

    /// Sends `request`, and waits for its reply for the delay of a failed login.
    pub fn ask<R: milena_wire::Request>(&self, version: i16, request: &R) -> Option<R::Response> {
        self.push(&encoded(version, request));
        self.reply::<R>(version).or_else(|| {
            self.world.advance(DELAY);
            self.reply::<R>(version)
        })
    }

    pub fn log_in(&self, user: &str, password: &str) -> Option<SaslAuthenticateResponse> {
        assert_eq!(self.ask(1, &handshake("PLAIN"))?.error_code, 0);
        self.ask(2, &plain(user, password))
    }

    /// Whether a Metadata request is answered.
    pub fn is_served(&self) -> bool {
        self.ask(12, &MetadataRequest::default()).is_some()
    }

    pub fn is_closed(&self) -> bool {
        self.world.settle();
        self.side.is_closed_by_server()
    }
}

thread_local! {
    static LOG: RefCell<Vec<u8>> = const { RefCell::new(Vec::new()) };
}

struct ThreadLog;

impl std::io::Write for ThreadLog {
    fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
        LOG.with_borrow_mut(|log| log.extend(bytes));
        Ok(bytes.len())
    }

    fn flush(&mut self) -> std::io::Result<()> {
        Ok(())
    }
}

/// A world runs on the thread of its test, so each test gets its own lines.
fn capture_log() {
    static INSTALLED: Once = Once::new();

    INSTALLED.call_once(|| {
        tracing_subscriber::fmt()
            .without_time()
            .with_ansi(false)
            .with_writer(|| ThreadLog)
            .init()
    });
}

/// The lines that this thread has logged since the last call.
pub fn log() -> Vec<String> {
    String::from_utf8(LOG.take())
        .unwrap()
        .lines()
        .map(str::to_owned)
        .collect()
}

/// Asserts that one line was logged, with all of `parts`.
#[track_caller]
pub fn assert_logged(parts: &[&str]) {
    let lines = log();
    assert!(
        lines.len() == 1 && parts.iter().all(|part| lines[0].contains(part)),
        "{parts:?} in {lines:?}"
    );
}
