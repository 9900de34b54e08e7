//! Authenticates the clients of a listener: the TLS handshake, then SASL. Until both are done, a
//! connection has a deadline, a few small requests, and no share of the node's memory for requests.

mod audit;
mod frames;
mod lingering;
mod login;
mod session;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use milena_runtime::sync::Semaphore;
use milena_runtime::{Connection, ReadHalf, Runtime, SecurityProtocol, Shared, WriteHalf};
use milena_security::sasl::{Credentials, SaslServer};
use milena_security::{Identity, Principal};
use milena_tls::{HandshakeError, TlsAcceptor};

use crate::admission::{Admission, admit};
use crate::metrics::ListenerMetrics;
use crate::reply::Answer;
use crate::{ConnectionInfo, Reply, RequestMemory, Service, off_lane};
use audit::{Audit, Rejection};
use login::{Authenticated, Login, Step};
pub(crate) use session::{Session, Verdict};

/// The memory of one listener for SASL messages above [`login::SMALL_FRAME_BYTES`].
const LOGIN_MEMORY_BYTES: u64 = 16 * 1024 * 1024;
/// How many handshakes of one listener compute at the same time. Half of the cores are left to
/// other work.
const COMPUTING: std::ops::RangeInclusive<usize> = 1..=4;

/// A connection whose client has authenticated, or need not.
pub(crate) struct Established {
    pub(crate) read: Box<dyn ReadHalf>,
    pub(crate) write: Box<dyn WriteHalf>,
    pub(crate) info: Arc<ConnectionInfo>,
    /// `None` if the authentication never expires.
    pub(crate) session: Option<Session>,
}

/// How a listener authenticates its clients. The default is `PLAINTEXT`.
#[derive(Clone)]
pub struct ListenerSecurity {
    /// Set for `SSL` and `SASL_SSL`. It also maps the name in a client's certificate to a
    /// principal.
    pub tls: Option<TlsAcceptor>,
    /// Set for `SASL_PLAINTEXT` and `SASL_SSL`. The principal then comes from SASL, even with a
    /// client certificate.
    pub sasl: Option<SaslListener>,
    /// The pause before a failed SASL login is answered, or a failed TLS handshake is closed:
    /// Kafka's `connection.failed.authentication.delay.ms`.
    pub failure_delay: Duration,
    /// A connection whose client has not authenticated within this time is closed.
    pub deadline: Duration,
}

impl Default for ListenerSecurity {
    fn default() -> ListenerSecurity {
        ListenerSecurity {
            tls: None,
            sasl: None,
            failure_delay: Duration::from_millis(100),
            deadline: Duration::from_secs(30),
        }
    }
}

/// The SASL side of a listener.
#[derive(Clone)]
pub struct SaslListener {
    /// The mechanisms.
    pub server: SaslServer,
    /// The current SCRAM credentials and delegation tokens. It is called outside the lanes.
    pub credentials: Arc<dyn Credentials>,
    /// The maximum size of a request during a login in bytes: Kafka's
    /// `sasl.server.max.receive.size`.
    pub max_receive_bytes: usize,
    /// The longest session by the name of the mechanism: Kafka's `connections.max.reauth.ms`.
    /// Without an entry, a session ends only when its token expires.
    pub max_reauth: BTreeMap<String, Duration>,
}

/// The state that the connections of a listener with TLS or SASL share.
pub(crate) struct Authenticator {
    runtime: Runtime,
    security: ListenerSecurity,
    /// The SASL side for logins that begin now. It starts as that of `security`.
    sasl: Shared<Option<SaslListener>>,
    memory: RequestMemory,
    computing: Arc<Semaphore>,
    audit: Audit,
}

impl Authenticator {
    /// `None` for `PLAINTEXT`.
    pub(crate) fn new(
        runtime: &Runtime,
        security: ListenerSecurity,
        metrics: Arc<ListenerMetrics>,
    ) -> Option<Arc<Authenticator>> {
        if security.tls.is_none() && security.sasl.is_none() {
            return None;
        }

        let half_of_cores = runtime.tasks.parallelism() / 2;
        let computing = half_of_cores.clamp(*COMPUTING.start(), *COMPUTING.end());
        Some(Arc::new(Authenticator {
            runtime: runtime.clone(),
            sasl: runtime.shared(security.sasl.clone()),
            security,
            memory: RequestMemory::new(LOGIN_MEMORY_BYTES),
            computing: Arc::new(Semaphore::new(computing)),
            audit: Audit::new(runtime, metrics),
        }))
    }

    /// Uses `sasl` for all further logins, if the listener has SASL.
    pub(crate) fn change_sasl(&self, sasl: SaslListener) {
        if self.security.sasl.is_some() {
            self.sasl.with_now(|current| *current = Some(sasl));
        }
    }

    fn current_sasl(&self) -> Option<SaslListener> {
        self.sasl.with_now(|current| current.clone())
    }

    /// Authenticates the client of `connection`, or logs why not. It may be dropped at any time.
    pub(crate) async fn authenticate(
        self: &Arc<Self>,
        connection: Connection,
        mut info: ConnectionInfo,
        service: &dyn Service,
    ) -> Option<Established> {
        info.is_authenticated = false;
        info.security.protocol =
            SecurityProtocol::of(self.security.tls.is_some(), self.security.sasl.is_some());

        let info = Arc::new(info);
        let deadline = self.security.deadline;
        let establishing = self.establish(connection, &info, service);
        let rejection = match self.runtime.timeout(deadline, establishing).await {
            Ok(Ok(established)) => {
                let principal = established.info.identity.principal.as_str();
                tracing::debug!(
                    listener = info.listener,
                    id = info.id,
                    principal,
                    "authenticated"
                );
                return Some(established);
            }
            Ok(Err(rejection)) => rejection,
            // This gets no warning: controllers watch each broker through a connection that sends
            // nothing.
            Err(_) => Rejection::Left,
        };
        self.audit.report(&info, &rejection).await;
        None
    }

    async fn establish(
        self: &Arc<Self>,
        mut connection: Connection,
        unauthenticated: &Arc<ConnectionInfo>,
        service: &dyn Service,
    ) -> Result<Established, Rejection> {
        let mut info = unauthenticated.with_identity(Identity::anonymous());
        if let Some(tls) = &self.security.tls {
            connection = self.accept_tls(tls, connection, unauthenticated).await?;
            info.security.tls_identity = connection.security.tls_identity.clone();
        }

        let mut session = None;
        if let Some(sasl) = &self.current_sasl() {
            let authenticated = self
                .log_in(sasl, &mut connection, unauthenticated, service)
                .await?;
            info.identity = authenticated.identity.clone();
            session = Session::new(self, sasl, unauthenticated, authenticated);
        } else if let (Some(tls), Some(name)) = (&self.security.tls, &info.security.tls_identity) {
            let name = tls
                .principal_name(name)
                .map_err(|error| Rejection::of_tls(&error))?;
            info.identity = Identity::of(Principal::user(&name));
        }

        info.is_authenticated = true;
        info.opened_at = self.runtime.clock.now();
        Ok(Established {
            read: connection.read,
            write: connection.write,
            info: Arc::new(info),
            session,
        })
    }

    async fn accept_tls(
        &self,
        tls: &TlsAcceptor,
        connection: Connection,
        info: &ConnectionInfo,
    ) -> Result<Connection, Rejection> {
        let acceptor = tls.clone();
        let (connection, _keeper) = lingering::keep_open(connection);
        let handshake = async move { acceptor.accept(connection).await };
        let rejection = match self.compute(handshake).await {
            Ok(connection) => return Ok(connection),
            Err(HandshakeError::Io(_)) => return Err(Rejection::Left),
            Err(HandshakeError::NotTls) => Rejection::Protocol(
                "the client does not use TLS, but this listener does: \
                 check its security.protocol and the port"
                    .to_owned(),
            ),
            Err(HandshakeError::Refused(reason)) => Rejection::of_tls(&reason),
        };

        // The failure is reported here, before the pause. `Left` keeps the caller from reporting it
        // again.
        self.audit.report(info, &rejection).await;
        self.runtime.sleep(self.security.failure_delay).await;
        Err(Rejection::Left)
    }

    async fn log_in(
        &self,
        sasl: &SaslListener,
        connection: &mut Connection,
        info: &Arc<ConnectionInfo>,
        service: &dyn Service,
    ) -> Result<Authenticated, Rejection> {
        let mut login = Login::new(&self.runtime, sasl, None);
        loop {
            let max_bytes = login.max_frame_bytes();
            let frame = frames::read(&mut *connection.read, max_bytes, &self.memory)
                .await
                .map_err(|rejection| login.interrupted(rejection))?;
            let step;
            (login, step) = self.compute(login.step(frame)).await;

            match step {
                Step::Versions(frame) => {
                    let reply = api_versions(frame, info, service).await;
                    frames::write(&mut *connection.write, reply).await?;
                }
                Step::Reply(reply) => frames::write(&mut *connection.write, reply).await?,
                Step::Done(reply, authenticated) => {
                    frames::write(&mut *connection.write, reply).await?;
                    return Ok(authenticated);
                }
                Step::Failed(reply, rejection) => {
                    // The failure is logged first, so that a client cannot hide the attempt by
                    // having its connection replaced.
                    self.audit.report(info, &rejection).await;
                    self.runtime.sleep(self.security.failure_delay).await;
                    frames::write(&mut *connection.write, reply).await?;
                    return Err(Rejection::Left);
                }
            }
        }
    }

    /// Runs `future` outside the lanes, within the listener's limit; see [`COMPUTING`].
    async fn compute<T: Send + 'static>(
        &self,
        future: impl Future<Output = T> + Send + 'static,
    ) -> T {
        off_lane::run(&self.runtime, Some(&self.computing), future).await
    }
}

/// The service's answer to the ApiVersions request in `frame`.
async fn api_versions(
    frame: bytes::Bytes,
    info: &Arc<ConnectionInfo>,
    service: &dyn Service,
) -> Reply {
    match admit(frame, info, service) {
        Admission::Call(request) => match service.call(request).await.answer {
            Answer::Ready(reply) => reply,
            Answer::Waiting(reply) => reply.await,
        },
        Admission::Answer(reply) => reply,
        Admission::Refuse(reason) => Reply::Close { reason },
        Admission::RefuseVersion(_) => unreachable!("every version of ApiVersions is answered"),
    }
}
