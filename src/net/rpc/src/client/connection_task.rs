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

struct Waiting {
    correlation_id: i32,
    until: Instant,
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
        // replies do not count against the memory budget, because their size is limited by the
        // request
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
        loop {
            let mut progress = self.poll_queue(cx);
            progress |= self.poll_renewal(cx)?;
            progress |= self
                .poll_send(cx)
                .map_err(|error| self.alert(cx).unwrap_or(error))?;
            progress |= self
                .poll_receive(cx)
                .map_err(|error| self.refusal(cx).unwrap_or(error))?;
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
                    None => self.take(request),
                },
                Poll::Ready(None) => self.queue = None,
                Poll::Pending => break,
            }

            progress = true;
        }

        progress
    }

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

    fn renew(&mut self, renewal: Renewal, held: Outgoing) {
        let (sender, queue) = mpsc::channel(1);
        let client = RpcClient {
            queue: sender,
            state: self.state.clone(),
            versions: renewal.versions.clone(),
            client_id: self.config.client_id.as_str().into(),
        };

        // the login may wait for earlier requests, and for a token
        let runtime = self.runtime;
        let patience = self
            .config
            .request_timeout
            .saturating_add(self.config.connect_timeout);

        let login = Box::pin(async move {
            let renewed = runtime
                .timeout(patience, renewal.run(runtime, &client))
                .await;
            renewed.unwrap_or_else(|_| {
                Err(RpcError::TimedOut {
                    what: "authenticating again".to_owned(),
                })
            })
        });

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
            return if is_drained {
                Err(failure.clone())
            } else {
                Ok(false)
            };
        }

        match renewing.login.as_mut().poll(cx) {
            Poll::Ready(Ok(next)) => {
                self.state.with_now(|state| state.renewal = next);
                if let Some(renewing) = self.renewing.take() {
                    self.take(renewing.held);
                }
            }
            Poll::Ready(Err(failure)) => renewing.failure = Some(failure),
            Poll::Pending => match renewing.queue.poll_recv(cx) {
                Poll::Ready(Some(request)) => self.take(request),
                _ => return Ok(false),
            },
        }

        Ok(true)
    }

    /// A server closes the connection right after it has refused a re-authentication. The refusal
    /// is the reason.
    fn refusal(&mut self, cx: &mut Context<'_>) -> Option<RpcError> {
        let failure = self
            .poll_renewal(cx)
            .err()
            .or_else(|| self.renewing.take()?.failure)?;
        (failure.is_authentication() && self.waiting.is_empty() && self.unanswered.is_empty())
            .then_some(failure)
    }

    /// A write may fail because the server has refused the client's certificate. Its alert can
    /// still be read.
    fn alert(&mut self, cx: &mut Context<'_>) -> Option<RpcError> {
        if !self.config.security.protocol().uses_tls() {
            return None;
        }
        self.poll_receive(cx)
            .err()
            .filter(RpcError::is_authentication)
    }

    fn take(&mut self, request: Outgoing) {
        let pieces = request
            .pieces
            .into_iter()
            .map(ResponsePiece::Bytes)
            .collect();
        self.outbox
            .push(Answer::Ready(Reply::Send(Response { pieces })));
        let until = self.runtime.clock.now().after(self.config.request_timeout);

        match request.expects {
            Expects::Nothing(written) => self.unanswered.push((until, written)),
            Expects::Reply(reply) => {
                self.waiting.push_back(Waiting {
                    correlation_id: request.correlation_id,
                    until,
                    reply,
                });
            }
        }
    }

    fn poll_send(&mut self, cx: &mut Context<'_>) -> Result<bool, RpcError> {
        let mut progress = false;
        loop {
            let refused = self.outbox.poll_gather(cx);
            always!(
                refused.is_none(),
                "a client's outbox contains only requests"
            );

            if self.outbox.is_sent() {
                for (_, written) in self.unanswered.drain(..) {
                    // this fails only if the caller has stopped waiting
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
                    self.answer(frame)?;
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

            match read {
                Ok(0) => return Err(self.closed()),
                Ok(read) => self.cutter.was_read(offered, read),
                Err(error) => return Err(self.broken(&error)),
            }

            progress = true;
        }
    }

    fn answer(&mut self, frame: Bytes) -> Result<(), RpcError> {
        let Some(correlation_id) = frame.get(..4).map(|mut id| id.get_i32()) else {
            return Err(disconnected(
                &"a reply is too short to have a correlation id",
            ));
        };

        match self.waiting.pop_front() {
            Some(waiting) if waiting.correlation_id == correlation_id => {
                self.is_in_use = self.is_in_use || self.is_established();
                // this fails only if the caller has stopped waiting
                let _ = waiting.reply.send(frame);
                Ok(())
            }
            Some(waiting) => Err(disconnected(&format!(
                "received the reply with correlation id {correlation_id}, expected {}",
                waiting.correlation_id
            ))),
            None => Err(disconnected(&format!(
                "received a reply with correlation id {correlation_id}, but no request is pending"
            ))),
        }
    }

    fn is_established(&self) -> bool {
        self.state.with_now(|state| state.is_established)
    }

    /// The server has closed the connection. A listener with SASL does that at the first request
    /// without a login.
    fn closed(&self) -> RpcError {
        let is_first = !self.is_in_use && !self.waiting.is_empty() && self.is_established();
        disconnected(&if is_first && self.config.security.sasl.is_none() {
            "closed by the server at the first request; if this port requires SASL, set security.protocol"
        } else {
            "closed by the server"
        })
    }

    fn broken(&self, error: &io::Error) -> RpcError {
        // with TLS 1.3, the server refuses a client's certificate after the client's part of the
        // handshake
        let is_refusal =
            error.kind() == io::ErrorKind::PermissionDenied && self.config.security.tls.is_some();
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
        // the oldest request is answered first, so its deadline counts
        let reply = self.waiting.front().map(|waiting| waiting.until);
        let taken = self.unanswered.first().map(|(until, _)| *until);
        let Some(until) = reply.into_iter().chain(taken).min() else {
            return Ok(false);
        };

        let timer = self
            .timer
            .get_or_insert_with(|| self.runtime.sleep_until(until));
        if timer.as_mut().poll(cx).is_pending() {
            return Ok(false);
        }

        self.timer = None;
        if self.runtime.clock.now() < until {
            return Ok(true);
        }
        if self.extend_for_throttle() {
            return Ok(true);
        }

        let span = self.config.request_timeout.as_secs_f64();
        let lacks = if reply == Some(until) {
            "no reply"
        } else {
            "the server did not read a request"
        };
        Err(RpcError::TimedOut {
            what: format!("{lacks} within {span} s"),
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

        let deadline = self
            .runtime
            .clock
            .now()
            .after(throttle.max(self.config.request_timeout));
        let replies = self.waiting.iter_mut().map(|waiting| &mut waiting.until);
        replies
            .chain(self.unanswered.iter_mut().map(|(until, _)| until))
            .for_each(|until| *until = deadline);
        true
    }
}

fn disconnected(reason: &dyn std::fmt::Display) -> RpcError {
    RpcError::Disconnected {
        reason: reason.to_string(),
    }
}
