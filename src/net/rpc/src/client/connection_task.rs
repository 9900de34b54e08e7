//! The task that runs a client's connection. It sends queued requests in order, batched, and
//! delivers replies in the order of their requests. It ends when the last handle is dropped and no
//! reply is expected any more.
//!
//! When a SASL session is due for renewal, the next request is held back while the task logs in
//! again. Earlier requests stay in flight and get their replies first.

use std::collections::VecDeque;
use std::pin::pin;
use std::task::{Context, Poll};

use bytes::{Buf, BufMut, Bytes};
use milena_probe::{always, sometimes};
use milena_runtime::io::{self, AsyncReadExt};
use milena_runtime::sync::{mpsc, oneshot};
use milena_runtime::{BoxFuture, Connection, ReadHalf, Runtime, Shared, WriteHalf};
use milena_types::Instant;

use super::Renewal;
use super::{RpcClient, RpcConfig, RpcError, State};
use crate::outbox::Outbox;
use crate::reply::Answer;
use crate::{Cut, FrameCutter, FrameError, Reply, Response, ResponsePiece};

/// A queued request.
pub(super) struct Outgoing {
    pub(super) correlation_id: i32,
    pub(super) pieces: Vec<Bytes>,
    pub(super) expects: Expects,
}

/// The event that completes a request.
pub(super) enum Expects {
    /// Its reply arrives.
    Reply(oneshot::Sender<Bytes>),
    /// It has been sent; it gets no reply.
    Nothing(oneshot::Sender<()>),
}

/// A request that waits for its reply.
struct Waiting {
    correlation_id: i32,
    deadline: Instant,
    reply: oneshot::Sender<Bytes>,
}

/// A re-authentication that is under way.
struct Renewing<'r> {
    /// The request that waits for it.
    held: Outgoing,
    /// The requests of `login`.
    queue: mpsc::Receiver<Outgoing>,
    login: BoxFuture<'r, Result<Option<Renewal>, RpcError>>,
    /// Why `login` has failed. The connection ends when the earlier requests are complete.
    failure: Option<RpcError>,
}

/// Runs `connection` until it breaks or is no longer needed. The reason is stored in `state` before
/// the channels of waiting callers close, so that they can read it.
pub(super) async fn run(
    runtime: Runtime,
    connection: Connection,
    queue: mpsc::Receiver<Outgoing>,
    state: Shared<State>,
    config: RpcConfig,
) {
    let mut task = ConnectionTask {
        read: connection.read,
        write: connection.write,
        queue: Some(queue),
        // Replies do not count against the memory budget, because the request limits their size.
        cutter: FrameCutter::new(config.max_frame_bytes, usize::MAX),
        outbox: Outbox::default(),
        waiting: VecDeque::new(),
        unanswered: Vec::new(),
        timer: None,
        renewing: None,
        is_in_use: false,
        state: &state,
        runtime: &runtime,
        config: &config,
    };
    let end = std::future::poll_fn(|cx| task.poll(cx)).await;

    let reason = end.err().unwrap_or(RpcError::Disconnected {
        reason: "closed by this client".to_owned(),
    });
    sometimes!(
        "a client's connection breaks with requests unanswered",
        !task.waiting.is_empty()
    );
    state.with(|state| state.broken = Some(reason)).await;
    drop(task);
}

struct ConnectionTask<'r> {
    runtime: &'r Runtime,
    config: &'r RpcConfig,
    state: &'r Shared<State>,
    read: Box<dyn ReadHalf>,
    write: Box<dyn WriteHalf>,
    /// `None` after the last handle was dropped.
    queue: Option<mpsc::Receiver<Outgoing>>,
    cutter: FrameCutter,
    outbox: Outbox,
    waiting: VecDeque<Waiting>,
    /// Requests without a reply whose bytes are in `outbox`, and their deadlines for being sent.
    unanswered: Vec<(Instant, oneshot::Sender<()>)>,
    /// A single timer for the deadline of the oldest request.
    timer: Option<BoxFuture<'static, ()>>,
    renewing: Option<Renewing<'r>>,
    /// Whether the server has answered a request after the connection was established.
    is_in_use: bool,
}

impl ConnectionTask<'_> {
    fn poll(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), RpcError>> {
        // Each round does everything that is possible without waiting. The last one has registered
        // all wakers.
        loop {
            let mut progress = self.poll_queue(cx);
            progress |= self.poll_renewal(cx)?;
            progress |= match self.poll_send(cx) {
                Ok(progress) => progress,
                Err(error) => return Poll::Ready(Err(self.tls_alert(cx).unwrap_or(error))),
            };
            progress |= match self.poll_receive(cx) {
                Ok(progress) => progress,
                Err(error) => return Poll::Ready(Err(self.renewal_refusal(cx).unwrap_or(error))),
            };
            progress |= self.poll_timer(cx)?;

            if self.queue.is_none() && self.waiting.is_empty() && self.outbox.is_empty() {
                return Poll::Ready(Ok(()));
            }
            if !progress {
                return Poll::Pending;
            }
        }
    }

    /// Takes requests from the queue while the limit of requests in flight is not reached.
    fn poll_queue(&mut self, cx: &mut Context<'_>) -> bool {
        let mut progress = false;
        while let Some(queue) = &mut self.queue {
            let in_flight = self.waiting.len() + self.unanswered.len();
            if in_flight >= self.config.max_in_flight.max(1) || self.renewing.is_some() {
                break;
            }

            match queue.poll_recv(cx) {
                Poll::Ready(Some(request)) => match self.due_renewal() {
                    Some(renewal) => self.renew(renewal, request),
                    None => self.submit(request),
                },
                Poll::Ready(None) => self.queue = None,
                Poll::Pending => break,
            }
            progress = true;
        }

        progress
    }

    /// Takes the renewal of the SASL session, if its time has come.
    fn due_renewal(&self) -> Option<Renewal> {
        if !self.config.security.protocol().uses_sasl() {
            return None;
        }

        self.state.with_now(|state| {
            state
                .renewal
                .take_if(|renewal| renewal.due <= self.runtime.clock.now())
        })
    }

    /// Starts to log in again, through a client with a queue of its own. `held` is sent afterwards.
    fn renew(&mut self, renewal: Renewal, held: Outgoing) {
        let (sender, queue) = mpsc::channel(1);
        let client = RpcClient {
            queue: sender,
            state: self.state.clone(),
            versions: renewal.versions.clone(),
            client_id: self.config.client_id.as_str().into(),
        };

        // The login may wait for earlier requests, and for a token.
        let timeout = self
            .config
            .request_timeout
            .saturating_add(self.config.connect_timeout);
        let runtime = self.runtime;
        let login = Box::pin(async move {
            match runtime
                .timeout(timeout, renewal.run(runtime, &client))
                .await
            {
                Ok(renewed) => renewed,
                Err(_) => Err(RpcError::TimedOut {
                    what: "authenticating again".to_owned(),
                }),
            }
        });

        always!(
            self.renewing.is_none(),
            "no request leaves the queue during a re-authentication"
        );
        self.renewing = Some(Renewing {
            held,
            queue,
            login,
            failure: None,
        });
    }

    fn poll_renewal(&mut self, cx: &mut Context<'_>) -> Result<bool, RpcError> {
        let Some(renewing) = &mut self.renewing else {
            return Ok(false);
        };

        if let Some(failure) = &renewing.failure {
            let is_drained = self.waiting.is_empty() && self.unanswered.is_empty();
            if is_drained {
                return Err(failure.clone());
            }
            return Ok(false);
        }

        match renewing.login.as_mut().poll(cx) {
            Poll::Ready(Ok(next)) => {
                self.state.with_now(|state| state.renewal = next);
                if let Some(renewing) = self.renewing.take() {
                    self.submit(renewing.held);
                }
            }
            Poll::Ready(Err(failure)) => renewing.failure = Some(failure),
            Poll::Pending => match renewing.queue.poll_recv(cx) {
                Poll::Ready(Some(request)) => self.submit(request),
                _ => return Ok(false),
            },
        }

        Ok(true)
    }

    /// A server closes the connection right after it has refused a re-authentication. The refusal
    /// is the reason.
    fn renewal_refusal(&mut self, cx: &mut Context<'_>) -> Option<RpcError> {
        let failure = match self.poll_renewal(cx) {
            Err(failure) => failure,
            Ok(_) => self.renewing.take()?.failure?,
        };
        let is_refusal =
            failure.is_authentication() && self.waiting.is_empty() && self.unanswered.is_empty();
        is_refusal.then_some(failure)
    }

    /// A write may fail because the server has refused the client's certificate. Its alert can
    /// still be read.
    fn tls_alert(&mut self, cx: &mut Context<'_>) -> Option<RpcError> {
        if !self.config.security.protocol().uses_tls() {
            return None;
        }
        match self.poll_receive(cx) {
            Err(error) if error.is_authentication() => Some(error),
            _ => None,
        }
    }

    /// Hands `request` to the outbox. Its timeout starts now.
    fn submit(&mut self, request: Outgoing) {
        let pieces = request
            .pieces
            .into_iter()
            .map(ResponsePiece::Bytes)
            .collect();
        let frame = Response::encoded(pieces);
        if let Some(traffic) = &self.config.traffic {
            traffic.with_now(|traffic| traffic.count_request(frame.len()));
        }
        self.outbox.push(Answer::Ready(Reply::Send(frame)));

        let deadline = self.runtime.clock.now().after(self.config.request_timeout);
        match request.expects {
            Expects::Nothing(written) => self.unanswered.push((deadline, written)),
            Expects::Reply(reply) => {
                self.waiting.push_back(Waiting {
                    correlation_id: request.correlation_id,
                    deadline,
                    reply,
                });
            }
        }
    }

    fn poll_send(&mut self, cx: &mut Context<'_>) -> Result<bool, RpcError> {
        let mut progress = false;
        loop {
            let refused = self.outbox.poll_gather(cx, |_| {});
            always!(
                refused.is_none(),
                "a client's outbox contains only requests"
            );

            if self.outbox.is_sent() {
                for (_, written) in self.unanswered.drain(..) {
                    // This fails only if the caller has stopped waiting.
                    let _ = written.send(());
                    progress = true;
                }
                return Ok(progress);
            }

            match self.outbox.poll_send(cx, &mut *self.write) {
                Poll::Ready(sent) => sent.map_err(|error| disconnected(&error))?,
                Poll::Pending => return Ok(progress),
            };

            progress = true;
        }
    }

    fn poll_receive(&mut self, cx: &mut Context<'_>) -> Result<bool, RpcError> {
        let mut progress = false;
        loop {
            match self.cutter.cut().map_err(|error| self.malformed(error))? {
                Cut::Frame(frame) => {
                    self.deliver(frame)?;
                    progress = true;
                    continue;
                }
                Cut::Claim(_) => unreachable!("replies do not claim memory"),
                Cut::Incomplete => {}
            }

            let mut space = self.cutter.space();
            let offered = space.remaining_mut();
            let Poll::Ready(read) = pin!(self.read.read_buf(&mut space)).poll(cx) else {
                return Ok(progress);
            };

            let read = match read {
                Ok(0) => return Err(self.closed()),
                Ok(read) => read,
                Err(error) => return Err(self.broken(&error)),
            };
            self.cutter.was_read(offered, read);
            if let Some(traffic) = &self.config.traffic {
                traffic.with_now(|traffic| traffic.response_bytes += read as u64);
            }

            progress = true;
        }
    }

    /// Passes a reply to the oldest request, which must have its correlation id.
    fn deliver(&mut self, frame: Bytes) -> Result<(), RpcError> {
        let Some(correlation_id) = frame.get(..4).map(|mut id| id.get_i32()) else {
            return Err(disconnected(
                &"a reply is too short to have a correlation id",
            ));
        };

        let Some(waiting) = self.waiting.pop_front() else {
            return Err(disconnected(&format!(
                "received a reply with correlation id {correlation_id}, but no request is pending"
            )));
        };
        if waiting.correlation_id != correlation_id {
            return Err(disconnected(&format!(
                "received the reply with correlation id {correlation_id}, expected {}",
                waiting.correlation_id
            )));
        }

        if let Some(traffic) = &self.config.traffic {
            traffic.with_now(|traffic| traffic.responses += 1);
        }

        self.is_in_use = self.is_in_use || self.is_established();
        // This fails only if the caller has stopped waiting.
        let _ = waiting.reply.send(frame);
        Ok(())
    }

    fn is_established(&self) -> bool {
        self.state.with_now(|state| state.is_established)
    }

    /// The server has closed the connection. A listener with SASL does that at the first request
    /// without a login.
    fn closed(&self) -> RpcError {
        let is_first = !self.is_in_use && !self.waiting.is_empty() && self.is_established();
        let uses_sasl = self.config.security.protocol().uses_sasl();
        let reason = if is_first && !uses_sasl {
            "closed by the server at the first request: it may have stopped, but \
             if this port requires SASL, set security.protocol"
        } else {
            "closed by the server"
        };
        disconnected(&reason)
    }

    fn broken(&self, error: &io::Error) -> RpcError {
        // With TLS 1.3, the server refuses a client's certificate after the client's part of the
        // handshake.
        let uses_tls = self.config.security.protocol().uses_tls();
        let is_refusal = uses_tls && error.kind() == io::ErrorKind::PermissionDenied;
        if is_refusal && !self.is_established() {
            RpcError::Authentication {
                reason: error.to_string(),
            }
        } else {
            disconnected(error)
        }
    }

    fn malformed(&self, error: FrameError) -> RpcError {
        match error {
            FrameError::Tls if !self.is_established() => RpcError::Authentication {
                reason:
                    "the server uses TLS on this port: set security.protocol to SSL or SASL_SSL"
                        .to_owned(),
            },
            _ => disconnected(&error),
        }
    }

    fn poll_timer(&mut self, cx: &mut Context<'_>) -> Result<bool, RpcError> {
        // The oldest request is answered first, so its deadline counts.
        let reply_deadline = self.waiting.front().map(|waiting| waiting.deadline);
        let write_deadline = self.unanswered.first().map(|(deadline, _)| *deadline);
        let Some(deadline) = reply_deadline.into_iter().chain(write_deadline).min() else {
            return Ok(false);
        };

        let timer = self
            .timer
            .get_or_insert_with(|| self.runtime.sleep_until(deadline));
        if timer.as_mut().poll(cx).is_pending() {
            return Ok(false);
        }

        self.timer = None;
        // The timer may have been set for an earlier request, which is complete by now.
        if self.runtime.clock.now() < deadline {
            return Ok(true);
        }
        if self.extend_for_throttle() {
            return Ok(true);
        }

        let seconds = self.config.request_timeout.as_secs_f64();
        let problem = if reply_deadline == Some(deadline) {
            "no reply"
        } else {
            "the server did not read a request"
        };
        Err(RpcError::TimedOut {
            what: format!("{problem} within {seconds} s"),
        })
    }

    /// A broker starts no request of a client that it has throttled, so its silence is no failure.
    /// A new connection would evade the quota, and a retry could write records twice. Returns
    /// whether the deadlines were moved.
    fn extend_for_throttle(&mut self) -> bool {
        let throttle = self
            .state
            .with_now(|state| std::mem::take(&mut state.throttle));
        if throttle.is_zero() {
            return false;
        }

        let extension = throttle.max(self.config.request_timeout);
        let extended = self.runtime.clock.now().after(extension);
        for waiting in &mut self.waiting {
            waiting.deadline = extended;
        }
        for (deadline, _) in &mut self.unanswered {
            *deadline = extended;
        }
        true
    }
}

fn disconnected(reason: &dyn std::fmt::Display) -> RpcError {
    RpcError::Disconnected {
        reason: reason.to_string(),
    }
}
